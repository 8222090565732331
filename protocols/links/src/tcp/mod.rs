//! A model of TCP connections, with an optional TLS handshake.
//!
//! * Sources: RFC 9293 (TCP), RFC 6298 (retransmission timeout), RFC 5681 and 6928 (congestion
//!   control), RFC 8985 (loss detection), RFC 896 (Nagle's algorithm). The defaults are those of
//!   Linux.
//! * Requires: fair-loss links.
//! * Provides: [`Sockets`]. Each connection delivers a prefix of the written messages, in order and
//!   at most once.
//! * Cost: a response arrives after one round trip on an open connection, two on a new one, three
//!   with TLS 1.3 and four with TLS 1.2. A request and its response take one segment each if they
//!   fit in [`MSS`] bytes.
//! * Fault model: crash-recovery. A crashed node is silent, and a restarted node resets its old
//!   connections when their segments arrive.
//! * Limitations: congestion control is Reno, and buffers have a fixed size. There is no keepalive
//!   or half-close. TLS only adds round trips.
//!
//! The byte stream is represented by offsets and lengths. A message travels in the segment that has
//! its last byte, but each segment uses bandwidth only for the bytes that it covers.

mod congestion;
mod endpoint;
mod ephemeral_ports;
mod link;
mod port;
mod receive_buffer;
mod retransmission;
mod scoreboard;
mod segment;
mod send_buffer;
mod settings;
#[cfg(test)]
mod tests;
mod wakeups;

pub use endpoint::Tcp;
pub use link::TcpLink;
pub use port::{CloseReason, ConnectionId, SocketEvent, SocketRequest, Sockets};
pub use segment::{Control, DataSegment, Header, MSS, Padding, Segment, Token, is_segment_kind};
pub use settings::{TcpSettings, Tls};
