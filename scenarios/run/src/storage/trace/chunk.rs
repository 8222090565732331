//! Binary encoding of a trace chunk: a string table followed by the events.
//!
//! Event IDs and timestamps grow slowly, so they are delta-encoded against the previous event. Most
//! deltas take one or two bytes. Deltas use wrapping arithmetic, so any pair of values can be
//! encoded.

use std::convert::Infallible;

use engine::trace::{EVENTS_PER_CHUNK, StringId, Trace, TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use kernel::time::SimTime;
use serde::{Deserialize, Serialize};

/// A delta-encoded event.
#[derive(Serialize, Deserialize)]
struct EncodedEvent {
    /// Event ID minus the previous event's ID.
    id: u64,
    /// Event ID minus the ID of its cause.
    cause: u64,
    /// Nanoseconds since the previous event.
    at: u64,
    node: NodeId,
    /// The event kind. The message ID is relative to the previous message ID, the string ID indexes
    /// this chunk's table, and the send time is relative to the event's time.
    kind: TraceEventKind,
}

/// The previous values that the next event is delta-encoded against.
#[derive(Default)]
struct DeltaState {
    id: u64,
    at: u64,
    msg: u64,
}

impl DeltaState {
    fn encode(&mut self, event: &TraceEvent) -> EncodedEvent {
        let id = event.id;
        let at = event.at.as_nanos();
        let mut kind = event.kind;
        if let TraceEventKind::Recv { sent, .. } = &mut kind {
            *sent = SimTime::from_nanos(zigzag(at.wrapping_sub(sent.as_nanos())));
        }
        if let Some(msg) = kind.msg_mut() {
            let previous = std::mem::replace(&mut self.msg, *msg);
            *msg = zigzag(msg.wrapping_sub(previous));
        }
        let encoded = EncodedEvent {
            id: id.wrapping_sub(self.id),
            cause: id.wrapping_sub(event.cause),
            at: at.wrapping_sub(self.at),
            node: event.node,
            kind,
        };
        self.id = id;
        self.at = at;
        encoded
    }

    fn decode(&mut self, encoded: EncodedEvent) -> TraceEvent {
        let id = self.id.wrapping_add(encoded.id);
        let at = self.at.wrapping_add(encoded.at);
        let mut kind = encoded.kind;
        if let TraceEventKind::Recv { sent, .. } = &mut kind {
            *sent = SimTime::from_nanos(at.wrapping_sub(unzigzag(sent.as_nanos())));
        }
        if let Some(msg) = kind.msg_mut() {
            *msg = self.msg.wrapping_add(unzigzag(*msg));
            self.msg = *msg;
        }
        self.id = id;
        self.at = at;
        TraceEvent {
            id,
            cause: id.wrapping_sub(encoded.cause),
            at: SimTime::from_nanos(at),
            node: encoded.node,
            kind,
        }
    }
}

/// Applies zigzag encoding, which maps 0, -1, 1, -2 to 0, 1, 2, 3.
const fn zigzag(difference: u64) -> u64 {
    (difference << 1) ^ (difference.cast_signed() >> 63).cast_unsigned()
}

const fn unzigzag(number: u64) -> u64 {
    (number >> 1) ^ (number & 1).wrapping_neg()
}

/// A chunk encoder that reuses its buffers.
#[derive(Default)]
pub(super) struct ChunkEncoder {
    /// For each string of the trace, one plus its index in the chunk's table. The entry is 0 if the
    /// string is not in the table.
    local_ids: Vec<u32>,
    /// The strings of the chunk, in order of first use.
    used_strings: Vec<usize>,
    encoded_events: Vec<u8>,
}

impl ChunkEncoder {
    /// Appends an encoded chunk to `out`.
    pub(super) fn encode(
        &mut self,
        events: &[TraceEvent],
        strings: &[String],
        out: &mut Vec<u8>,
    ) -> Result<(), postcard::SerializerError<Infallible, Infallible>> {
        if self.local_ids.len() < strings.len() {
            self.local_ids.resize(strings.len(), 0);
        }
        let mut previous = DeltaState::default();
        self.encoded_events.clear();
        for event in events {
            let mut encoded = previous.encode(event);
            if let Some(text) = encoded.kind.string_id_mut() {
                *text = self.intern(*text);
            }
            postcard::to_extend(&encoded, &mut self.encoded_events)?;
        }
        postcard::to_extend(&(self.used_strings.len() as u64), out)?;
        for text in self.used_strings.drain(..) {
            postcard::to_extend(strings.get(text).map_or("", String::as_str), out)?;
            self.local_ids[text] = 0;
        }
        postcard::to_extend(&(events.len() as u64), out)?;
        out.extend_from_slice(&self.encoded_events);
        Ok(())
    }

    /// Returns the chunk-local ID of a string, adding the string to the table if needed. If the
    /// trace has no string with the ID `text`, the chunk stores an empty string for it.
    fn intern(&mut self, text: StringId) -> StringId {
        let text = text.0 as usize;
        if self.local_ids.len() <= text {
            self.local_ids.resize(text + 1, 0);
        }
        if self.local_ids[text] == 0 {
            self.used_strings.push(text);
            self.local_ids[text] = u32::try_from(self.used_strings.len()).unwrap_or(u32::MAX);
        }
        StringId(self.local_ids[text] - 1)
    }
}

/// Decodes a chunk into `trace`, replacing its contents. Event IDs must be greater than `last_id`.
///
/// # Errors
/// Returns a description of the problem if the chunk is malformed.
pub(super) fn decode(bytes: &[u8], last_id: u64, trace: &mut Trace) -> Result<(), &'static str> {
    const MALFORMED: &str = "invalid chunk encoding";
    // A valid chunk has at most one string per event. Rejecting chunks with more strings bounds the
    // reader's memory use.
    const TOO_MANY_STRINGS: &str = "the chunk has more strings than events";
    trace.events.clear();
    trace.strings.clear();
    let (count, mut rest) = postcard::take_from_bytes::<u64>(bytes).map_err(|_| MALFORMED)?;
    if count > EVENTS_PER_CHUNK as u64 {
        return Err(TOO_MANY_STRINGS);
    }
    for _ in 0..count {
        let (text, remaining) = postcard::take_from_bytes::<&str>(rest).map_err(|_| MALFORMED)?;
        trace.strings.push(text.to_owned());
        rest = remaining;
    }
    let (count, mut rest) = postcard::take_from_bytes::<u64>(rest).map_err(|_| MALFORMED)?;
    let mut previous = DeltaState::default();
    let mut last_id = last_id;
    for _ in 0..count {
        let (encoded, remaining) =
            postcard::take_from_bytes::<EncodedEvent>(rest).map_err(|_| MALFORMED)?;
        let mut event = previous.decode(encoded);
        let text = event.kind.string_id_mut();
        if text.is_some_and(|text| text.0 as usize >= trace.strings.len()) {
            return Err("an event refers to a missing string");
        }
        if event.id <= last_id {
            return Err("events are out of order");
        }
        last_id = event.id;
        trace.events.push(event);
        rest = remaining;
    }
    if trace.strings.len() > trace.events.len() {
        return Err(TOO_MANY_STRINGS);
    }
    if rest.is_empty() { Ok(()) } else { Err(MALFORMED) }
}
