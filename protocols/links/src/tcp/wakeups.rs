//! The deadlines of all connections, multiplexed onto one timer.

use alloc::collections::BTreeSet;

use kernel::prelude::*;

use super::port::ConnectionId;
use crate::Retransmit;
use crate::arq::unacked::NEVER;

/// At most one wakeup per connection, no later than the connection's earliest deadline.
///
/// A deadline that is postponed or canceled keeps its wakeup, so most segments change neither the
/// set nor the timer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Wakeups {
    entries: BTreeSet<(LocalTime, ConnectionId)>,
    /// The time at which the pending timer fires.
    armed: Option<LocalTime>,
}

impl Wakeups {
    /// Ensures that a connection wakes up by `deadline`. `wakeup` is the connection's current
    /// entry.
    pub(super) fn schedule(
        &mut self,
        id: ConnectionId,
        deadline: Option<LocalTime>,
        wakeup: &mut Option<LocalTime>,
    ) {
        if let Some(deadline) = deadline
            && deadline < wakeup.unwrap_or(NEVER)
        {
            self.cancel(id, wakeup.replace(deadline));
            self.entries.insert((deadline, id));
        }
    }

    /// Removes a connection's entry, if it has one.
    pub(super) fn cancel(&mut self, id: ConnectionId, wakeup: Option<LocalTime>) {
        if let Some(wakeup) = wakeup {
            self.entries.remove(&(wakeup, id));
        }
    }

    /// Records that the timer fired and is no longer pending.
    pub(super) fn on_timer(&mut self) {
        self.armed = None;
    }

    /// Removes the earliest entry and returns its connection, if the entry is due.
    pub(super) fn pop_due(&mut self, now: LocalTime) -> Option<ConnectionId> {
        self.entries.first().filter(|(time, _)| *time <= now)?;
        self.entries.pop_first().map(|(_, id)| id)
    }

    /// Arms the timer if it would miss the earliest entry, and disarms it if there are no entries.
    pub(super) fn update_timer<P: Protocol<Timer = Retransmit>>(
        &mut self,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) {
        match self.entries.first() {
            Some(&(time, _)) if self.armed.is_none_or(|armed| time < armed) => {
                self.armed = Some(time);
                fx.arm(Retransmit, time.since(now));
            }
            None if self.armed.take().is_some() => fx.disarm(Retransmit),
            _ => (),
        }
    }
}
