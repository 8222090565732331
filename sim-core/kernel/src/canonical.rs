//! Platform-independent 64-bit hashing of serializable values.
//!
//! The hashes in `std` depend on pointer width and byte order, so fingerprints use a canonical
//! encoding of a value's serde representation instead:
//!
//! * An integer is one 64-bit word.
//! * A string or byte string is its length followed by its little-endian words.
//! * A sequence is its length followed by its elements.
//! * An enum is its variant index followed by its fields.
//!
//! Type, field and variant names do not affect the hash.
//!
//! Each word updates the state as `h ← fold((h ⊕ word) · K) + C`. The product has 128 bits, and
//! `fold` XORs its two halves. The constant `C` keeps the state from getting stuck at zero.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::canonical::digest;
//!
//! // The width of an integer affects the nominal size but not the hash.
//! assert_eq!(digest(&7_u8).hash, digest(&7_u64).hash);
//! assert_eq!((digest(&7_u8).size, digest(&7_u64).size), (1, 8));
//! ```

use core::fmt;
use core::mem::replace;

use serde::Serialize;
use serde::ser::{self, SerializeTuple, Serializer};

const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
const OFFSET: u64 = 0xd1b5_4a32_d192_ed03;

/// An incremental 64-bit hasher that gives the same result on every platform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StableHasher(u64);

impl Default for StableHasher {
    fn default() -> StableHasher {
        StableHasher(OFFSET)
    }
}

impl StableHasher {
    /// Adds one word to the hash.
    #[inline]
    #[expect(
        clippy::cast_possible_truncation,
        reason = "splits a 128-bit product into its two halves"
    )]
    pub fn write_word(&mut self, word: u64) {
        let product = u128::from(self.0 ^ word) * u128::from(MULTIPLIER);
        self.0 = (product as u64 ^ (product >> 64) as u64).wrapping_add(OFFSET);
    }

    /// Adds a byte string to the hash: its length, then its little-endian words. The last word is
    /// zero-padded.
    pub fn write_bytes(&mut self, bytes: &[u8]) {
        WordSink::write_bytes(self, bytes);
    }

    /// Returns the hash of all words written so far.
    #[must_use]
    pub const fn finish(self) -> u64 {
        self.0
    }

    /// Creates a hasher that continues from an earlier `digest`. This allows hashing a pair without
    /// rehashing its first element.
    #[must_use]
    pub const fn resume(digest: u64) -> StableHasher {
        StableHasher(digest)
    }
}

/// The hash, nominal size and message kind of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest {
    /// The 64-bit hash of the canonical encoding.
    pub hash: u64,
    /// The nominal size in bytes. Integers count at their declared width. Lengths and variant
    /// indices count as four bytes.
    pub size: u32,
    /// The size of the [`wire`](super::wire) encoding in bytes, in which small integers are shorter.
    pub wire_size: u32,
    /// The message kind: the serde name of the type or, for an enum, of the variant.
    ///
    /// An [`Either`](super::either::Either), or any type with that serde name, has the kind of its
    /// content. A link frame has the kind of the message in its `msg` field. Unnamed values, such
    /// as integers, have the kind `""`.
    pub kind: &'static str,
}

/// Returns the digest of `value`, which is the same on every platform.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn digest<T: Serialize + ?Sized>(value: &T) -> Digest {
    encode(value, StableHasher::default(), None).into_digest()
}

/// Returns the nominal size of `value` in bytes, as in [`Digest::size`], without hashing it.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn nominal_size<T: Serialize + ?Sized>(value: &T) -> u32 {
    encode(value, (), None).size
}

/// Like [`digest`], but the hash of a link frame covers only the messages in it, and not its
/// sequence number or other headers.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn payload_digest<T: Serialize + ?Sized>(value: &T) -> Digest {
    let empty = StableHasher::default();
    encode(value, empty, Some(empty)).into_digest()
}

/// Returns the kind of the outermost frame of a message, such as `Msg` on a reliable link. For a
/// message without a frame, it equals [`Digest::kind`].
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn frame_kind<T: Serialize + ?Sized>(value: &T) -> &'static str {
    let mut encoder = CanonicalEncoder {
        keeps_frame_kind: true,
        ..CanonicalEncoder::new(StableHasher::default(), None)
    };
    let Ok(()) = value.serialize(&mut encoder);
    encoder.kind.unwrap_or_default()
}

impl CanonicalEncoder<StableHasher> {
    #[inline]
    fn into_digest(self) -> Digest {
        let payload = self.payload.filter(|it| *it != StableHasher::default());
        Digest {
            hash: payload.unwrap_or(self.words).finish(),
            size: self.size,
            wire_size: self.wire_size,
            kind: self.kind.unwrap_or_default(),
        }
    }
}

/// The cached canonical encoding of a value, which can be spliced into the encoding of an enclosing
/// value.
///
/// A message that is sent in many frames then needs to be encoded only once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Encoding {
    words: Vec<u64>,
    size: u32,
    wire_size: u32,
    kind: Option<&'static str>,
}

impl Encoding {
    /// Encodes `value`.
    ///
    /// # Panics
    /// Panics if the value's `Serialize` implementation fails.
    #[must_use]
    pub fn new<T: Serialize + ?Sized>(value: &T) -> Encoding {
        let CanonicalEncoder { words, size, wire_size, kind, .. } =
            encode(value, Vec::with_capacity(8), None);
        Encoding { words, size, wire_size, kind }
    }

    /// Serializes the cached encoding in place of the original value.
    ///
    /// The digest is the same as for the original value. The [`wire`](super::wire) bytes are also
    /// the same, provided that `bytes` returns the wire bytes of the original value.
    ///
    /// # Errors
    /// Returns any error from the serializer.
    pub fn serialize<S: Serializer>(
        &self,
        serializer: S,
        bytes: impl Fn() -> Vec<u8>,
    ) -> Result<S::Ok, S::Error> {
        let encoding = self;
        serializer.serialize_newtype_struct(CACHED_MARKER, &CachedValue { encoding, bytes })
    }
}

/// Serializes a framed message so that the frame does not affect the digest. The digest is computed
/// from `msg`, and the wire bytes are computed from `framed`.
///
/// # Errors
/// Returns any error from the serializer.
#[inline]
pub fn serialize_framed<S: Serializer>(
    serializer: S,
    msg: &impl Serialize,
    framed: &impl Serialize,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(CACHED_MARKER, &Framed { msg, framed })
}

/// A part of the [`wire`](super::wire) encoding of a message. Its digest has the kind of that
/// message and a share of its nominal size. On the wire, it is a byte string.
#[derive(Clone, Copy, Debug)]
pub struct MessagePart<'a> {
    /// The bytes of this part.
    pub bytes: &'a [u8],
    /// The nominal size of this part in bytes.
    pub size: u32,
    /// The kind of the whole message.
    pub kind: &'static str,
}

impl Serialize for MessagePart<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        struct Bytes<'a>(&'a [u8]);

        impl Serialize for Bytes<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_bytes(self.0)
            }
        }

        struct Contents<'a>(MessagePart<'a>);

        impl Serialize for Contents<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let MessagePart { bytes, size, kind } = self.0;
                if serializer.is_human_readable() {
                    serializer.serialize_newtype_variant(CACHED_MARKER, size, kind, &Bytes(bytes))
                } else {
                    serializer.serialize_bytes(bytes)
                }
            }
        }

        serializer.serialize_newtype_struct(CACHED_MARKER, &Contents(*self))
    }
}

/// A value that observers need, but that is no part of a digest, so that it affects no fingerprint.
/// Only the [`wire`](super::wire) encoding contains it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Deserialize)]
#[serde(transparent)]
pub struct Unhashed<T>(pub T);

impl<T: Serialize> Serialize for Unhashed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize_framed(serializer, &(), &self.0)
    }
}

/// The number of bytes of a message that earlier packets have already carried, as in a byte stream.
///
/// As the last field of a packet, it reduces the packet's nominal size by this number. It does not
/// affect the hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Deserialize)]
#[serde(transparent)]
pub struct SentEarlier(pub u32);

impl Serialize for SentEarlier {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // The wire format encodes a variant index like a `u32`.
        serializer.serialize_unit_variant(SENT_EARLIER_MARKER, self.0, "")
    }
}

/// A marker name that makes the canonical encoder subtract a variant's index from the size.
const SENT_EARLIER_MARKER: &str = "$SentEarlier";
/// A marker name that switches the canonical encoder to accept a cached encoding. Other serializers
/// ignore names.
const CACHED_MARKER: &str = "$Encoded";
/// A marker name that switches the canonical encoder back to encoding the next value normally.
const UNCACHED_MARKER: &str = "$Itself";
/// A marker name that makes the canonical encoder take a variant's index as its wire size.
const WIRE_SIZE_MARKER: &str = "$WireSize";

struct Framed<'a, M, F> {
    msg: &'a M,
    framed: &'a F,
}

impl<M: Serialize, F: Serialize> Serialize for Framed<'_, M, F> {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            return serializer.serialize_newtype_struct(UNCACHED_MARKER, self.msg);
        }
        self.framed.serialize(serializer)
    }
}

struct CachedValue<'a, F> {
    encoding: &'a Encoding,
    bytes: F,
}

impl<F: Fn() -> Vec<u8>> Serialize for CachedValue<'_, F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // `is_human_readable` identifies the canonical encoder, which returns `true` directly after
        // `CACHED_MARKER` and at no other time.
        if serializer.is_human_readable() {
            let Encoding { size, kind, .. } = self.encoding;
            let kind = kind.unwrap_or_default();
            let words = CachedWords(self.encoding);
            return serializer.serialize_newtype_variant(CACHED_MARKER, *size, kind, &words);
        }
        Unprefixed(&(self.bytes)()).serialize(serializer)
    }
}

struct CachedWords<'a>(&'a Encoding);

impl Serialize for CachedWords<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Encoding { words, wire_size, .. } = self.0;
        serializer.serialize_newtype_variant(WIRE_SIZE_MARKER, *wire_size, "", &Unprefixed(words))
    }
}

/// A slice that is serialized without a length prefix.
struct Unprefixed<'a, T>(&'a [T]);

impl<T: Serialize> Serialize for Unprefixed<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut tuple = serializer.serialize_tuple(self.0.len())?;
        for item in self.0 {
            tuple.serialize_element(item)?;
        }
        tuple.end()
    }
}

fn encode<T: Serialize + ?Sized, W: WordSink>(
    value: &T,
    words: W,
    payload: Option<W>,
) -> CanonicalEncoder<W> {
    let mut encoder = CanonicalEncoder::new(words, payload);
    let Ok(()) = value.serialize(&mut encoder);
    encoder
}

/// A consumer of encoded words.
trait WordSink {
    fn write_word(&mut self, word: u64);

    /// Writes a byte string: its length, then its little-endian words. The last word is
    /// zero-padded.
    fn write_bytes(&mut self, bytes: &[u8]) {
        self.write_word(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.write_word(u64::from_le_bytes(*word));
        }
        if !rest.is_empty() {
            self.write_word(rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)));
        }
    }
}

impl WordSink for StableHasher {
    #[inline]
    fn write_word(&mut self, word: u64) {
        StableHasher::write_word(self, word);
    }
}

impl WordSink for () {
    #[inline]
    fn write_word(&mut self, _: u64) {}

    #[inline]
    fn write_bytes(&mut self, _: &[u8]) {}
}

impl WordSink for Vec<u64> {
    fn write_word(&mut self, word: u64) {
        self.push(word);
    }
}

struct CanonicalEncoder<W> {
    words: W,
    size: u32,
    wire_size: u32,
    kind: Option<&'static str>,
    /// Whether a frame keeps its own kind instead of taking that of its message.
    keeps_frame_kind: bool,
    /// Whether the next value may be a cached [`Encoding`].
    accepts_cached: bool,
    /// If set, receives the words of the messages inside link frames, instead of `words`.
    payload: Option<W>,
}

/// The serde name of `Either`. An `Either` only routes a message, so it does not affect the message
/// kind.
pub(super) const TRANSPARENT_TYPE: &str = "Either";
/// The name of the field in which a frame carries its message.
pub(super) const MESSAGE_FIELD: &str = "msg";

impl<W: WordSink> CanonicalEncoder<W> {
    const fn new(words: W, payload: Option<W>) -> Self {
        CanonicalEncoder {
            words,
            size: 0,
            wire_size: 0,
            kind: None,
            keeps_frame_kind: false,
            accepts_cached: false,
            payload,
        }
    }

    /// Handles the name of a newtype. If its contents go to `payload`, returns the words of the
    /// enclosing frame.
    #[inline]
    fn enter_newtype(&mut self, name: &'static str) -> Option<W> {
        match name {
            CACHED_MARKER => {
                self.accepts_cached = true;
                return Some(replace(&mut self.words, self.payload.take()?));
            }
            UNCACHED_MARKER => self.accepts_cached = false,
            _ => self.record_kind(name, name),
        }
        None
    }

    #[inline]
    fn leave_newtype(&mut self, frame: Option<W>) {
        if let Some(frame) = frame {
            self.payload = Some(replace(&mut self.words, frame));
        }
    }

    /// Records `name` as the message kind, unless a kind is already known or the type is an
    /// `Either`.
    #[inline]
    fn record_kind(&mut self, type_name: &'static str, name: &'static str) {
        if self.kind.is_none() && type_name != TRANSPARENT_TYPE {
            self.kind = Some(name);
        }
    }

    /// Adds a number that takes `bytes` nominally and `wire_bytes` on the wire.
    #[inline]
    fn put_sized(&mut self, word: u64, bytes: u32, wire_bytes: u32) -> Result<(), EncodeError> {
        self.words.write_word(word);
        self.size = self.size.saturating_add(bytes);
        self.wire_size = self.wire_size.wrapping_add(wire_bytes);
        Ok(())
    }

    /// Adds an unsigned integer that is declared with this number of bytes.
    #[inline]
    fn put(&mut self, word: u64, bytes: u32) -> Result<(), EncodeError> {
        self.put_sized(word, bytes, if bytes == 1 { 1 } else { varint_size(word) })
    }

    /// Adds a signed integer, in two's complement. The wire has it in zigzag encoding.
    #[inline]
    fn put_signed(&mut self, value: i64, bytes: u32) -> Result<(), EncodeError> {
        let zigzag = (value << 1 ^ value >> 63).cast_unsigned();
        let wire_bytes = if bytes == 1 { 1 } else { varint_size(zigzag) };
        self.put_sized(value.cast_unsigned(), bytes, wire_bytes)
    }

    /// Splices in the words of a cached encoding. The nominal size grows by `size` bytes in total,
    /// rather than by eight bytes per word.
    fn splice_cached<T: Serialize + ?Sized>(
        &mut self,
        size: u32,
        kind: &'static str,
        words: &T,
    ) -> Result<(), EncodeError> {
        self.accepts_cached = false;
        if !kind.is_empty() {
            self.record_kind(CACHED_MARKER, kind);
        }
        let size = self.size.saturating_add(size);
        words.serialize(&mut *self)?;
        self.size = size;
        Ok(())
    }

    fn write_length(&mut self, length: Option<usize>) -> Result<&mut Self, EncodeError> {
        let length = length.expect("a payload's sequences should have a known length");
        self.put(length as u64, 4)?;
        Ok(self)
    }
}

/// Returns the number of bytes of an integer on the wire, each of which holds seven bits.
#[inline]
const fn varint_size(value: u64) -> u32 {
    ((value | 1).ilog2() * 9 + 73) / 64
}

/// The encoder's error type. A failure panics instead, so no type's serialization code is compiled
/// with error paths.
#[derive(Debug)]
enum EncodeError {}

impl fmt::Display for EncodeError {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {}
    }
}

impl core::error::Error for EncodeError {}

impl ser::Error for EncodeError {
    fn custom<T: fmt::Display>(message: T) -> EncodeError {
        panic!("payload serialization should not fail: {message}")
    }
}

macro_rules! integers {
    ($($name:ident: $type:ty => $bytes:literal),*) => {
        $(fn $name(self, value: $type) -> Result<(), EncodeError> {
            self.put(u64::from(value), $bytes)
        })*
    };
}

macro_rules! signed_integers {
    ($($name:ident: $type:ty => $bytes:literal),*) => {
        $(fn $name(self, value: $type) -> Result<(), EncodeError> {
            self.put_signed(i64::from(value), $bytes)
        })*
    };
}

impl<'a, W: WordSink> Serializer for &'a mut CanonicalEncoder<W> {
    type Ok = ();
    type Error = EncodeError;
    type SerializeSeq = &'a mut CanonicalEncoder<W>;
    type SerializeTuple = &'a mut CanonicalEncoder<W>;
    type SerializeTupleStruct = &'a mut CanonicalEncoder<W>;
    type SerializeTupleVariant = &'a mut CanonicalEncoder<W>;
    type SerializeMap = &'a mut CanonicalEncoder<W>;
    type SerializeStruct = &'a mut CanonicalEncoder<W>;
    type SerializeStructVariant = &'a mut CanonicalEncoder<W>;

    integers!(
        serialize_bool: bool => 1, serialize_u8: u8 => 1, serialize_u16: u16 => 2, serialize_u32: u32 => 4,
        serialize_u64: u64 => 8, serialize_char: char => 4
    );
    signed_integers!(
        serialize_i8: i8 => 1, serialize_i16: i16 => 2, serialize_i32: i32 => 4, serialize_i64: i64 => 8
    );

    fn serialize_f32(self, value: f32) -> Result<(), EncodeError> {
        self.put_sized(u64::from(value.to_bits()), 4, 4)
    }

    fn serialize_f64(self, value: f64) -> Result<(), EncodeError> {
        self.put_sized(value.to_bits(), 8, 8)
    }

    fn serialize_str(self, value: &str) -> Result<(), EncodeError> {
        self.serialize_bytes(value.as_bytes())
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<(), EncodeError> {
        self.words.write_bytes(value);
        let length = u32::try_from(value.len()).unwrap_or(u32::MAX);
        self.size = self.size.saturating_add(4).saturating_add(length);
        self.wire_size =
            self.wire_size.wrapping_add(varint_size(length.into())).wrapping_add(length);
        Ok(())
    }

    fn serialize_none(self) -> Result<(), EncodeError> {
        self.put(0, 1)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), EncodeError> {
        self.put(1, 1)?;
        value.serialize(self)
    }

    fn serialize_unit(self) -> Result<(), EncodeError> {
        Ok(())
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result<(), EncodeError> {
        self.record_kind(name, name);
        Ok(())
    }

    fn serialize_unit_variant(
        self,
        type_name: &'static str,
        index: u32,
        name: &'static str,
    ) -> Result<(), EncodeError> {
        if type_name == SENT_EARLIER_MARKER {
            self.size = self.size.saturating_sub(index);
            return Ok(());
        }
        self.record_kind(type_name, name);
        self.put(u64::from(index), 4)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result<(), EncodeError> {
        let frame = self.enter_newtype(name);
        let Ok(()) = value.serialize(&mut *self);
        self.leave_newtype(frame);
        Ok(())
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        type_name: &'static str,
        index: u32,
        name: &'static str,
        value: &T,
    ) -> Result<(), EncodeError> {
        if type_name == CACHED_MARKER {
            return self.splice_cached(index, name, value);
        }
        if type_name == WIRE_SIZE_MARKER {
            let wire_size = self.wire_size.wrapping_add(index);
            value.serialize(&mut *self)?;
            self.wire_size = wire_size;
            return Ok(());
        }
        self.record_kind(type_name, name);
        self.put(u64::from(index), 4)?;
        value.serialize(self)
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<Self, EncodeError> {
        self.write_length(length)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, EncodeError> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Result<Self, EncodeError> {
        self.record_kind(name, name);
        Ok(self)
    }

    fn serialize_tuple_variant(
        self,
        type_name: &'static str,
        index: u32,
        name: &'static str,
        _: usize,
    ) -> Result<Self, EncodeError> {
        self.record_kind(type_name, name);
        self.put(u64::from(index), 4)?;
        Ok(self)
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Self, EncodeError> {
        self.write_length(length)
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Self, EncodeError> {
        self.record_kind(name, name);
        Ok(self)
    }

    fn serialize_struct_variant(
        self,
        type_name: &'static str,
        index: u32,
        name: &'static str,
        _: usize,
    ) -> Result<Self, EncodeError> {
        self.record_kind(type_name, name);
        self.put(u64::from(index), 4)?;
        Ok(self)
    }

    fn is_human_readable(&self) -> bool {
        self.accepts_cached
    }
}

macro_rules! compound {
    ($($trait:ident: $method:ident),*) => {
        $(impl<W: WordSink> ser::$trait for &mut CanonicalEncoder<W> {
            type Ok = ();
            type Error = EncodeError;
            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), EncodeError> {
                value.serialize(&mut **self)
            }
            fn end(self) -> Result<(), EncodeError> {
                Ok(())
            }
        })*
    };
}

compound!(SerializeSeq: serialize_element, SerializeTuple: serialize_element, SerializeTupleStruct: serialize_field, SerializeTupleVariant: serialize_field);

macro_rules! named {
    ($($trait:ident),*) => {
        $(impl<W: WordSink> ser::$trait for &mut CanonicalEncoder<W> {
            type Ok = ();
            type Error = EncodeError;
            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<(), EncodeError> {
                if name != MESSAGE_FIELD || self.keeps_frame_kind {
                    return value.serialize(&mut **self);
                }
                let frame = self.kind.take();
                value.serialize(&mut **self)?;
                self.kind = self.kind.or(frame);
                Ok(())
            }
            fn end(self) -> Result<(), EncodeError> {
                Ok(())
            }
        })*
    };
}

named!(SerializeStruct, SerializeStructVariant);

impl<W: WordSink> ser::SerializeMap for &mut CanonicalEncoder<W> {
    type Ok = ();
    type Error = EncodeError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), EncodeError> {
        key.serialize(&mut **self)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), EncodeError> {
        value.serialize(&mut **self)
    }

    fn end(self) -> Result<(), EncodeError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The vectors were computed independently from the formula, in another language. They must
    /// match on every platform.
    #[test]
    fn matches_reference_vectors() {
        assert_eq!(
            digest(&0u8),
            digest(&0u64).with_size(1),
            "integer width must not affect the hash"
        );
        assert_eq!(digest(&7u32).hash, VECTORS[0]);
        assert_eq!(digest("hello").hash, VECTORS[1]);
        assert_eq!(digest(&vec![1u32, 2, 3]).hash, VECTORS[2]);
        assert_eq!(digest(&Some((1u8, -1i64))).hash, VECTORS[3]);
    }

    proptest::proptest! {
        #[test]
        fn the_wire_size_is_that_of_the_wire_encoding(
            value: (u8, i8, u16, i32, f64, String, Option<Vec<u32>>, Result<bool, i16>),
            bits in 0..64_u32,
        ) {
            let value = (value, u64::MAX >> bits, 1_u64 << bits, i64::MIN >> bits);
            assert_eq!(digest(&value).wire_size as usize, crate::wire::size(&value));
        }
    }

    /// The kind is the outermost name other than `Either`. Numbers and strings have no kind.
    #[test]
    fn kind_is_the_outermost_name() {
        use super::super::either::Either;
        use super::super::id::NodeId;

        #[derive(Serialize)]
        enum Wire {
            Ask,
            Answer { of: NodeId },
        }
        assert_eq!(digest(&Wire::Ask).kind, "Ask");
        assert_eq!(digest(&Wire::Answer { of: NodeId(1) }).kind, "Answer");
        let wrapped: Either<u8, Wire> = Either::Right(Wire::Ask);
        assert_eq!(digest(&wrapped).kind, "Ask");
        assert_eq!(digest(&7u8).kind, "");

        #[derive(Serialize)]
        struct Sealed<M> {
            by: NodeId,
            msg: M,
        }
        let by = NodeId(1);
        assert_eq!(digest(&Sealed { by, msg: Wire::Ask }).kind, "Ask");
        assert_eq!(
            digest(&Sealed { by, msg: 7u8 }).kind,
            "Sealed",
            "a frame around an unnamed message keeps the frame's kind"
        );
    }

    /// A frame has the same digest and wire bytes whether it contains a message or the message's
    /// cached encoding.
    #[test]
    fn cached_encoding_is_equivalent_to_its_value() {
        use super::super::time::SimDuration;
        use super::super::wire;

        #[derive(Serialize)]
        enum Frame<M> {
            Msg { seq: u64, msg: M, code: [u8; 3] },
            Own(M),
        }

        #[derive(Serialize)]
        enum Wire {
            Said(String, Option<SimDuration>),
        }

        struct Cached<'a, M>(&'a M, Encoding);

        impl<M: Serialize> Serialize for Cached<'_, M> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.1.serialize(serializer, || wire::encode(self.0))
            }
        }

        fn assert_equivalent<M: Serialize>(msg: &M) {
            let seq = 7;
            let code = [1, 2, 3];
            let cached = || Cached(msg, Encoding::new(msg));
            let frames = [Frame::Msg { seq, msg, code }, Frame::Own(msg)];
            let cached_frames = [Frame::Msg { seq, msg: cached(), code }, Frame::Own(cached())];
            for (frame, cached_frames) in frames.iter().zip(&cached_frames) {
                assert_eq!(digest(frame), digest(cached_frames));
                assert_eq!(wire::encode(frame), wire::encode(cached_frames));
                // Values after the cached encoding are encoded normally.
                let with_suffix = (cached_frames, SimDuration::from_millis(1));
                assert_eq!(digest(&(frame, SimDuration::from_millis(1))), digest(&with_suffix));
            }
        }
        assert_equivalent(&Wire::Said("hello, world".into(), Some(SimDuration::from_millis(3))));
        assert_equivalent(&7_u8);
    }

    const VECTORS: [u64; 4] = [
        0x45c8_4d1d_fb30_1a2b,
        0x26de_f4f3_a3cd_9403,
        0x7844_df39_4617_66a7,
        0xf089_7858_61b1_8d14,
    ];

    impl Digest {
        fn with_size(self, size: u32) -> Digest {
            Digest { size, ..self }
        }
    }
}
