//! The wire encoding of values. These bytes are sent over real networks, covered by checksums and
//! MACs, and altered by corruption faults.
//!
//! The encoding is version 1 of the postcard wire format. Integers have variable length, strings
//! and lists have a length prefix, and enums start with their variant index. Names are not encoded.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::wire::{decode, encode};
//!
//! let bytes = encode(&300_u32);
//! assert_eq!(bytes, [0xac, 0x02]);
//! assert_eq!(decode::<u32>(&bytes), Some(300));
//! ```

use std::convert::Infallible;

use postcard::SerializerError;
use postcard::ser_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Encodes `value`.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    write(value, Some(&mut bytes));
    bytes
}

/// Encodes `value` into `buffer`, replacing its contents and reusing its allocation.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
pub fn encode_into<T: Serialize + ?Sized>(value: &T, buffer: &mut Vec<u8>) {
    buffer.clear();
    write(value, Some(buffer));
}

/// Returns the encoded size of `value` in bytes.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn size<T: Serialize + ?Sized>(value: &T) -> usize {
    write(value, None)
}

/// Decodes a string at the start of `bytes` without validating it. Returns its contents and the
/// remaining bytes.
#[must_use]
pub fn split_string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    postcard::take_from_bytes(bytes).ok()
}

/// Decodes a value. Returns `None` if the encoding is invalid or has trailing bytes.
#[must_use]
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes_exact(bytes).ok()
}

/// Appends the encoding of `value` to `bytes`, if present, and returns its size.
fn write<T: Serialize + ?Sized>(value: &T, bytes: Option<&mut Vec<u8>>) -> usize {
    expect_size(postcard::serialize_with_flavor(value, Output { bytes, size: 0 }))
}

fn expect_size(result: Result<usize, SerializerError<Infallible, Infallible>>) -> usize {
    result.expect("payload serialization should not fail")
}

/// A sink that counts bytes and optionally stores them. Every type's `Serialize` implementation is
/// compiled once per sink type, so encoding and measuring share this one.
struct Output<'a> {
    bytes: Option<&'a mut Vec<u8>>,
    size: usize,
}

impl Flavor for Output<'_> {
    type Output = usize;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, data: &[u8]) -> Result<(), Infallible> {
        self.size += data.len();
        if let Some(bytes) = &mut self.bytes {
            bytes.extend_from_slice(data);
        }
        Ok(())
    }

    fn finalize(self) -> Result<usize, Infallible> {
        Ok(self.size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_and_rejects_wrong_length() {
        let value = (300_u32, "hello".to_owned(), Some(true));
        let bytes = encode(&value);
        assert_eq!(bytes, [&[0xac, 0x02, 5], &b"hello"[..], &[1, 1]].concat());
        assert_eq!(size(&value), bytes.len());
        assert_eq!(decode::<(u32, String, Option<bool>)>(&bytes), Some(value));
        assert_eq!(
            decode::<(u32, String, Option<bool>)>(&bytes[..4]),
            None,
            "truncated input should be rejected"
        );
        assert_eq!(decode::<u32>(&bytes), None, "trailing bytes should be rejected");
    }
}
