//! The merged history of a distributed run, and its outcome.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use engine::sim::{
    FaultCount, FaultRepair, PropertyVerdict, RealTimeMetrics, SimOutcome, StopReason,
};
use engine::trace::Trace;
use format::{Scenario, Timing};
use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::property::{CheckResult, Delayer, Moment, RunEnd};
use kernel::time::{SimDuration, SimTime};
use registry::engine_builder::{EncodedObservation, MonitorConfig, RecordedObservation};

use super::event_order::EventOrder;
use super::snapshots::merge_snapshots;
use crate::execute::cluster::checks_and_metrics;
use crate::execute::{real_time_schedule, window_boundaries};

/// The processes of a run, with their events in one order.
#[derive(Debug)]
pub struct DistributedRun {
    /// The outcome of each process, in the order in which they ended.
    pub(super) parts: Vec<SimOutcome>,
    /// The observations of all processes, in the order of their times.
    pub(super) history: Vec<RecordedObservation>,
    pub(super) order: EventOrder,
    /// The distance from each boundary of a time window to the nearest event.
    pub(super) boundary_distances: BTreeMap<SimTime, SimDuration>,
    /// The first events, if they were traced.
    pub trace: Option<Trace>,
    /// The reason that the whole run ended.
    pub stop_reason: StopReason,
    /// The time at which the last process ended.
    pub end_time: SimTime,
    /// The time at which the whole system became idle, if it did.
    pub idle_since: Option<SimTime>,
    /// The time of each message to a process that was down, which no engine has counted.
    pub lost_to_crashes: Vec<SimTime>,
    /// The time of each message that the real network or a host has lost.
    pub lost_in_network: Vec<SimTime>,
}

/// A temporary fault that no engine has observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RealFault {
    /// The kind of fault.
    pub cause: Delayer,
    /// The time of its first effect.
    pub from: SimTime,
    /// The time of its last effect.
    pub until: SimTime,
    /// Whether the fault is known to have ended then.
    pub has_ended: bool,
}

impl DistributedRun {
    /// Stores the observations, after the starts of the time windows.
    pub(super) fn set_history(
        &mut self,
        scenario: &Scenario,
        mut history: Vec<RecordedObservation>,
    ) {
        let window_starts =
            real_time_schedule(scenario).into_iter().map(|at| RecordedObservation {
                moment: Moment::START,
                observation: EncodedObservation::WindowStart(at),
            });
        history.splice(0..0, window_starts);
        sort_by_time(&mut history);
        self.history = history;
    }

    /// Adds faults to the history, so that the ordinary rule for deadlines applies to them.
    pub fn add_faults(&mut self, faults: &[RealFault]) {
        insert_faults(&mut self.history, faults);
    }

    /// Adds nodes that were no members at the start, and the times at which nodes joined with an
    /// empty disk. No engine has observed either.
    pub fn add_membership(&mut self, absent: &BTreeSet<NodeId>, joins: &[(NodeId, SimTime)]) {
        let observed =
            |at, observation| RecordedObservation { moment: Moment { at, event: 0 }, observation };
        let absences = absent.iter().flat_map(|node| {
            [
                EncodedObservation::Absent(*node),
                EncodedObservation::Crashed(*node, CrashKind::Permanent),
            ]
        });
        let absences = absences.map(|it| observed(SimTime::ZERO, it));
        let joins =
            joins.iter().map(|(node, at)| observed(*at, EncodedObservation::Recovered(*node)));
        self.history.splice(0..0, absences.chain(joins));
        sort_by_time(&mut self.history);
    }

    /// Checks the properties, and merges the metrics. The outcome takes the trace.
    pub fn outcome(&mut self, scenario: &Scenario) -> SimOutcome {
        let _names = scenario.names.enter();
        let monitors = checks_and_metrics(scenario);
        let end = self.end();
        let renumber = |moment| self.order.renumber(moment);
        let mut times = real_time_schedule(scenario);
        times.retain(|at| *at < end.at);
        let mut later = window_boundaries(scenario);
        later.retain(|at| *at > end.at && self.stop_reason == StopReason::Quiescent);
        let all_times = [&times[..], &later].concat();
        let measurements = scenario.protocol.measure_history(&monitors, &self.history, &all_times);
        let mut snapshots = merge_snapshots(&self.parts, &times, end.at, &later, &renumber);
        self.lost_to_crashes.sort();
        self.lost_in_network.sort();
        for snapshot in &mut snapshots {
            let count = |times: &[SimTime]| times.partition_point(|at| *at <= snapshot.at) as u64;
            snapshot.counters.to_crashed += count(&self.lost_to_crashes);
            snapshot.counters.lost += count(&self.lost_in_network);
        }
        let last = snapshots.remove(times.len());
        for (snapshot, measurements) in snapshots.iter_mut().zip(measurements) {
            snapshot.measurements = measurements;
        }
        let idle_snapshots = snapshots.split_off(times.len());
        let fingerprints = self.parts.iter().map(|it| it.fingerprint);
        SimOutcome {
            stop_reason: self.stop_reason,
            end_time: end.at,
            events: self.order.len(),
            fingerprint: fingerprints.fold(0, |all, part| all.rotate_left(1) ^ part),
            counters: last.counters,
            marks: last.marks,
            faults: self.fault_counts(),
            verdicts: self.check(scenario, &monitors, &self.history, &end),
            crashed_nodes: crashed_at_end(&self.history),
            faulty_nodes: faulty_at_end(&self.history),
            permanent_cuts: Vec::new(),
            version_changes: self.version_changes(),
            version_contacts: None,
            outages: Vec::new(),
            has_workload_ended: self.parts.iter().all(|it| it.has_workload_ended),
            has_stalled_links: self.parts.iter().any(|it| it.has_stalled_links),
            longest_resend_timeout: SimDuration::ZERO,
            first_suspension: None,
            in_flight: 0,
            gauges: last.gauges,
            samples: last.samples,
            real_time: RealTimeMetrics { snapshots, idle_snapshots, ..RealTimeMetrics::default() },
            last_repair: self.last_repair(scenario).map(|at| FaultRepair { at, fault: None }),
            client_requests: self.client_requests(),
            blocked_client: self.parts.iter().filter_map(|it| it.blocked_client).max(),
            interleaving: engine::sim::InterleavingOutcome::default(),
            state_bytes: 0,
            trace: self.trace.take(),
            end,
        }
    }

    pub(super) const fn end(&self) -> RunEnd {
        RunEnd {
            at: self.end_time,
            complete: !self.stop_reason.is_cut_short(),
            idle_since: self.idle_since,
            inactive_since: None,
        }
    }

    /// Returns the verdicts of `monitors` on this run's history, or on a modified one.
    pub(super) fn check(
        &self,
        scenario: &Scenario,
        monitors: &MonitorConfig,
        history: &[RecordedObservation],
        end: &RunEnd,
    ) -> Vec<PropertyVerdict> {
        let _names = scenario.names.enter();
        let mut verdicts = scenario.protocol.check_history(monitors, history, end);
        // The engines have shared the checkers of the invariants, so the last one has the results.
        let mut checked = self.parts.last().into_iter().flat_map(|it| &it.verdicts).cloned();
        for (property, verdict) in monitors.properties.iter().zip(&mut verdicts) {
            if scenario.protocol.entry.invariants.contains(&property.name.as_str())
                && let Some(checked) = checked.next()
            {
                *verdict = checked;
                verdict.violated_at = verdict.violated_at.map(|it| self.order.renumber(it));
                if let CheckResult::Violated(violation) = &mut verdict.result {
                    violation.since = self.order.renumber(violation.since);
                }
            }
        }
        verdicts
    }

    /// Returns the end of the last fault or unstable period.
    pub(super) fn last_repair(&self, scenario: &Scenario) -> Option<SimTime> {
        let repair = self.history.iter().rfind(|it| {
            matches!(it.observation, EncodedObservation::Recovered(_) | EncodedObservation::Healed)
        });
        let stabilized = match scenario.timing {
            Timing::PartiallySynchronous { gst, .. } => Some(SimTime::ZERO.after(gst)),
            Timing::Asynchronous => None,
        };
        repair.map(|it| it.moment.at).max(stabilized)
    }

    fn client_requests(&self) -> BTreeMap<usize, u64> {
        let mut totals = BTreeMap::new();
        for (job, requests) in self.parts.iter().flat_map(|part| &part.client_requests) {
            *totals.entry(*job).or_default() += requests;
        }
        totals
    }

    /// Returns the upgrades of all nodes.
    fn version_changes(&self) -> Vec<engine::sim::VersionChange> {
        let mut changes =
            Vec::from_iter(self.parts.iter().flat_map(|it| it.version_changes.clone()));
        changes.sort_by_key(|it| it.at);
        // A process that restarts reports the earlier upgrades of its node again.
        let mut listed = std::collections::BTreeSet::new();
        changes.retain(|it| listed.insert((it.node, it.fault)));
        changes
    }

    fn fault_counts(&self) -> Vec<FaultCount> {
        let mut sums = Vec::new();
        for part in &self.parts {
            sums.resize(sums.len().max(part.faults.len()), FaultCount::default());
            for (sum, fault) in sums.iter_mut().zip(&part.faults) {
                let first = fault.first.map(|it| self.order.renumber(it));
                sum.fired += fault.fired;
                sum.has_begun |= fault.has_begun;
                sum.first = sum.first.into_iter().chain(first).min();
            }
        }
        sums
    }
}

/// Adds the observations of faults to a history.
pub(super) fn insert_faults(history: &mut Vec<RecordedObservation>, faults: &[RealFault]) {
    let observed =
        |at, observation| RecordedObservation { moment: Moment { at, event: 0 }, observation };
    for fault in faults {
        history.push(observed(fault.from, EncodedObservation::Disrupted(fault.until, fault.cause)));
        history.extend(fault.has_ended.then(|| observed(fault.until, EncodedObservation::Healed)));
    }
    sort_by_time(history);
}

/// Moves the observations that have no event, such as the end of a fault, to their times. The others
/// are in order already.
fn sort_by_time(history: &mut [RecordedObservation]) {
    if !history.is_sorted_by_key(|it| it.moment.at) {
        history.sort_by_key(|it| it.moment.at);
    }
    let mut event = 0;
    for observed in history {
        event = event.max(observed.moment.event);
        observed.moment.event = event;
    }
}

/// Returns the nodes that are down at the end of the run.
fn crashed_at_end(observed: &[RecordedObservation]) -> BTreeMap<NodeId, Moment> {
    let mut down = BTreeMap::new();
    for RecordedObservation { moment, observation } in observed {
        match observation {
            EncodedObservation::Crashed(node, _) => {
                down.insert(*node, *moment);
            }
            EncodedObservation::Recovered(node) => {
                down.remove(node);
            }
            _ => (),
        }
    }
    down
}

/// Returns the nodes that are not correct after the last observation.
fn faulty_at_end(observed: &[RecordedObservation]) -> BTreeSet<NodeId> {
    let mut stopped = BTreeSet::new();
    let mut misbehaving = BTreeSet::new();
    for it in observed {
        match it.observation {
            EncodedObservation::Crashed(node, CrashKind::Permanent) => stopped.insert(node),
            EncodedObservation::Recovered(node) => stopped.remove(&node),
            EncodedObservation::Byzantine(node) | EncodedObservation::Omitted(node) => {
                misbehaving.insert(node)
            }
            _ => continue,
        };
    }
    &stopped | &misbehaving
}
