//! Isolation levels, checked on a graph of the dependencies between transactions.
//!
//! The anomalies are those of Adya (*Weak Consistency*, 1999, §3.2). The dependencies are inferred as in Elle (Kingsbury
//! and Alvaro, *Elle: Inferring Isolation Anomalies from Experimental Observations*, 2020, §4). Every reported anomaly is
//! real. A list reveals the order of all its writes, but a register reveals only that a write follows the value that its
//! transaction read, so some anomalies on registers go undetected.

use std::collections::BTreeMap;

use kernel::property::{CheckResult, Violation};
use petgraph::algo::{astar, kosaraju_scc};
use petgraph::graph::{DiGraph, NodeIndex};

use super::history::{Call, History};
use crate::maelstrom::{MicroOp, Operation, Reply};

/// Maximum number of cycles among which the shortest is reported.
const CANDIDATE_CYCLES: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    ReadUncommitted,
    ReadCommitted,
    Snapshot,
    Serializable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Dependency {
    /// The second transaction overwrote a value of the first.
    WriteWrite,
    /// The second transaction read a value of the first.
    WriteRead,
    /// The second transaction overwrote a value that the first had read: an anti-dependency.
    ReadWrite,
}

fn steps(call: &Call) -> &[MicroOp] {
    match &call.operation {
        Operation::Txn(steps) => steps,
        _ => &[],
    }
}

/// Returns the key and the result of each read of a committed transaction. A register is a list of at most one value.
pub fn reads(call: &Call) -> Vec<(u64, Vec<i64>)> {
    let keys = steps(call)
        .iter()
        .filter(|step| step.write.is_none())
        .map(|step| step.key);
    match call.reply() {
        Some(Reply::Lists(lists)) => keys.zip(lists.iter().cloned()).collect(),
        Some(Reply::Values(values)) => keys
            .zip(values.iter().map(|value| Vec::from_iter(*value)))
            .collect(),
        _ => Vec::new(),
    }
}

pub fn has_lists(history: &History) -> bool {
    history
        .calls
        .iter()
        .any(|call| matches!(call.reply(), Some(Reply::Lists(_))))
}

/// A read by a transaction, which is identified by its index in the history.
struct Read {
    reader: usize,
    values: Vec<i64>,
    /// Whether the transaction had not written the key before.
    is_external: bool,
}

/// The accesses to one key.
#[derive(Default)]
struct Key {
    /// The transaction that wrote each value.
    writers: BTreeMap<i64, usize>,
    reads: Vec<Read>,
}

struct Analysis<'a> {
    calls: &'a [Call],
    level: Isolation,
    has_lists: bool,
    /// The strongest dependency between each pair of transactions.
    edges: BTreeMap<(usize, usize), Dependency>,
}

pub fn check(history: &History, level: Isolation) -> Result<CheckResult, Violation> {
    let mut analysis = Analysis {
        calls: &history.calls,
        level,
        has_lists: has_lists(history),
        edges: BTreeMap::new(),
    };
    let mut keys: BTreeMap<u64, Key> = BTreeMap::new();
    for (index, call) in history.calls.iter().enumerate() {
        for step in steps(call) {
            if let Some(value) = step.write
                && keys
                    .entry(step.key)
                    .or_default()
                    .writers
                    .insert(value, index)
                    .is_some()
            {
                return Ok(CheckResult::Pending(format!(
                    "the workload writes {value} to key {} twice",
                    step.key
                )));
            }
        }
    }
    for index in 0..history.calls.len() {
        analysis.collect_reads(index, &mut keys)?;
    }
    for (key, accesses) in &keys {
        analysis.check_reads(*key, accesses)?;
        analysis.check_lost_updates(*key, accesses)?;
        match analysis.has_lists {
            true => analysis.order_appends(*key, accesses)?,
            false => analysis.order_writes(accesses),
        }
    }
    analysis.check_cycles()?;
    let committed = history
        .calls
        .iter()
        .filter(|call| !steps(call).is_empty() && call.reply().is_some());
    Ok(CheckResult::held(committed.count() as u64, "transaction"))
}

impl Analysis<'_> {
    /// Adds a dependency if the isolation level restricts its kind.
    fn add(&mut self, from: usize, to: usize, dependency: Dependency) {
        let weakest_level = match dependency {
            Dependency::WriteWrite => Isolation::ReadUncommitted,
            Dependency::WriteRead => Isolation::ReadCommitted,
            Dependency::ReadWrite => Isolation::Snapshot,
        };
        let are_committed = !self.calls[from].has_failed() && !self.calls[to].has_failed();
        if from != to && self.level >= weakest_level && are_committed {
            let edge = self.edges.entry((from, to)).or_insert(dependency);
            *edge = dependency.min(*edge);
        }
    }

    /// Records the reads of a transaction, and checks them against its own earlier steps.
    fn collect_reads(&self, reader: usize, keys: &mut BTreeMap<u64, Key>) -> Result<(), Violation> {
        let call = &self.calls[reader];
        let mut results = reads(call).into_iter();
        // For each key: the values that a read must end with, whether they are complete, and whether it was written.
        let mut expected: BTreeMap<u64, (Vec<i64>, bool, bool)> = BTreeMap::new();
        for step in steps(call) {
            let (suffix, is_complete, is_written) = expected.entry(step.key).or_default();
            if let Some(value) = step.write {
                if !self.has_lists {
                    suffix.clear();
                }
                suffix.push(value);
                *is_written = true;
            } else if let Some((key, values)) = results.next() {
                let is_consistent =
                    values.ends_with(suffix) && (!*is_complete || values == *suffix);
                if self.level >= Isolation::Snapshot && !is_consistent {
                    return Err(call.violation(format_args!(
                        "read {values:?} from key {key}, which contradicts its own earlier steps"
                    )).with_kind("internal"));
                }
                (*suffix, *is_complete) = (values.clone(), true);
                let is_external = !*is_written;
                keys.entry(key).or_default().reads.push(Read {
                    reader,
                    values,
                    is_external,
                });
            }
        }
        Ok(())
    }

    /// Checks that each read returned committed values, and adds the write-read dependencies.
    fn check_reads(&mut self, key: u64, accesses: &Key) -> Result<(), Violation> {
        for Read {
            reader,
            values,
            is_external,
        } in &accesses.reads
        {
            let call = &self.calls[*reader];
            for (position, value) in values.iter().enumerate() {
                let read = format_args!("read {value} from key {key}");
                let is_possible = |index: &&usize| match *index == reader {
                    true => !is_external,
                    false => self.calls[**index].invoked.event < call.end().event,
                };
                let Some(index) = accesses.writers.get(value).filter(is_possible) else {
                    return Err(call
                        .violation(format_args!("{read}, which no transaction had written"))
                        .with_kind("garbage_read"));
                };
                if values[..position].contains(value) {
                    return Err(call
                        .violation(format_args!("{read} twice in one list"))
                        .with_kind("duplicate_elements"));
                }
                if self.level < Isolation::ReadCommitted || index == reader {
                    continue;
                }
                let writer = &self.calls[*index];
                if writer.has_failed() {
                    return Err(call
                        .conflict(writer, format_args!("{read}, but {writer} aborted (G1a)"))
                        .with_kind("G1a"));
                }
                if position + 1 == values.len() {
                    let last_write = steps(writer)
                        .iter()
                        .filter(|it| it.key == key)
                        .filter_map(|it| it.write)
                        .next_back();
                    if last_write != Some(*value) {
                        return Err(call
                            .conflict(
                                writer,
                                format_args!("{read}, an intermediate value of {writer} (G1b)"),
                            )
                            .with_kind("G1b"));
                    }
                    self.add(*index, *reader, Dependency::WriteRead);
                }
            }
        }
        Ok(())
    }

    /// Checks that no two transactions wrote a key after they read the same version of it. Either order of their writes
    /// would close a cycle.
    fn check_lost_updates(&self, key: u64, Key { writers, reads }: &Key) -> Result<(), Violation> {
        let is_update = |read: &&Read| {
            read.is_external && writers.values().any(|writer| *writer == read.reader)
        };
        let mut updaters = BTreeMap::new();
        for read in reads
            .iter()
            .filter(is_update)
            .filter(|_| self.level >= Isolation::Snapshot)
        {
            let first = *updaters.entry(&read.values).or_insert(read.reader);
            if first != read.reader {
                let other = &self.calls[first];
                let problem = format_args!(
                    "and {other} both updated the same version of key {key} (lost update)"
                );
                return Err(self.calls[read.reader]
                    .conflict(other, problem)
                    .with_kind("lost_update"));
            }
        }
        Ok(())
    }

    /// Adds the dependencies of a list. Its longest read reveals the order of the appends.
    fn order_appends(&mut self, key: u64, Key { writers, reads }: &Key) -> Result<(), Violation> {
        let Some(longest) = reads.iter().max_by_key(|read| read.values.len()) else {
            return Ok(());
        };
        if let Some(read) = reads
            .iter()
            .find(|read| !longest.values.starts_with(&read.values))
        {
            // Uncommitted reads can include appends that are later undone.
            if self.level == Isolation::ReadUncommitted {
                return Ok(());
            }
            let other = &self.calls[longest.reader];
            let problem = format_args!(
                "read {:?} from key {key}, but {other} read the incompatible {:?}",
                read.values, longest.values
            );
            return Err(self.calls[read.reader]
                .conflict(other, problem)
                .with_kind("incompatible_order"));
        }
        let order: Vec<usize> = longest.values.iter().map(|value| writers[value]).collect();
        for pair in order.windows(2) {
            self.add(pair[0], pair[1], Dependency::WriteWrite);
        }
        let is_unread = |(value, writer): &(&i64, &usize)| {
            self.calls[**writer].reply().is_some() && !longest.values.contains(value)
        };
        let unread: Vec<usize> = writers
            .iter()
            .filter(is_unread)
            .map(|(_, writer)| *writer)
            .collect();
        // A committed append that no read returned follows all appends that a read returned.
        if let Some(last) = order.last().filter(|_| self.level >= Isolation::Snapshot) {
            unread
                .iter()
                .for_each(|writer| self.add(*last, *writer, Dependency::WriteWrite));
        }
        for read in reads.iter().filter(|read| read.is_external) {
            let position = read.values.len();
            for writer in order.get(position..=position).unwrap_or(&unread) {
                self.add(read.reader, *writer, Dependency::ReadWrite);
            }
        }
        Ok(())
    }

    /// Adds the dependencies of a register.
    fn order_writes(&mut self, Key { writers, reads }: &Key) {
        let external = || reads.iter().filter(|read| read.is_external);
        let mut overwriters: BTreeMap<Option<i64>, Vec<usize>> = BTreeMap::new();
        // Every committed write follows the initial state.
        let committed = writers
            .values()
            .filter(|writer| self.calls[**writer].reply().is_some());
        overwriters.insert(None, committed.copied().collect());
        for read in external().filter(|read| writers.values().any(|writer| *writer == read.reader))
        {
            if let Some(value) = read.values.first() {
                self.add(writers[value], read.reader, Dependency::WriteWrite);
                overwriters
                    .entry(Some(*value))
                    .or_default()
                    .push(read.reader);
            }
        }
        for read in external() {
            for writer in overwriters
                .get(&read.values.first().copied())
                .into_iter()
                .flatten()
            {
                self.add(read.reader, *writer, Dependency::ReadWrite);
            }
        }
    }

    /// Reports a short cycle that the isolation level forbids.
    fn check_cycles(&self) -> Result<(), Violation> {
        // Each transaction has two vertices, and an anti-dependency leads to the second. Snapshot isolation allows a
        // cycle with two adjacent anti-dependencies (Cerone and Gotsman 2018, theorem 4.1), so none leaves that vertex.
        let mut graph = DiGraph::<(), Dependency, usize>::default();
        for _ in 0..2 * self.calls.len() {
            graph.add_node(());
        }
        for (&(from, to), &dependency) in &self.edges {
            let is_restricted =
                dependency == Dependency::ReadWrite && self.level == Isolation::Snapshot;
            let target = NodeIndex::new(2 * to + usize::from(is_restricted));
            for source in 2 * from..=2 * from + usize::from(!is_restricted) {
                graph.add_edge(NodeIndex::new(source), target, dependency);
            }
        }
        let mut cyclic: Vec<_> = kosaraju_scc(&graph)
            .into_iter()
            .filter(|it| it.len() > 1)
            .flatten()
            .collect();
        cyclic.sort();
        let cycles = cyclic.iter().take(CANDIDATE_CYCLES).filter_map(|start| {
            let closes_cycle = |vertex| graph.contains_edge(vertex, *start);
            Some(astar(&graph, *start, closes_cycle, |_| 1, |_| 0)?.1)
        });
        let Some(cycle) = cycles.min_by_key(Vec::len) else {
            return Ok(());
        };
        let members: Vec<usize> = cycle.iter().map(|vertex| vertex.index() / 2).collect();
        let (mut text, mut weakest) = (String::new(), Dependency::WriteWrite);
        for (from, to) in members.iter().zip(members.iter().cycle().skip(1)) {
            let dependency = self.edges[&(*from, *to)];
            weakest = weakest.max(dependency);
            text += &format!(
                "{} -{}-> ",
                self.calls[*from],
                ["WW", "WR", "RW"][dependency as usize]
            );
        }
        let mut calls: Vec<&Call> = members.iter().map(|index| &self.calls[*index]).collect();
        calls.sort_by_key(|call| std::cmp::Reverse(call.end().event));
        let anomaly = ["G0", "G1c", "G2"][weakest as usize];
        Err(Violation {
            message: format!("dependency cycle ({anomaly}): {text}the first transaction"),
            ..calls[0].conflict(calls[1], "").with_kind("cycle")
        })
    }
}
