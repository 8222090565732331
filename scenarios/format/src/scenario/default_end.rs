//! The end of a scenario that states no `stop.at`: one minute, or one minute after a late input. An
//! input is a request, or the start or the end of a finite fault.
//!
//! The default `stop.at` covers the times that the file determines. Where they depend on the run,
//! the runner [awaits the inputs](engine::sim::Limits::awaits_inputs).

use engine::sim::{FaultDuration, Limits, Repetition, Schedule, Trigger};
use kernel::time::{SimDuration, SimTime};

use crate::faults::triggers::TriggerSpec;
use crate::faults::{FaultKind, FaultSpec};
use crate::scenario::Scenario;
use crate::scenario::environment::Environment;
use crate::scenario::stop::StopConditions;
use crate::workload::{RequestInterval, RequestSchedule, WorkloadEntry};

/// The latest default end, about 31 years. It keeps sums of times from overflowing.
pub const LATEST_END: SimDuration = SimDuration::from_secs(1_000_000_000);
const INSTANT: SimDuration = SimDuration::from_nanos(1);

/// The times of a fault that count as inputs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FaultTimes {
    Starts,
    StartsAndEnds,
}

impl Scenario {
    /// Returns the conditions of this scenario without its `stop`.
    #[must_use]
    pub fn default_stop(&self) -> StopConditions {
        self.default_stop_in(&self.environment)
    }

    /// Returns whether the scenario leaves `stop.at` to the default.
    #[must_use]
    pub fn has_default_end(&self) -> bool {
        self.spans.stop_at.is_none() && self.stop.at == self.default_stop().at
    }

    /// Returns whether a run can outlast `stop.at`, because only the run reveals the time of the
    /// last request.
    #[must_use]
    pub fn awaits_workload(&self) -> bool {
        self.has_open_end() && self.has_default_end()
    }

    /// Returns whether a run can outlast `stop.at`, because only the run reveals the time of the
    /// last input.
    #[must_use]
    pub fn awaits_inputs(&self) -> bool {
        let mut triggers = self.faults.iter().map(|fault| &fault.trigger);
        let has_trigger = triggers.any(|trigger| matches!(trigger, Some(TriggerSpec::When(_))));
        (has_trigger || self.has_open_end()) && self.has_default_end()
    }

    /// Returns whether the continuation waits for every open operation and for the protocol's
    /// timers. Programs have timers for their runtimes, and their own way to end a run.
    #[must_use]
    pub fn awaits_all_work(&self) -> bool {
        !self.protocol.entry.info.has_final_phase && !self.has_walk() && self.has_default_end()
    }

    /// Returns the default `stop.at` without regard to the ends of faults.
    #[must_use]
    pub fn end_before_repairs(&self) -> SimDuration {
        self.default_end_in(&self.environment, FaultTimes::Starts)
    }

    pub(crate) fn default_stop_in(&self, environment: &Environment) -> StopConditions {
        StopConditions {
            at: self.default_end_in(environment, FaultTimes::StartsAndEnds),
            ..StopConditions::default_for(self.protocol.nodes)
        }
    }

    fn default_end_in(&self, environment: &Environment, times: FaultTimes) -> SimDuration {
        // The protocol's settings determine its roles, which the environment lacks.
        let targets = environment.nodes.saturating_sub(self.nodes - self.faultable_nodes());
        let faults = environment.faults.iter().filter_map(|fault| last_time(fault, targets, times));
        (environment.workload.iter().map(required_end))
            .chain(faults.map(Limits::end_after))
            .fold(Limits::DEFAULT_TIME, SimDuration::max)
            .min(LATEST_END)
    }
}

impl Environment {
    /// Returns whether a random walk selects the steps of the run, including its requests.
    #[must_use]
    pub fn has_walk(&self) -> bool {
        self.interleaving.as_ref().is_some_and(|steps| steps.walk.is_some())
    }

    /// Returns whether the time of the last request depends on the run.
    fn has_open_end(&self) -> bool {
        !self.has_walk() && self.workload.iter().any(|entry| last_request(entry).is_none())
    }

    /// Returns the longest time from the event that triggers a fault to its last start or end.
    pub(crate) fn longest_triggered_fault(&self) -> SimDuration {
        let is_triggered = |fault: &&FaultSpec| matches!(fault.trigger, Some(TriggerSpec::When(_)));
        let triggered = self.faults.iter().filter(is_triggered);
        let lengths = triggered.map(|fault| last_change(fault, fault.end, SimDuration::ZERO));
        lengths.max().unwrap_or_default()
    }
}

/// Returns the end that a workload entry needs, as far as the file determines it.
fn required_end(entry: &WorkloadEntry) -> SimDuration {
    match (last_request(entry), &entry.schedule) {
        (Some(last), _) => Limits::end_after(last),
        (None, RequestSchedule::Repeated { until: Some(until), count: None, .. }) => *until,
        (None, RequestSchedule::Repeated { from: at, .. } | RequestSchedule::Once { at }) => *at,
    }
}

/// Returns the time of the last request of an entry, unless it depends on the run.
fn last_request(entry: &WorkloadEntry) -> Option<SimDuration> {
    match entry.schedule {
        RequestSchedule::Once { at } => Some(at),
        RequestSchedule::Repeated {
            every: RequestInterval::Period(every),
            ramp: None,
            from,
            until,
            count,
        } => {
            let series = Repetition { every, until, count };
            Some(series.last_time(SimTime::ZERO.after(from)).since(SimTime::ZERO))
        }
        RequestSchedule::Repeated { .. } => None,
    }
}

/// Returns the latest of the `times` of a timed fault, or the first start of an endless series. An
/// upgrade starts at each of its targets, of which there are at most `nodes`.
fn last_time(fault: &FaultSpec, nodes: u32, times: FaultTimes) -> Option<SimDuration> {
    let first = match fault.trigger {
        Some(TriggerSpec::At(latest) | TriggerSpec::Between(_, latest)) => latest,
        Some(TriggerSpec::When(_)) => return None,
        None => SimDuration::ZERO,
    };
    let last = match (&fault.kind, times) {
        (FaultKind::Upgrade { downtime, .. }, FaultTimes::Starts) => {
            fault.upgrade_times(nodes).map(|(_, end)| end.saturating_sub(downtime.0))
        }
        (FaultKind::Upgrade { .. }, FaultTimes::StartsAndEnds) => {
            fault.upgrade_times(nodes).map(|(_, end)| end)
        }
        (FaultKind::Churn { .. }, _) => fault.fixed_end().map(|end| end.saturating_sub(INSTANT)),
        (_, FaultTimes::Starts) => Some(last_change(fault, FaultDuration::Forever, first)),
        (_, FaultTimes::StartsAndEnds) => Some(last_change(fault, fault.end, first)),
    };
    Some(last.unwrap_or(first))
}

/// Returns the last start or end of a fault that first starts at `first`, with this `duration`.
fn last_change(fault: &FaultSpec, duration: FaultDuration, first: SimDuration) -> SimDuration {
    let schedule = Schedule { start: Trigger::At(first), duration, repetition: fault.repetition };
    schedule.last_change(SimTime::ZERO.after(first)).since(SimTime::ZERO)
}
