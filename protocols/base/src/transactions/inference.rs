//! Infers dependencies from the results of reads, and finds the anomalies that need no cycle.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::graph::Graph;
use super::{
    Access, Anomaly, Datatype, Dependency, Evidence, Isolation, Outcome, Transaction, Verdict,
};

/// Maximum number of concurrent writes that are ordered after one update. The search for a serial
/// order covers the others.
const CONCURRENT_WRITES_MAX: usize = 64;

/// An error ends the check with its verdict.
type Checked<T = ()> = Result<T, Verdict>;

#[derive(Clone, Copy)]
struct Write {
    writer: usize,
    step: usize,
    /// The value that the same transaction wrote to the key before.
    previous: Option<i64>,
}

struct Read<'h> {
    reader: usize,
    step: usize,
    values: &'h [i64],
}

/// The accesses to one key.
#[derive(Default)]
pub(super) struct Key<'h> {
    writes: BTreeMap<i64, Write>,
    /// The last value that each transaction wrote.
    pub installed: BTreeMap<usize, i64>,
    reads: Vec<Read<'h>>,
    /// The transactions that read each version before their own writes. A version is identified by
    /// its last value.
    pub readers: BTreeMap<Option<i64>, Vec<usize>>,
}

/// The dependencies of a history that has no known anomaly.
pub(super) struct Inference<'h> {
    pub history: &'h [Transaction],
    datatype: Datatype,
    pub keys: BTreeMap<u64, Key<'h>>,
    /// Whether each transaction is known to have committed, from its outcome or from a read.
    pub is_committed: Vec<bool>,
    pub graph: Graph,
    /// Whether the absence of cycles proves the level.
    pub is_complete: bool,
    /// The order of the writers in reads that disagree with the longest one.
    other_orders: Vec<(usize, usize, Dependency)>,
}

fn anomaly(name: &'static str, transactions: &[usize], key: u64, problem: &'static str) -> Checked {
    Err(Verdict::Invalid(Anomaly {
        name,
        transactions: transactions.to_vec(),
        evidence: Evidence::Key(key, problem),
    }))
}

impl<'h> Inference<'h> {
    pub fn new(history: &'h [Transaction], datatype: Datatype, level: Isolation) -> Checked<Self> {
        let is_committed =
            history.iter().map(|it| matches!(it.outcome, Outcome::Committed(_))).collect();
        let mut inference = Inference {
            history,
            datatype,
            keys: BTreeMap::new(),
            is_committed,
            graph: Graph::new(history.len(), level),
            is_complete: true,
            other_orders: Vec::new(),
        };
        (0..history.len()).try_for_each(|index| inference.add_accesses(index))?;
        let keys = core::mem::take(&mut inference.keys);
        for (key, accesses) in &keys {
            accesses
                .reads
                .iter()
                .try_for_each(|read| inference.check_read(*key, accesses, read))?;
        }
        for (key, accesses) in &keys {
            inference.check_lost_updates(*key, accesses)?;
            match datatype {
                Datatype::List => inference.order_appends(*key, accesses)?,
                Datatype::Register => inference.order_writes(*key, accesses),
            }
        }
        inference.add_real_time_order();
        inference.keys = keys;
        if let Some(cycle) = inference.graph.find_cycle() {
            return Err(Verdict::Invalid(cycle));
        }
        if !inference.other_orders.is_empty() {
            inference.graph.edges.append(&mut inference.other_orders);
            inference.is_complete &= inference.graph.find_cycle().is_none();
        }
        Ok(inference)
    }

    /// Indexes the steps of a transaction, and checks its reads against its own earlier steps.
    fn add_accesses(&mut self, index: usize) -> Checked {
        // For each key: the values that a read must end with, and whether they are the whole
        // result.
        let mut expected: BTreeMap<u64, (Vec<i64>, bool)> = BTreeMap::new();
        for (step, (key, access)) in self.history[index].steps.iter().enumerate() {
            let accesses = self.keys.entry(*key).or_default();
            let (suffix, is_whole) = expected.entry(*key).or_default();
            match access {
                Access::Write(value) => {
                    let previous = accesses.installed.insert(index, *value);
                    if accesses
                        .writes
                        .insert(*value, Write { writer: index, step, previous })
                        .is_some()
                    {
                        return Err(Verdict::DuplicateWrite(index));
                    }
                    suffix.retain(|_| self.datatype == Datatype::List);
                    suffix.push(*value);
                }
                Access::Read(values) if self.is_committed[index] => {
                    // At a weaker level, other transactions can interfere, but cannot undo a write.
                    let is_undone = accesses.installed.get(&index).is_some_and(|own| {
                        values.is_empty()
                            || self.datatype == Datatype::List && !values.contains(own)
                    });
                    if is_undone
                        || self.graph.level >= Isolation::Snapshot
                            && (!values.ends_with(suffix) || *is_whole && values != suffix)
                    {
                        return anomaly(
                            "internal",
                            &[index],
                            *key,
                            "a read of T1 contradicts T1's earlier steps",
                        );
                    }
                    if suffix.is_empty() && !*is_whole {
                        accesses.readers.entry(values.last().copied()).or_default().push(index);
                    }
                    *suffix = values.clone();
                    *is_whole = true;
                    accesses.reads.push(Read { reader: index, step, values });
                }
                Access::Read(_) => (),
            }
        }
        Ok(())
    }

    /// Checks that a read returned committed values, and adds its write-read dependency.
    fn check_read(
        &mut self,
        key: u64,
        accesses: &Key<'_>,
        &Read { reader, step, values }: &Read<'_>,
    ) -> Checked {
        for value in values {
            let Some(&Write { writer, step: written, .. }) = accesses.writes.get(value) else {
                return anomaly(
                    "garbage-read",
                    &[reader],
                    key,
                    "T1 read a value that no transaction wrote",
                );
            };
            if writer == reader && written > step
                || self.history[writer].invoked_at > self.history[reader].completed_at()
            {
                return anomaly(
                    "future-read",
                    &[reader, writer],
                    key,
                    "T1 read a value before T2 wrote it",
                );
            }
            if self.graph.level == Isolation::ReadUncommitted || writer == reader {
                continue;
            }
            if self.history[writer].outcome == Outcome::Aborted {
                return anomaly(
                    "G1a",
                    &[reader, writer],
                    key,
                    "T1 read a value of T2, which aborted",
                );
            }
            self.is_committed[writer] = true;
            if values.last() == Some(value) {
                if accesses.installed[&writer] != *value {
                    return anomaly(
                        "G1b",
                        &[reader, writer],
                        key,
                        "T1 read an intermediate value of T2",
                    );
                }
                self.graph.add(writer, reader, Dependency::WriteRead(key));
            }
        }
        let mut sorted = values.to_vec();
        sorted.sort();
        if sorted.is_sorted_by(|a, b| a < b) {
            Ok(())
        } else {
            anomaly("duplicate-elements", &[reader], key, "T1 read one value twice")
        }
    }

    /// Checks that no two transactions updated the same version. Either order of their writes would
    /// close a cycle.
    fn check_lost_updates(&self, key: u64, accesses: &Key<'_>) -> Checked {
        if self.graph.level >= Isolation::Snapshot {
            for readers in accesses.readers.values() {
                let mut updaters = readers.iter().filter(|it| accesses.installed.contains_key(it));
                if let Some((first, second)) = updaters.next().zip(updaters.next()) {
                    return anomaly(
                        "lost-update",
                        &[*first, *second],
                        key,
                        "T1 and T2 both wrote after they had read the same version",
                    );
                }
            }
        }
        Ok(())
    }

    /// Adds the dependencies of a list. Its longest read reveals the order of the appends.
    fn order_appends(&mut self, key: u64, accesses: &Key<'_>) -> Checked {
        // An uncommitted read can include appends that are later undone.
        let committed = |read: &Read<'_>| {
            (
                read.reader,
                Vec::from_iter(
                    read.values
                        .iter()
                        .copied()
                        .filter(|it| self.is_committed[accesses.writes[it].writer]),
                ),
            )
        };
        let reads = accesses.reads.iter().map(committed);
        let (witness, order) =
            reads.clone().max_by_key(|(_, values)| values.len()).unwrap_or_default();
        for (reader, values) in reads.filter(|(_, values)| !order.starts_with(values)) {
            if self.graph.level > Isolation::ReadUncommitted {
                return anomaly(
                    "incompatible-order",
                    &[reader, witness],
                    key,
                    "T1 and T2 read lists of which neither is a prefix of the other",
                );
            }
            let writers = values.iter().map(|value| accesses.writes[value].writer);
            let pairs = writers.clone().zip(writers.skip(1)).filter(|(from, to)| from != to);
            self.other_orders
                .extend(pairs.map(|(from, to)| (from, to, Dependency::WriteWrite(key))));
        }
        let readers_of = |version| accesses.readers.get(&version).into_iter().flatten().copied();
        let mut version = None;
        let mut observed = BTreeMap::new();
        for value in order {
            let Write { writer, previous, .. } = accesses.writes[&value];
            if observed.insert(writer, value) != previous {
                return anomaly(
                    "incompatible-order",
                    &[witness, writer],
                    key,
                    "T1 read an append of T2 that does not follow T2's previous append",
                );
            }
            self.add_overwrite(key, accesses, version, writer);
            readers_of(version.replace(value))
                .for_each(|reader| self.graph.add(reader, writer, Dependency::ReadWrite(key)));
        }
        // A committed append that no read returned follows all the others.
        let unread =
            accesses.installed.iter().filter(|(writer, value)| observed.get(writer) != Some(value));
        let unread = self.in_invocation_order(unread.map(|(writer, _)| *writer));
        unread.iter().for_each(|writer| self.add_overwrite(key, accesses, version, *writer));
        let suffixes = self.graph.add_suffixes(&unread, Dependency::ReadWrite(key));
        readers_of(version)
            .for_each(|reader| self.add_missed_writes(key, reader, (&unread, suffixes), 0));
        self.is_complete &= self.graph.level != Isolation::Snapshot || unread.len() < 2;
        Ok(())
    }

    /// Adds the dependencies of a register. A write follows the initial state, and the version that
    /// its transaction read.
    fn order_writes(&mut self, key: u64, accesses: &Key<'_>) {
        let writers = self.in_invocation_order(accesses.installed.keys().copied());
        let suffixes = self.graph.add_suffixes(&writers, Dependency::ReadWrite(key));
        for (version, readers) in &accesses.readers {
            let mut updaters = readers.iter().filter(|it| accesses.installed.contains_key(it));
            updaters.clone().for_each(|it| self.add_overwrite(key, accesses, *version, *it));
            if let Some(updater) = updaters.next() {
                readers.iter().for_each(|reader| {
                    self.graph.add(*reader, *updater, Dependency::ReadWrite(key))
                });
            }
            let first_later = match version {
                None => 0,
                // With real-time order, a write also follows each version that a client had
                // observed when the write began.
                Some(value) if self.graph.level == Isolation::StrictSerializable => {
                    let observed_at = readers
                        .iter()
                        .chain([&accesses.writes[value].writer])
                        .map(|it| self.history[*it].completed_at())
                        .min();
                    writers.partition_point(|it| Some(self.history[*it].invoked_at) <= observed_at)
                }
                Some(_) => continue,
            };
            readers.iter().for_each(|reader| {
                self.add_missed_writes(key, *reader, (&writers, suffixes), first_later)
            });
        }
        self.is_complete &= self.graph.level < Isolation::Snapshot || writers.len() < 2;
    }

    fn add_overwrite(&mut self, key: u64, accesses: &Key<'_>, version: Option<i64>, writer: usize) {
        if let Some(earlier) =
            version.map(|it| accesses.writes[&it].writer).filter(|it| self.is_committed[*it])
        {
            self.graph.add(earlier, writer, Dependency::WriteWrite(key));
        }
    }

    /// Adds anti-dependencies from `reader` to `writers[first..]`, except to itself.
    fn add_missed_writes(
        &mut self,
        key: u64,
        reader: usize,
        (writers, suffixes): (&[usize], usize),
        mut first: usize,
    ) {
        if self.graph.level < Isolation::Snapshot {
            return;
        }
        let rank = |index: &usize| (self.history[*index].invoked_at, *index);
        if let Ok(own) = writers[first..].binary_search_by_key(&rank(&reader), rank) {
            let count = if first == 0 { own } else { own.min(CONCURRENT_WRITES_MAX) };
            writers[first..][..count]
                .iter()
                .for_each(|it| self.graph.add(reader, *it, Dependency::ReadWrite(key)));
            first += own + 1;
        }
        self.graph.add(reader, suffixes + first, Dependency::ReadWrite(key));
    }

    /// Restricts the orders that a search tries to those that agree with real time.
    pub fn with_real_time_order(mut self) -> Self {
        let level = core::mem::replace(&mut self.graph.level, Isolation::StrictSerializable);
        self.add_real_time_order();
        self.graph.level = level;
        self
    }

    fn add_real_time_order(&mut self) {
        let all = self.in_invocation_order(0..self.history.len());
        let suffixes = self.graph.add_suffixes(&all, Dependency::RealTime);
        for index in &all {
            let first_later = all.partition_point(|it| {
                self.history[*it].invoked_at <= self.history[*index].completed_at()
            });
            self.graph.add(*index, suffixes + first_later, Dependency::RealTime);
        }
    }

    /// Sorts the committed ones of the given transactions.
    fn in_invocation_order(&self, transactions: impl Iterator<Item = usize>) -> Vec<usize> {
        let mut sorted = Vec::from_iter(transactions.filter(|it| self.is_committed[*it]));
        sorted.sort_by_key(|it| (self.history[*it].invoked_at, *it));
        sorted
    }
}
