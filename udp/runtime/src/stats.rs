//! Event loop statistics: the outcome of every datagram and message.

use std::collections::BTreeMap;

use engine::sim::InputError;
use serde::{Deserialize, Serialize};

use crate::address_book::PeerStatus;
use crate::encryption::EncryptionStats;
use crate::{sockets, wire};

/// Counters for the inbound and outbound traffic of an event loop. All values increase
/// monotonically, except those documented as current values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoopStats {
    /// Socket counters.
    pub sockets: sockets::SocketStats,
    /// Datagrams sent before the nodes booted, mostly to look for peers that may not exist yet.
    pub sent_before_start: u64,
    /// Datagrams received before the nodes booted.
    pub received_before_start: u64,
    /// Encryption counters. All are zero unless datagrams are encrypted.
    pub encryption: EncryptionStats,
    /// Counters for accepted and rejected datagrams and their contents.
    pub datagrams: wire::DecoderStats,
    /// Inbound datagrams of the [clock synchronization](crate::clock_sync).
    pub clock_datagrams: u64,
    /// Message counters.
    pub messages: MessageStats,
    /// Datagrams that the kernel dropped because a receive buffer was full.
    pub kernel_drops: u64,
    /// Whether the platform counts those datagrams.
    pub counts_kernel_drops: bool,
    /// Current memory usage of partially reassembled messages, in bytes.
    pub reassembly_bytes: u64,
    /// Number of event loop iterations.
    pub iterations: u64,
    /// The current status of each node in another process.
    #[serde(skip)]
    pub peers: Vec<PeerStatus>,
    /// The number of times that the protocol and its links have emitted each mark.
    #[serde(skip)]
    pub marks: BTreeMap<&'static str, u64>,
    /// The current value of each gauge of a hosted protocol.
    #[serde(skip)]
    pub gauges: BTreeMap<&'static str, u64>,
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
    pub received: u64,
    /// Inbound messages that were accepted.
    pub accepted: u64,
    /// Inbound messages addressed to a node that is not local.
    pub not_local: u64,
    /// Inbound messages from a node outside the cluster.
    pub unknown_sender: u64,
    /// Inbound messages whose requested delay exceeds the maximum.
    pub delay_too_long: u64,
    /// Inbound messages that the protocol could not decode.
    pub malformed: u64,
    /// Inbound messages dropped because the engine's in-flight messages and pending timers exceeded
    /// their memory limit.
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
    /// The message was dropped because the engine's in-flight messages and pending timers exceeded
    /// their memory limit.
    InboxFull,
    /// The message was rejected for this reason.
    Rejected(InputError),
}

impl MessageStats {
    /// Counts an inbound message by its outcome.
    pub(crate) fn count(&mut self, outcome: ReceiveOutcome) {
        self.received += 1;
        *match outcome {
            ReceiveOutcome::Accepted => &mut self.accepted,
            ReceiveOutcome::InboxFull => &mut self.inbox_full,
            ReceiveOutcome::Rejected(InputError::NotLocal) => &mut self.not_local,
            ReceiveOutcome::Rejected(InputError::UnknownSender) => &mut self.unknown_sender,
            ReceiveOutcome::Rejected(InputError::DelayTooLong) => &mut self.delay_too_long,
            ReceiveOutcome::Rejected(InputError::Malformed) => &mut self.malformed,
        } += 1;
    }
}

impl LoopStats {
    /// Returns the [warnings](PeerStatus::warning) about the peers.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.peers.iter().filter_map(PeerStatus::warning)
    }

    /// Returns the warnings that `earlier` counters did not have.
    #[doc(hidden)] // For `udp node`.
    pub fn warnings_since(&self, earlier: &LoopStats) -> impl Iterator<Item = String> {
        let known = Vec::from_iter(earlier.warnings());
        self.warnings().filter(move |it| !known.contains(it))
    }

    /// Returns the number of outbound datagrams and messages that this host dropped, although it
    /// had a route and its firewall allowed them.
    #[must_use]
    pub const fn dropped_sends(&self) -> u64 {
        let messages = &self.messages;
        self.sockets.send_losses.too_long
            + self.sockets.send_losses.other
            + messages.queue_full
            + messages.too_large
            + messages.no_address
    }

    /// Returns the number of inbound datagrams and messages of its peers that this host dropped.
    #[must_use]
    pub const fn dropped_arrivals(&self) -> u64 {
        let messages = &self.messages;
        self.kernel_drops
            + self.sockets.receive_errors
            + self.encryption.unknown_session
            + messages.inbox_full
            + messages.malformed
            + messages.delay_too_long
    }

    /// Returns the first accounting invariant that these counters violate, if any. Every inbound
    /// datagram and message must have exactly one outcome.
    #[must_use]
    pub fn violated_invariant(&self) -> Option<&'static str> {
        let MessageStats {
            received,
            accepted,
            not_local,
            unknown_sender,
            malformed,
            inbox_full,
            delay_too_long,
            ..
        } = self.messages;
        let sockets = &self.sockets;
        let datagrams = &self.datagrams;
        if let Some(rule) = datagrams.violated_invariant() {
            return Some(rule);
        }
        let encryption = &self.encryption;
        let not_decrypted = encryption.handshake + encryption.rejected();
        if encryption.datagrams != encryption.decrypted + not_decrypted {
            return Some("encrypted datagrams = decrypted + handshake + rejected");
        }
        if sockets.received
            != datagrams.datagrams + self.clock_datagrams + not_decrypted + sockets.truncated
        {
            return Some("datagrams received = decoded + clock + not decrypted + truncated");
        }
        if received
            != accepted + not_local + unknown_sender + delay_too_long + malformed + inbox_full
        {
            return Some("messages received = accepted + rejected");
        }
        (received < datagrams.messages()).then_some("messages decoded <= messages received")
    }
}
