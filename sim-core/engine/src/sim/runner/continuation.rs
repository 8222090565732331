//! The part of a run after its stop time, and its limits.

use kernel::property::Measurement;
use kernel::time::{SimDuration, SimTime};

use super::{AnyRunner, AtStop, Breakpoint, Runner, Stage};
use crate::sim::outcome::PropertyVerdict;
use crate::trace::EventId;

/// The time after which a wait first examines its condition. It doubles each time.
const FIRST_POLL: SimDuration = SimDuration::from_millis(1);
/// A system that is stuck can retry forever, so a run grows to at most this multiple of its events,
/// or to `EVENTS_MIN`.
const EVENTS_FACTOR: u64 = 5;
const EVENTS_MIN: u64 = 100_000;
/// The end of a continuation without a time limit, after about 126 years.
const NO_HORIZON: SimTime = SimTime::ZERO.after(SimDuration::from_secs(4_000_000_000));

/// A run that continues after its stop time, with its workload and its faults. It ends when the
/// system is idle, at [`Limits::horizon`](crate::sim::Limits), or at a limit on its events.
pub struct Continuation<'c, 's> {
    at_stop: &'c mut AtStop,
    pub(super) runner: &'c mut AnyRunner<'s>,
    start: SimTime,
    /// The time up to which all events have been processed.
    pub(super) now: SimTime,
    horizon: SimTime,
}

impl AtStop {
    /// Starts the continuation, unless the run was cut short. Its events open no obligation that
    /// could stay undecided. With `checks_late_obligations`, those that are violated count.
    pub fn continuation<'c, 's>(
        &'c mut self,
        runner: &'c mut AnyRunner<'s>,
        checks_late_obligations: bool,
    ) -> Option<Continuation<'c, 's>> {
        if self.reason().is_cut_short() {
            return None;
        }
        self.has_continued = true;
        let Runner { control, engine } = runner;
        let stop_time = control.stop_time(engine);
        let start = stop_time.after(SimDuration::from_nanos(1));
        let horizon = control.horizon(engine);
        let max_events = engine.position().event.saturating_mul(EVENTS_FACTOR).max(EVENTS_MIN);
        control.watchdog.max_events = max_events.min(control.limits.max_events);
        engine.start_window(start);
        if checks_late_obligations {
            engine.checkers().watch_late_obligations();
        }
        engine.checkers().stop_opening(stop_time);
        Some(Continuation { at_stop: self, runner, start, now: start, horizon })
    }
}

impl Continuation<'_, '_> {
    /// Returns the first instant after the stop time, which starts a time window of the metrics.
    #[must_use]
    pub const fn start(&self) -> SimTime {
        self.start
    }

    /// Runs for a growing time, and then again while `is_waiting` returns true. Returns `false` if
    /// the continuation has ended.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn wait(&mut self, mut is_waiting: impl FnMut(&mut Self) -> bool) -> bool {
        let since = self.now;
        let mut elapsed = FIRST_POLL;
        loop {
            let Runner { control, engine } = self.runner;
            self.now = since.after(elapsed).min(self.horizon);
            let stage = Stage::Continued(self.horizon);
            let has_stopped = control.resume(engine, stage, Breakpoint::at(self.now)).is_some();
            // A node that is paused forever keeps a system from being idle.
            let has_ended = has_stopped || self.horizon == NO_HORIZON && engine.next_at().is_none();
            if !is_waiting(self) || has_ended {
                return !has_ended;
            }
            elapsed = elapsed.saturating_mul(2);
        }
    }

    /// Removes the time limit.
    pub const fn remove_horizon(&mut self) {
        self.horizon = NO_HORIZON;
    }

    /// Returns the last event before the stop time.
    pub(super) const fn stop_event(&self) -> EventId {
        EventId::new(self.at_stop.outcome.events)
    }

    /// Returns the verdicts, after updating those that were open at the stop time.
    pub fn update_verdicts(&mut self) -> &[PropertyVerdict] {
        let end = self.runner.run_end();
        self.runner.checkers().update_verdicts(&end, &mut self.at_stop.outcome.verdicts);
        self.at_stop.verdicts()
    }

    /// Returns the metrics so far.
    pub fn measurements(&mut self) -> Vec<Measurement> {
        let end = self.runner.run_end();
        self.runner.checkers().measure(&end)
    }

    /// Declares that a request had not started its operation by the stop time.
    pub const fn declare_late_operation(&mut self) {
        self.at_stop.outcome.has_workload_ended = false;
    }
}
