//! The weights of edges, and the names of the columns and attributes that hold them.

use kernel::time::SimDuration;

use crate::heading::{Direction, Heading};
use crate::overlay::TopologyError;
use crate::syntax::message_text::sanitize_input;
use crate::table::decimal_comma_error;

/// Name prefixes of attributes that hold an edge weight, in order of preference.
const WEIGHT_PREFIXES: [&str; 11] = [
    "latency", "delay", "rtt", "ping", "round", "weight", "length", "distance", "cost", "value",
    "label",
];

/// Words in the name of a quantity that is no length and no delay, such as `latency_stddev_ms`.
const OTHER_QUANTITIES: [&str; 15] = [
    "jitter",
    "stddev",
    "stdev",
    "std",
    "variance",
    "loss",
    "bandwidth",
    "capacity",
    "rate",
    "throughput",
    "speed",
    "bps",
    "kbps",
    "mbps",
    "gbps",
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
    heading: Heading,
    /// Whether the attribute often holds free text, which is then no weight.
    allows_text: bool,
}

impl WeightFormat {
    /// The format of a column without a name.
    pub(super) const PLAIN: WeightFormat =
        WeightFormat { heading: Heading { unit: None, direction: None }, allows_text: false };

    /// Fails if the name is ambiguous.
    pub(super) fn from_name(name: &str) -> Result<WeightFormat, String> {
        let has_prefix = |prefix: &str| {
            name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
        };
        let allows_text = has_prefix("value") || has_prefix("label");
        Ok(WeightFormat { heading: Heading::parse(name)?, allows_text })
    }

    pub(super) fn direction(self) -> Direction {
        self.heading.direction.unwrap_or(Direction::OneWay)
    }

    /// Parses a finite, non-negative number, or a duration with its own unit such as `12ms`.
    pub(super) fn parse(self, text: &str) -> Option<Weight> {
        let text = text.trim();
        let delays = self.direction().delays();
        let total = match text.parse::<SimDuration>() {
            Ok(duration) => duration,
            Err(_) => {
                let number = text.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0)?;
                match self.heading.unit {
                    Some(unit) => duration_from_nanos(number * unit.as_nanos() as f64)?,
                    None => return Some(Weight::Unitless(number / f64::from(delays))),
                }
            }
        };
        Some(Weight::Delay(total / delays))
    }

    /// Parses the value of an attribute, which can be empty.
    pub(super) fn read(self, text: &str) -> Result<Option<Weight>, String> {
        let is_infinite = text.trim().parse().is_ok_and(f64::is_infinite);
        let has_decimal_comma = text.trim().replace(',', ".").parse::<SimDuration>().is_ok();
        let is_text = self.allows_text && !is_infinite && !has_decimal_comma;
        match self.parse(text) {
            None if !is_text && !text.trim().is_empty() => Err(invalid_weight(text)),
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
    WeightFormat::from_name(name)?.read(text)
}

/// Returns the weight of the edge on `line`, given its attributes. Fails if the weight attribute
/// has an invalid value.
pub(super) fn edge_weight(
    attributes: &[(String, String)],
    line: u32,
) -> Result<Option<Weight>, TopologyError> {
    let candidates =
        attributes.iter().filter_map(|(key, text)| Some((weight_rank(key)?, key, text)));
    let weight = match candidates.clone().min() {
        Some((_, key, text)) if candidates.clone().any(|it| it.1 == key && it.2 != text) => {
            Err(format!("this edge has several values of `{}`; keep one", sanitize_input(key)))
        }
        Some((_, key, text)) => parse_weight(key, text),
        None => Ok(None),
    };
    weight.map_err(|message| TopologyError::File { line: Some(line), message })
}

/// The position of a name's prefix in [`WEIGHT_PREFIXES`], and its length. The lowest is the best.
pub(super) type WeightRank = (usize, usize);

/// Returns the rank of an attribute, or `None` if it is not a weight.
pub(super) fn weight_rank(name: &str) -> Option<WeightRank> {
    let has_prefix =
        |it: &&str| name.get(..it.len()).is_some_and(|start| start.eq_ignore_ascii_case(it));
    let prefix = WEIGHT_PREFIXES.iter().position(has_prefix)?;
    (!is_other_quantity(name)).then_some((prefix, name.len()))
}

/// Returns whether a name is that of a rate, a loss or a spread.
pub(super) fn is_other_quantity(name: &str) -> bool {
    let is_listed = |word: &str| OTHER_QUANTITIES.iter().any(|it| it.eq_ignore_ascii_case(word));
    name.contains("/s") || name.split(|c: char| !c.is_alphanumeric()).any(is_listed)
}

/// Converts a number of nanoseconds to a duration, with rounding.
pub(crate) fn duration_from_nanos(number: f64) -> Option<SimDuration> {
    let amount = crate::Amount { value: number, dimension: crate::Dimension::Time };
    amount.to_u64().map(SimDuration::from_nanos)
}
