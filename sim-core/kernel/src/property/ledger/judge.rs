//! The rule that decides each obligation. It depends on no key type, so it is compiled once.

use std::hash::{Hash, Hasher};

use super::ObligationReport;
use super::calm::{NEVER, Timeline};
use super::row::{Owners, Row, Source};
use crate::id::NodeId;
use crate::port::Port;
use crate::property::{
    CheckResult, Deadline, FailurePattern, Moment, NodeFault, Observation, RunEnd, Scope, Wait,
    Waiver,
};
use crate::time::{SimDuration, SimTime};

/// The part of a [`Ledger`](super::Ledger) that holds its time limit, its scope and its counts. A
/// runtime reaches it through [`Property::judge`](crate::property::Property::judge).
#[derive(Clone, Debug)]
pub struct Judge {
    limit: SimDuration,
    pub(super) scope: Scope,
    /// The names of an owner and of a source.
    roles: [&'static str; 2],
    pub(super) failures: FailurePattern,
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

/// The owners of one trigger that missed their deadline.
#[derive(Clone, Debug)]
pub(super) struct Missed {
    pub(super) since: Moment,
    pub(super) owners: Vec<NodeId>,
    pub(super) source: Option<NodeId>,
    /// The wait of the first owner.
    pub(super) wait: Wait,
}

/// The outcomes so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    pub(super) opened: u64,
    pub(super) completed: u64,
    pub(super) violated_triggers: u64,
    /// The cause of the first trigger that waivers closed.
    pub(super) first_waiver: Option<Waiver>,
    outcomes: ObligationReport,
}

impl Judge {
    pub(super) fn new(roles: [&'static str; 2]) -> Judge {
        Judge {
            limit: SimDuration::MAX,
            scope: Scope::All,
            roles,
            failures: FailurePattern::new(),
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
        self.failures.is_correct(node)
    }

    pub(super) fn can_own(&self, node: NodeId) -> bool {
        self.failures.is_correct(node) && self.scope.includes(node)
    }

    pub(super) fn observe<P: Port>(&mut self, observation: &Observation<'_, P>) {
        let now = self.now.at;
        self.failures.observe(self.now, observation);
        match *observation {
            Observation::Disrupted(until, fault) => self.timeline.disrupt(now, until, fault),
            Observation::Crashed(node, _) => self.timeline.begin_downtime(node, now),
            Observation::Recovered(node) => self.timeline.end_downtime(node, now),
            _ => (),
        }
    }

    /// Returns the reason why a source cannot support an obligation, if there is one.
    pub(super) fn source_waiver(&self, source: Source) -> Option<Waiver> {
        let fault = self.failures.fault(source.node()?)?;
        let is_waived = !matches!(source, Source::Honest(_)) || fault == NodeFault::Byzantine;
        is_waived.then_some(Waiver::Failure(self.roles[1], fault))
    }

    fn owner_waiver(&self, owners: &Owners, owner: NodeId) -> Option<Waiver> {
        let fault = self.failures.fault(owner)?;
        let is_waived = !matches!(owners, Owners::System(_)) || fault == NodeFault::Byzantine;
        is_waived.then_some(Waiver::Failure(self.roles[0], fault))
    }

    /// Returns the reason why a new row is waived immediately, if there is one.
    pub(super) fn initial_waiver(&self, row: &Row) -> Option<Waiver> {
        let of_owner = || match row.owners {
            Owners::One(owner) | Owners::System(owner) => self.owner_waiver(&row.owners, owner),
            Owners::Many(_) => None,
        };
        self.source_waiver(row.source).or_else(of_owner)
    }

    pub(super) fn waive_unopened(&mut self, row: &Row, waiver: Waiver) {
        self.tally.waive(waiver, row.owners.len());
        self.tally.first_waiver.get_or_insert(waiver);
    }

    /// Stops counting the waivers of an orphaned row that `successor` opens again.
    pub(super) fn adopt(&mut self, orphan: &Row, successor: &Row) {
        let Some(waiver) = orphan.orphaned_by else {
            return;
        };
        let owners = orphan.owners.to_vec();
        let count = owners.into_iter().filter(|it| successor.owners.contains(*it)).count() as u64;
        let Tally { opened, outcomes, .. } = &mut self.tally;
        *opened -= count;
        outcomes.waived -= count;
        outcomes.waivers.entry(waiver).and_modify(|it| *it -= count);
        outcomes.waivers.retain(|_, it| *it > 0);
    }

    pub(super) fn count_met(&mut self) {
        if !self.is_closed() {
            self.tally.opened += 1;
            self.tally.outcomes.met += 1;
            self.tally.completed += 1;
        }
    }

    /// Applies the failure of `node` to a row, and returns the obligations that were overdue by
    /// then. `has_crashed` is set if the failure is a crash.
    pub(super) fn apply_failure(
        &mut self,
        row: &mut Row,
        node: NodeId,
        has_crashed: bool,
    ) -> Vec<Missed> {
        let waiver_of = |source: Source| {
            let has_lost_state = has_crashed && source == Source::Volatile(node);
            let restart = has_lost_state.then_some(Waiver::Restart(self.roles[1]));
            if source.node() == Some(node) { self.source_waiver(source).or(restart) } else { None }
        };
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
            && let Some(waiver) = self.owner_waiver(&row.owners, node)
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
            self.tally.completed += 1;
        } else if let Some(waiver) = waiver {
            self.tally.first_waiver.get_or_insert(waiver);
        }
    }

    /// Counts the outcome of one obligation, which is a violation if the obligation is overdue.
    ///
    /// The timeline keeps the whole past, so this decides the same as a timer at each deadline.
    pub(super) fn close(
        &mut self,
        row: &mut Row,
        owner: NodeId,
        outcome: Outcome,
    ) -> Option<Missed> {
        let now = self.now.at;
        if now > row.since.at.after(self.limit) {
            if now > self.deadline(row, owner) {
                self.tally.violate(&[owner], row.has_violated);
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
            Outcome::Superseded => self.tally.opened -= 1,
        }
        None
    }

    pub(super) fn is_overdue(&self, since: SimTime, at: SimTime, owner: NodeId) -> bool {
        let start = self.timeline.start(since, at.max(self.now.at), [Some(owner), None]);
        at > start.after(self.limit)
    }

    /// See [`Ledger::refute`](super::Ledger::refute).
    pub(super) fn refute(&mut self, since: Moment, at: SimTime, owner: NodeId) -> Option<Missed> {
        if at <= since.at.after(self.limit) || self.is_closed() || !self.can_own(owner) {
            return None;
        }
        if self.is_overdue(since.at, at, owner) {
            self.tally.opened += 1;
            self.tally.violate(&[owner], false);
            let nodes = [Some(owner), None];
            let calm_since = self.timeline.start(since.at, at.max(self.now.at), nodes);
            let deadline = self.explain_deadline(since, calm_since.after(self.limit), nodes);
            let wait = Wait { start: since, deadline, met: None, lapse: Some(self.now) };
            return Some(Missed { since, owners: vec![owner], source: None, wait });
        }
        let extension = self.tally.outcomes.extension.get_or_insert_default();
        extension.longest = extension.longest.max(at.since(since.at));
        let lapse = [since.at, at.max(self.now.at)];
        let stopped = self.timeline.stopped_deadline(lapse, self.limit, [Some(owner), None]);
        extension.exceeds_suspensions |= stopped.is_some_and(|it| at > it);
        let period = [since.at, self.now.at];
        self.timeline.collect_delayers(period, [Some(owner), None], &mut extension.delayers);
        None
    }

    fn record_met(&mut self, row: &mut Row) {
        row.has_met = true;
        let outcomes = &mut self.tally.outcomes;
        outcomes.met += 1;
        let repair = self.timeline.stable_since(self.now.at);
        if repair > SimTime::ZERO && row.opened.at <= repair && repair < self.now.at {
            outcomes.recovery = outcomes.recovery.max(Some((repair, self.now.at.since(repair))));
        }
    }

    fn missed(&self, row: &Row, owners: Vec<NodeId>, met: Option<Moment>) -> Missed {
        let deadline = self.deadline(row, owners[0]);
        let wait = Wait {
            start: row.since,
            deadline: self.explain_deadline(row.since, deadline, row.participants(owners[0])),
            met,
            lapse: (row.opened != row.since).then_some(row.opened),
        };
        Missed { since: row.opened, owners, source: row.source.node(), wait }
    }

    /// Returns the deadline `at` with its origin, unless it never expires.
    fn explain_deadline(
        &self,
        trigger: Moment,
        at: SimTime,
        nodes: [Option<NodeId>; 2],
    ) -> Option<Deadline> {
        if at == NEVER {
            return None;
        }
        let calm_since = SimTime::from_nanos(at.as_nanos() - self.limit.as_nanos());
        let is_moved = calm_since > trigger.at;
        let delayer = if is_moved { self.timeline.delayer_until(calm_since, nodes) } else { None };
        Some(Deadline { at, calm_since, delayer })
    }

    fn record_extension(&mut self, row: &Row, owner: NodeId) {
        let nodes = row.participants(owner);
        let start = self.timeline.start(row.since.at, row.opened.at, nodes).min(row.opened.at);
        let extension = self.tally.outcomes.extension.get_or_insert_default();
        extension.longest = extension.longest.max(self.now.at.since(row.since.at));
        self.timeline.collect_delayers([start, self.now.at], nodes, &mut extension.delayers);
        let times = [row.since.at, row.opened.at];
        let stopped = self.timeline.stopped_deadline(times, self.limit, nodes);
        extension.exceeds_suspensions |= stopped.is_some_and(|it| self.now.at > it);
    }

    fn deadline(&self, row: &Row, owner: NodeId) -> SimTime {
        let nodes = row.participants(owner);
        let start = self.timeline.start(row.since.at, row.opened.at, nodes);
        self.timeline.deadline(start, self.limit, nodes)
    }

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
        tally.outcomes.open += open.len() as u64;
        if owners.is_empty() {
            return (None, open);
        }
        tally.violate(&owners, row.has_violated);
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
        (&self.failures, self.tally.completed > 0)
    }
}

impl Missed {
    /// Orders violations by their use in a report: missing results first, then the oldest.
    pub(super) const fn rank(&self) -> (bool, Moment) {
        (self.wait.met.is_some(), self.since)
    }

    /// Adds a later violation of the same trigger.
    pub(super) fn merge(&mut self, other: Missed) {
        match (self.wait.met, other.wait.met) {
            (Some(_), _) => *self = other,
            (None, None) => {
                self.owners.extend(other.owners);
                self.owners.sort();
                self.owners.dedup();
            }
            (None, Some(_)) => (),
        }
    }

    /// Records that an owner, or every owner, has obtained the result after its waiver.
    pub(super) fn record_result(&mut self, owner: Option<NodeId>, moment: Moment) {
        let is_last = owner.is_none_or(|owner| self.owners == [owner]);
        if is_last {
            self.wait.met.get_or_insert(moment);
        } else {
            self.owners.retain(|it| Some(*it) != owner);
        }
    }
}

impl Tally {
    fn waive(&mut self, waiver: Waiver, count: u64) {
        self.outcomes.waived += count;
        *self.outcomes.waivers.entry(waiver).or_default() += count;
    }

    fn violate(&mut self, owners: &[NodeId], is_trigger_counted: bool) {
        self.outcomes.violated += owners.len() as u64;
        self.violated_triggers += u64::from(!is_trigger_counted);
    }

    pub(super) fn report(&self) -> ObligationReport {
        ObligationReport { opened: self.opened, ..self.outcomes.clone() }
    }
}
