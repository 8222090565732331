//! Time types, all in integer nanoseconds.
//!
//! * [`SimDuration`] is a length of time.
//! * [`SimTime`] is an instant on the simulator's global clock, which nodes cannot read.
//! * [`LocalTime`] is a reading of a node's wall clock or monotonic clock.
//!
//! They have the operators and the method names of `std::time`, and accept its `Duration`. Their
//! arithmetic saturates, so the difference of two times is never negative.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::time::{SimTime, SimDuration};
//!
//! let timeout: SimDuration = "1.5s".parse().unwrap();
//! assert_eq!(timeout, SimDuration::from_millis(1_500));
//!
//! let deadline = SimTime::ZERO + timeout * 2;
//! assert_eq!((deadline - SimTime::ZERO) / 2, timeout);
//! assert_eq!(SimDuration::from_nanos(1_823_958_535).rounded().to_string(), "1.82s");
//! ```

mod arithmetic;

use core::fmt;
use core::str::FromStr;

use serde::de::{self, Deserialize, Deserializer, Visitor};
use serde::ser::{Serialize, Serializer};
use serde::{Deserialize as DeserializeDerive, Serialize as SerializeDerive};

/// A duration in nanoseconds, from 0 to about 584 years.
///
/// Durations are parsed and formatted with a unit, as in `"250us"`, `"1.5ms"` and `"2min"`. The
/// units are `ns`, `us`, `ms`, `s`, `min` and `h`. The arithmetic is that of `std::time::Duration`,
/// but saturates.
#[doc(alias = "Duration")]
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SimDuration(u64);

impl fmt::Debug for SimDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl SimDuration {
    /// A duration of zero.
    pub const ZERO: SimDuration = SimDuration(0);
    /// The maximum duration.
    pub const MAX: SimDuration = SimDuration(u64::MAX);

    /// Creates a duration from nanoseconds.
    #[must_use]
    pub const fn from_nanos(ns: u64) -> SimDuration {
        SimDuration(ns)
    }

    /// Creates a duration from microseconds, saturating on overflow.
    #[must_use]
    pub const fn from_micros(us: u64) -> SimDuration {
        SimDuration(us.saturating_mul(1_000))
    }

    /// Creates a duration from milliseconds, saturating on overflow.
    #[must_use]
    pub const fn from_millis(ms: u64) -> SimDuration {
        SimDuration(ms.saturating_mul(1_000_000))
    }

    /// Creates a duration from seconds, saturating on overflow.
    #[must_use]
    pub const fn from_secs(s: u64) -> SimDuration {
        SimDuration(s.saturating_mul(1_000_000_000))
    }

    /// Returns the duration in nanoseconds.
    #[must_use]
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Formats the duration for reports and diagnostics. The output is exact if it needs at most
    /// four digits (`50ms`). Otherwise it is rounded to three significant digits (`4.63ms`).
    #[must_use]
    pub fn rounded(self) -> impl fmt::Display {
        RoundedDuration(self)
    }

    /// Returns the difference of two durations, or zero if `other` is longer.
    #[must_use]
    pub const fn saturating_sub(self, other: SimDuration) -> SimDuration {
        SimDuration(self.0.saturating_sub(other.0))
    }

    /// Adds two durations, saturating at [`SimDuration::MAX`].
    #[must_use]
    pub const fn saturating_add(self, other: SimDuration) -> SimDuration {
        SimDuration(self.0.saturating_add(other.0))
    }

    /// Multiplies the duration by `factor`, saturating at [`SimDuration::MAX`].
    #[must_use]
    pub const fn saturating_mul(self, factor: u64) -> SimDuration {
        SimDuration(self.0.saturating_mul(factor))
    }
}

/// The unit names and their lengths in nanoseconds, largest first.
const UNITS: [(&str, u64); 6] = [
    ("h", 3_600_000_000_000),
    ("min", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("us", 1_000),
    ("ns", 1),
];

/// Formats the duration exactly, in the largest unit that divides it: `5ms`, `1500us`, `90s`. The
/// output parses back to the same value.
impl fmt::Display for SimDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == 0 {
            return f.pad("0s");
        }
        // Avoid fractions: print 90s rather than 1.5min.
        let (name, ns) =
            UNITS.into_iter().find(|(_, ns)| self.0.is_multiple_of(*ns)).unwrap_or(("ns", 1));
        write!(f, "{}{}", self.0 / ns, name)
    }
}

/// The formatter returned by [`SimDuration::rounded`].
struct RoundedDuration(SimDuration);

impl fmt::Display for RoundedDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RoundedDuration(SimDuration(ns)) = *self;
        let is_short = |(_, unit): &(&str, u64)| ns % unit == 0 && ns / unit < 10_000;
        if UNITS.iter().any(is_short) {
            return self.0.fmt(f);
        }
        let decimal_unit = UNITS[2..].iter().find(|(_, unit)| ns >= *unit);
        let (name, unit) = *decimal_unit.unwrap_or(&("ns", 1));
        let mut decimals = match ns / unit {
            0..10 => 2,
            10..100 => 1,
            _ => 0,
        };
        let mut scale = 10_u128.pow(decimals);
        let unit = u128::from(unit);
        let mut digits = (u128::from(ns) * scale + unit / 2) / unit;
        while decimals > 0 && digits % 10 == 0 {
            digits /= 10;
            scale /= 10;
            decimals -= 1;
        }
        write!(f, "{}", digits / scale)?;
        if decimals > 0 {
            write!(f, ".{:0width$}", digits % scale, width = decimals as usize)?;
        }
        f.write_str(name)
    }
}

/// An error from parsing a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ParseDurationError {
    /// The number has no unit, as in `5`.
    MissingUnit,
    /// The string does not start with a decimal number.
    MissingNumber,
    /// The unit is not one of `ns`, `us`, `ms`, `s`, `min` and `h`.
    UnknownUnit,
    /// The value is not a whole number of nanoseconds.
    BelowNanosecond,
    /// The value exceeds about 584 years.
    TooLong,
}

impl fmt::Display for ParseDurationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ParseDurationError::MissingUnit => "duration is missing a unit",
            ParseDurationError::MissingNumber => "duration must start with a number",
            ParseDurationError::UnknownUnit => "unknown time unit",
            ParseDurationError::BelowNanosecond => "duration must be a whole number of nanoseconds",
            ParseDurationError::TooLong => "duration is too long (the maximum is about 584 years)",
        })
    }
}

impl core::error::Error for ParseDurationError {}

/// Saturates at [`SimDuration::MAX`].
impl From<core::time::Duration> for SimDuration {
    fn from(duration: core::time::Duration) -> SimDuration {
        SimDuration::from_nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX))
    }
}

impl From<SimDuration> for core::time::Duration {
    fn from(duration: SimDuration) -> core::time::Duration {
        core::time::Duration::from_nanos(duration.as_nanos())
    }
}

impl FromStr for SimDuration {
    type Err = ParseDurationError;

    /// Parses decimal numbers with units, without rounding: `"1.5ms"` is 1,500,000 ns, and `"0.1ns"`
    /// is an error. Several parts have descending units, as in `"1min30s"`.
    fn from_str(text: &str) -> Result<SimDuration, ParseDurationError> {
        let is_in_number = |character: char| matches!(character, '0'..='9' | '.' | '_');
        let mut rest = text.trim();
        let mut total = 0_u64;
        let mut previous_scale = None;
        loop {
            let (number, after) =
                rest.split_at(rest.find(|next| !is_in_number(next)).unwrap_or(rest.len()));
            if !number
                .strip_prefix('.')
                .unwrap_or(number)
                .starts_with(|first: char| first.is_ascii_digit())
                || number.matches('.').count() > 1
            {
                return Err(previous_scale.map_or(ParseDurationError::MissingNumber, |_| {
                    ParseDurationError::UnknownUnit
                }));
            }
            let (unit, later) = after.split_at(after.find(is_in_number).unwrap_or(after.len()));
            let is_alone = previous_scale.is_none() && later.is_empty();
            let scale = match unit.trim() {
                "" if is_alone => return Err(ParseDurationError::MissingUnit),
                // Alone, it could be a typo for `ms`.
                "m" if !is_alone => SimDuration::of_unit("min"),
                name => SimDuration::of_unit(name),
            };
            let scale =
                scale.filter(|scale| previous_scale.is_none_or(|previous| *scale < previous));
            let scale = scale.ok_or(ParseDurationError::UnknownUnit)?;
            let part = SimDuration::scaled(number, scale.0)?;
            total = total.checked_add(part.0).ok_or(ParseDurationError::TooLong)?;
            if later.is_empty() {
                return Ok(SimDuration(total));
            }
            previous_scale = Some(scale);
            rest = later;
        }
    }
}

impl SimDuration {
    /// Returns the length of a unit, given its symbol or its name.
    #[must_use]
    #[doc(hidden)] // For the headers of tables.
    pub fn of_unit(name: &str) -> Option<SimDuration> {
        let symbol = match name {
            "hr" | "hrs" | "hour" | "hours" => "h",
            "mins" | "minute" | "minutes" => "min",
            "sec" | "secs" | "second" | "seconds" => "s",
            "msec" | "msecs" | "millis" | "millisecond" | "milliseconds" => "ms",
            "µs" | "μs" | "usec" | "usecs" | "micros" | "microsecond" | "microseconds" => "us",
            "nsec" | "nsecs" | "nanos" | "nanosecond" | "nanoseconds" => "ns",
            symbol => symbol,
        };
        UNITS.into_iter().find(|(known, _)| *known == symbol).map(|(_, nanos)| SimDuration(nanos))
    }

    /// Multiplies a decimal number by a unit of `scale` nanoseconds.
    fn scaled(number: &str, scale: u64) -> Result<SimDuration, ParseDurationError> {
        let (integer_part, fraction) = number.split_once('.').unwrap_or((number, ""));
        let mut ns: u128 = 0;
        for digit in integer_part.bytes().filter(u8::is_ascii_digit) {
            ns = ns * 10 + u128::from(digit - b'0') * u128::from(scale);
            if ns > u128::from(u64::MAX) {
                return Err(ParseDurationError::TooLong);
            }
        }
        let mut scaled = u128::from(scale);
        let mut numerator: u128 = 0; // The fractional part is `numerator / denominator`.
        let mut denominator = 1u128;
        for digit in fraction.bytes().filter(u8::is_ascii_digit) {
            numerator = numerator * 10 + u128::from(digit - b'0');
            denominator *= 10;
            if denominator > 1_000_000_000_000_000_000 {
                return Err(ParseDurationError::BelowNanosecond);
            }
        }
        scaled *= numerator;
        if scaled % denominator != 0 {
            return Err(ParseDurationError::BelowNanosecond);
        }
        u64::try_from(ns + scaled / denominator)
            .map(SimDuration)
            .map_err(|_| ParseDurationError::TooLong)
    }
}

/// Serializes as a string with a unit in human-readable formats, and as nanoseconds otherwise.
impl Serialize for SimDuration {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() { s.collect_str(self) } else { s.serialize_u64(self.0) }
    }
}

impl<'de> Deserialize<'de> for SimDuration {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<SimDuration, D::Error> {
        struct DurationVisitor;
        impl Visitor<'_> for DurationVisitor {
            type Value = SimDuration;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a duration with a unit, such as \"5ms\"")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<SimDuration, E> {
                text.parse().map_err(E::custom)
            }
        }
        if d.is_human_readable() {
            d.deserialize_str(DurationVisitor)
        } else {
            u64::deserialize(d).map(SimDuration)
        }
    }
}

/// An instant on the simulator's global clock, in virtual nanoseconds since the start of the run.
///
/// Only drivers, faults and checkers use this clock. Nodes read [`LocalTime`].
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    SerializeDerive,
    DeserializeDerive,
)]
pub struct SimTime(u64);

impl SimTime {
    /// The start of the run.
    pub const ZERO: SimTime = SimTime(0);

    /// Returns the instant `ns` virtual nanoseconds after the start of the run.
    #[must_use]
    pub const fn from_nanos(ns: u64) -> SimTime {
        SimTime(ns)
    }

    /// Returns the virtual nanoseconds since the start of the run.
    #[must_use]
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Returns the instant `duration` later, saturating on overflow.
    #[must_use]
    pub const fn after(self, duration: SimDuration) -> SimTime {
        SimTime(self.0.saturating_add(duration.0))
    }

    /// Returns the time elapsed since `earlier`. Returns zero if `earlier` is after `self`.
    #[must_use]
    pub const fn since(self, earlier: SimTime) -> SimDuration {
        SimDuration(self.0.saturating_sub(earlier.0))
    }

    /// Formats the time since the start of the run with a unit, for reports and diagnostics. See
    /// [`SimDuration::rounded`].
    #[must_use]
    pub fn rounded(self) -> impl fmt::Display {
        RoundedDuration(SimDuration(self.0))
    }
}

/// Formats the time as in a trace: milliseconds, truncated to three decimals, without a unit.
impl fmt::Display for SimTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}", self.0 / 1_000_000, self.0 / 1_000 % 1_000)
    }
}

/// The position of an event in a run: its virtual time and its event number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Moment {
    /// The virtual time of the event.
    pub at: SimTime,
    /// The number of the event in the trace, starting at 1.
    pub event: u64,
}

impl Moment {
    /// The start of a run, before its first event.
    pub const START: Moment = Moment { at: SimTime::ZERO, event: 0 };
}

/// A reading of a node's clock, in nanoseconds. It can be negative, because a wall clock can be set
/// back. The arithmetic is that of `std::time::Instant`, but saturates.
#[doc(alias("Instant", "SystemTime", "Time", "Timestamp"))]
#[derive(
    Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, SerializeDerive, DeserializeDerive,
)]
pub struct LocalTime(i64);

impl fmt::Debug for LocalTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        write!(f, "{sign}{}", SimDuration(self.0.unsigned_abs()))
    }
}

impl fmt::Display for LocalTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl LocalTime {
    /// The reading of the monotonic clock at each start of a node.
    pub const ZERO: LocalTime = LocalTime(0);

    /// Creates a clock reading from nanoseconds.
    #[must_use]
    pub const fn from_nanos(ns: i64) -> LocalTime {
        LocalTime(ns)
    }

    /// Returns the reading in nanoseconds.
    #[must_use]
    pub const fn as_nanos(self) -> i64 {
        self.0
    }

    /// Returns the reading `duration` later, saturating on overflow.
    #[must_use]
    pub const fn after(self, duration: SimDuration) -> LocalTime {
        LocalTime(self.0.saturating_add_unsigned(duration.0))
    }

    /// Returns the time elapsed since `earlier`. Returns zero if `earlier` is after `self`.
    #[must_use]
    pub const fn since(self, earlier: LocalTime) -> SimDuration {
        if self.0 <= earlier.0 { SimDuration(0) } else { SimDuration(self.0.abs_diff(earlier.0)) }
    }
}

/// Formats an instant of virtual time. Times below one second are in milliseconds (`5.795ms`), and
/// later times are in seconds (`44.127s`).
#[must_use]
pub fn format_instant(at: SimTime) -> String {
    match at.as_nanos() / 1_000_000 {
        0..1_000 => format!("{at}ms"),
        millis => format!("{}.{:03}s", millis / 1_000, millis % 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounded_keeps_three_significant_digits() {
        for (ns, text) in [
            (0, "0s"),
            (50_000_000, "50ms"),
            (1_500_000, "1500us"),
            (4_630_669, "4.63ms"),
            (12_345, "12.3us"),
            (9_999_999, "10ms"),
            (3_000_001_000, "3s"),
            (104_729_000, "105ms"),
            (90_061_000_000_001, "90061s"),
        ] {
            assert_eq!(SimDuration(ns).rounded().to_string(), text);
        }
    }

    #[test]
    fn parse_and_display_round_trip() {
        for (text, ns) in [
            ("5ms", 5_000_000),
            ("1.5us", 1_500),
            ("0s", 0),
            ("2min", 120_000_000_000),
            ("1_000 ns", 1_000),
        ] {
            assert_eq!(text.parse(), Ok(SimDuration(ns)), "{text}");
        }
        for ns in [0, 1, 999, 1_000, 1_500, 60_000_000_000, 90_000_000_000, u64::MAX] {
            assert_eq!(SimDuration(ns).to_string().parse(), Ok(SimDuration(ns)), "{ns}");
        }
        assert_eq!(SimDuration(90_000_000_000).to_string(), "90s");
    }

    #[test]
    fn rejects_invalid_durations() {
        use ParseDurationError::{
            BelowNanosecond, MissingNumber, MissingUnit, TooLong, UnknownUnit,
        };
        for (text, error) in [
            ("5", MissingUnit),
            ("", MissingNumber),
            ("ms", MissingNumber),
            ("-5ms", MissingNumber),
            ("1.2.3s", MissingNumber),
            ("5 parsecs", UnknownUnit),
            ("0.1ns", BelowNanosecond),
            ("99999999999999999999s", TooLong),
            ("6000000h", TooLong),
        ] {
            assert_eq!(text.parse::<SimDuration>(), Err(error), "{text}");
        }
    }
}
