//! The wire encoding of values. These bytes are sent over real networks, covered by checksums and MACs, and altered by
//! corruption faults.
//!
//! The encoding is version 1 of the postcard wire format. Integers have variable length, strings and lists have a
//! length prefix, and enums start with their variant index. Names are not encoded.
//!
//! # Examples
//!
//! ```
//! use sim_core::kernel::wire::{decode, encode};
//!
//! let bytes = encode(&300_u32);
//! assert_eq!(bytes, [0xac, 0x02]);
//! assert_eq!(decode::<u32>(&bytes), Some(300));
//! ```

use postcard::ser_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Encodes `value`.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    postcard::to_allocvec(value).expect("payload serialization should not fail")
}

/// Encodes `value` into `buffer`, replacing its contents and reusing its allocation.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
pub fn encode_into<T: Serialize + ?Sized>(value: &T, buffer: &mut Vec<u8>) {
    buffer.clear();
    *buffer = postcard::to_extend(value, core::mem::take(buffer))
        .expect("payload serialization should not fail");
}

/// Returns the encoded size of `value` in bytes.
///
/// # Panics
/// Panics if the value's `Serialize` implementation fails.
#[must_use]
pub fn size<T: Serialize + ?Sized>(value: &T) -> usize {
    postcard::serialize_with_flavor(value, ByteCounter(0))
        .expect("payload serialization should not fail")
}

/// Decodes a value. Returns `None` if the encoding is invalid or has trailing bytes.
#[must_use]
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Some(value),
        _ => None,
    }
}

struct ByteCounter(usize);

impl Flavor for ByteCounter {
    type Output = usize;

    fn try_push(&mut self, _: u8) -> postcard::Result<()> {
        self.0 += 1;
        Ok(())
    }

    fn try_extend(&mut self, data: &[u8]) -> postcard::Result<()> {
        self.0 += data.len();
        Ok(())
    }

    fn finalize(self) -> postcard::Result<usize> {
        Ok(self.0)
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
        assert_eq!(
            decode::<u32>(&bytes),
            None,
            "trailing bytes should be rejected"
        );
    }
}
