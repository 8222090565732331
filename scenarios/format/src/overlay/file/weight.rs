//! The weights of edges, and the names of the columns and attributes that hold them.

use kernel::time::SimDuration;

use crate::overlay::TopologyError;
use crate::syntax::message_text::sanitize_input;
use crate::table::decimal_comma_error;

/// Name prefixes of attributes that hold an edge weight, in order of preference.
const WEIGHT_PREFIXES: [&str; 11] = [
    "latency", "delay", "rtt", "ping", "round", "weight", "length", "distance", "cost", "value",
    "label",
];

/// The weight of an edge.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Weight {
    /// A number without a unit.
    Unitless(f64),
    /// A one-way message delay.
    Delay(SimDuration),
}

/// The interpretation of the weights in a column or attribute. The format is derived from the
/// column or attribute name once, rather than for each edge, because the name can be arbitrarily
/// long.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct WeightFormat {
    /// Nanoseconds per unit if the name ends in a unit, as `latency_ms` does.
    unit: Option<f64>,
    /// Whether the values are round-trip times. If so, the delay in each direction is half the
    /// value.
    round_trip: bool,
    /// Whether the attribute often holds free text, which is then no weight.
    allows_text: bool,
}

impl WeightFormat {
    pub(super) fn from_name(name: &str) -> WeightFormat {
        let name = name.to_lowercase();
        let words =
            Vec::from_iter(name.split(|c: char| !c.is_alphanumeric()).filter(|it| !it.is_empty()));
        let unit = match words.last().copied().unwrap_or_default() {
            "ns" => Some(1.0),
            "us" | "µs" | "μs" => Some(1e3),
            "ms" => Some(1e6),
            "s" if name.len() > 1 => Some(1e9),
            _ => None,
        };
        WeightFormat {
            unit,
            round_trip: words
                .iter()
                .any(|word| ["rtt", "ping", "round", "roundtrip"].contains(word)),
            allows_text: name.starts_with("value") || name.starts_with("label"),
        }
    }

    /// Parses a finite, non-negative number, or a duration with its own unit such as `12ms`.
    pub(super) fn parse(self, text: &str) -> Option<Weight> {
        let text = text.trim();
        let total = match text.parse::<SimDuration>() {
            Ok(duration) => duration,
            Err(_) => {
                let number = text.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0)?;
                match self.unit {
                    Some(unit) => duration_from_nanos(number * unit)?,
                    None => return Some(Weight::Unitless(number)),
                }
            }
        };
        let divisor = if self.round_trip { 2 } else { 1 };
        Some(Weight::Delay(SimDuration::from_nanos(total.as_nanos() / divisor)))
    }

    /// Parses the value of an attribute, which can be empty.
    pub(super) fn read(self, text: &str) -> Result<Option<Weight>, String> {
        let is_infinite = text.trim().parse().is_ok_and(f64::is_infinite);
        match self.parse(text) {
            None if is_infinite || !self.allows_text && !text.trim().is_empty() => {
                Err(invalid_weight(text))
            }
            weight => Ok(weight),
        }
    }
}

/// Returns the error for a text that is no weight.
pub(super) fn invalid_weight(text: &str) -> String {
    decimal_comma_error(text).unwrap_or_else(|| {
        format!(
            "invalid weight `{}`, expected a finite, non-negative number or a duration such as 12ms",
            sanitize_input(text)
        )
    })
}

/// Parses the value of the attribute `name`, which holds weights.
pub(super) fn parse_weight(name: &str, text: &str) -> Result<Option<Weight>, String> {
    WeightFormat::from_name(name).read(text)
}

/// Returns the weight of the edge on `line`, given its attributes. Fails if the weight attribute
/// has an invalid value.
pub(super) fn edge_weight(
    attributes: &[(String, String)],
    line: u32,
) -> Result<Option<Weight>, TopologyError> {
    let candidates =
        attributes.iter().filter_map(|(key, text)| Some((weight_rank(key)?, key, text)));
    let weight = candidates.min().map_or(Ok(None), |(_, key, text)| parse_weight(key, text));
    weight.map_err(|message| TopologyError::File { line: Some(line), message })
}

/// Returns the index in [`WEIGHT_PREFIXES`] of the prefix that `name` starts with, or `None` if the
/// attribute is not a weight.
pub(super) fn weight_rank(name: &str) -> Option<usize> {
    let has_prefix =
        |it: &&str| name.get(..it.len()).is_some_and(|start| start.eq_ignore_ascii_case(it));
    WEIGHT_PREFIXES.iter().position(has_prefix)
}

/// Converts a number of nanoseconds to a duration, with rounding.
pub(crate) fn duration_from_nanos(number: f64) -> Option<SimDuration> {
    let amount = crate::Amount { value: number, dimension: crate::Dimension::Time };
    amount.to_u64().map(SimDuration::from_nanos)
}
