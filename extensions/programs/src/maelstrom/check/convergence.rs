//! The properties of broadcast, sets and counters, which are eventually consistent.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Description, Ledger, Liveness, Observation, Source, Unmet, Violation,
};
use kernel::summary::{node_list, pluralize};

use super::availability::{describe_failure, find_unfinished, refute_recovery};
use super::history::{Call, History};
use super::newly_faulty;
use super::unseen::{Lapse, Unseen};
use crate::maelstrom::{MaelstromPort, Operation, Reply};

/// Maximum number of optional additions whose subsets are enumerated.
const ENUMERATED_MAX: usize = 16;

/// Returns the successful reads, in the order of their completions.
pub fn reads(history: &History) -> impl DoubleEndedIterator<Item = &Call> + Clone {
    history.completed().filter(|call| call.operation == Operation::Read && call.reply().is_some())
}

/// Returns whether a read has returned a message.
pub fn contains(read: &Call, message: i64) -> bool {
    matches!(
        read.reply(),
        Some(Reply::Elements(elements)) if elements.binary_search(&message).is_ok()
    )
}

pub fn no_creation(history: &History) -> Result<CheckResult, Violation> {
    let mut first_broadcast = BTreeMap::new();
    for call in history.calls.iter().filter(|call| !call.has_failed()) {
        if let Operation::Broadcast(message) = call.operation {
            first_broadcast.entry(message).or_insert(call.invoked.event);
        }
    }
    let mut count = 0;
    for read in reads(history) {
        let Some(Reply::Elements(elements)) = read.reply() else {
            continue;
        };
        let is_unknown =
            |it: &&i64| first_broadcast.get(it).is_none_or(|event| *event > read.end().event);
        if let Some(message) = elements.iter().find(is_unknown) {
            return Err(read.violation(format_args!(
                "returned {message}, which was never broadcast or was rejected"
            )));
        }
        count += 1;
    }
    Ok(CheckResult::held(count, "read"))
}

/// The rule of `convergence`. A history shows the state of a node only in its reads, so only a read
/// can violate the property.
#[derive(Clone, Default, Hash)]
pub struct Convergence {
    history: History,
    /// The indices of the workload's acknowledged broadcasts and additions, in the order of their
    /// completions.
    updates: Vec<usize>,
    readers: BTreeMap<NodeId, Reader>,
    unseen: Unseen,
}

/// A node that has received a read.
#[derive(Clone, Default, Hash)]
struct Reader {
    /// The index of the successful read that started last.
    last_read: Option<usize>,
    /// The length of the longest prefix of the updates in which a read has lacked none.
    reflected: usize,
    /// The violations, each with the index of the first read that showed it.
    violations: BTreeMap<Lapse, usize>,
    /// The violations that no later read has corrected.
    lapses: BTreeSet<Lapse>,
}

impl Convergence {
    /// Returns the number of updates that were acknowledged before a node joined.
    fn count_before_join(&self, node: NodeId) -> usize {
        let join = self.history.failures.last_join(node);
        self.updates.partition_point(|it| Some(self.history.calls[*it].end()) < join)
    }

    /// Returns the updates that a successful read lacks, by their positions in `updates`. For a
    /// counter, it returns the first update up to which they cannot all be in the sum.
    fn missing(&self, read: &Call) -> Vec<usize> {
        let first = self.count_before_join(read.node);
        let update = |position: usize| &self.history.calls[self.updates[position]];
        let positions = first..self.updates.len();
        if let Some(Reply::Elements(_)) = read.reply() {
            let is_missing = |it: &usize| match update(*it).operation {
                Operation::Broadcast(message) => !contains(read, message),
                _ => false,
            };
            return positions.filter(is_missing).collect();
        }
        let is_reflected = |last: &usize| self.check_sum(read, *last).is_ok();
        if self.updates[first..].last().is_none_or(is_reflected) {
            return Vec::new();
        }
        vec![first + self.updates[first..].partition_point(is_reflected)]
    }

    /// Checks a read of a counter against the updates up to the one with the index `last`.
    fn check_sum(&self, read: &Call, last: usize) -> Result<(), String> {
        let join = self.history.failures.last_join(read.node);
        let last = self.history.calls[last].end();
        check_counter(&self.history, read, |add| join <= Some(add.end()) && add.end() <= last)
    }

    fn on_read(&mut self, ledger: &mut Ledger<Lapse>, index: usize) {
        let read = &self.history.calls[index];
        let missing = self.missing(read);
        let first = self.count_before_join(read.node);
        let reader = self.readers.entry(read.node).or_default();
        reader.last_read = reader.last_read.max(Some(index));
        let reflected = missing.first().copied().unwrap_or(self.updates.len());
        for update in self.updates.iter().take(reflected).skip(reader.reflected.max(first)) {
            if !reader.lapses.contains(&Lapse::Missing(*update)) {
                ledger.count_met();
            }
        }
        reader.reflected = reader.reflected.max(reflected);
        let first_missing = self.updates.get(reflected).map(|it| self.history.calls[*it].end());
        reader.lapses.retain(|lapse| {
            let is_corrected = match *lapse {
                Lapse::Missing(update) => match &self.history.calls[update] {
                    Call { operation: Operation::Broadcast(it), .. } => contains(read, *it),
                    add => first_missing.is_none_or(|first| add.end() < first),
                },
                Lapse::Unseen(_) | Lapse::Unreadable(_) => true,
            };
            if is_corrected {
                ledger.meet_at(lapse, read.node);
            }
            !is_corrected
        });
        for update in missing.into_iter().map(|position| self.updates[position]) {
            let (lapse, since) = (Lapse::Missing(update), self.history.calls[update].end());
            if !reader.lapses.contains(&lapse)
                && ledger.refute(lapse, since, read.invoked, read.node, ())
            {
                reader.record(lapse, index);
            }
        }
    }

    fn on_completion(&mut self, ledger: &mut Ledger<Lapse>, index: usize) {
        let call = &self.history.calls[index];
        self.unseen.on_completion(ledger, call, index);
        match (&call.operation, call.reply()) {
            (Operation::Add(_) | Operation::Broadcast(_), Some(_)) if call.attempt.is_none() => {
                self.updates.push(index);
            }
            (_, Some(Reply::Records(logs))) => {
                logs.keys().for_each(|key| self.unseen.check(ledger, &self.history, *key));
            }
            _ if !ledger.can_own(call.node) => (),
            (Operation::Read, Some(_)) => self.on_read(ledger, index),
            (Operation::Read | Operation::Poll(..), None) if self.has_updates() => {
                let lapse = Lapse::Unreadable(index);
                if refute_recovery(ledger, lapse, &self.history, call) {
                    self.readers.entry(call.node).or_default().record(lapse, index);
                }
            }
            _ => (),
        }
    }

    fn has_updates(&self) -> bool {
        !self.updates.is_empty() || self.unseen.summarize().is_some()
    }

    /// Returns whether a node's last read reflects all updates. After a restart that extends no
    /// deadline, it can lack some without a violation.
    fn has_converged(&self, reader: &Reader) -> bool {
        reader.last_read.is_some_and(|it| self.missing(&self.history.calls[it]).is_empty())
    }

    fn describe_missing(&self, update: usize, nodes: &[NodeId]) -> String {
        let call = &self.history.calls[update];
        if let Operation::Add(_) = call.operation {
            let read = self.readers[&nodes[0]].violations[&Lapse::Missing(update)];
            let read = &self.history.calls[read];
            let earlier =
                self.updates.iter().rfind(|it| self.history.calls[**it].end() < read.invoked);
            let sum = self.check_sum(read, *earlier.unwrap_or(&update)).err().unwrap_or_default();
            let value = read.reply().unwrap_or(&Reply::Done);
            return format!(
                "{read} returned{value} after the deadline of {call}, but the sum is {sum}"
            );
        }
        let lapses = self.readers.values().flat_map(|it| it.violations.keys());
        let others = lapses.filter(|it| matches!(it, Lapse::Missing(other) if *other != update));
        let others = match BTreeSet::from_iter(others).len() {
            0 => String::new(),
            count => format!(" (and {})", pluralize(count as u64, "more message")),
        };
        let nodes = node_list(nodes);
        format!("{call} was acknowledged, but was missing at {nodes} after the deadline{others}")
    }
}

impl Reader {
    fn record(&mut self, lapse: Lapse, read: usize) {
        self.lapses.insert(lapse);
        self.violations.entry(lapse).or_insert(read);
    }
}

impl Liveness<MaelstromPort> for Convergence {
    type Key = Lapse;
    type Data = ();

    const ROLES: [&'static str; 2] = ["the reader", ""];

    fn noun(&self) -> &'static str {
        ""
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<Lapse>,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        let now = ledger.now();
        if let Some(index) = self.history.observe(now, observation) {
            self.on_completion(ledger, index);
        }
        if let Observation::Requested(node, request) = *observation {
            match request.operation {
                Operation::Read => _ = self.readers.entry(node).or_default(),
                Operation::CommitOffsets => self.unseen.on_commit(ledger, node),
                _ => (),
            }
        }
        if let Some(node) = newly_faulty(&self.history, now, observation)
            && let Some(reader) = self.readers.get(&node)
        {
            // The ledger waives these obligations immediately, and reports the cause.
            let unread = self.updates.iter().skip(reader.reflected);
            for lapse in unread.map(|it| Lapse::Missing(*it)) {
                if !reader.lapses.contains(&lapse) {
                    ledger.open(lapse, node, Source::None, ());
                }
            }
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, Lapse>) -> Description {
        let calls = &self.history.calls;
        match *unmet.key {
            Lapse::Missing(update) => self.describe_missing(update, unmet.owners).into(),
            Lapse::Unseen(send) => self.unseen.describe(&calls[send], unmet.owners).into(),
            Lapse::Unreadable(read) => describe_failure(&calls[read]).into(),
        }
    }

    fn summarize(&self, ledger: &Ledger<Lapse>, _: u64) -> CheckResult {
        // A scope may tolerate the violations of some readers.
        let is_awaited = |node| {
            ledger.can_own(node)
                && self.readers.get(&node).is_none_or(|it| it.violations.is_empty())
        };
        if let Some(reason) = find_unfinished(&self.history, is_awaited) {
            return CheckResult::Pending(reason.to_string());
        }
        let readers = self.readers.iter().filter(|(node, _)| is_awaited(**node));
        let lagging = readers.clone().filter(|(_, reader)| !self.has_converged(reader));
        let lagging = Vec::from_iter(lagging.map(|(node, _)| *node));
        match (self.unseen.summarize(), readers.count() as u64) {
            (Some(result), _) => result,
            _ if self.updates.is_empty() => CheckResult::NotExercised("no update succeeded".into()),
            (_, 0) => CheckResult::NotExercised("no correct node received a read".into()),
            _ if !lagging.is_empty() => CheckResult::Pending(format!(
                "the last read at {} lacks an update, but a restart preceded it too closely",
                node_list(&lagging)
            )),
            (_, count) => CheckResult::Held(format!(
                "{} reached {}",
                pluralize(self.updates.len() as u64, "update"),
                pluralize(count, "node")
            )),
        }
    }
}

/// Checks that a read returned the sum of the acknowledged additions that `is_required` selects,
/// plus any subset of the other additions. If there are many subsets, only their range is checked.
/// Returns the expected value as the error.
fn check_counter(
    history: &History,
    read: &Call,
    is_required: impl Fn(&Call) -> bool,
) -> Result<(), String> {
    let mut required = 0;
    let mut optional = Vec::new();
    for call in history.calls.iter().take_while(|call| call.invoked.event < read.end().event) {
        match call.operation {
            Operation::Add(delta) if call.reply().is_some() && is_required(call) => {
                required += delta
            }
            Operation::Add(delta) if !call.has_failed() => optional.push(delta),
            _ => (),
        }
    }
    let [min, max] = [i64::min, i64::max]
        .map(|bound| required + optional.iter().map(|it| bound(*it, 0)).sum::<i64>());
    let sums = (optional.len() <= ENUMERATED_MAX).then(|| {
        let add = |sums: BTreeSet<i64>, delta: &i64| {
            sums.iter().flat_map(|sum| [*sum, sum + delta]).collect()
        };
        optional.iter().fold(BTreeSet::from([required]), add)
    });
    match (read.reply(), sums) {
        (Some(Reply::Number(value)), None) if (min..=max).contains(value) => Ok(()),
        (Some(Reply::Number(value)), Some(sums)) if sums.contains(value) => Ok(()),
        _ if min == max => Err(min.to_string()),
        (_, Some(sums)) => Err(format!("one of {} values from {min} to {max}", sums.len())),
        _ => Err(format!("from {min} to {max}")),
    }
}
