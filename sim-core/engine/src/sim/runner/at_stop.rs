//! A run that has reached its stop time, and its outcome.
//!
//! The counters, the metrics, the fingerprint and the trace end at the stop time. The checkers and
//! the faults continue until the last event.

use kernel::property::RunEnd;
use kernel::time::SimTime;

use super::{AnyRunner, Breakpoint, Runner, Stage};
use crate::sim::engine::AnyEngine;
use crate::sim::outcome::{PropertyVerdict, SimOutcome, StopReason};
use crate::trace::{Recorder, Trace};

/// The results of a run at its stop time. The run can still [continue](AtStop::continuation).
///
/// It does not borrow the runner, so that it outlasts a panic of the protocol.
pub struct AtStop {
    pub(super) outcome: Box<SimOutcome>,
    pub(super) has_continued: bool,
}

/// The final verdicts of a run.
pub struct Conclusion(Vec<PropertyVerdict>);

impl AtStop {
    /// Returns the reason why the run has stopped.
    #[must_use]
    pub const fn reason(&self) -> StopReason {
        self.outcome.stop_reason
    }

    /// Returns the verdicts so far. Those on safety are pending.
    #[must_use]
    pub fn verdicts(&self) -> &[PropertyVerdict] {
        &self.outcome.verdicts
    }

    /// Decides the safety properties.
    ///
    /// # Panics
    /// Panics if a checker panics.
    pub fn conclude(&self, runner: &mut AnyRunner<'_>) -> Conclusion {
        let end = if self.has_continued { runner.run_end() } else { self.outcome.end.clone() };
        let mut verdicts = self.outcome.verdicts.clone();
        runner.checkers().conclude_safety(&end, &mut verdicts);
        Conclusion(verdicts)
    }

    /// Returns the outcome.
    #[must_use]
    pub fn finish(self, runner: &AnyRunner<'_>, Conclusion(verdicts): Conclusion) -> SimOutcome {
        let mut outcome = SimOutcome { verdicts, ..*self.outcome };
        if runner.stop_reason() == Some(StopReason::Interrupted) {
            outcome.stop_reason = StopReason::Interrupted;
        }
        runner.add_later_faults(&mut outcome);
        outcome
    }

    /// Returns the outcome of a run whose protocol has panicked after the stop time.
    pub fn finish_after_panic(self, runner: &mut AnyRunner<'_>) -> SimOutcome {
        let SimOutcome { stop_reason, verdicts, .. } = runner.outcome_after_panic();
        SimOutcome { stop_reason, ..self.finish(runner, Conclusion(verdicts)) }
    }
}

impl<'s> AnyRunner<'s> {
    /// Runs until the system is idle or a limit is reached, and returns the results at that time.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn run_to_stop(&mut self) -> AtStop {
        // Without a breakpoint, the run does not pause.
        let reason = self.run_until(Breakpoint::NONE).unwrap_or(StopReason::Time);
        let idle_since = self.idle_since();
        let outcome = self.engine.results(reason, idle_since, self.control.watchdog.state_bytes);
        AtStop { outcome: Box::new(outcome), has_continued: false }
    }

    /// Returns the outcome of a run whose protocol has panicked. The panic is recorded as the last
    /// event.
    pub fn outcome_after_panic(&mut self) -> SimOutcome {
        self.engine.record_panic();
        let state_bytes = self.control.watchdog.state_bytes;
        final_results(&mut self.engine, StopReason::Panicked, None, state_bytes)
    }

    /// Records the next `events` events of a run that a limit has ended, and that has returned its
    /// outcome.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn record_beyond_limit(&mut self, recorder: Recorder<'s>, events: u64) -> Option<Trace> {
        let Runner { control, engine } = self;
        control.watchdog.max_events = engine.position().event.saturating_add(events);
        control.watchdog.early_stop.remove_limit();
        engine.record(recorder);
        let stage = Stage::Continued(control.horizon(engine));
        _ = control.run(engine, stage, Breakpoint::NONE);
        engine.event_log.end_recording()
    }

    /// Returns the time at which the system became idle, if the run has stopped in that state.
    #[must_use]
    pub fn idle_since(&self) -> Option<SimTime> {
        let is_complete = self.control.stop_reason.is_some_and(|reason| !reason.is_cut_short());
        (is_complete && self.engine.is_idle()).then(|| self.engine.last_activity())
    }

    /// Returns the state in which the run would end now.
    pub(super) fn run_end(&self) -> RunEnd {
        let reason = self.control.stop_reason.unwrap_or(StopReason::Time);
        self.engine.run_end_at(self.engine.position().at, reason, self.idle_since())
    }
}

/// Returns the results of a run that cannot continue.
pub(super) fn final_results(
    engine: &mut AnyEngine<'_>,
    reason: StopReason,
    idle_since: Option<SimTime>,
    state_bytes: u64,
) -> SimOutcome {
    let mut outcome = engine.results(reason, idle_since, state_bytes);
    engine.checkers().conclude_safety(&outcome.end, &mut outcome.verdicts);
    outcome
}
