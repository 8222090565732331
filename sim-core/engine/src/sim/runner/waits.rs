//! Lets a continuation wait for the work that a protocol has scheduled for itself.
//!
//! A system without periodic activity runs until it is idle. Any other system never gets there, so
//! it runs until its one-shot timers have fired, and their messages have arrived.

use super::Continuation;
use crate::sim::engine::AnyEngine;
use crate::sim::recurrence::Recurrence;
use crate::sim::setup::Limits;
use crate::trace::EventId;

/// The streak from which a timer counts as periodic. A shorter one can be a series of retries.
pub(super) const PERIODIC_STREAK: u8 = 20;
/// The same for a timer that reaches its streak only in the continuation. Such a timer is slow, so
/// more evidence costs few events.
const SLOW_PERIODIC_STREAK: u8 = 250;
/// The streak from which timers with different names repeat, as the sleeps of a loop do.
const LOOP_STREAK: u8 = 5;
/// Maximum number of one-shot timers that are awaited in a row. Periodic work can arm a new one in
/// each period.
const GENERATIONS_MAX: u8 = 20;

impl AnyEngine<'_> {
    /// Returns whether a system whose inputs have ended can still do something that it does not do
    /// periodically.
    #[must_use]
    pub fn has_scheduled_work(&self) -> bool {
        !self.is_idle() && (!self.is_periodic(PERIODIC_STREAK) || self.has_one_shot_timer())
    }

    /// Returns whether an endless series of faults, or a timer with at least this streak, keeps the
    /// system active.
    pub(super) fn is_periodic(&self, streak: u8) -> bool {
        self.timers.protocol_timers().any(|(_, timer)| timer.streak >= streak)
            || self.faults.has_endless_series()
    }

    /// Returns whether the protocol has armed timers, and all of them repeat.
    #[doc(hidden)]
    #[must_use]
    pub fn has_only_repeating_timers(&self) -> bool {
        let mut timers = self.timers.protocol_timers().peekable();
        timers.peek().is_some()
            && timers.all(|(_, timer)| timer.is_repeated || timer.streak >= LOOP_STREAK)
    }

    fn has_one_shot_timer(&self) -> bool {
        self.has_timer(EventId::MAX, |timer| !timer.is_repeated)
    }

    /// Returns whether the protocol has a selected timer that it armed by the event `armed_by`.
    fn has_timer(&self, armed_by: EventId, is_selected: fn(Recurrence) -> bool) -> bool {
        self.timers.protocol_timers().any(|(armed, timer)| armed <= armed_by && is_selected(timer))
    }

    /// Returns whether a message is in flight, awaits a retransmission, or waits for a busy node.
    fn has_pending_messages(&self) -> bool {
        self.net.copies_in_flight() > 0
            || !self.net.resends.is_empty()
            || self.timers.has_link_timers()
            || self.processes.pending_inputs() > 0
    }
}

impl Continuation<'_, '_> {
    /// Runs until the [scheduled work](AnyEngine::has_scheduled_work) is done.
    ///
    /// # Panics
    /// Panics if the protocol panics.
    pub fn finish_scheduled_work(&mut self) {
        if !self.runner.is_periodic(PERIODIC_STREAK) {
            self.wait(|run| !run.runner.is_periodic(SLOW_PERIODIC_STREAK));
        }
        let mut is_awaited: fn(Recurrence) -> bool = |timer| !timer.is_repeated;
        for _ in 0..GENERATIONS_MAX {
            let armed_by = self.runner.event_log.last_event();
            let is_armed = |run: &mut Self| run.runner.has_timer(armed_by, is_awaited);
            if !is_armed(self) || !self.wait(is_armed) {
                return;
            }
            self.await_messages();
            is_awaited = |timer| !timer.is_repeated && timer.streak < PERIODIC_STREAK;
        }
    }

    /// Returns whether a one-shot timer has been armed since before the stop time.
    #[must_use]
    pub fn has_unfired_timer(&self) -> bool {
        self.runner.has_timer(self.stop_event(), |timer| !timer.is_repeated)
    }

    /// Runs until no message is pending. A busy system always has some, and gets as much time as
    /// after an input.
    fn await_messages(&mut self) {
        let end = self.now.after(Limits::DEFAULT_TIME);
        self.wait(|run| run.now < end && run.runner.has_pending_messages());
    }
}
