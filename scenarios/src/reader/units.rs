//! Durations and sizes with units.

use super::diagnostic::{Code, Diagnostic};
use super::source_span::SourceSpan;
use super::words::{shown, similar};
use sim_core::kernel::time::{ParseDurationError, SimDuration};
use std::fmt;

/// A signed duration in nanoseconds. A positive offset means ahead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Offset(i64);

impl Offset {
    /// Creates an offset of `ns` nanoseconds.
    #[must_use]
    pub const fn from_nanos(ns: i64) -> Offset {
        Offset(ns)
    }

    /// Returns the offset in nanoseconds.
    #[must_use]
    pub const fn as_nanos(self) -> i64 {
        self.0
    }
}

/// Formats the offset like a [`SimDuration`], with a minus sign if it is negative.
impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        write!(
            f,
            "{sign}{}",
            SimDuration::from_nanos(self.0.unsigned_abs())
        )
    }
}

/// Returns the diagnostic for an invalid duration. `text` is the string at `place`, or the value of the parameter that
/// it names.
pub(crate) fn bad_time(place: SourceSpan, text: &str, error: ParseDurationError) -> Diagnostic {
    let units = TIME_UNITS.join(", ");
    let short = shown(text.trim());
    match error {
        ParseDurationError::MissingUnit => {
            let problem = Diagnostic::error(Code::S110, place, error.to_string())
                .label(format!("{short} has no unit"));
            let edits = vec![(place.range(), format!("\"{short}ms\""))];
            problem.help(
                format!("write the duration as a string with a unit ({units})"),
                edits,
            )
        }
        ParseDurationError::UnknownUnit => {
            let unit = text
                .trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | '_' | ' '));
            let problem = Diagnostic::error(Code::S111, place, error.to_string())
                .label(format!("expected one of {units}"));
            let known = match unit.to_lowercase().as_str() {
                "sec" | "secs" | "second" | "seconds" => Some("s"),
                "m" | "mins" | "minute" | "minutes" => Some("min"),
                "hr" | "hrs" | "hour" | "hours" => Some("h"),
                "msec" | "msecs" | "millis" | "milliseconds" => Some("ms"),
                "µs" | "usec" | "micros" | "microseconds" => Some("us"),
                "nsec" | "nanos" | "nanoseconds" => Some("ns"),
                unit => similar(unit, ["ns", "us", "ms", "min"]),
            };
            match known {
                Some(near) => {
                    let number = text[..text.len() - unit.len()].trim();
                    let edits = vec![(place.range(), format!("\"{}{near}\"", shown(number)))];
                    problem.help(format!("did you mean `{near}`?"), edits)
                }
                None => problem,
            }
        }
        ParseDurationError::MissingNumber if short.starts_with(['-', '+']) => {
            let problem = Diagnostic::error(Code::S111, place, "this duration cannot have a sign");
            let edits = vec![(place.range(), format!("\"{}\"", &short[1..]))];
            problem
                .label("unexpected sign")
                .help("remove the sign", edits)
        }
        other => Diagnostic::error(Code::S111, place, other.to_string())
            .label("expected a duration such as \"250us\" or \"1.5s\""),
    }
}

/// The duration units.
pub(crate) const TIME_UNITS: [&str; 6] = ["ns", "us", "ms", "s", "min", "h"];

/// The size units, each with the base-2 logarithm of its size in bytes.
pub(crate) const BYTE_UNITS: [(&str, u32); 5] =
    [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10), ("B", 0)];

/// Parses a size into bytes. Returns `None` unless the input is an integer with a unit.
#[must_use]
pub fn read_bytes(text: &str) -> Option<u64> {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit())?;
    let (_, shift) = BYTE_UNITS
        .into_iter()
        .find(|(unit, _)| *unit == text[end..].trim_start())?;
    text[..end].parse::<u64>().ok()?.checked_mul(1 << shift)
}

/// Formats a size with the largest unit that divides it: `2GiB`.
#[must_use]
pub fn bytes_text(bytes: u64) -> String {
    let whole = |shift: u32| bytes > 0 && bytes.trailing_zeros() >= shift;
    let (unit, shift) = BYTE_UNITS
        .into_iter()
        .find(|(_, shift)| whole(*shift))
        .unwrap_or(("B", 0));
    format!("{}{unit}", bytes >> shift)
}

/// Formats an approximate size with the largest unit that keeps two digits: `15MiB`.
#[must_use]
pub fn rounded_bytes(bytes: u64) -> String {
    let large = |(_, shift): &(&str, u32)| bytes >> shift >= 10;
    let (unit, shift) = BYTE_UNITS.into_iter().find(large).unwrap_or(("B", 0));
    format!("{}{unit}", bytes >> shift)
}
