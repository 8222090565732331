//! The segments of a message that does not fit in one packet, and their reassembly.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::OnceCell;
use core::cmp::Ordering;
use core::fmt::{self, Display};
use core::hash::{Hash, Hasher};
use core::ops::Range;

use kernel::canonical::{MessagePart, digest};
use kernel::prelude::*;
use kernel::summary::summary;
use kernel::wire;
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The maximum size of a message on a reliable link, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// The maximum memory for the incomplete messages of one sender, in bytes. A correct sender has at
/// most one message and one window of segments in progress.
const REASSEMBLY_BYTES_MAX: usize = 2 * MESSAGE_BYTES_MAX;

/// The memory that a stored segment takes in addition to its bytes.
const STORED_SEGMENT_BYTES: usize = 96;

/// The nominal size of the headers of a frame with a whole message, including those of
/// authentication and flooding.
const MESSAGE_HEADER_BYTES: u32 = 80;

/// The nominal size of the headers of a segment, likewise.
const SEGMENT_HEADER_BYTES: u32 = 96;

/// The minimum capacity of a segment. With a smaller MTU, the network fragments the segments.
const SEGMENT_BYTES_MIN: u32 = 128;

/// Returns whether a message of `size` bytes needs segments, if a packet holds `packet_bytes`.
pub(super) fn needs_segments(size: u32, packet_bytes: u32) -> bool {
    size > packet_bytes.saturating_sub(MESSAGE_HEADER_BYTES).max(SEGMENT_BYTES_MIN)
}

/// A part of the encoding of a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Segment<M> {
    /// The sequence number of the message.
    pub seq: u64,
    /// The sender's lowest unacknowledged sequence number when it split the message.
    pub base: u64,
    /// The position of this segment, counted from 0.
    pub index: u32,
    /// The number of segments of the message.
    pub count: u32,
    /// The bytes. The name of this field gives the frame the kind of the message.
    #[serde(bound = "")]
    pub(super) msg: SegmentData<M>,
}

impl<M> Segment<M> {
    /// Returns a summary of the whole message, for traces. A segment from a real network has none.
    pub(super) fn summary(&self) -> Option<&str>
    where
        M: Display,
    {
        let Source { message, summary: cached, .. } = &*self.msg.source;
        let message = message.as_ref()?;
        Some(cached.get_or_init(|| summary(message)))
    }

    /// Returns the next segment of a message that this process has split.
    pub(super) fn successor(&self) -> Option<Segment<M>> {
        let Segment { seq, base, index, count, ref msg } = *self;
        let index = index + 1;
        (index < count).then(|| Segment {
            seq,
            base,
            index,
            count,
            msg: SegmentData::new(&msg.source, index, count),
        })
    }

    /// Applies a function to the whole message, if the segment has it.
    pub(super) fn map<N>(self, convert: impl FnOnce(M) -> N) -> Segment<N>
    where
        M: Clone,
    {
        let Segment { seq, base, index, count, msg: SegmentData { source, range, size } } = self;
        let Source { bytes, nominal_size, kind, message, summary } = Rc::unwrap_or_clone(source);
        let message = message.map(convert);
        let source = Rc::new(Source { bytes, nominal_size, kind, message, summary });
        Segment { seq, base, index, count, msg: SegmentData { source, range, size } }
    }
}

/// The bytes of a segment. Only they are compared and serialized.
#[derive(Clone, Debug)]
pub(super) struct SegmentData<M> {
    source: Rc<Source<M>>,
    range: Range<usize>,
    /// This segment's share of the nominal size of the message.
    size: u32,
}

/// A message and its encoding, which its segments share.
#[derive(Clone)]
struct Source<M> {
    bytes: Rc<[u8]>,
    nominal_size: usize,
    kind: &'static str,
    message: Option<M>,
    /// Formatting a large message for each of its segments would take quadratic time.
    summary: OnceCell<String>,
}

impl<M> fmt::Debug for Source<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl<M> SegmentData<M> {
    /// Returns one of `count` even parts. Their nominal sizes add up to that of the message, although
    /// the wire encoding is usually shorter.
    #[expect(clippy::cast_possible_truncation, reason = "a message has at most 32 MiB")]
    fn new(source: &Rc<Source<M>>, index: u32, count: u32) -> SegmentData<M> {
        let share = |total: usize| {
            let boundary = |index| (total as u64 * u64::from(index) / u64::from(count)) as usize;
            boundary(index)..boundary(index + 1)
        };
        let size = share(source.nominal_size).len() as u32;
        SegmentData { source: Rc::clone(source), range: share(source.bytes.len()), size }
    }

    fn bytes(&self) -> &[u8] {
        &self.source.bytes[self.range.clone()]
    }
}

impl<M> PartialEq for SegmentData<M> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes() == other.bytes()
    }
}

impl<M> Eq for SegmentData<M> {}

impl<M> PartialOrd for SegmentData<M> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<M> Ord for SegmentData<M> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.bytes().cmp(other.bytes())
    }
}

impl<M> Hash for SegmentData<M> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.bytes().hash(state);
    }
}

impl<M> Serialize for SegmentData<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        MessagePart { bytes: self.bytes(), size: self.size, kind: self.source.kind }
            .serialize(serializer)
    }
}

impl<'de, M> Deserialize<'de> for SegmentData<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Bytes;

        impl Visitor<'_> for Bytes {
            type Value = Rc<[u8]>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the bytes of a segment")
            }

            fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Rc<[u8]>, E> {
                Ok(bytes.into())
            }
        }

        let bytes = deserializer.deserialize_bytes(Bytes)?;
        Ok(SegmentData {
            range: 0..bytes.len(),
            size: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
            source: Rc::new(Source {
                nominal_size: bytes.len(),
                bytes,
                kind: "",
                message: None,
                summary: OnceCell::new(),
            }),
        })
    }
}

/// A message that is ready to be split. The receivers of a group send share it.
pub(super) struct EncodedMessage<M> {
    source: Rc<Source<M>>,
}

impl<M: Payload> EncodedMessage<M> {
    /// Encodes a message. Returns `None` if it exceeds [`MESSAGE_BYTES_MAX`].
    pub(super) fn new(message: &M) -> Option<EncodedMessage<M>> {
        let digest = digest(message);
        let bytes: Rc<[u8]> = wire::encode(message).into();
        let nominal_size = digest.size as usize;
        (nominal_size.max(bytes.len()) <= MESSAGE_BYTES_MAX).then(|| EncodedMessage {
            source: Rc::new(Source {
                bytes,
                nominal_size,
                kind: digest.kind,
                message: Some(message.clone()),
                summary: OnceCell::new(),
            }),
        })
    }

    pub(super) fn is_of(&self, message: &M) -> bool {
        self.source.message.as_ref() == Some(message)
    }

    /// Returns the first of the segments that fit in `packet_bytes`.
    #[expect(clippy::cast_possible_truncation, reason = "a message has at most 32 MiB")]
    pub(super) fn first_segment(&self, seq: u64, base: u64, packet_bytes: u32) -> Segment<M> {
        let capacity = packet_bytes.saturating_sub(SEGMENT_HEADER_BYTES).max(SEGMENT_BYTES_MIN);
        let size = self.source.nominal_size.max(self.source.bytes.len());
        let count = size.div_ceil(capacity as usize) as u32;
        Segment { seq, base, index: 0, count, msg: SegmentData::new(&self.source, 0, count) }
    }
}

/// The incomplete messages of one incarnation of one sender.
///
/// Discarding them is safe: if all segments of a message are acknowledged but none completed it, the
/// sender starts again.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Reassembly {
    incarnation: u32,
    /// The segments by the sequence number of their message, their count and their index. A
    /// corrupted count therefore affects no other segment.
    messages: BTreeMap<(u64, u32), BTreeMap<u32, Vec<u8>>>,
    /// The memory that the segments take.
    bytes: usize,
}

impl fmt::Debug for Reassembly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut map = f.debug_map();
        for ((seq, count), parts) in &self.messages {
            map.entry(seq, &format_args!("{} of {count} segments", parts.len()));
        }
        map.finish()
    }
}

impl Reassembly {
    /// Stores a segment, and returns the encoding of its message if that is complete. Messages below
    /// `watermark` are no longer needed.
    pub(super) fn insert<M>(
        &mut self,
        incarnation: u32,
        watermark: u64,
        segment: &Segment<M>,
    ) -> Option<Vec<u8>> {
        let Segment { seq, index, count, ref msg, .. } = *segment;
        let size = stored_size(msg.bytes());
        if incarnation != self.incarnation || self.bytes + size > REASSEMBLY_BYTES_MAX {
            *self = Reassembly { incarnation, ..Reassembly::default() };
        }
        while let Some(oldest) = self.messages.first_entry().filter(|it| it.key().0 < watermark) {
            self.bytes -= oldest.remove().values().map(|it| stored_size(it)).sum::<usize>();
        }
        if index >= count {
            return None;
        }
        let parts = self.messages.entry((seq, count)).or_default();
        self.bytes += size;
        self.bytes -= parts.insert(index, msg.bytes().to_vec()).map_or(0, |it| stored_size(&it));
        if parts.len() < count as usize {
            return None;
        }
        let parts = self.messages.remove(&(seq, count))?;
        self.bytes -= parts.values().map(|it| stored_size(it)).sum::<usize>();
        Some(Vec::from_iter(parts.into_values()).concat())
    }

    /// Returns whether a segment is stored.
    pub(super) fn contains<M>(&self, incarnation: u32, segment: &Segment<M>) -> bool {
        let parts = self.messages.get(&(segment.seq, segment.count));
        incarnation == self.incarnation
            && parts.is_some_and(|parts| parts.contains_key(&segment.index))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }
}

const fn stored_size(bytes: &[u8]) -> usize {
    bytes.len() + STORED_SEGMENT_BYTES
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn segments_keep_the_bytes_and_the_nominal_size_of_any_message() {
        for (length, packet_bytes) in (1..3_000).step_by(97).zip([20, 300, 1_152].iter().cycle()) {
            // The wire encoding of small integers is shorter, and that of large ones is longer.
            for message in [vec![7_u64; length], vec![u64::MAX; length]] {
                let encoded = EncodedMessage::new(&Numbers(message.clone())).unwrap();
                let first = encoded.first_segment(5, 0, *packet_bytes);
                let mut segments =
                    Vec::from_iter(core::iter::successors(Some(first), Segment::successor));
                let sizes = segments.iter().map(|it| digest(&it.msg).size);
                assert_eq!(sizes.sum::<u32>(), digest(&message).size);
                assert!(segments.iter().all(|it| digest(it).kind == "Numbers"));
                let last = segments.swap_remove(0);
                let mut reassembly = Reassembly::default();
                for segment in segments.iter().chain(&segments) {
                    let received: Segment<()> = wire::decode(&wire::encode(segment)).unwrap();
                    assert_eq!(reassembly.insert(0, 0, &received), None);
                }
                assert_eq!(reassembly.insert(0, 0, &last), Some(wire::encode(&message)));
                assert_eq!(reassembly, Reassembly::default());
            }
        }
    }

    #[test]
    fn a_sender_that_completes_nothing_uses_bounded_memory() {
        let encoded = EncodedMessage::new(&Numbers(vec![u64::MAX; 20_000])).unwrap();
        let first = encoded.first_segment(0, 0, 60_000);
        let mut reassembly = Reassembly::default();
        for index in 0..2_000 {
            reassembly.insert(0, 0, &Segment { index, count: u32::MAX, ..first.clone() });
            assert!(reassembly.bytes <= REASSEMBLY_BYTES_MAX);
        }
        let stored = reassembly.messages.values().flat_map(BTreeMap::values);
        assert_eq!(stored.map(|it| stored_size(it)).sum::<usize>(), reassembly.bytes);
    }

    #[macros::payload]
    #[display("numbers")]
    struct Numbers(Vec<u64>);
}
