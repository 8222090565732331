//! In-flight unicast and multicast messages.

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

/// An in-flight message: the encoded body and the metadata that the receiver's engine needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender.
    pub from: NodeId,
    /// The receiver or receivers.
    pub to: Recipients,
    /// The sender's incarnation.
    pub incarnation: u32,
    /// The sender's sequence number. Together with the sender, receiver and incarnation, it
    /// identifies the message.
    pub number: u64,
    /// The number of the send event at the sender.
    pub event: u64,
    /// Causal depth: the length of the message chain that led to this message.
    pub depth: u32,
    /// Send time on the sender's clock.
    pub sent: SimTime,
    /// Time for which the receiver holds the message before delivery, to emulate the scenario's
    /// network.
    pub delay: SimDuration,
    /// The encoded message.
    pub body: Vec<u8>,
}

/// The destination of a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Recipients {
    /// One process.
    One(NodeId),
    /// A nonempty list of distinct processes in ascending order. One multicast datagram reaches all
    /// of them.
    Many(Vec<NodeId>),
}
