//! Finds the time at which a run that never goes idle has done its work.
//!
//! A run has _settled_ when its requests and faults have ended, and no node has output anything for
//! a quiet period. That period is the longest of one second, the longest deadline, and twice the
//! longest timer. A later violation is still possible, so `run` never ends there.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use engine::sim::{Limits, StopReason};
use engine::trace::{TraceEvent, TraceEventKind, TraceSink};
use format::{Assertion, AssertionClass, Scenario, StopWhen, Timing};
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use crate::plan::requests_after_stop;
use crate::{AssertionResult, Run, RunOptions, evaluate, evaluate_into};

const QUIET_PERIOD_MIN: SimDuration = SimDuration::from_secs(1);
/// The ends of settled runs are multiples of this duration, because saved scenarios state them.
const RESOLUTION: SimDuration = SimDuration::from_millis(100);

/// The early end of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settlement {
    /// The time at which the run has settled.
    pub end: SimDuration,
    /// That time without the deadlines. Faults after it find the protocol at rest.
    pub end_of_work: SimDuration,
}

impl Settlement {
    /// Simulates a scenario, and returns its early end.
    ///
    /// Returns `None` if the scenario states when it stops, if it goes idle or does not settle, or
    /// if an assertion has another result at the early end.
    #[must_use]
    pub fn of(scenario: &Scenario) -> Option<Settlement> {
        if !can_end_early(scenario) || scenario.has_final_phase() {
            return None;
        }
        let mut activity = Activity::default();
        let options = RunOptions { record_all: true, ..RunOptions::default() };
        let full = evaluate_into(scenario, options, &mut activity);
        if full.stop_reason != StopReason::Time {
            return None;
        }
        let mut last = activity.last.since(SimTime::ZERO);
        if let Timing::PartiallySynchronous { gst, .. } = scenario.timing {
            last = last.max(gst);
        }
        let quiet_period = QUIET_PERIOD_MIN.max(activity.longest_timer().saturating_mul(2));
        let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
        let longest = enabled.filter_map(Assertion::deadline).fold(quiet_period, SimDuration::max);
        let settlement = Settlement {
            end: round_up(last.saturating_add(longest)),
            end_of_work: round_up(last.saturating_add(quiet_period)),
        };
        if settlement.end.as_nanos() >= full.metrics.virtual_time_ns {
            return None;
        }
        let ending_early = scenario.ending_at(settlement.end);
        let short = evaluate(&ending_early, RunOptions::default());
        // A request that waits for a paused node has no event.
        let (later_requests, _) = requests_after_stop(&ending_early, &full.client_requests);
        let is_complete = later_requests == 0 || scenario.awaits_workload();
        (is_complete && has_same_results(&full, &short)).then_some(settlement)
    }
}

/// Returns whether the scenario leaves the end of its runs to the default, and can be repeated.
pub(crate) fn can_end_early(scenario: &Scenario) -> bool {
    scenario.has_default_end()
        && scenario.stop.when == StopWhen::Quiescent
        && scenario.protocol.nodes.is_reproducible()
}

/// Returns the `stop.at` of a run over UDP, whose processes must know it in advance. If the run
/// [awaits its inputs](Scenario::awaits_inputs), a simulation determines it.
#[must_use]
pub fn planned_stop(scenario: &Scenario) -> SimDuration {
    if !scenario.awaits_inputs() || !scenario.protocol.nodes.is_reproducible() {
        return scenario.stop.at;
    }
    let simulated = evaluate(scenario, RunOptions::default());
    let length = SimDuration::from_nanos(simulated.metrics.virtual_time_ns);
    // Real clients can be slower, and a run that has reached its stop time includes a margin.
    let margin = match simulated.stop_reason {
        StopReason::Time => SimDuration::ZERO,
        _ => length.min(Limits::DEFAULT_TIME),
    };
    round_up(length.saturating_add(margin)).max(scenario.stop.at)
}

/// Returns whether an event is a request, an output, or the start or end of a fault.
pub(crate) const fn is_activity(kind: &TraceEventKind) -> bool {
    use TraceEventKind::{
        Absent, Crash, Deliver, Fault, FaultEnd, Join, Recover, Request, Skip, Upgrade,
    };
    matches!(
        kind,
        Request(_)
            | Skip(_)
            | Deliver(_)
            | Crash(_)
            | Recover(_)
            | Fault(_)
            | FaultEnd(_)
            | Absent(_)
            | Join(_)
            | Upgrade { .. }
    )
}

fn round_up(time: SimDuration) -> SimDuration {
    RESOLUTION.saturating_mul(time.as_nanos().div_ceil(RESOLUTION.as_nanos()))
}

fn has_same_results(full: &Run, short: &Run) -> bool {
    // The detail of a metric is its value.
    let is_same = |(a, b): (&AssertionResult, &AssertionResult)| {
        a.status == b.status && (a.class != AssertionClass::Metric || a.detail == b.detail)
    };
    full.verdict == short.verdict && full.assertions.iter().zip(&short.assertions).all(is_same)
}

/// A trace sink that finds the last activity, and the timers that follow it.
#[derive(Default)]
struct Activity {
    last: SimTime,
    /// The longest timer that was armed or fired after the last activity.
    longest_timer: SimDuration,
    armed: BTreeMap<(NodeId, String), SimDuration>,
}

impl Activity {
    /// Returns the longest timer that follows the last activity, even if it outlasts the run.
    fn longest_timer(&self) -> SimDuration {
        self.armed.values().copied().fold(self.longest_timer, SimDuration::max)
    }
}

impl TraceSink for Activity {
    fn write_chunk(&mut self, events: &[TraceEvent], texts: &[String]) -> ControlFlow<()> {
        for event in events {
            match event.kind {
                TraceEventKind::Arm(timer, duration) => {
                    self.armed.insert((event.node, texts[timer.0 as usize].clone()), duration);
                    self.longest_timer = self.longest_timer.max(duration);
                }
                TraceEventKind::Timer(timer) => {
                    let armed = self.armed.remove(&(event.node, texts[timer.0 as usize].clone()));
                    self.longest_timer = self.longest_timer.max(armed.unwrap_or_default());
                }
                TraceEventKind::Disarm(timer) => {
                    self.armed.remove(&(event.node, texts[timer.0 as usize].clone()));
                }
                _ if is_activity(&event.kind) => {
                    if matches!(event.kind, TraceEventKind::Crash(_)) {
                        self.armed.retain(|(node, _), _| *node != event.node);
                    }
                    self.last = event.at;
                    self.longest_timer = SimDuration::ZERO;
                }
                _ => (),
            }
        }
        ControlFlow::Continue(())
    }

    fn finish(&mut self, _: u64) {}
}
