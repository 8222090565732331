//! Ends a run soon after a violation or an interrupt, so that a runaway protocol gets a prompt
//! verdict.

use kernel::property::RunEnd;

use super::cluster::Cluster;
use super::outcome::StopReason;
use super::setup::ViolationLimit;
use crate::trace::EventId;

/// The number of events between two polls, which are too expensive for every event.
const POLL_EVENTS: u64 = 256;

#[derive(Clone, Debug)]
pub(super) struct EarlyStop {
    /// The limit, until a violation has set `last_event`.
    limit: Option<ViolationLimit>,
    last_event: EventId,
    /// The number of events at the last search for missed deadlines.
    last_deadline_check: u64,
    is_interrupted: Option<fn() -> bool>,
    /// The event after which the event loop must poll.
    next_poll: EventId,
}

impl EarlyStop {
    pub(super) const fn new(limit: Option<ViolationLimit>) -> EarlyStop {
        EarlyStop {
            limit,
            last_event: EventId::MAX,
            last_deadline_check: 0,
            is_interrupted: None,
            next_poll: EventId::new(POLL_EVENTS),
        }
    }

    /// Returns the event after which the event loop must poll.
    #[inline]
    pub(super) const fn next_poll(&self) -> EventId {
        self.next_poll
    }

    /// Makes each poll call `is_interrupted`.
    pub(super) fn stop_on_interrupt(&mut self, is_interrupted: fn() -> bool) {
        self.is_interrupted = Some(is_interrupted);
    }

    /// Lets the run continue regardless of violations.
    pub(super) fn remove_limit(&mut self) {
        self.limit = None;
        self.last_event = EventId::MAX;
    }

    /// Starts the limit at the first violation, if there is one.
    pub(super) fn check_violations(&mut self, cluster: &dyn Cluster) {
        let Some(limit) = &self.limit else { return };
        let violations =
            limit.checkers.iter().filter_map(|it| cluster.checkers().violating_event(*it));
        if let Some(first) = violations.min() {
            self.start_limit(EventId::new(first));
        }
    }

    /// Returns whether to search for missed deadlines after this number of `events`.
    ///
    /// A missed deadline is not an event, and finding one takes a copy of the checker. The search
    /// is therefore repeated only when the run has doubled in length.
    pub(super) fn start_deadline_check(&mut self, events: u64) -> bool {
        let Some(limit) = &self.limit else { return false };
        if events < limit.events.max(2 * self.last_deadline_check) {
            return false;
        }
        self.last_deadline_check = events;
        true
    }

    /// Starts the limit at `event` if an obligation is overdue at `end`.
    pub(super) fn check_deadlines(
        &mut self,
        cluster: &mut dyn Cluster,
        end: &RunEnd,
        event: EventId,
    ) {
        let Some(limit) = &self.limit else { return };
        if limit.checkers.iter().any(|it| cluster.checkers_mut().has_missed_deadline(*it, end)) {
            self.start_limit(event);
        }
    }

    /// Schedules the next poll, and returns the reason to stop after `event`, if any.
    pub(super) fn poll(&mut self, event: EventId) -> Option<StopReason> {
        self.next_poll = self.last_event.min(event + POLL_EVENTS);
        if event >= self.last_event {
            return Some(StopReason::Violation);
        }
        self.is_interrupted?().then_some(StopReason::Interrupted)
    }

    fn start_limit(&mut self, event: EventId) {
        if let Some(limit) = self.limit.take() {
            self.last_event = event.saturating_add(limit.events);
            self.next_poll = self.next_poll.min(self.last_event);
        }
    }
}
