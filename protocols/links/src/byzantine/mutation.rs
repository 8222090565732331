//! Message tampering: creates a different message of the same type by editing its encoded bytes.
//!
//! The encoding has no length prefixes around nested values, so one encoded string can be replaced
//! with another of any length. The edited bytes are then decoded, and discarded if they are not a
//! valid message.

use alloc::vec::Vec;

use kernel::text::Text;
use kernel::wire;

use crate::AnyMessage;

/// The minimum number of bit flips to try before leaving a message unchanged. A longer message gets
/// one attempt per bit, because few of its bits may belong to values.
const MIN_ATTEMPTS: u32 = 32;

/// Returns `msg` with one bit flipped. `pick(n)` selects one of the `n` bits. Returns `None` if no
/// attempt produces a different valid message.
pub(super) fn flip_bit(msg: &AnyMessage, mut pick: impl FnMut(u32) -> u32) -> Option<AnyMessage> {
    let mut bytes = wire::encode(msg);
    let bits = u32::try_from(bytes.len()).unwrap_or(u32::MAX).saturating_mul(8);
    if bits == 0 {
        return None;
    }
    (0..MIN_ATTEMPTS.max(bits)).find_map(|_| {
        let bit = pick(bits);
        let index = (bit / 8) as usize;
        let mask = 1 << (bit % 8);
        bytes[index] ^= mask;
        let other = msg.decode_same_type(&bytes).filter(|other| other != msg);
        bytes[index] ^= mask;
        other
    })
}

/// Returns `msg` with every string equal to `from` replaced by `to`, keeping any padding. Returns
/// `None` if the result is unchanged or invalid.
pub(super) fn replace_string(msg: &AnyMessage, from: &str, to: &str) -> Option<AnyMessage> {
    let bytes = wire::encode(msg);
    let mut altered = Vec::with_capacity(bytes.len());
    let mut rest = &bytes[..];
    while let [first, tail @ ..] = rest {
        let is_match = |(text, _): &(&[u8], _)| {
            text.strip_prefix(from.as_bytes()).is_some_and(|rest| rest.iter().all(|it| *it == 0))
        };
        if let Some((text, after_match)) = wire::split_string(rest).filter(is_match) {
            let size = if text.len() > from.len() { text.len() } else { 0 };
            altered.extend(wire::encode(&Text::from(to).padded_to(size)));
            rest = after_match;
        } else {
            altered.push(*first);
            rest = tail;
        }
    }
    msg.decode_same_type(&altered).filter(|other| other != msg)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::either::Either;

    type Pair = Either<u32, Text>;

    fn pair(text: &str) -> AnyMessage {
        AnyMessage::new(Pair::Right(text.into()))
    }

    #[test]
    fn replaces_padded_strings() {
        let padded = |text| AnyMessage::new(Pair::Right(Text::from(text).padded_to(300)));
        assert_eq!(replace_string(&padded("yes"), "yes", "no"), Some(padded("no")));
        assert_eq!(replace_string(&padded("yes 2"), "yes", "no"), None);
    }

    #[test]
    fn replaces_whole_strings() {
        assert_eq!(
            replace_string(&pair("yes"), "yes", "certainly not"),
            Some(pair("certainly not"))
        );
        assert_eq!(replace_string(&pair("yes!"), "yes", "no"), None, "only whole strings match");
        assert_eq!(
            replace_string(&AnyMessage::new(Pair::Left(7)), "yes", "no"),
            None,
            "the message has no string"
        );
        assert_eq!(replace_string(&pair("yes"), "yes", "yes"), None, "the message is unchanged");
    }

    /// `Right("hi")` is encoded as the bytes 1, 2, 'h', 'i'.
    #[test]
    fn bit_flip_returns_only_valid_messages() {
        let hi = pair("hi");
        let flip = |bits: &[u32]| {
            let mut bits = bits.iter().copied().cycle();
            flip_bit(&hi, |n| {
                assert_eq!(n, 32);
                bits.next().expect("a cycle should never end")
            })
        };
        assert_eq!(flip(&[24]), Some(pair("hh")));
        assert_eq!(
            flip(&[1, 24]),
            Some(pair("hh")),
            "variant 3 does not exist, so the next bit is tried"
        );
        assert_eq!(flip(&[1]), None, "no attempt produces a valid message");
    }
}
