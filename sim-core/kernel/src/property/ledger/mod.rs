//! The ledger of obligations, which decides every liveness property.
//!
//! The ledger implements *bounded response* properties (Manna and Pnueli 1992; Alur and Henzinger
//! 1993): every trigger must be followed by a response within a time limit. The guide states the
//! rule under "Verdicts".
//!
//! A [`Ledger`] stores one `Row` for each open trigger. Its [`Judge`] decides the obligations of a
//! row, using the deadlines of `calm.rs` and the failures of `waivers.rs`.

mod calm;
mod causes;
mod judge;
mod missed;
mod report;
mod row;
mod tally;
mod waivers;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::{CheckResult, CrashKind, Description, FailurePattern, Ignored, Moment, Waiver};
use super::{Observation, RunEnd, Violation};
use crate::id::NodeId;
use crate::port::Port;
use crate::summary::pluralize;
use crate::time::SimTime;
pub use judge::Judge;
use judge::Outcome;
use missed::{Missed, keep_worst};
pub use report::{Extension, ObligationReport, ObligationStatus, OpenTrigger, Unmet};
pub use row::Source;
use row::{Owners, Row};

/// The open obligations of one assertion, by key.
///
/// A checker opens and meets obligations. The ledger applies the deadline, the waivers and the
/// scope. It has one row for each trigger, with the owners that still need a result and with data
/// of type `D` for the checker.
///
/// Opening a key that is already open changes nothing, and neither does meeting one that is not.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ledger<K, D = ()> {
    rows: BTreeMap<K, (Row, D)>,
    /// The violation to report. An exploration has no deadlines, so it never has one.
    worst: Ignored<Option<(K, D, Missed)>>,
    /// The rows with many owners that have lost their last source. A later one can take over.
    orphans: Ignored<BTreeMap<K, Row>>,
    judge: Judge,
}

impl<K: Clone + Ord, D: Clone> Ledger<K, D> {
    /// Opens an obligation of `owner`.
    pub fn open(&mut self, key: K, owner: NodeId, source: Source, data: D) {
        self.reopen(key, self.now(), owner, source, data);
    }

    /// Opens an obligation for each of the `owners` that is correct.
    pub fn open_for_all(
        &mut self,
        key: K,
        owners: impl IntoIterator<Item = NodeId>,
        source: Source,
        data: D,
    ) {
        let owners = owners.into_iter().filter(|node| self.judge.can_own(*node));
        let row = Row::new(Owners::Many(owners.collect()), source, self.now(), self.now());
        self.insert(key, row, data);
    }

    /// Opens an obligation of the whole system, such as keeping an acknowledged write. A failure of
    /// the `reporter` waives it only if that failure is Byzantine. No scope applies to it, so
    /// declare the property as [`cross_node`](super::PropertyInfo::cross_node). The `reporter` is
    /// [`NodeId::ALL`] if no node has reported the trigger.
    pub fn open_for_system(&mut self, key: K, reporter: NodeId, data: D) {
        let row = Row::new(Owners::System(reporter), Source::None, self.now(), self.now());
        self.insert(key, row, data);
    }

    /// Reports that a condition that must stay true is false now. The time counts from its trigger
    /// `since`, so the obligation may already be overdue. See [`Ledger::require_stability`].
    pub fn reopen(&mut self, key: K, since: Moment, owner: NodeId, source: Source, data: D) {
        if self.judge.scope.includes(owner) {
            self.insert(key, Row::new(Owners::One(owner), source, since, self.now()), data);
        }
    }

    /// Reports that a condition that must stay true was false at some moment from `at` until now,
    /// as a stale read shows when it returns. Returns whether `owner` has violated its obligation.
    ///
    /// This suits a checker that cannot observe its condition between operations. Nothing stays
    /// open, so the passage of time alone violates nothing.
    pub fn refute(&mut self, key: K, since: Moment, at: Moment, owner: NodeId, data: D) -> bool {
        let missed = self.judge.refute(since, at.at, owner);
        missed.map(|missed| keep_worst(&mut self.worst, &key, &data, missed)).is_some()
    }

    /// Declares that the property must stay true after the deadline of the trigger `since`. A run
    /// that ends earlier cannot pass. A later call replaces the trigger.
    pub fn require_stability(&mut self, since: Moment) {
        if !self.judge.is_closed() {
            self.judge.stable_trigger = Some(since);
        }
    }

    /// Meets an obligation if it is open, and opens the next one, for a result that must keep
    /// recurring.
    ///
    /// Such an obligation is always open, so it keeps a run from passing only until the first deadline.
    pub fn renew(&mut self, key: K, owner: NodeId, source: Source, data: D) {
        self.judge.is_recurring = true;
        if self.is_open(&key) {
            self.meet(&key);
        } else {
            self.require_stability(self.now());
        }
        self.open(key, owner, source, data);
    }

    /// Adds a source that takes over if all earlier ones fail. The time then counts from now.
    /// Returns whether the key is open.
    pub fn add_source(&mut self, key: &K, source: Source) -> bool {
        let Some((row, _)) = self.rows.get_mut(key) else {
            return false;
        };
        if self.judge.waivers.of_source(source).is_none() {
            row.successors.push((source, self.judge.now));
        }
        true
    }

    /// Removes the source of an open obligation, which then survives the failure of that node.
    pub fn remove_source(&mut self, key: &K) {
        if let Some((row, _)) = self.rows.get_mut(key) {
            row.source = Source::None;
        }
    }

    /// Lets an open obligation with a [volatile](Source::Volatile) source survive the temporary
    /// crashes of that node.
    pub fn make_durable(&mut self, key: &K) {
        if let Some((row, _)) = self.rows.get_mut(key)
            && let Source::Volatile(node) = row.source
        {
            row.source = Source::Correct(node);
        }
    }

    /// Turns an open obligation of one node into one [of the system](Ledger::open_for_system).
    pub fn transfer_to_system(&mut self, key: &K) {
        if let Some((row, _)) = self.rows.get_mut(key)
            && let Owners::One(owner) = row.owners
        {
            row.owners = Owners::System(owner);
            row.source = Source::None;
        }
    }

    /// Meets all obligations with this key.
    pub fn meet(&mut self, key: &K) {
        match self.rows.remove(key) {
            Some((row, data)) => self.close(key, row, &data, Outcome::Met),
            None => self.record_late_result(key, None),
        }
    }

    /// Meets the obligation of one of the owners.
    pub fn meet_at(&mut self, key: &K, owner: NodeId) {
        let row = self.rows.get_mut(key).filter(|(row, _)| row.owners.contains(owner));
        let Some((row, data)) = row else {
            return self.record_late_result(key, Some(owner));
        };
        if let Some(missed) = self.judge.close(row, owner, Outcome::Met) {
            keep_worst(&mut self.worst, key, data, missed);
        }
        if row.owners.remove(owner) {
            self.judge.close_trigger(row, None);
            self.rows.remove(key);
        }
    }

    /// Counts an obligation whose result preceded its trigger.
    pub fn count_met(&mut self) {
        self.judge.count_met();
    }

    /// Waives the obligations that are no longer required, for example because a client has
    /// canceled its request. One that is already overdue stays violated.
    pub fn withdraw_if(&mut self, is_withdrawn: impl Fn(&K, &D) -> bool) {
        let keys = self.iter().filter(|(key, data)| is_withdrawn(key, data));
        let keys: Vec<K> = keys.map(|(key, _)| key.clone()).collect();
        keys.iter().for_each(|key| self.withdraw(key));
    }

    /// Like [`Ledger::withdraw_if`], for one key.
    pub fn withdraw(&mut self, key: &K) {
        if let Some((row, data)) = self.rows.remove(key) {
            self.close(key, row, &data, Outcome::Waived(Waiver::Withdrawn));
        }
    }

    /// Removes an obligation that a new trigger replaces. If it is overdue, it stays violated.
    ///
    /// Open its replacement during the same observation, which is possible even after the stop time.
    pub fn supersede(&mut self, key: &K) {
        if let Some((row, data)) = self.rows.remove(key) {
            self.close(key, row, &data, Outcome::Superseded);
            self.judge.is_replacing = true;
        }
    }

    fn insert(&mut self, key: K, row: Row, data: D) {
        if self.judge.is_closed() && !self.judge.is_replacing || row.owners.len() == 0 {
            return;
        }
        let waiver = self.judge.waivers.of_new_row(&row);
        let Entry::Vacant(entry) = self.rows.entry(key) else {
            return;
        };
        self.judge.tally.obligations.opened += row.owners.len();
        match waiver {
            Some(waiver) => {
                self.judge.tally.waive(waiver, row.owners.len());
                self.judge.tally.first_waiver.get_or_insert(waiver);
            }
            None => {
                if let Some(orphan) = self.orphans.remove(entry.key()) {
                    self.judge.adopt(&orphan, &row);
                }
                entry.insert((row, data));
            }
        }
    }

    fn close(&mut self, key: &K, mut row: Row, data: &D, outcome: Outcome) {
        if let Some(missed) = self.judge.close_all(&mut row, outcome) {
            keep_worst(&mut self.worst, key, data, missed);
        }
    }

    /// Corrects the violation to report if one of its owners obtains the result after all.
    fn record_late_result(&mut self, key: &K, owner: Option<NodeId>) {
        if let Some((violated, _, missed)) = &mut *self.worst
            && violated == key
        {
            missed.record_result(owner, self.judge.now);
        }
    }

    /// Sets the moment at which the next obligations open or close.
    pub(super) const fn set_now(&mut self, moment: Moment) {
        self.judge.now = moment;
    }

    /// Advances to an observation, and waives the obligations that its fault affects.
    #[inline]
    pub(super) fn observe<P: Port>(&mut self, moment: Moment, observation: &Observation<'_, P>) {
        self.judge.now = moment;
        self.judge.is_replacing = false;
        match *observation {
            Observation::Requested(..) | Observation::Indicated(..) | Observation::Probed(..) => (),
            Observation::Crashed(node, _)
            | Observation::Byzantine(node)
            | Observation::Omitted(node) => {
                self.judge.observe(observation);
                let has_crashed = matches!(observation, Observation::Crashed(..));
                self.apply_failure(node, has_crashed);
            }
            _ => self.judge.observe(observation),
        }
    }

    fn apply_failure(&mut self, node: NodeId, has_crashed: bool) {
        self.rows.retain(|key, (row, data)| {
            for missed in self.judge.apply_failure(row, node, has_crashed) {
                keep_worst(&mut self.worst, key, data, missed);
            }
            if row.orphaned_by.is_some() && matches!(row.owners, Owners::Many(_)) {
                self.orphans.insert(key.clone(), row.clone());
            }
            !row.is_closed
        });
    }

    /// Returns the crashes that have turned out to be permanent, because the system is idle.
    pub(super) fn final_crashes<P: Port>(&self, end: &RunEnd) -> Vec<Observation<'static, P>> {
        let failures = self.failures();
        let down = failures.down().map(|(node, _)| node);
        let down = down.filter(|node| end.idle_since.is_some() && failures.is_correct(*node));
        down.map(|node| Observation::Crashed(node, CrashKind::Permanent)).collect()
    }

    /// Returns the result if the run ends now. `held` returns the result if no obligation is violated
    /// or open, given the number of completed triggers.
    pub(super) fn finish(
        &self,
        end: &RunEnd,
        noun: &str,
        held: &dyn Fn(u64) -> CheckResult,
        describe: &dyn Fn(Unmet<'_, K, D>) -> Description,
    ) -> (CheckResult, ObligationReport) {
        let mut tally = self.judge.tally.clone();
        let mut worst = (*self.worst).clone();
        let mut unmet = Vec::new();
        for (key, (row, data)) in &self.rows {
            let (missed, open) = self.judge.examine(row, end, &mut tally);
            if let Some(missed) = missed {
                unmet.push(OpenRow {
                    key,
                    data,
                    row,
                    owners: missed.owners.clone(),
                    status: ObligationStatus::Violated,
                });
                keep_worst(&mut worst, key, data, missed);
            }
            if !open.is_empty() {
                unmet.push(OpenRow {
                    key,
                    data,
                    row,
                    owners: open,
                    status: ObligationStatus::Pending,
                });
            }
        }
        let mut report = tally.obligations.clone();
        report.faulty_nodes = self.failures().faulty_count();
        report.list_oldest(unmet.len(), &|index| unmet[index].row.since, &|index| {
            let OpenRow { key, data, row, ref owners, status } = unmet[index];
            describe(Unmet { key, data, owners, source: row.source.node(), status }).message
        });
        if let Some((key, data, missed)) = &worst {
            let Missed { since, ref owners, source, wait } = *missed;
            let late = wait.met.map(|met| ObligationStatus::Late(met.at));
            let status = late.unwrap_or(ObligationStatus::Violated);
            let mut description = describe(Unmet { key, data, owners, source, status });
            if tally.violated_triggers > 1 && !noun.is_empty() {
                let more = pluralize(tally.violated_triggers - 1, &format!("more {noun}"));
                description.message += &format!(" (and {more})");
            }
            let mut violation = Violation::new(since, owners, description);
            violation.nodes.retain(|node| *node != NodeId::ALL);
            let violation = Violation { wait: Some(Box::new(wait)), ..violation };
            return (CheckResult::Violated(violation), report);
        }
        let result = self.judge.conclude(held(tally.completed_triggers), &tally, end);
        // A recurring obligation is always open, but its result cannot recur in an inactive system.
        let keeps_recurring = self.judge.is_recurring
            && end.inactive_since.is_none()
            && matches!(result, CheckResult::Held(_));
        if let Some(oldest) = report.open_triggers.first()
            && !keeps_recurring
        {
            return (CheckResult::Pending(oldest.description.clone()), report);
        }
        (result, report)
    }
}

impl<K: Ord, D> Ledger<K, D> {
    /// Creates a ledger without a time limit. `roles` names an owner and a source in reports.
    pub(super) fn new(roles: [&'static str; 2]) -> Self {
        Ledger {
            rows: BTreeMap::new(),
            worst: Ignored(None),
            orphans: Ignored(BTreeMap::new()),
            judge: Judge::new(roles),
        }
    }

    pub(super) const fn judge(&mut self) -> &mut Judge {
        &mut self.judge
    }

    /// Returns the moment of the current observation.
    #[must_use]
    pub const fn now(&self) -> Moment {
        self.judge.now
    }

    /// Returns the node faults up to and including the current observation.
    #[must_use]
    pub const fn failures(&self) -> &FailurePattern {
        &self.judge.waivers.failures
    }

    /// Returns whether a node can own obligations, because it is correct and in the scope.
    #[must_use]
    pub fn can_own(&self, node: NodeId) -> bool {
        self.judge.can_own(node)
    }

    /// Returns whether `at` and all moments from then until now follow a calm period of `owner`
    /// that is longer than the time limit, counted from the trigger `since`.
    #[must_use]
    pub fn is_overdue(&self, since: SimTime, at: SimTime, owner: NodeId) -> bool {
        self.judge.is_overdue(since, at, owner)
    }

    /// Returns whether an obligation with this key is open.
    #[must_use]
    pub fn is_open(&self, key: &K) -> bool {
        self.rows.contains_key(key)
    }

    /// Returns the data of an open key.
    pub fn data_mut(&mut self, key: &K) -> Option<&mut D> {
        self.rows.get_mut(key).map(|(_, data)| data)
    }

    /// Returns the smallest open key that is greater than or equal to `key`.
    pub fn first_key_from(&self, key: &K) -> Option<&K> {
        self.rows.range(key..).next().map(|(key, _)| key)
    }

    /// Returns the open keys in ascending order, with their data.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &D)> {
        self.rows.iter().map(|(key, (_, data))| (key, data))
    }

    /// Returns the time of the trigger of each open key.
    pub fn trigger_times(&self) -> impl Iterator<Item = SimTime> {
        self.rows.values().map(|(row, _)| row.since.at)
    }
}

/// The owners of a row that have the same status at the end of a run.
struct OpenRow<'a, K, D> {
    key: &'a K,
    data: &'a D,
    row: &'a Row,
    owners: Vec<NodeId>,
    status: ObligationStatus,
}

#[cfg(test)]
mod tests;
