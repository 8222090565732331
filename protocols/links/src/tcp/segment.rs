//! The segments that TCP endpoints exchange.

use alloc::vec::Vec;
use core::fmt;

use macros::payload;
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::port::ConnectionId;
use super::settings::Tls;
use kernel::canonical::SentEarlier;

/// The maximum segment size: the number of stream bytes in a full segment.
pub const MSS: u64 = 1460;

/// A value that the server chooses for each SYN that opens a connection. Like an initial sequence
/// number, it separates a connection from one that a duplicate of its SYN opens later.
#[payload(Copy)]
pub struct Token {
    /// The server's incarnation.
    pub incarnation: u32,
    /// The number of earlier tokens in that incarnation.
    pub number: u32,
}

/// The fields of every segment on an established connection. Offsets count bytes from the start of
/// a stream.
#[payload(Copy)]
pub struct Header {
    /// The connection.
    pub connection: ConnectionId,
    /// The token from the SYN-ACK.
    pub token: Token,
    /// The offset of this segment's first byte.
    pub seq: u64,
    /// The number of stream bytes in this segment.
    pub len: u16,
    /// The offset of the first byte that the sender of this segment has not received.
    pub ack: u64,
    /// The offsets of the latest segments that arrived after a gap, while that gap exists
    /// (selective acknowledgment).
    pub sack: Option<[u64; 3]>,
    /// The offset at which the receive window ends.
    pub window_end: u64,
    /// The stream bytes that do not belong to a message that ends in this segment.
    pub padding: Padding,
}

/// A number of payload bytes, at most [`MSS`]. It is serialized as that many zeros, so that it uses
/// bandwidth.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Padding(pub(super) u16);

static ZEROS: [u8; 1460] = [0; 1460];

impl Serialize for Padding {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&ZEROS[..usize::from(self.0)])
    }
}

impl<'de> Deserialize<'de> for Padding {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Padding, D::Error> {
        deserializer.deserialize_bytes(PaddingVisitor)
    }
}

struct PaddingVisitor;

impl Visitor<'_> for PaddingVisitor {
    type Value = Padding;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at most {MSS} bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Padding, E> {
        match u16::try_from(bytes.len()) {
            Ok(len) if bytes.len() <= ZEROS.len() => Ok(Padding(len)),
            _ => Err(E::invalid_length(bytes.len(), &self)),
        }
    }
}

/// A segment without data.
#[payload(Copy)]
pub enum Control {
    /// A request to open a connection.
    #[display("Syn{{{connection}}}")]
    Syn {
        /// The new connection.
        connection: ConnectionId,
        /// The client's receive window, in bytes.
        window: u64,
    },
    /// The server's response to a SYN.
    #[display("SynAck{{{connection}}}")]
    SynAck {
        /// The new connection.
        connection: ConnectionId,
        /// The token that all later segments carry.
        token: Token,
        /// The server's receive window, in bytes.
        window: u64,
        /// The TLS handshake that the server requires.
        tls: Tls,
    },
    /// An acknowledgment or a window update.
    #[display("Ack{{{} #{}}}", _0.connection, _0.ack)]
    Ack(Header),
    /// A zero-window probe, which requests an acknowledgment.
    #[display("WindowProbe{{{}}}", _0.connection)]
    WindowProbe(Header),
    /// An orderly close. All data of its sender is already acknowledged.
    #[display("Fin{{{_0}}}")]
    Fin(ConnectionId, Token),
    /// The acknowledgment of a FIN.
    #[display("FinAck{{{_0}}}")]
    FinAck(ConnectionId, Token),
    /// An abort. Without a token, it refuses a SYN.
    #[display("Rst{{{_0}}}")]
    Rst(ConnectionId, Option<Token>),
}

/// A segment with data.
#[payload]
#[serde(rename = "Segment")] // The message kind of a segment that completes no message.
pub struct DataSegment<M> {
    /// The position in the stream, and a piggybacked acknowledgment.
    pub header: Header,
    /// The first message that ends in this segment.
    pub msg: Option<M>,
    /// The further messages that end in this segment.
    pub rest: Vec<M>,
    /// The bytes of `msg` that earlier segments carried as padding.
    pub sent_earlier: SentEarlier,
}

/// A TCP segment that can carry messages of type `M`.
#[payload]
// If a type's serde name is `Either`, the message kind is taken from the inner value.
#[serde(rename = "Either")]
pub enum Segment<M> {
    /// A segment without data. Its type is not generic, so that its serialization is compiled only
    /// once.
    Control(Control),
    /// A part of the byte stream.
    Stream(DataSegment<M>),
    /// A message on a connection from a node to itself. It bypasses the network, so it needs no
    /// offset or ack.
    Loopback(M),
}

/// Returns whether a [`Segment`] in the network can have this
/// [frame kind](kernel::canonical::frame_kind).
#[must_use]
pub fn is_segment_kind(kind: &str) -> bool {
    matches!(kind, "Segment" | "Ack" | "Syn" | "SynAck" | "WindowProbe" | "Fin" | "FinAck" | "Rst")
}

impl<M> Segment<M> {
    /// Applies a function to each inner message.
    pub(crate) fn map<N>(self, mut convert: impl FnMut(M) -> N) -> Segment<N> {
        match self {
            Segment::Control(control) => Segment::Control(control),
            Segment::Stream(DataSegment { header, msg, rest, sent_earlier }) => {
                Segment::Stream(DataSegment {
                    header,
                    sent_earlier,
                    msg: msg.map(&mut convert),
                    rest: rest.into_iter().map(convert).collect(),
                })
            }
            Segment::Loopback(msg) => Segment::Loopback(convert(msg)),
        }
    }
}

/// Formats a data segment as `Segment{"hello" c0.1 #20+10}`: its first message, connection, offset
/// and length.
impl<M: fmt::Display> fmt::Display for Segment<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Segment::Control(control) => control.fmt(f),
            Segment::Stream(DataSegment { header, msg, rest, .. }) => {
                f.write_str("Segment{")?;
                if let Some(msg) = msg {
                    write!(f, "{msg} ")?;
                }
                if !rest.is_empty() {
                    write!(f, "and {} more ", rest.len())?;
                }
                write!(f, "{} #{}+{}}}", header.connection, header.seq, header.len)
            }
            Segment::Loopback(msg) => write!(f, "Segment{{{msg}}}"),
        }
    }
}
