//! Data rates with units.

use std::fmt;
use std::str::FromStr;

use super::units::Decimal;

/// A data rate as a positive integer number of bits per second. Written with a unit: `"10Mbit/s"`,
/// `"125kB/s"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate {
    bits_per_second: u64,
}

/// The rate units in descending order, with their values in bits per second. `k` is 1000, as usual
/// in networking, and `Ki` is 1024.
pub(crate) const RATE_UNITS: [(&str, u64); 11] = [
    ("Gbit/s", 1_000_000_000),
    ("Mbit/s", 1_000_000),
    ("kbit/s", 1_000),
    ("bit/s", 1),
    ("GiB/s", 8 << 30),
    ("MiB/s", 8 << 20),
    ("KiB/s", 8 << 10),
    ("GB/s", 8_000_000_000),
    ("MB/s", 8_000_000),
    ("kB/s", 8_000),
    ("B/s", 8),
];

/// Returns the bits per second of a unit, in any spelling that distinguishes bits from bytes.
pub(super) fn bits_per_unit(unit: &str) -> Option<u64> {
    let unit = match unit {
        "bps" | "b/s" => "bit/s",
        "kbps" | "Kbps" | "kb/s" | "Kb/s" | "Kbit/s" => "kbit/s",
        "Mbps" | "Mb/s" => "Mbit/s",
        "Gbps" | "Gb/s" => "Gbit/s",
        "KB/s" => "kB/s",
        unit => unit,
    };
    RATE_UNITS.into_iter().find(|(known, _)| *known == unit).map(|(_, bits)| bits)
}

impl Rate {
    /// The lowest rate.
    pub(super) const MIN: Rate = Rate { bits_per_second: 1 };

    /// Creates a rate from bits per second. Returns `None` for zero.
    #[must_use]
    pub const fn new(bits_per_second: u64) -> Option<Rate> {
        if bits_per_second == 0 {
            return None;
        }
        Some(Rate { bits_per_second })
    }

    /// Returns the rate in bits per second.
    #[must_use]
    pub const fn bits_per_second(self) -> u64 {
        self.bits_per_second
    }
}

/// Formats the rate in the largest of `Gbit/s`, `Mbit/s`, `kbit/s` and `bit/s` that gives an
/// integer, as in `1Mbit/s`. The result parses back to the same rate.
impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let divides_rate = |(_, bits): &(&str, u64)| self.bits_per_second.is_multiple_of(*bits);
        let (unit, bits) = RATE_UNITS.into_iter().find(divides_rate).unwrap_or(("bit/s", 1));
        write!(f, "{}{unit}", self.bits_per_second / bits)
    }
}

/// An error from parsing a [`Rate`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RateError {
    /// The input is not a decimal number followed by a unit, or the number is too large.
    Syntax,
    /// The unit is not a rate unit.
    UnknownUnit,
    /// The rate is zero or not an integer number of bits per second.
    NotPositiveInteger,
}

impl FromStr for Rate {
    type Err = RateError;

    /// Parses a decimal number and a unit without rounding.
    fn from_str(text: &str) -> Result<Rate, RateError> {
        let (number, unit) = Decimal::split(text).ok_or(RateError::Syntax)?;
        let bits = bits_per_unit(unit).ok_or(RateError::UnknownUnit)?;
        let bits = number.times(bits).ok_or(RateError::NotPositiveInteger)?;
        let bits = u64::try_from(bits).map_err(|_| RateError::Syntax)?;
        Rate::new(bits).ok_or(RateError::NotPositiveInteger)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_parse_exactly_and_round_trip() {
        for (text, bits) in [
            ("10Mbit/s", 10_000_000),
            ("125kB/s", 1_000_000),
            ("1.5 Gbit/s", 1_500_000_000),
            ("1kbit/s", 1_000),
            ("1MB/s", 8_000_000),
            ("1GB/s", 8_000_000_000),
            ("1KiB/s", 8192),
            ("1MiB/s", 8_388_608),
            ("1GiB/s", 8_589_934_592),
            ("0.125B/s", 1),
        ] {
            let rate: Rate = text.parse().unwrap();
            assert_eq!(rate.bits_per_second(), bits, "{text}");
            assert_eq!(rate.to_string().parse(), Ok(rate));
        }
        for (text, error) in [
            ("10", RateError::UnknownUnit),
            ("Mbit/s", RateError::Syntax),
            ("-1bit/s", RateError::Syntax),
            ("0bit/s", RateError::NotPositiveInteger),
            ("0.5bit/s", RateError::NotPositiveInteger),
            ("99999999999Gbit/s", RateError::Syntax),
            ("10mbit/s", RateError::UnknownUnit),
        ] {
            assert_eq!(text.parse::<Rate>(), Err(error), "{text}");
        }
    }
}
