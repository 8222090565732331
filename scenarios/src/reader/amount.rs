//! Quantities with units in expressions: `10s / rate`, `2 * timeout`, `spread * 1ms`.

use super::rate::{RATE_UNITS, Rate};
use super::units::{BYTE_UNITS, TIME_UNITS, bytes_text, read_bytes};
use sim_core::kernel::time::SimDuration;
use std::fmt;

/// The dimension of an [`Amount`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dimension {
    /// A duration.
    Time,
    /// A size in bytes.
    Size,
    /// A data rate.
    Rate,
}

impl Dimension {
    /// Returns the name with its article, for use in messages.
    pub(crate) const fn words(self) -> &'static str {
        match self {
            Dimension::Time => "a duration",
            Dimension::Size => "a size",
            Dimension::Rate => "a rate",
        }
    }
}

/// A quantity with a unit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Amount {
    /// The value in nanoseconds, bytes or bits per second. Exact up to 2⁵³ (104 days). Longer durations are exact if
    /// they are whole seconds.
    pub value: f64,
    /// The dimension of `value`.
    pub dimension: Dimension,
}

const NANOS: f64 = 1e9;
const BITS: f64 = 8.0;

impl Amount {
    /// Parses a literal such as `5ms`, `2GiB` or `10Mbit/s`.
    pub(crate) fn read(text: &str) -> Option<Amount> {
        #[expect(clippy::cast_precision_loss, reason = "see `Amount::value`")]
        let amount = |value: u64, dimension| Amount {
            value: value as f64,
            dimension,
        };
        if let Ok(span) = text.parse::<SimDuration>() {
            return Some(amount(span.as_nanos(), Dimension::Time));
        }
        if let Ok(rate) = text.parse::<Rate>() {
            return Some(amount(rate.bits_per_second(), Dimension::Rate));
        }
        read_bytes(text).map(|bytes| amount(bytes, Dimension::Size))
    }

    /// Returns the amount as an integer in its base unit, or `None` if it is out of range.
    pub(crate) fn whole(self) -> Option<u64> {
        let rounded = self.value.round();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "within the range"
        )]
        (0.0..18_446_744_073_709_551_616.0)
            .contains(&rounded)
            .then_some(rounded as u64)
    }
}

/// Formats the amount as a literal that parses back to the same value, with a minus sign if it is negative.
impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value.abs();
        let whole = Amount { value, ..*self }.whole().unwrap_or(u64::MAX);
        if self.value < 0.0 && whole > 0 {
            f.write_str("-")?;
        }
        match (self.dimension, Rate::new(whole)) {
            (Dimension::Time, _) => write!(f, "{}", SimDuration::from_nanos(whole)),
            (Dimension::Size, _) => f.write_str(&bytes_text(whole)),
            (Dimension::Rate, Some(rate)) => write!(f, "{rate}"),
            (Dimension::Rate, None) => f.write_str("0bit/s"),
        }
    }
}

/// A number and its dimension, if it has a unit.
pub(crate) type Quantity = (f64, Option<Dimension>);

/// Computes `left sign right`, where `sign` is one of `+ - * / %`. Returns `None` if the dimensions are incompatible,
/// as in `5ms + 3`.
pub(crate) fn combine(sign: &str, left: Quantity, right: Quantity) -> Option<Quantity> {
    use Dimension::{Rate, Size, Time};
    let ((a, of_a), (b, of_b)) = (left, right);
    Some(match (sign, of_a, of_b) {
        ("+", ..) if of_a == of_b => (a + b, of_a),
        ("-", ..) if of_a == of_b => (a - b, of_a),
        ("%", ..) if of_a == of_b => (a % b, of_a),
        ("*", _, None) => (a * b, of_a),
        ("*", None, _) => (a * b, of_b),
        ("/", _, None) => (a / b, of_a),
        ("/", ..) if of_a == of_b => (a / b, None),
        ("*", Some(Rate), Some(Time)) | ("*", Some(Time), Some(Rate)) => {
            (a * b / NANOS / BITS, Some(Size))
        }
        ("/", Some(Size), Some(Rate)) => (a * BITS / b * NANOS, Some(Time)),
        ("/", Some(Size), Some(Time)) => (a * BITS / b * NANOS, Some(Rate)),
        _ => return None,
    })
}

/// Returns the type of a quantity with its article, for use in messages.
pub(crate) fn kind((_, dimension): Quantity) -> &'static str {
    dimension.map_or("a number", Dimension::words)
}

/// Returns all valid units, for the unknown-unit diagnostic.
pub(crate) fn units() -> impl Iterator<Item = &'static str> {
    let sizes = BYTE_UNITS.iter().map(|(unit, _)| *unit);
    let rates = RATE_UNITS.iter().map(|(unit, _)| *unit);
    TIME_UNITS.into_iter().chain(sizes).chain(rates)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_read_back() {
        for (text, shown) in [
            ("1.5ms", "1500us"),
            ("2GiB", "2GiB"),
            ("10Mbit/s", "10Mbit/s"),
            ("125kB/s", "1Mbit/s"),
            ("3000h", "3000h"),
        ] {
            let amount = Amount::read(text).unwrap();
            assert_eq!(amount.to_string(), shown);
            assert_eq!(Amount::read(shown), Some(amount));
        }
        for text in ["5", "ms", "5 apples", ""] {
            assert_eq!(Amount::read(text), None, "{text}");
        }
    }
}
