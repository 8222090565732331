//! Frame encoding.

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use kernel::wire;
use serde::{Deserialize, Serialize, Serializer};

use super::{Message, Recipients};

/// Maximum size of an encoded receiver list, in bytes. It leaves room in a datagram for the rest of
/// the frame header and a fragment of minimum size.
pub const RECEIVERS_BYTES_MAX: usize = 512;

/// One of the frames between a datagram's header and its tag. The variant order is part of the wire
/// format.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum Frame<'a> {
    /// A whole message.
    Whole {
        #[serde(borrow)]
        header: FrameHeader<'a>,
        #[serde(serialize_with = "as_bytes")]
        body: &'a [u8],
    },
    /// A fragment: the `bytes` at `offset` in a body of `total` bytes.
    Fragment {
        #[serde(borrow)]
        header: FrameHeader<'a>,
        total: u32,
        offset: u32,
        #[serde(serialize_with = "as_bytes")]
        bytes: &'a [u8],
    },
}

/// A frame header: all fields of a message except the body. The field order is part of the wire
/// format.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct FrameHeader<'a> {
    from: NodeId,
    #[serde(borrow)]
    to: Receivers<'a>,
    incarnation: u32,
    number: u64,
    event: u64,
    depth: u32,
    sent: SimTime,
    delay: SimDuration,
}

/// The encoded receivers of a message. Both list encodings hold at most 8 receivers per byte, so a
/// short datagram cannot force a large allocation.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum Receivers<'a> {
    One(NodeId),
    /// Delta encoding: the first id, then the number of ids skipped before each following one.
    Deltas(#[serde(serialize_with = "as_bytes")] &'a [u8]),
    /// A bitmap with one bit per process, starting at `first`, least significant bit first.
    Bitmap {
        first: u32,
        #[serde(serialize_with = "as_bytes")]
        bits: &'a [u8],
    },
}

impl<'a> Frame<'a> {
    /// Decodes the first frame of `bytes` and returns it with the remaining bytes.
    pub fn decode(bytes: &'a [u8]) -> Option<(Frame<'a>, &'a [u8])> {
        postcard::take_from_bytes(bytes).ok()
    }

    /// Encodes the frame at the start of `buffer` and returns its length. Returns `None` if the
    /// frame does not fit, in which case `buffer` may still have been modified.
    pub fn write(&self, buffer: &mut [u8]) -> Option<usize> {
        match postcard::to_slice(self, buffer) {
            Ok(written) => Some(written.len()),
            Err(postcard::SerializerError::PushError(postcard::BufferFull)) => None,
            Err(error) => {
                unreachable!("encoding a frame can fail only if the buffer is full: {error}")
            }
        }
    }

    /// Returns the encoded size in bytes.
    pub fn size(&self) -> usize {
        wire::size(self)
    }
}

impl<'a> FrameHeader<'a> {
    /// Builds the header of `message`, using `list` as the buffer for the receiver list. Returns
    /// `None` if the list exceeds [`RECEIVERS_BYTES_MAX`].
    ///
    /// # Panics
    /// Panics if the receiver list is empty or not in ascending order.
    pub fn from_message(message: &Message, list: &'a mut Vec<u8>) -> Option<FrameHeader<'a>> {
        let to = match &message.to {
            Recipients::One(to) => Receivers::One(*to),
            Recipients::Many(nodes) => Receivers::encode_list(nodes, list)?,
        };
        Some(FrameHeader {
            from: message.from,
            to,
            incarnation: message.incarnation,
            number: message.number,
            event: message.event,
            depth: message.depth,
            sent: message.sent,
            delay: message.delay,
        })
    }

    /// Returns a message with this header and an empty body, or `None` if the receiver list is
    /// invalid.
    pub fn to_message(self) -> Option<Message> {
        Some(Message {
            from: self.from,
            to: self.to.decode()?,
            incarnation: self.incarnation,
            number: self.number,
            event: self.event,
            depth: self.depth,
            sent: self.sent,
            delay: self.delay,
            body: Vec::new(),
        })
    }
}

impl<'a> Receivers<'a> {
    fn encode_list(nodes: &[NodeId], list: &'a mut Vec<u8>) -> Option<Receivers<'a>> {
        let (Some(NodeId(first)), Some(NodeId(last))) = (nodes.first(), nodes.last()) else {
            panic!("a message must have at least one receiver");
        };
        assert!(
            nodes.is_sorted_by(|a, b| a < b),
            "receivers must be distinct and in ascending order"
        );
        list.clear();
        let bits = ((last - first) / 8 + 1) as usize;
        // Delta encoding takes at least one byte per receiver. Use the bitmap if it is no larger
        // than that.
        if bits <= nodes.len() {
            if bits > RECEIVERS_BYTES_MAX {
                return None;
            }
            list.resize(bits, 0);
            for NodeId(id) in nodes {
                let bit_index = id - first;
                list[(bit_index / 8) as usize] |= 1 << (bit_index % 8);
            }
            return Some(Receivers::Bitmap { first: *first, bits: list });
        }
        let mut next = 0;
        for NodeId(id) in nodes {
            let mut buffer = [0; 5];
            let gap = postcard::to_slice(&(id - next), &mut buffer)
                .expect("a u32 varint should fit in 5 bytes");
            list.extend_from_slice(gap);
            if list.len() > RECEIVERS_BYTES_MAX {
                return None;
            }
            next = id.saturating_add(1);
        }
        Some(Receivers::Deltas(list))
    }

    fn decode(&self) -> Option<Recipients> {
        let nodes: Vec<NodeId> = match *self {
            Receivers::One(to) => return Some(Recipients::One(to)),
            // The encoder never produces a longer list, and the reassembly table's memory bound
            // relies on this limit.
            Receivers::Deltas(bytes) | Receivers::Bitmap { bits: bytes, .. }
                if bytes.len() > RECEIVERS_BYTES_MAX =>
            {
                return None;
            }
            Receivers::Deltas(mut gaps) => {
                let mut nodes = Vec::with_capacity(gaps.len());
                let mut next = Some(0_u32);
                while !gaps.is_empty() {
                    let (gap, rest) = postcard::take_from_bytes::<u32>(gaps).ok()?;
                    let id = next?.checked_add(gap)?;
                    nodes.push(NodeId(id));
                    next = id.checked_add(1);
                    gaps = rest;
                }
                nodes
            }
            Receivers::Bitmap { first, bits } => {
                let mut nodes = Vec::with_capacity(bits.len() * 8);
                for (first_bit, byte) in (0_u32..).step_by(8).zip(bits) {
                    for bit in (0..8).filter(|bit| byte >> bit & 1 == 1) {
                        nodes.push(NodeId(first.checked_add(first_bit + bit)?));
                    }
                }
                nodes
            }
        };
        (!nodes.is_empty()).then_some(Recipients::Many(nodes))
    }
}

/// Serializes a slice as a byte string. By default, serde would serialize it element by element.
fn as_bytes<S: Serializer>(bytes: &&[u8], s: S) -> Result<S::Ok, S::Error> {
    s.serialize_bytes(bytes)
}
