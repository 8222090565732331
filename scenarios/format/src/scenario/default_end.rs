//! The end of a scenario that states no `stop.at`: one minute, or one minute after its last request
//! or timed fault.
//!
//! The default `stop.at` covers the times that the file determines. Where they depend on the run,
//! the runner [awaits the workload](engine::sim::Limits::awaits_workload).

use engine::sim::{Limits, Repetition};
use kernel::time::SimDuration;

use crate::faults::triggers::TriggerSpec;
use crate::faults::{FaultKind, FaultSpec};
use crate::scenario::Scenario;
use crate::scenario::environment::Environment;
use crate::scenario::stop::StopConditions;
use crate::workload::{RequestInterval, RequestSchedule, WorkloadEntry};

/// The latest default end, about 31 years. It keeps sums of times from overflowing.
pub(crate) const LATEST_END: SimDuration = SimDuration::from_secs(1_000_000_000);
const INSTANT: SimDuration = SimDuration::from_nanos(1);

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

    pub(crate) fn default_stop_in(&self, environment: &Environment) -> StopConditions {
        // The protocol's settings determine its roles, which the environment lacks.
        let targets = environment.nodes.saturating_sub(self.nodes - self.faultable_nodes());
        let faults = environment.faults.iter().filter_map(|fault| last_start(fault, targets));
        let at = (environment.workload.iter().map(required_end))
            .chain(faults.map(end_after))
            .fold(Limits::DEFAULT_TIME, SimDuration::max);
        StopConditions {
            at: at.min(LATEST_END),
            ..StopConditions::default_for(self.protocol.nodes)
        }
    }
}

impl Environment {
    /// Returns whether the time of the last request depends on the run.
    pub(crate) fn has_open_end(&self) -> bool {
        // A walk issues the requests in its steps.
        self.interleaving.as_ref().is_none_or(|steps| steps.walk.is_none())
            && self.workload.iter().any(|entry| last_request(entry).is_none())
    }
}

/// Returns the end of a run whose last input is at `last`.
fn end_after(last: SimDuration) -> SimDuration {
    if last < Limits::DEFAULT_TIME {
        Limits::DEFAULT_TIME
    } else {
        last.saturating_add(Limits::DEFAULT_TIME)
    }
}

/// Returns the end that a workload entry needs, as far as the file determines it.
fn required_end(entry: &WorkloadEntry) -> SimDuration {
    match (last_request(entry), &entry.schedule) {
        (Some(last), _) => end_after(last),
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
        } => last_of_series(from, Repetition { every, until, count }),
        RequestSchedule::Repeated { .. } => None,
    }
}

/// Returns the latest time at which a timed fault can start, or the first start of an endless
/// series. An upgrade starts at each of its targets, of which there are at most `nodes`.
fn last_start(fault: &FaultSpec, nodes: u32) -> Option<SimDuration> {
    let first = match fault.trigger {
        Some(TriggerSpec::At(latest) | TriggerSpec::Between(_, latest)) => latest,
        Some(TriggerSpec::When(_)) => return None,
        None => SimDuration::ZERO,
    };
    let last = match (&fault.kind, fault.repetition) {
        (FaultKind::Upgrade { downtime, .. }, _) => {
            fault.upgrade_times(nodes).map(|(_, end)| end.saturating_sub(downtime.0))
        }
        (FaultKind::Churn { .. }, _) => fault.fixed_end().map(|end| end.saturating_sub(INSTANT)),
        (_, Some(series)) => last_of_series(first, series),
        (_, None) => None,
    };
    Some(last.unwrap_or(first))
}

/// Returns the last time of a periodic series, unless it is endless.
fn last_of_series(first: SimDuration, series: Repetition) -> Option<SimDuration> {
    let period = series.every.as_nanos().max(1);
    let by_time = series.until.map(|end| end.saturating_sub(first).as_nanos().div_ceil(period));
    let count = by_time.into_iter().chain(series.count).min()?;
    Some(first.saturating_add(series.every.saturating_mul(count.saturating_sub(1))))
}
