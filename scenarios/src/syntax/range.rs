//! Integer ranges in all common notations. Every notation includes both ends, because half-open ranges are easily
//! misread.

use super::context::parse_u64;

/// Parses a range and returns its first and last value. `1..100`, `1..=100`, `1-100` and `[1..100]` are equivalent.
/// Returns `None` for other input, including the subtraction `5-3`.
#[must_use]
pub fn parse_range(text: &str) -> Option<(u64, u64)> {
    let text = text.trim();
    let inner = text.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let text = inner.unwrap_or(text);
    let number = |text: &str| parse_u64(&text.trim().replace('_', ""));
    if let Some((first, last)) = text.split_once("..") {
        let last = last.strip_prefix('=').unwrap_or(last);
        return Some((number(first)?, number(last)?));
    }
    let (first, last) = text.split_once('-')?;
    let ends = (number(first)?, number(last)?);
    (ends.0 < ends.1).then_some(ends)
}

/// Parses a list such as `[0, 2..=5, 7-9]` (brackets optional) into the first and last value of each item. Returns
/// `None` if an item is neither a number nor a nonempty range.
#[must_use]
pub(crate) fn parse_ranges(text: &str) -> Option<Vec<(u64, u64)>> {
    let text = text.trim();
    let inner = text.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let part = |part: &str| {
        let single_number =
            || parse_u64(&part.trim().replace('_', "")).map(|number| (number, number));
        let ends = parse_range(part).or_else(single_number);
        ends.filter(|(first, last)| first <= last)
    };
    inner.unwrap_or(text).split(',').map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::{parse_range, parse_ranges};

    #[test]
    fn parses_list_of_numbers_and_ranges() {
        for text in ["0,2..5", "[0, 2..=5]", "0, 2-5"] {
            assert_eq!(parse_ranges(text), Some(vec![(0, 0), (2, 5)]), "{text}");
        }
        assert_eq!(parse_ranges("[0..2]"), Some(vec![(0, 2)]));
        for text in ["", "1,,2", "5..3", "a", "1-"] {
            assert_eq!(parse_ranges(text), None, "{text}");
        }
    }

    #[test]
    fn all_notations_are_equivalent() {
        for text in [
            "1..100",
            "1..=100",
            "1-100",
            "[1..100]",
            " 1 .. 100 ",
            "1..1_00",
        ] {
            assert_eq!(parse_range(text), Some((1, 100)), "{text}");
        }
        for text in ["", "7", "-7", "5-3", "1e-5", "1..", "..5", "a..b", "0.1..2"] {
            assert_eq!(parse_range(text), None, "{text}");
        }
    }
}
