//! The lost messages that an assumed TCP connection will send again.
//!
//! The sender of a real connection learns of a loss from a missing acknowledgment. This model skips
//! the acknowledgments, so that it adds nothing to a run without loss. The timeouts are Linux's.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use crate::sim::ids::{EventCause, PayloadSlot};

/// The time by which the first timeout exceeds the round trip (`TCP_RTO_MIN`).
const TIMEOUT_MARGIN: SimDuration = SimDuration::from_millis(200);
/// The timeout at which the backoff stops (`TCP_RTO_MAX`).
const TIMEOUT_MAX: SimDuration = SimDuration::from_secs(120);
/// The number of retransmissions after which the connection fails (`tcp_retries2`).
const RETRIES_MAX: u8 = 15;

/// A message that waits for its retransmission timeout.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Resend {
    pub(crate) from: NodeId,
    /// The incarnation of the sender, whose connection ends with it.
    pub(crate) incarnation: u32,
    pub(crate) to: NodeId,
    pub(crate) body: PayloadSlot,
    /// The ordinal of the lost copy.
    pub(crate) ordinal: u32,
    /// The number of this retransmission, from 1.
    pub(crate) retry: u8,
    /// The loss of the previous copy.
    pub(crate) cause: EventCause,
}

/// The waiting messages, in the order of their scheduled events.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resends {
    waiting: BTreeMap<(SimTime, u64), Resend>,
    /// The longest timeout so far.
    pub(crate) longest_timeout: SimDuration,
}

impl Resends {
    /// Adds a message that waits from `now` on, and returns the time at which it is due.
    pub(crate) fn push(&mut self, now: SimTime, timeout: SimDuration, resend: Resend) -> SimTime {
        let due = now.after(timeout);
        self.waiting.insert((due, resend.cause.event.number()), resend);
        self.longest_timeout = self.longest_timeout.max(timeout);
        due
    }

    /// Removes the message that is due first.
    pub(crate) fn pop(&mut self) -> Option<Resend> {
        self.waiting.pop_first().map(|(_, resend)| resend)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}

/// Returns the timeout of a copy that follows `retries` retransmissions, on a path with this
/// one-way `delay`. Returns `None` if the sender gives up.
pub(crate) fn timeout(delay: SimDuration, retries: u8) -> Option<SimDuration> {
    let first = delay.saturating_mul(2).saturating_add(TIMEOUT_MARGIN);
    (retries < RETRIES_MAX).then(|| first.saturating_mul(1 << retries).min(TIMEOUT_MAX))
}
