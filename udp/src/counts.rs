//! Event loop statistics: the outcome of every datagram and message.

use serde::{Deserialize, Serialize};
use sim_core::sim::InputError;

use crate::{sockets, wire};

/// Counters for the inbound and outbound traffic of an event loop. All values increase monotonically, except those
/// documented as current values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoopStats {
    /// Socket counters.
    pub sockets: sockets::SocketStats,
    /// Counters for accepted and rejected datagrams and their contents.
    pub datagrams: wire::Counts,
    /// Message counters.
    pub messages: MessageStats,
    /// Datagrams that the kernel dropped because a receive buffer was full.
    pub kernel_drops: u64,
    /// Current memory usage of partially reassembled messages, in bytes.
    pub table_bytes: u64,
    /// Number of times that the loop was suspended or starved of CPU for more than a second.
    pub pauses: u64,
    /// Duration of the longest pause, in nanoseconds.
    pub longest_pause_ns: u64,
    /// Number of event loop iterations.
    pub turns: u64,
}

/// Message counters. A message counts once per receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageStats {
    /// Outbound messages.
    pub sent: u64,
    /// Outbound messages dropped because they were too large.
    pub too_large: u64,
    /// Outbound messages dropped because the receiver's address is unknown.
    pub no_address: u64,
    /// Inbound messages.
    pub came: u64,
    /// Inbound messages that were accepted.
    pub taken: u64,
    /// Inbound messages addressed to a node that is not local.
    pub not_here: u64,
    /// Inbound messages from a node outside the cluster.
    pub strangers: u64,
    /// Inbound messages whose requested delay exceeds the maximum.
    pub too_late: u64,
    /// Inbound messages that the protocol could not decode.
    pub unreadable: u64,
    /// Inbound messages dropped because the inbox was full.
    pub inbox_full: u64,
    /// Datagrams dropped because the send queue was full.
    pub queue_full: u64,
    /// Peak size of the send queue, in bytes.
    pub queue_bytes_max: u64,
}

/// The outcome of an inbound message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReceiveOutcome {
    /// The engine accepted the message.
    Accepted,
    /// The message was dropped because the inbox was full.
    InboxFull,
    /// The message was rejected for this reason.
    Rejected(InputError),
}

impl MessageStats {
    /// Counts an inbound message by its outcome.
    pub(crate) fn count(&mut self, outcome: ReceiveOutcome) {
        self.came += 1;
        *match outcome {
            ReceiveOutcome::Accepted => &mut self.taken,
            ReceiveOutcome::InboxFull => &mut self.inbox_full,
            ReceiveOutcome::Rejected(InputError::NotHere) => &mut self.not_here,
            ReceiveOutcome::Rejected(InputError::Stranger) => &mut self.strangers,
            ReceiveOutcome::Rejected(InputError::TooLate) => &mut self.too_late,
            ReceiveOutcome::Rejected(InputError::Unreadable) => &mut self.unreadable,
        } += 1;
    }
}

impl LoopStats {
    /// Returns the first accounting invariant that these counters violate, if any. Every inbound datagram and message
    /// must have exactly one outcome.
    #[must_use]
    pub fn violated_invariant(&self) -> Option<&'static str> {
        let MessageStats {
            came,
            taken,
            not_here,
            strangers,
            unreadable,
            inbox_full,
            too_late,
            ..
        } = self.messages;
        let (sockets, datagrams) = (&self.sockets, &self.datagrams);
        if let Some(rule) = datagrams.violated_invariant() {
            return Some(rule);
        }
        if sockets.received != datagrams.datagrams + sockets.truncated {
            return Some("datagrams received = opened or refused + cut off");
        }
        if came != taken + not_here + strangers + too_late + unreadable + inbox_full {
            return Some("messages that came = taken, or refused with a reason");
        }
        (came < datagrams.messages()).then_some("messages handed out <= messages that came")
    }
}
