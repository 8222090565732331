//! The part of a run after its stop time, and its limits.

use kernel::property::Measurement;
use kernel::time::{SimDuration, SimTime};

use super::{AnyRunner, AtStop, Breakpoint, Runner, Stage, end_of_past_inputs};
use crate::sim::outcome::PropertyVerdict;
use crate::trace::EventId;

/// The time after which a wait first examines its condition. It doubles each time.
const FIRST_POLL: SimDuration = SimDuration::from_millis(1);
/// A system that is stuck can retry forever, so a run grows to at most this multiple of its events,
/// or to `EVENTS_MIN`.
const EVENTS_FACTOR: u64 = 5;
const EVENTS_MIN: u64 = 100_000;
/// The replacement for `EVENTS_MIN` in a [shortened](Continuation::shorten) continuation.
const SHORT_EVENTS_MIN: u64 = 2_000;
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
    max_events: u64,
    /// The time of the last input when `max_events` was set, if later inputs raise that limit.
    limited_at_input: Option<SimTime>,
}

impl AtStop {
    /// Starts the continuation, unless the run was cut short. Its events open no obligation that
    /// could stay undecided. With `awaits_all`, those that are violated count, and the limit on its
    /// events grows with each input.
    pub fn continuation<'c, 's>(
        &'c mut self,
        runner: &'c mut AnyRunner<'s>,
        awaits_all: bool,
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
        let limited_at_input = awaits_all.then(|| engine.last_input());
        engine.start_window(start);
        if awaits_all {
            engine.checkers().watch_late_obligations();
        }
        engine.checkers().stop_opening(stop_time);
        Some(Continuation {
            at_stop: self,
            runner,
            start,
            now: start,
            horizon,
            max_events,
            limited_at_input,
        })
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
            self.now = since.after(elapsed).min(self.horizon);
            let has_stopped = self.catch_up();
            // A node that is paused forever keeps a system from being idle.
            let has_ended =
                has_stopped || self.horizon == NO_HORIZON && self.runner.engine.next_at().is_none();
            if !is_waiting(self) || has_ended {
                return !has_ended;
            }
            elapsed = elapsed.saturating_mul(2);
        }
    }

    /// Processes the events up to `self.now`. Returns whether the run has stopped.
    fn catch_up(&mut self) -> bool {
        loop {
            let Runner { control, engine } = self.runner;
            let breakpoint = Breakpoint { event: self.max_events, at: self.now };
            let stop_reason = control.resume(engine, Stage::Continued(self.horizon), breakpoint);
            let events = engine.position().event;
            if stop_reason.is_some() || events < self.max_events {
                return stop_reason.is_some();
            }
            let last_input = self.runner.last_input();
            let has_new_input = self.limited_at_input.is_some_and(|seen| seen < last_input);
            if has_new_input || self.has_due_input() {
                self.max_events = events.saturating_mul(EVENTS_FACTOR);
                self.limited_at_input = Some(last_input);
            } else {
                // The watchdog ends the run at the next attempt.
                let watchdog = &mut self.runner.control.watchdog;
                watchdog.max_events = watchdog.max_events.min(self.max_events);
            }
        }
    }

    /// Returns whether the continuation covers inputs, and one is still to come: a request, or the
    /// end of a fault. A closed loop counts for as long as it makes progress.
    #[must_use]
    pub fn has_due_input(&self) -> bool {
        let Some(seen) = self.limited_at_input else { return false };
        let now = self.runner.position().at;
        self.runner.has_scheduled_requests()
            || self.runner.faults.last_change() > now
            || self.runner.last_request() > seen && self.runner.has_future_requests(now)
    }

    /// Returns whether a request is scheduled, or the latest input has not had its time yet.
    #[must_use]
    pub fn awaits_input(&self) -> bool {
        self.runner.has_scheduled_requests() || self.now < end_of_past_inputs(self.runner)
    }

    /// Lowers the limit on the events, for a run that is one of many.
    pub fn shorten(&mut self) {
        let events = self.at_stop.outcome.events.saturating_mul(EVENTS_FACTOR);
        self.max_events = self.max_events.min(events.max(SHORT_EVENTS_MIN));
    }

    /// Runs for at least `duration`, unless the continuation ends.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn run_for(&mut self, duration: SimDuration) {
        let end = self.now.after(duration);
        self.wait(|run| run.now <= end);
    }

    /// Returns the time of the last request, or of the last start or end of a fault that has begun.
    #[must_use]
    pub fn last_input(&self) -> SimTime {
        self.runner.last_input()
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
