//! Quantities with units in expressions: `10s / rate`, `2 * timeout`, `spread * 1ms`.

use std::fmt;

use kernel::random::detmath;
use kernel::time::SimDuration;

use super::rate::{RATE_UNITS, Rate};
use super::units::{BYTE_UNITS, DECIMAL_BYTE_UNITS, TIME_UNITS, format_size, read_bytes};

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
    /// Returns the dimension's name with an article, such as `a duration`, for use in diagnostics.
    pub(crate) const fn description(self) -> &'static str {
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
    /// The value in nanoseconds, bytes or bits per second. Exact up to 2⁵³ (104 days). Longer
    /// durations are exact if they are whole seconds.
    pub value: f64,
    /// The dimension of `value`.
    pub dimension: Dimension,
}

const NANOS_PER_SECOND: f64 = 1e9;
const BITS_PER_BYTE: f64 = 8.0;

impl Amount {
    /// Parses a literal such as `5ms`, `2GiB` or `10Mbit/s`.
    pub(crate) fn parse(text: &str) -> Option<Amount> {
        #[expect(
            clippy::cast_precision_loss,
            reason = "the precision limit is documented on `Amount::value`"
        )]
        let amount = |value: u64, dimension| Amount { value: value as f64, dimension };
        if let Ok(span) = text.parse::<SimDuration>() {
            return Some(amount(span.as_nanos(), Dimension::Time));
        }
        if let Ok(rate) = text.parse::<Rate>() {
            return Some(amount(rate.bits_per_second(), Dimension::Rate));
        }
        read_bytes(text).map(|bytes| amount(bytes, Dimension::Size))
    }

    /// Returns the amount as an integer in its base unit, or `None` if it is out of range.
    pub(crate) fn to_u64(self) -> Option<u64> {
        let rounded = self.value.round();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the range check precedes the use of the result"
        )]
        (0.0..18_446_744_073_709_551_616.0).contains(&rounded).then_some(rounded as u64)
    }
}

/// Formats the amount as a literal that parses back to the same value, with a minus sign if it is
/// negative.
impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value.abs();
        let integer = Amount { value, ..*self }.to_u64().unwrap_or(u64::MAX);
        if self.value < 0.0 && integer > 0 {
            f.write_str("-")?;
        }
        match (self.dimension, Rate::new(integer)) {
            (Dimension::Time, _) => write!(f, "{}", SimDuration::from_nanos(integer)),
            (Dimension::Size, _) => f.write_str(&format_size(integer)),
            (Dimension::Rate, Some(rate)) => write!(f, "{rate}"),
            (Dimension::Rate, None) => f.write_str("0bit/s"),
        }
    }
}

/// A number and its dimension, if it has a unit.
pub(crate) type Quantity = (f64, Option<Dimension>);

/// Applies an arithmetic operator (`+ - * / % ^`) to two quantities. Returns `None` if the
/// dimensions are incompatible, as in `5ms + 3`.
pub(crate) fn apply_operator(operator: &str, left: Quantity, right: Quantity) -> Option<Quantity> {
    use Dimension::{Rate, Size, Time};
    let (a, left_dimension) = left;
    let (b, right_dimension) = right;
    Some(match (operator, left_dimension, right_dimension) {
        ("+", ..) if left_dimension == right_dimension => (a + b, left_dimension),
        ("-", ..) if left_dimension == right_dimension => (a - b, left_dimension),
        ("%", ..) if left_dimension == right_dimension => (a % b, left_dimension),
        ("^", None, None) => (power(a, b), None),
        ("*", _, None) => (a * b, left_dimension),
        ("*", None, _) => (a * b, right_dimension),
        ("/", _, None) => (a / b, left_dimension),
        ("/", ..) if left_dimension == right_dimension => (a / b, None),
        ("*", Some(Rate), Some(Time)) | ("*", Some(Time), Some(Rate)) => {
            (a * b / NANOS_PER_SECOND / BITS_PER_BYTE, Some(Size))
        }
        ("/", Some(Size), Some(Rate)) => (a * BITS_PER_BYTE / b * NANOS_PER_SECOND, Some(Time)),
        ("/", Some(Size), Some(Time)) => (a * BITS_PER_BYTE / b * NANOS_PER_SECOND, Some(Rate)),
        _ => return None,
    })
}

/// Raises `base` to a power. An integer exponent uses only multiplications, so that `n^2` equals
/// `n*n`.
fn power(base: f64, exponent: f64) -> f64 {
    match (0..=1_024_u16).find(|it| f64::from(*it) == exponent.abs()) {
        Some(count) => {
            let product = (0..count).fold(1.0, |product, _| product * base);
            if exponent < 0.0 { 1.0 / product } else { product }
        }
        None if exponent == 0.5 => base.sqrt(),
        None => {
            // Otherwise, `floor(1000^(1/3))` would be 9.
            let power = detmath::exp(exponent * detmath::ln(base));
            if (power - power.round()).abs() < 1e-13 * power { power.round() } else { power }
        }
    }
}

/// Returns the type of a quantity with an article, such as `a number` or `a size`, for use in
/// diagnostics.
pub(crate) fn describe_type((_, dimension): Quantity) -> &'static str {
    dimension.map_or("a number", Dimension::description)
}

/// Returns all valid units, for the unknown-unit diagnostic.
pub(crate) fn all_units() -> impl Iterator<Item = &'static str> {
    let sizes = BYTE_UNITS.iter().map(|(unit, _)| *unit);
    let decimal_sizes = DECIMAL_BYTE_UNITS.iter().map(|(unit, _)| *unit);
    let rates = RATE_UNITS.iter().map(|(unit, _)| *unit);
    TIME_UNITS.into_iter().chain(sizes).chain(decimal_sizes).chain(rates)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_round_trip() {
        for (text, formatted) in [
            ("1.5ms", "1500us"),
            ("2GiB", "2GiB"),
            ("10Mbit/s", "10Mbit/s"),
            ("125kB/s", "1Mbit/s"),
            ("3000h", "3000h"),
        ] {
            let amount = Amount::parse(text).unwrap();
            assert_eq!(amount.to_string(), formatted);
            assert_eq!(Amount::parse(formatted), Some(amount));
        }
        for text in ["5", "ms", "5 apples", ""] {
            assert_eq!(Amount::parse(text), None, "{text}");
        }
    }
}
