//! Ends a run soon after a violation or an interrupt, so that a runaway protocol gets a prompt
//! verdict.

use super::engine::AnyEngine;
use super::outcome::StopReason;
use crate::trace::{Recorder, Trace};

/// The number of events between two polls, which are too expensive for every event.
const POLL_EVENTS: u64 = 256;

/// The limit on the length of a simulation after a violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViolationLimit {
    /// The properties and invariants whose violation counts, by the order in which they were added.
    pub checkers: Vec<usize>,
    /// The number of events after a violation is found. A limit below 256 can be exceeded.
    pub events: u64,
}

#[derive(Clone, Debug)]
pub(super) struct EarlyStop {
    /// The limit, until a violation has set `last_event`.
    limit: Option<ViolationLimit>,
    last_event: u64,
    /// The number of events at the last search for missed deadlines.
    last_deadline_check: u64,
    is_interrupted: Option<fn() -> bool>,
    /// The event after which the event loop must call [`AnyEngine::poll_early_stop`].
    pub(super) next_poll: u64,
}

impl EarlyStop {
    pub(super) const fn new(limit: Option<ViolationLimit>) -> EarlyStop {
        EarlyStop {
            limit,
            last_event: u64::MAX,
            last_deadline_check: 0,
            is_interrupted: None,
            next_poll: POLL_EVENTS,
        }
    }

    fn start_limit(&mut self, event: u64) {
        if let Some(limit) = self.limit.take() {
            self.last_event = event.saturating_add(limit.events);
            self.next_poll = self.next_poll.min(self.last_event);
        }
    }
}

impl<'s> AnyEngine<'s> {
    /// Ends this run soon after `is_interrupted` returns true.
    pub fn stop_on_interrupt(&mut self, is_interrupted: fn() -> bool) {
        self.early_stop.is_interrupted = Some(is_interrupted);
    }

    /// Records the next `events` events of a run that a limit has ended, and that has returned its
    /// outcome.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn record_beyond_limit(&mut self, recorder: Recorder<'s>, events: u64) -> Option<Trace> {
        self.early_stop.limit = None;
        self.early_stop.last_event = u64::MAX;
        self.continue_after_stop(self.event_log.last_event_number().saturating_add(events));
        self.record(recorder);
        self.run_to(u64::MAX);
        self.event_log.end_recording()
    }

    /// Returns the reason to stop now, if any. It acts at the same events however often it is called.
    pub(super) fn poll_early_stop(&mut self) -> Option<StopReason> {
        let event = self.event_log.last_event_number();
        if event < self.early_stop.next_poll {
            return None;
        }
        self.apply_violation_limit();
        self.check_deadlines();
        let stop = &mut self.early_stop;
        stop.next_poll = stop.last_event.min(event + POLL_EVENTS);
        if event >= stop.last_event {
            return Some(StopReason::Violation);
        }
        stop.is_interrupted?().then_some(StopReason::Interrupted)
    }

    fn apply_violation_limit(&mut self) {
        let Some(limit) = &self.early_stop.limit else { return };
        let violations = limit.checkers.iter().filter_map(|it| self.cluster.violating_event(*it));
        if let Some(first) = violations.min() {
            self.early_stop.start_limit(first);
        }
    }

    /// A missed deadline is not an event, and finding one takes a copy of the checker. The search
    /// is therefore repeated only when the run has doubled in length.
    fn check_deadlines(&mut self) {
        let Some(limit) = &self.early_stop.limit else { return };
        let events = self.event_log.event_count();
        if events < limit.events.max(2 * self.early_stop.last_deadline_check) {
            return;
        }
        self.early_stop.last_deadline_check = events;
        let end = self.run_end_at(self.scheduler.now(), StopReason::Violation, None);
        if limit.checkers.iter().any(|it| self.cluster.has_missed_deadline(*it, &end)) {
            self.early_stop.start_limit(self.event_log.last_event_number());
        }
    }
}
