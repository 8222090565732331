//! The reports and queries through which a driver watches the link layer of a node.

use core::any::Any;
use core::fmt::{Debug, Display};
use std::collections::BTreeSet;

use serde::Serialize;

use crate::canonical::{Digest, digest};
use crate::id::NodeId;
use crate::spelling::{Part, Spelling};
use crate::structure::parts;
use crate::summary::{MAX_EXPLAINED_CHARS, summarize_into};

/// The reports of the link layer about the current handler.
#[derive(Clone, Debug, Default)]
pub struct LinkReports {
    /// The number of messages for other nodes that the protocol has passed to a link layer since
    /// the last effect, or `None` if there is no link layer. The link layer increments this
    /// counter, and the driver resets it.
    pub sends: Option<u64>,
    /// Whether the link layer is handling a send of the protocol to other nodes.
    pub is_sending: bool,
    /// The kinds of the messages from other nodes that the link layer has delivered during this
    /// handler, or `None` if the driver does not count them.
    pub receipts: Option<Vec<&'static str>>,
    /// The events that the link layer has reported during this handler, or `None` if the driver
    /// does not record them.
    pub log: Option<LinkLog>,
    /// The retransmissions of the link's current timeout, or `None` if the driver suspends none.
    pub retransmissions: Option<Retransmissions>,
}

/// The exchange through which a driver suspends the futile retransmissions of a link.
#[derive(Clone, Debug, Default)]
pub struct Retransmissions {
    /// The peers to which the link must not retransmit. It keeps their messages without a deadline,
    /// and retransmits them at its first timeout at which the peer is no longer listed.
    pub suspended: BTreeSet<NodeId>,
    /// The peers for which a retransmission was due, including suspended ones. The link adds them.
    pub due: Vec<NodeId>,
}

/// The events that the link layer reports during one handler.
#[derive(Clone, Debug, Default)]
pub struct LinkLog {
    /// The number of the first event. The events of a run are numbered from 0.
    pub first: usize,
    /// The events in order.
    pub events: Vec<LinkEvent>,
    /// The spelling of the messages.
    pub spelling: Spelling,
}

/// An event at a link layer. These events distinguish the link's effects from the protocol's, and
/// relate each frame to the protocol's messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkEvent {
    /// The protocol sent a message to these nodes.
    Sent(Vec<NodeId>, LinkMessage),
    /// The link sent a frame.
    Transmitted {
        /// The number of receivers, each of which has a send event in the trace.
        copies: usize,
        /// The messages in the frame, each as the number of its [`LinkEvent::Sent`].
        messages: Vec<usize>,
        /// The index of the segment and the number of segments, if the frame has only a part of its
        /// message.
        segment: Option<(u32, u32)>,
        /// Whether the receivers forward the frame to its destination.
        is_flooded: bool,
    },
    /// The protocol received a message from this node.
    Received(NodeId, LinkMessage),
    /// The link set or canceled its timer.
    TimerChanged,
    /// The timer of the link fired.
    Timeout,
    /// The link wrote to stable storage, which precedes the protocol's writes in the same step.
    Persisted,
    /// The link recorded a mark.
    Marked(&'static str),
}

/// A message of the protocol, without the frames of its link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkMessage {
    /// The summary.
    pub text: String,
    /// The hash and the kind.
    pub digest: Digest,
    /// The values inside it, if the spelling lists them.
    pub parts: Vec<Part>,
}

impl LinkMessage {
    /// Summarizes and hashes a message.
    #[must_use]
    pub fn new(message: &(impl Debug + Display + Serialize), spelling: Spelling) -> LinkMessage {
        let mut text = String::new();
        spelling.apply(|| summarize_into(&mut text, message, MAX_EXPLAINED_CHARS));
        LinkMessage { text, digest: digest(message), parts: parts(message, spelling) }
    }
}

/// One word in each cache line that an input will need. Reading them early overlaps the cache
/// misses of a large cluster.
pub type NeededWords<'a> = [&'a u64; 2];

/// The link at the bottom of a node. The engine inspects it to recognize futile retransmissions.
pub trait LinkState {
    /// Returns whether the link's timer serves only to retransmit, without a limit, to peers that
    /// `is_selected` accepts.
    fn retransmits_only_to(&self, is_selected: &dyn Fn(NodeId) -> bool) -> bool;

    /// Returns whether the link of `to` already has everything that this link of `from` will
    /// transmit to it as long as no acknowledgment arrives.
    fn repeats_only_duplicates(&self, from: NodeId, to: NodeId, receiver: &dyn LinkState) -> bool;

    /// Returns the state that the link of another node inspects.
    fn endpoint(&self) -> Option<&dyn Any>;

    /// Returns the number of hops over which other nodes forward the link's frames, or `None` if
    /// they do not.
    fn flooding_hops(&self) -> Option<u32>;

    /// Returns whether a retransmission can emit this mark, at any node. `arrives` is whether the
    /// retransmission reaches its destination.
    fn marks_retransmissions_with(&self, mark: &str, arrives: bool) -> bool;

    /// Returns whether some node can receive a frame of this kind while the link is stalled.
    fn is_received_while_stalled(&self, kind: &str) -> bool;
}

/// Selects some peers of a node.
pub type PeerFilter<'a> = &'a dyn Fn(NodeId) -> bool;

/// The outgoing messages that the links of a node hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SendQueues {
    /// The number of messages that have been transmitted, but not acknowledged. It includes those to
    /// peers that are not selected.
    pub unacknowledged: u64,
    /// The number of messages that wait for their first transmission.
    pub waiting: u64,
    /// Whether a queue is long, or at least half full. The other half is for the messages that the
    /// protocol sends without a request.
    pub is_congested: bool,
    /// The number of large messages from the peers that did not decode after their reassembly.
    pub undecodable_arrivals: u64,
}

impl SendQueues {
    /// Returns the state of one queue that holds at most `capacity` waiting messages.
    #[must_use]
    pub const fn one(waiting: usize, capacity: u64) -> SendQueues {
        const LONG_QUEUE: u64 = 32_768;
        let waiting = waiting as u64;
        SendQueues {
            unacknowledged: 0,
            waiting,
            is_congested: waiting >= LONG_QUEUE || waiting > 0 && waiting >= capacity / 2,
            undecodable_arrivals: 0,
        }
    }

    /// Returns the state of both sets of queues.
    #[must_use]
    pub const fn and(self, other: SendQueues) -> SendQueues {
        SendQueues {
            unacknowledged: self.unacknowledged + other.unacknowledged,
            waiting: self.waiting + other.waiting,
            is_congested: self.is_congested || other.is_congested,
            undecodable_arrivals: self.undecodable_arrivals + other.undecodable_arrivals,
        }
    }
}
