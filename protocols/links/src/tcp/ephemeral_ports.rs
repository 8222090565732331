//! The accounting of a client's ephemeral ports.

use alloc::collections::VecDeque;

use kernel::time::{LocalTime, SimDuration};

/// The ports that are unavailable for new connections to one destination.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct EphemeralPorts {
    in_use: u32,
    /// The times at which the ports in `TIME_WAIT` become free, in ascending order.
    time_wait: VecDeque<LocalTime>,
}

impl EphemeralPorts {
    /// Takes one of `total` ports. Returns `false` if none is free.
    pub(super) fn acquire(&mut self, total: u32, now: LocalTime) -> bool {
        while self.time_wait.front().is_some_and(|end| *end <= now) {
            self.time_wait.pop_front();
        }
        let is_free = self.time_wait.len() < total.saturating_sub(self.in_use) as usize;
        self.in_use += u32::from(is_free);
        is_free
    }

    /// Frees a port immediately.
    pub(super) fn release(&mut self) {
        self.in_use -= 1;
    }

    /// Frees a port once `time_wait` has passed.
    pub(super) fn release_after(&mut self, time_wait: SimDuration, now: LocalTime) {
        self.release();
        self.time_wait.push_back(now.after(time_wait));
    }
}
