//! The periods that are not calm, and the deadlines that follow from them.

use std::collections::{BTreeMap, BTreeSet};

use super::causes::Causes;
use crate::id::NodeId;
use crate::property::{Deadline, Delayer, Disruptions};
use crate::time::{SimDuration, SimTime};

pub(super) const NEVER: SimTime = SimTime::from_nanos(u64::MAX);

/// The nodes whose downtime postpones the deadline of an obligation.
#[derive(Clone, Copy)]
pub(super) struct Participants {
    pub(super) owner: Option<NodeId>,
    pub(super) source: Option<NodeId>,
}

impl Participants {
    pub(super) const fn only(owner: NodeId) -> Participants {
        Participants { owner: Some(owner), source: None }
    }

    fn iter(self) -> impl Iterator<Item = NodeId> {
        self.owner.into_iter().chain(self.source)
    }
}

/// The temporary faults and the downtimes of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Timeline {
    /// The periods of all temporary faults.
    disruptions: Disruptions,
    /// The periods in which some process was suspended.
    suspensions: Disruptions,
    causes: Causes,
    /// The last period of a node that is down has no end.
    downtimes: BTreeMap<NodeId, Disruptions>,
}

impl Timeline {
    pub(super) fn disrupt(&mut self, now: SimTime, until: SimTime, cause: Delayer) {
        self.disruptions.add(now, until);
        if matches!(cause, Delayer::Suspension(_)) {
            self.suspensions.add(now, until);
        }
        self.causes.add(now, until, cause);
    }

    pub(super) fn begin_downtime(&mut self, node: NodeId, now: SimTime) {
        self.downtimes.entry(node).or_default().add(now, NEVER);
    }

    pub(super) fn end_downtime(&mut self, node: NodeId, now: SimTime) {
        if let Some(downtimes) = self.downtimes.get_mut(&node) {
            downtimes.end_last_period(now);
        }
    }

    /// Returns the end of the latest temporary fault that has started by `at`.
    pub(super) fn stable_since(&self, at: SimTime) -> SimTime {
        self.disruptions.stable_since(at)
    }

    /// Returns the end of the latest period that has started by `at`, and in which a temporary
    /// fault was in effect or one of the nodes that `is_needed` selects was down.
    pub(super) fn calm_since(&self, at: SimTime, is_needed: impl Fn(NodeId) -> bool) -> SimTime {
        let downtimes = self.downtimes.iter().filter(|(node, _)| is_needed(**node));
        downtimes.map(|(_, it)| it.stable_since(at)).fold(self.stable_since(at), SimTime::max)
    }

    /// Returns the time from which an obligation counts that was opened at `opened_at`, for a
    /// trigger at `since`.
    pub(super) fn start(&self, since: SimTime, opened_at: SimTime, nodes: Participants) -> SimTime {
        self.affecting(nodes).map(|it| it.stable_since(opened_at)).fold(since, SimTime::max)
    }

    /// Returns the end of the first calm period of length `limit` from `start` on.
    pub(super) fn deadline(
        &self,
        mut start: SimTime,
        limit: SimDuration,
        nodes: Participants,
    ) -> SimTime {
        loop {
            let calm = self.affecting(nodes).map(|it| it.first_calm_period(start, limit));
            let next = calm.fold(start, SimTime::max);
            if next == start {
                return start.after(limit);
            }
            start = next;
        }
    }

    /// Returns the deadline of an obligation if a suspension only stops its clock, or `None` if the
    /// run has no suspension. The arguments are as for [`Timeline::start`].
    pub(super) fn stopped_deadline(
        &self,
        since: SimTime,
        opened_at: SimTime,
        limit: SimDuration,
        nodes: Participants,
    ) -> Option<SimTime> {
        self.suspensions.latest(NEVER)?;
        let restarted = |start: SimTime, at: SimTime| {
            let periods = self.causes.overlapping(start, at);
            let faults = periods.filter(|it| !matches!(it.cause, Delayer::Suspension(_)));
            let downtimes = nodes.iter().filter_map(|node| self.downtimes.get(&node));
            let ends = faults.map(|it| it.end).chain(downtimes.map(|it| it.stable_since(at)));
            ends.fold(start, SimTime::max)
        };
        let mut start = restarted(since, opened_at);
        // A suspension can itself cause a lapse, such as a false suspicion. It is taken as the cause
        // for as long again as it has lasted.
        if let Some((from, until)) = self.suspensions.latest(opened_at)
            && opened_at <= until.after(until.since(from))
        {
            start = start.max(until);
        }
        loop {
            let deadline = self.suspensions.after_calm_time(start, limit);
            match restarted(start, deadline) {
                next if next == start => return Some(deadline),
                next => start = next,
            }
        }
    }

    /// Returns the deadline `at` of a trigger at `since` with its origin, unless it never expires.
    pub(super) fn explain_deadline(
        &self,
        since: SimTime,
        at: SimTime,
        limit: SimDuration,
        nodes: Participants,
    ) -> Option<Deadline> {
        if at == NEVER {
            return None;
        }
        let calm_since = SimTime::from_nanos(at.as_nanos() - limit.as_nanos());
        let delayer = if calm_since > since { self.delayer_until(calm_since, nodes) } else { None };
        Some(Deadline { at, calm_since, delayer })
    }

    /// Returns the reason why the calm period that starts at `start` did not start earlier.
    fn delayer_until(&self, start: SimTime, nodes: Participants) -> Option<Delayer> {
        let ends_then = |periods: &Disruptions| periods.stable_since(start) == start;
        let faults = self.causes.overlapping(start, start).filter(|it| it.end == start);
        let was_down = |node: &NodeId| self.downtimes.get(node).is_some_and(ends_then);
        let downtime = || nodes.iter().find(was_down).map(Delayer::Downtime);
        faults.map(|it| it.cause).min().or_else(downtime)
    }

    /// Adds the reasons why the time from `start` to `end` was not calm.
    pub(super) fn collect_delayers(
        &self,
        start: SimTime,
        end: SimTime,
        nodes: Participants,
        delayers: &mut BTreeSet<Delayer>,
    ) {
        delayers.extend(self.causes.overlapping(start, end).map(|it| it.cause));
        // A temporary crash is a downtime too, and has been named as a fault.
        if !self.disruptions.overlaps(start, end) {
            let was_down =
                |node: &NodeId| self.downtimes.get(node).is_some_and(|it| it.overlaps(start, end));
            delayers.extend(nodes.iter().filter(was_down).map(Delayer::Downtime));
        }
    }

    fn affecting(&self, nodes: Participants) -> impl Iterator<Item = &Disruptions> {
        let downtimes = nodes.iter().filter_map(|node| self.downtimes.get(&node));
        downtimes.chain([&self.disruptions])
    }
}
