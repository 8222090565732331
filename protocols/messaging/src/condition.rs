//! Conditions on message headers, for bindings and subscription filters.
//!
//! Exact matching follows the headers exchange of AMQP 0-9-1, §3.1.3.4. Numeric comparisons follow
//! Amazon SNS subscription filter policies and Jakarta Messaging message selectors.

use core::cmp::Ordering;

use kernel::settings::{ErrorKind, Reader, SpannedText};
use kernel::text::Text;

use crate::split_header;

/// A condition on the headers of a message. It is either an exact match, such as `format=pdf` or
/// `urgent`, or a numeric comparison, such as `total>=100`. The operators are `<`, `<=`, `>`, `>=`
/// and `!=`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum HeaderCondition {
    /// The message has exactly this header.
    Exact(Text),
    /// The message has a header `name=value` whose numeric value satisfies the comparison.
    Comparison {
        /// The name of the header.
        name: Text,
        /// The accepted results of comparing the header value with `operand`.
        orderings: &'static [Ordering],
        /// The right-hand side of the comparison, in billionths.
        operand: i128,
    },
}

/// The comparison operators and the orderings that satisfy them. Longer operators come first, so
/// that `<=` is not parsed as `<`.
const OPERATORS: [(&str, &[Ordering]); 5] = [
    ("<=", &[Ordering::Less, Ordering::Equal]),
    (">=", &[Ordering::Greater, Ordering::Equal]),
    ("!=", &[Ordering::Less, Ordering::Greater]),
    ("<", &[Ordering::Less]),
    (">", &[Ordering::Greater]),
];

impl HeaderCondition {
    /// Parses a condition in a scenario. Reports a condition that is invalid.
    pub fn parse_or_report(header: &SpannedText, reader: &dyn Reader) -> Option<HeaderCondition> {
        let text = header.text.as_str();
        let condition = HeaderCondition::parse(text);
        if condition.is_none() {
            let title = alloc::format!("`{text}` compares with a non-numeric value");
            reader.error(ErrorKind::Malformed, header.span, title, "for example, `total>=100`");
        }
        condition
    }

    /// Parses a condition. Returns `None` if the right-hand side of a comparison is not a number.
    #[must_use]
    pub fn parse(text: &str) -> Option<HeaderCondition> {
        let split = |(operator, orderings)| Some((text.split_once(operator)?, orderings));
        let Some(((name, number), orderings)) = OPERATORS.into_iter().find_map(split) else {
            return Some(HeaderCondition::Exact(Text::from(text)));
        };
        Some(HeaderCondition::Comparison {
            name: Text::from(name.trim()),
            orderings,
            operand: parse_billionths(number)?,
        })
    }

    /// Returns whether `headers` satisfy the condition.
    #[must_use]
    pub fn matches(&self, headers: &[Text]) -> bool {
        match self {
            HeaderCondition::Exact(header) => headers.contains(header),
            HeaderCondition::Comparison { name, orderings, operand } => {
                headers.iter().any(|header| {
                    let (header_name, value) = split_header(header);
                    header_name == name.as_str()
                        && value
                            .and_then(parse_billionths)
                            .is_some_and(|value| orderings.contains(&value.cmp(operand)))
                })
            }
        }
    }
}

/// Parses a decimal number with at most nine fractional digits, such as `120` or `-9.99`, and
/// returns it in billionths.
fn parse_billionths(text: &str) -> Option<i128> {
    const DIGITS: usize = 9;
    let text = text.trim();
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
    let (integer_part, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(integer_part) || !is_number(fraction) || fraction.len() > DIGITS {
        return None;
    }
    let integer_part = i128::from(integer_part.parse::<u64>().ok()?);
    let fraction = alloc::format!("{fraction:0<DIGITS$}").parse::<u32>().ok()?;
    Some(sign * (integer_part * 1_000_000_000 + i128::from(fraction)))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn supports_exact_matches_and_numeric_comparisons() {
        let headers = ["total=120", "urgent", "country=fr", "weight = 9.99"].map(Text::from);
        let matches =
            |text| HeaderCondition::parse(text).map(|condition| condition.matches(&headers));
        let satisfied_conditions = [
            "urgent",
            "country=fr",
            "total>=120",
            "total > 119",
            "total!=100",
            "total<=120",
            "weight<10",
            "weight>=9.99",
        ];
        let mismatches: Vec<_> =
            satisfied_conditions.into_iter().filter(|text| matches(text) != Some(true)).collect();
        assert_eq!(mismatches, [""; 0]);
        for text in
            ["country=de", "total<120", "total!=120", "country>5", "weight>9.995", "height>0"]
        {
            assert_eq!(matches(text), Some(false), "{text}");
        }
        assert_eq!(matches("total>many"), None);
    }
}
