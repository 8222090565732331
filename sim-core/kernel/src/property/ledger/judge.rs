//! The rule that decides each obligation.
//!
//! An obligation ends when it is met, waived or superseded, or when the run ends. Its deadline is
//! the end of the first calm period that is as long as the time limit. Whichever way it ends, it is
//! violated if that deadline has passed. The [`Timeline`] keeps the whole past, so no timer is
//! needed: [`Judge::close`] computes the deadline when the obligation ends, and [`Judge::examine`]
//! does so for those that are still open.
//!
//! Nothing here depends on the type of a key, so it is compiled once for all checkers.

use std::hash::{Hash, Hasher};

use super::ObligationReport;
use super::calm::{NEVER, Participants, Timeline};
use super::missed::Missed;
use super::row::{Owners, Row};
use super::tally::Tally;
use super::waivers::Waivers;
use crate::id::NodeId;
use crate::port::Port;
use crate::property::{
    CheckResult, FailurePattern, Moment, Observation, RunEnd, Scope, Wait, Waiver,
};
use crate::time::{SimDuration, SimTime};

/// The part of a [`Ledger`](super::Ledger) that holds its time limit, its scope and its counts. A
/// runtime reaches it through [`Property::judge`](crate::property::Property::judge).
#[derive(Clone, Debug)]
pub struct Judge {
    limit: SimDuration,
    pub(super) scope: Scope,
    pub(super) waivers: Waivers,
    timeline: Timeline,
    pub(super) now: Moment,
    /// The stop time, once the run continues only to decide the open obligations.
    closed_at: Option<SimTime>,
    /// The trigger after whose deadline the property must stay true.
    pub(super) stable_trigger: Option<Moment>,
    /// Whether the current observation has superseded an obligation.
    pub(super) is_replacing: bool,
    /// Whether each result opens the next obligation.
    pub(super) is_recurring: bool,
    pub(super) tally: Tally,
    report: ObligationReport,
}

/// The way in which an obligation ends, unless it is overdue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Met,
    Waived(Waiver),
    Superseded,
}

impl Judge {
    pub(super) fn new(roles: [&'static str; 2]) -> Judge {
        Judge {
            limit: SimDuration::MAX,
            scope: Scope::All,
            waivers: Waivers::new(roles),
            timeline: Timeline::default(),
            now: Moment::START,
            closed_at: None,
            stable_trigger: None,
            is_replacing: false,
            is_recurring: false,
            tally: Tally::default(),
            report: ObligationReport::default(),
        }
    }

    /// Sets the time limit of each obligation. Call it before the first observation.
    pub const fn set_limit(&mut self, limit: SimDuration) {
        self.limit = limit;
    }

    pub(in crate::property) fn set_scope(&mut self, scope: Scope) {
        self.scope = scope;
    }

    /// Stops opening obligations, because the run has reached its stop time `at`. Later
    /// observations only decide the open ones.
    pub const fn stop_opening(&mut self, at: SimTime) {
        self.closed_at = Some(at);
    }

    /// Returns the outcomes of the obligations at the last call of
    /// [`Property::finish`](crate::property::Property::finish).
    #[must_use]
    pub const fn report(&self) -> &ObligationReport {
        &self.report
    }

    pub(in crate::property) fn set_report(&mut self, report: ObligationReport) {
        self.report = report;
    }

    /// Returns whether the run has reached its stop time.
    #[must_use]
    pub const fn is_closed(&self) -> bool {
        self.closed_at.is_some()
    }

    pub(in crate::property) fn is_correct(&self, node: NodeId) -> bool {
        self.waivers.failures.is_correct(node)
    }

    pub(super) fn can_own(&self, node: NodeId) -> bool {
        self.is_correct(node) && self.scope.includes(node)
    }

    pub(super) fn observe<P: Port>(&mut self, observation: &Observation<'_, P>) {
        let now = self.now.at;
        self.waivers.failures.observe(self.now, observation);
        match *observation {
            Observation::Disrupted(until, fault) => self.timeline.disrupt(now, until, fault),
            Observation::Crashed(node, _) => self.timeline.begin_downtime(node, now),
            Observation::Recovered(node) => self.timeline.end_downtime(node, now),
            _ => (),
        }
    }
}

/// Obligations that end during the run.
impl Judge {
    /// Counts the outcome of one obligation. Returns the violation if the obligation is overdue.
    pub(super) fn close(
        &mut self,
        row: &mut Row,
        owner: NodeId,
        outcome: Outcome,
    ) -> Option<Missed> {
        let now = self.now.at;
        // Faults only postpone a deadline, so most obligations need no look at the timeline.
        if now > row.since.at.after(self.limit) {
            if now > self.deadline(row, owner) {
                self.tally.violate(1, row.has_violated);
                row.has_violated = true;
                let met = (outcome == Outcome::Met).then_some(self.now);
                return Some(self.missed(row, vec![owner], met));
            }
            self.record_extension(row, owner);
        }
        match outcome {
            Outcome::Met => self.record_met(row),
            Outcome::Waived(waiver) => self.tally.waive(waiver, 1),
            // Its replacement counts instead.
            Outcome::Superseded => self.tally.obligations.opened -= 1,
        }
        None
    }

    /// Closes all obligations of a row, and returns those that are overdue.
    pub(super) fn close_all(&mut self, row: &mut Row, outcome: Outcome) -> Option<Missed> {
        let missed = match row.owners {
            Owners::One(owner) | Owners::System(owner) => self.close(row, owner, outcome),
            Owners::Many(_) => {
                let owners = row.owners.to_vec().into_iter();
                let missed = owners.filter_map(|owner| self.close(row, owner, outcome));
                missed.reduce(|mut all, missed| {
                    all.owners.extend(missed.owners);
                    all
                })
            }
        };
        row.is_closed = true;
        match outcome {
            Outcome::Met => self.close_trigger(row, None),
            Outcome::Waived(waiver) => _ = self.tally.first_waiver.get_or_insert(waiver),
            Outcome::Superseded => (),
        }
        missed
    }

    /// Records that the last owner of a row has met its obligation, or has the given waiver.
    pub(super) fn close_trigger(&mut self, row: &mut Row, waiver: Option<Waiver>) {
        row.is_closed = true;
        if row.has_met {
            self.tally.completed_triggers += 1;
        } else if let Some(waiver) = waiver {
            self.tally.first_waiver.get_or_insert(waiver);
        }
    }

    /// Counts an obligation that was met before it was opened.
    pub(super) fn count_met(&mut self) {
        if !self.is_closed() {
            self.tally.obligations.opened += 1;
            self.tally.obligations.met += 1;
            self.tally.completed_triggers += 1;
        }
    }

    fn record_met(&mut self, row: &mut Row) {
        row.has_met = true;
        self.tally.obligations.met += 1;
        let repair = self.timeline.stable_since(self.now.at);
        if repair > SimTime::ZERO && row.opened.at <= repair && repair < self.now.at {
            self.tally.recover(repair, self.now.at);
        }
    }

    /// Records why an obligation that ends now is in time, although it has exceeded the limit.
    fn record_extension(&mut self, row: &Row, owner: NodeId) {
        let since = row.since.at;
        let opened = row.opened.at;
        let now = self.now.at;
        let nodes = row.participants(owner);
        let extension = self.tally.extend(now.since(since));
        let start = self.timeline.start(since, opened, nodes).min(opened);
        self.timeline.collect_delayers(start, now, nodes, &mut extension.delayers);
        let stopped = self.timeline.stopped_deadline(since, opened, self.limit, nodes);
        extension.exceeds_suspensions |= stopped.is_some_and(|it| now > it);
    }

    fn deadline(&self, row: &Row, owner: NodeId) -> SimTime {
        let nodes = row.participants(owner);
        let start = self.timeline.start(row.since.at, row.opened.at, nodes);
        self.timeline.deadline(start, self.limit, nodes)
    }

    /// Describes the violation by `owners`, with the deadline of the first of them.
    fn missed(&self, row: &Row, owners: Vec<NodeId>, met: Option<Moment>) -> Missed {
        let deadline = self.deadline(row, owners[0]);
        let nodes = row.participants(owners[0]);
        let wait = Wait {
            start: row.since,
            deadline: self.timeline.explain_deadline(row.since.at, deadline, self.limit, nodes),
            met,
            lapse: (row.opened != row.since).then_some(row.opened),
        };
        Missed { since: row.opened, owners, source: row.source.node(), wait }
    }
}

/// Failures of owners and sources.
impl Judge {
    /// Applies the failure of `node` to a row, and returns the obligations that were overdue by
    /// then. `has_crashed` is set if the failure is a crash.
    pub(super) fn apply_failure(
        &mut self,
        row: &mut Row,
        node: NodeId,
        has_crashed: bool,
    ) -> Vec<Missed> {
        let waiver_of = |source| self.waivers.of_failed_source(source, node, has_crashed);
        row.successors.retain(|(source, _)| waiver_of(*source).is_none());
        let mut missed = Vec::new();
        if let Some(waiver) = waiver_of(row.source) {
            if row.successors.is_empty() {
                let missed = self.close_all(row, Outcome::Waived(waiver));
                row.orphaned_by = missed.is_none().then_some(waiver);
                return Vec::from_iter(missed);
            }
            missed = self.replace_source(row);
        }
        if !row.is_closed
            && row.owners.contains(node)
            && let Some(waiver) = self.waivers.of_owner(&row.owners, node)
        {
            missed.extend(self.close(row, node, Outcome::Waived(waiver)));
            if row.owners.remove(node) {
                self.close_trigger(row, Some(waiver));
            }
        }
        missed
    }

    /// Lets the next source take over, and closes the obligations that were overdue by then.
    fn replace_source(&mut self, row: &mut Row) -> Vec<Missed> {
        let mut missed = Vec::new();
        for owner in row.owners.to_vec() {
            if self.now.at > self.deadline(row, owner) {
                missed.extend(self.close(row, owner, Outcome::Superseded));
                row.is_closed = row.owners.remove(owner);
            }
        }
        (row.source, row.since) = row.successors.remove(0);
        row.opened = row.since;
        missed
    }

    /// Stops counting the waivers of an orphaned row that `successor` opens again.
    pub(super) fn adopt(&mut self, orphan: &Row, successor: &Row) {
        if let Some(waiver) = orphan.orphaned_by {
            let owners = orphan.owners.to_vec();
            let reopened = owners.into_iter().filter(|it| successor.owners.contains(*it));
            self.tally.forget_waived(waiver, reopened.count() as u64);
        }
    }
}

/// Conditions that are found to be false only afterward, and so have no row.
impl Judge {
    /// See [`Ledger::is_overdue`](super::Ledger::is_overdue).
    pub(super) fn is_overdue(&self, since: SimTime, at: SimTime, owner: NodeId) -> bool {
        let start = self.timeline.start(since, at.max(self.now.at), Participants::only(owner));
        at > start.after(self.limit)
    }

    /// See [`Ledger::refute`](super::Ledger::refute).
    pub(super) fn refute(&mut self, since: Moment, at: SimTime, owner: NodeId) -> Option<Missed> {
        if at <= since.at.after(self.limit) || self.is_closed() || !self.can_own(owner) {
            return None;
        }
        let nodes = Participants::only(owner);
        let lapse = at.max(self.now.at);
        let deadline = self.timeline.start(since.at, lapse, nodes).after(self.limit);
        if at > deadline {
            self.tally.obligations.opened += 1;
            self.tally.violate(1, false);
            let deadline = self.timeline.explain_deadline(since.at, deadline, self.limit, nodes);
            let wait = Wait { start: since, deadline, met: None, lapse: Some(self.now) };
            return Some(Missed { since, owners: vec![owner], source: None, wait });
        }
        let extension = self.tally.extend(at.since(since.at));
        self.timeline.collect_delayers(since.at, self.now.at, nodes, &mut extension.delayers);
        let stopped = self.timeline.stopped_deadline(since.at, lapse, self.limit, nodes);
        extension.exceeds_suspensions |= stopped.is_some_and(|it| at > it);
        None
    }
}

/// The end of the run.
impl Judge {
    /// Counts the obligations of a row that is open at the end of a run. Returns those that are
    /// violated, and the owners of the others.
    pub(super) fn examine(
        &self,
        row: &Row,
        end: &RunEnd,
        tally: &mut Tally,
    ) -> (Option<Missed>, Vec<NodeId>) {
        let is_violated =
            |owner: &NodeId| end.idle_since.is_some() || end.has_passed(self.deadline(row, *owner));
        let (owners, open): (Vec<_>, Vec<_>) =
            row.owners.to_vec().into_iter().partition(is_violated);
        tally.obligations.open += open.len() as u64;
        if owners.is_empty() {
            return (None, open);
        }
        tally.violate(owners.len() as u64, row.has_violated);
        (Some(self.missed(row, owners, None)), open)
    }

    /// Returns the result of a run in which no obligation is open or violated. `held` is the
    /// checker's summary.
    pub(super) fn conclude(&self, held: CheckResult, tally: &Tally, end: &RunEnd) -> CheckResult {
        match (held, tally.first_waiver) {
            (CheckResult::NotExercised(_), Some(waiver)) => CheckResult::DoesNotApply(waiver),
            (CheckResult::Held(summary), _) => match self.why_not_stable(end) {
                Some(reason) => CheckResult::Pending(reason),
                None => CheckResult::Held(summary),
            },
            (result, _) => result,
        }
    }

    /// Returns the reason why the run is too short to show that the property stays true.
    fn why_not_stable(&self, end: &RunEnd) -> Option<String> {
        let since = self.stable_trigger?;
        let stop = self.closed_at.unwrap_or(end.at);
        let start = self.timeline.calm_since(stop, |node| self.is_correct(node)).max(since.at);
        let deadline = start.after(self.limit);
        let is_shown = match self.closed_at {
            Some(stop) => stop >= deadline,
            None => {
                let is_settled = end.inactive_since.is_some() && start <= end.at;
                end.idle_since.is_some() || is_settled || end.has_passed(deadline)
            }
        };
        if is_shown {
            None
        } else if start == NEVER {
            Some("it must stay true, and a correct node was down when the run ended".to_owned())
        } else if self.limit == SimDuration::MAX {
            Some("it must stay true, and the system was still active".to_owned())
        } else {
            let deadline = deadline.rounded();
            Some(format!(
                "it must stay true after its deadline at {deadline}, which is after `stop.at`"
            ))
        }
    }
}

/// Compares only the state that decides a run without deadlines.
impl PartialEq for Judge {
    fn eq(&self, other: &Judge) -> bool {
        self.logical_state() == other.logical_state()
    }
}

impl Eq for Judge {}

impl Hash for Judge {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.logical_state().hash(hasher);
    }
}

impl Judge {
    fn logical_state(&self) -> (&FailurePattern, bool) {
        (&self.waivers.failures, self.tally.completed_triggers > 0)
    }
}
