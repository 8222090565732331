//! Durations and sizes with units.

use std::fmt;

use kernel::time::{ParseDurationError, SimDuration};

use super::diagnostic::{Code, Diagnostic};
use super::message_text::{closest_match, sanitize_input};
use super::source_span::SourceSpan;

/// A signed duration in nanoseconds. A clock with a positive offset is ahead.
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
        write!(f, "{sign}{}", SimDuration::from_nanos(self.0.unsigned_abs()))
    }
}

/// Returns the diagnostic for an invalid duration. `text` is the string at `span`. If that string
/// names a parameter, `text` is the parameter's value instead.
pub(crate) fn invalid_duration_diagnostic(
    span: SourceSpan,
    text: &str,
    error: ParseDurationError,
) -> Diagnostic {
    let units = TIME_UNITS.join(", ");
    let excerpt = sanitize_input(text.trim());
    match error {
        ParseDurationError::MissingUnit => {
            let diagnostic = Diagnostic::error(Code::S110, span, error.to_string())
                .label(format!("{excerpt} has no unit"));
            // An edit would have to guess the unit.
            diagnostic.help(format!("add one of the units {units}"), Vec::new())
        }
        ParseDurationError::UnknownUnit
            if ["..", "-", " to "].iter().any(|it| text.contains(it)) =>
        {
            Diagnostic::error(Code::S111, span, "expected one duration, not a range")
                .note(r#"write a random delay or start as `Uniform("1ms", "5ms")`"#)
        }
        ParseDurationError::UnknownUnit => {
            let unit = text
                .trim_start_matches(|c: char| c.is_ascii_digit() || matches!(c, '.' | '_' | ' '));
            let diagnostic = Diagnostic::error(Code::S111, span, error.to_string())
                .label(format!("expected one of {units}"));
            let suggested_unit = match unit.to_lowercase().as_str() {
                "m" => Some("min"),
                unit if let Some(known) = SimDuration::of_unit(unit) => TIME_UNITS
                    .into_iter()
                    .find(|symbol| SimDuration::of_unit(symbol) == Some(known)),
                unit => closest_match(unit, ["ns", "us", "ms", "min"]),
            };
            match suggested_unit {
                Some(suggestion) => {
                    let number = text[..text.len() - unit.len()].trim();
                    let edits =
                        vec![(span.range(), format!("\"{}{suggestion}\"", sanitize_input(number)))];
                    diagnostic.help(format!("did you mean `{suggestion}`?"), edits)
                }
                None => diagnostic,
            }
        }
        ParseDurationError::MissingNumber if excerpt.starts_with(['-', '+']) => {
            let diagnostic =
                Diagnostic::error(Code::S111, span, "this duration cannot have a sign");
            let edits = Vec::from_iter(
                excerpt.strip_prefix('+').map(|it| (span.range(), format!("\"{it}\""))),
            );
            diagnostic
                .label("unexpected sign")
                .help("write a time from the start of the run, or a length", edits)
        }
        other => Diagnostic::error(Code::S111, span, other.to_string())
            .label("expected a duration such as \"250us\" or \"1.5s\""),
    }
}

/// The duration units.
pub(crate) const TIME_UNITS: [&str; 6] = ["ns", "us", "ms", "s", "min", "h"];

/// The size units, each with the base-2 logarithm of its size in bytes.
pub(crate) const BYTE_UNITS: [(&str, u32); 5] =
    [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10), ("B", 0)];

/// The decimal size units, as in rates, each with its size in bytes.
pub(crate) const DECIMAL_BYTE_UNITS: [(&str, u64); 4] =
    [("TB", 1_000_000_000_000), ("GB", 1_000_000_000), ("MB", 1_000_000), ("kB", 1_000)];

/// Parses a size into bytes. Returns `None` unless the input is a number with a unit, which together
/// are a whole number of bytes.
#[must_use]
pub fn read_bytes(text: &str) -> Option<u64> {
    let (number, unit) = Decimal::split(text)?;
    let unit = match unit {
        "KB" => "kB",
        "byte" | "bytes" => "B",
        unit => unit,
    };
    let mut units =
        BYTE_UNITS.map(|(unit, shift)| (unit, 1 << shift)).into_iter().chain(DECIMAL_BYTE_UNITS);
    let (_, bytes) = units.find(|(known, _)| *known == unit)?;
    number.times(bytes)?.try_into().ok()
}

/// A non-negative decimal number, which is exact.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decimal {
    digits: u64,
    /// The number of digits after the point.
    decimals: u32,
}

impl Decimal {
    /// Splits a text into a number and its unit.
    pub(super) fn split(text: &str) -> Option<(Decimal, &str)> {
        let text = text.trim();
        let end = text.find(|next| !matches!(next, '0'..='9' | '.' | '_')).unwrap_or(text.len());
        let number = text[..end].replace('_', "");
        let (whole, fraction) = number.split_once('.').unwrap_or((&number, ""));
        let digits = format!("{whole}{fraction}").parse().ok()?;
        let decimals = fraction.len().try_into().ok()?;
        Some((Decimal { digits, decimals }, text[end..].trim_start()))
    }

    /// Returns the product, if it is an integer.
    pub(super) fn times(self, unit: u64) -> Option<u128> {
        let product = u128::from(self.digits) * u128::from(unit);
        let scale = 10_u128.checked_pow(self.decimals)?;
        product.is_multiple_of(scale).then_some(product / scale)
    }
}

/// Formats a size with the largest unit that divides it: `2GiB`.
#[must_use]
pub fn format_size(bytes: u64) -> String {
    let is_divisible = |shift: u32| bytes > 0 && bytes.trailing_zeros() >= shift;
    let (unit, shift) =
        BYTE_UNITS.into_iter().find(|(_, shift)| is_divisible(*shift)).unwrap_or(("B", 0));
    format!("{}{unit}", bytes >> shift)
}

/// Formats an approximate size with the largest unit in which the number still has at least two
/// digits: `15MiB`.
#[must_use]
pub fn format_size_rounded(bytes: u64) -> String {
    let has_two_digits = |(_, shift): &(&str, u32)| bytes >> shift >= 10;
    let (unit, shift) = BYTE_UNITS.into_iter().find(has_two_digits).unwrap_or(("B", 0));
    format!("{}{unit}", bytes >> shift)
}
