//! Since when processes have had nothing to do, in a run that goes on because a fault is still to come.

use crate::kernel::time::SimTime;

/// The last stretch of a run in which time passed only for stopped timers, and for faults that no process noticed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lull {
    since: SimTime,
    /// How many events the run had had at its end.
    events: u64,
}

impl Lull {
    /// When a process last had something to do, in a run that has had so many events by `now`.
    pub(super) const fn since(self, now: SimTime, events: u64) -> SimTime {
        if self.events == events {
            self.since
        } else {
            now
        }
    }

    /// No process has had anything to do since `last`, while the number of events went from `before` to `after`.
    pub(super) const fn extend(&mut self, last: SimTime, before: u64, after: u64) {
        (self.since, self.events) = (self.since(last, before), after);
    }
}
