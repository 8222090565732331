//! Wire messages of reliable IP multicast.

use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use macros::payload;

/// A wire message of reliable IP multicast. Each sender numbers its messages from 0.
#[payload]
pub enum IpMulticastMessage<P> {
    /// A multicast message or a retransmission by its sender.
    Data {
        /// Sequence number of the message.
        seq: u32,
        /// The application payload.
        payload: P,
    },
    /// An acknowledgment from a receiver to the sender.
    Ack {
        /// Sequence number of the received message.
        seq: u32,
    },
    /// A negative acknowledgment from a receiver to the sender.
    Nack {
        /// Sequence numbers of the missing messages.
        missing: Vec<u32>,
    },
    /// A session message (SRM), with which a sender announces its message count.
    Session {
        /// Number of messages that the sender has multicast.
        count: u32,
    },
    /// A repair request (SRM) to a peer that may have buffered the missing messages.
    Request {
        /// Original sender of the missing messages.
        origin: NodeId,
        /// Sequence numbers of the missing messages.
        missing: Vec<u32>,
    },
    /// A repair (SRM): a retransmission by a peer other than the original sender.
    Repair {
        /// Original sender of the message.
        origin: NodeId,
        /// Sequence number of the message.
        seq: u32,
        /// The application payload.
        payload: P,
    },
    /// A receiver's announcement of message counts on behalf of silent senders.
    Report {
        /// One entry per silent sender.
        counts: Vec<SenderCount>,
    },
}

/// A lower bound on a sender's message count, based on the messages that the reporting process has
/// buffered.
#[payload(Copy)]
#[display("{origin} {count}")]
pub struct SenderCount {
    /// The original sender.
    pub origin: NodeId,
    /// The highest buffered sequence number plus one.
    pub count: u32,
}

impl<P: fmt::Display> fmt::Display for IpMulticastMessage<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            IpMulticastMessage::Data { seq, payload } => write!(f, "Data{{{seq} {payload}}}"),
            IpMulticastMessage::Ack { seq } => write!(f, "Ack{{{seq}}}"),
            IpMulticastMessage::Nack { missing } => {
                f.write_str("Nack{")?;
                write_joined(f, missing, " ")?;
                f.write_str("}")
            }
            IpMulticastMessage::Session { count } => write!(f, "Session{{{count}}}"),
            IpMulticastMessage::Request { origin, missing } => {
                write!(f, "Request{{{origin}: ")?;
                write_joined(f, missing, " ")?;
                f.write_str("}")
            }
            IpMulticastMessage::Repair { origin, seq, payload } => {
                write!(f, "Repair{{{origin}: {seq} {payload}}}")
            }
            IpMulticastMessage::Report { counts } => {
                f.write_str("Report{")?;
                write_joined(f, counts, ", ")?;
                f.write_str("}")
            }
        }
    }
}

/// Writes `items` separated by `separator`.
fn write_joined<T: fmt::Display>(
    f: &mut fmt::Formatter<'_>,
    items: &[T],
    separator: &str,
) -> fmt::Result {
    for (index, item) in items.iter().enumerate() {
        let prefix = if index == 0 { "" } else { separator };
        write!(f, "{prefix}{item}")?;
    }
    Ok(())
}
