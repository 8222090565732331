//! Frame encoding.

use serde::{Deserialize, Serialize, Serializer};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::kernel::wire;

use super::{Message, Recipients};

/// Maximum size of an encoded receiver list, in bytes. It leaves room in a datagram for the rest of the frame header
/// and a fragment of minimum size.
pub const RECEIVERS_BYTES_MAX: usize = 512;

/// One of the frames between a datagram's header and its tag. The variant order is part of the wire format.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum Frame<'a> {
    /// A whole message.
    Whole {
        #[serde(borrow)]
        head: FrameHeader<'a>,
        #[serde(serialize_with = "as_bytes")]
        body: &'a [u8],
    },
    /// A fragment: the `bytes` at `offset` in a body of `total` bytes.
    Part {
        #[serde(borrow)]
        head: FrameHeader<'a>,
        total: u32,
        offset: u32,
        #[serde(serialize_with = "as_bytes")]
        bytes: &'a [u8],
    },
}

/// A frame header: all fields of a message except the body. The field order is part of the wire format.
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

/// The encoded receivers of a message. Both list encodings hold at most 8 receivers per byte, so a short datagram
/// cannot force a large allocation.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum Receivers<'a> {
    One(NodeId),
    /// Delta encoding: the first id, then the number of ids skipped before each following one.
    Gaps(#[serde(serialize_with = "as_bytes")] &'a [u8]),
    /// A bitmap with one bit per process, starting at `first`, least significant bit first.
    Bits {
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

    /// Encodes the frame at the start of `buffer` and returns its length, or `None` if it does not fit. The buffer may
    /// be overwritten in either case.
    pub fn write(&self, buffer: &mut [u8]) -> Option<usize> {
        match postcard::to_slice(self, buffer) {
            Ok(written) => Some(written.len()),
            Err(postcard::Error::SerializeBufferFull) => None,
            Err(error) => unreachable!("a frame can be encoded: {error}"),
        }
    }

    /// Returns the encoded size in bytes.
    pub fn size(&self) -> usize {
        wire::size(self)
    }
}

impl<'a> FrameHeader<'a> {
    /// Builds the header of `message`, using `list` as the buffer for the receiver list. Returns `None` if the list
    /// exceeds [`RECEIVERS_BYTES_MAX`].
    ///
    /// # Panics
    /// Panics if the receiver list is empty or not in ascending order.
    pub fn of(message: &Message, list: &'a mut Vec<u8>) -> Option<FrameHeader<'a>> {
        let to = match &message.to {
            Recipients::One(to) => Receivers::One(*to),
            Recipients::Many(many) => Receivers::list(many, list)?,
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

    /// Returns a message with this header and an empty body, or `None` if the receiver list is invalid.
    pub fn message(&self) -> Option<Message> {
        Some(Message {
            from: self.from,
            to: self.to.read()?,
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
    fn list(many: &[NodeId], list: &'a mut Vec<u8>) -> Option<Receivers<'a>> {
        let (Some(NodeId(first)), Some(NodeId(last))) = (many.first(), many.last()) else {
            panic!("a message has a receiver");
        };
        assert!(
            many.is_sorted_by(|a, b| a < b),
            "receivers are in ascending order, each once"
        );
        list.clear();
        let bits = ((last - first) / 8 + 1) as usize;
        // Each gap takes at least one byte, so the bitmap is no larger in this case.
        if bits <= many.len() {
            if bits > RECEIVERS_BYTES_MAX {
                return None;
            }
            list.resize(bits, 0);
            for NodeId(id) in many {
                let bit_index = id - first;
                list[(bit_index / 8) as usize] |= 1 << (bit_index % 8);
            }
            return Some(Receivers::Bits {
                first: *first,
                bits: list,
            });
        }
        let mut next = 0;
        for NodeId(id) in many {
            let mut buffer = [0; 5];
            let gap = postcard::to_slice(&(id - next), &mut buffer).expect("5 bytes hold any u32");
            list.extend_from_slice(gap);
            if list.len() > RECEIVERS_BYTES_MAX {
                return None;
            }
            next = id.saturating_add(1);
        }
        Some(Receivers::Gaps(list))
    }

    fn read(&self) -> Option<Recipients> {
        let many: Vec<NodeId> = match *self {
            Receivers::One(to) => return Some(Recipients::One(to)),
            // The encoder never produces a longer list, and the reassembly table's memory bound relies on this limit.
            Receivers::Gaps(bytes) | Receivers::Bits { bits: bytes, .. }
                if bytes.len() > RECEIVERS_BYTES_MAX =>
            {
                return None;
            }
            Receivers::Gaps(mut gaps) => {
                let mut many = Vec::with_capacity(gaps.len());
                let mut next = Some(0_u32);
                while !gaps.is_empty() {
                    let (gap, rest) = postcard::take_from_bytes::<u32>(gaps).ok()?;
                    let id = next?.checked_add(gap)?;
                    many.push(NodeId(id));
                    next = id.checked_add(1);
                    gaps = rest;
                }
                many
            }
            Receivers::Bits { first, bits } => {
                let mut many = Vec::with_capacity(bits.len() * 8);
                for (at, byte) in (0_u32..).step_by(8).zip(bits) {
                    for bit in (0..8).filter(|bit| byte >> bit & 1 == 1) {
                        many.push(NodeId(first.checked_add(at + bit)?));
                    }
                }
                many
            }
        };
        (!many.is_empty()).then_some(Recipients::Many(many))
    }
}

/// Serializes a slice as a byte string. By default, serde would serialize it element by element.
fn as_bytes<S: Serializer>(bytes: &&[u8], s: S) -> Result<S::Ok, S::Error> {
    s.serialize_bytes(bytes)
}
