//! Integer ranges. The only valid notation is `1..=3`, because readers disagree about whether
//! `1..3` includes 3.

use super::context::{Context, parse_u64};
use super::diagnostic::{Code, Diagnostic};
use super::source_span::SourceSpan;

/// Checks the notation of a range, or of the ranges in a comma-separated list. Other text is
/// accepted.
///
/// # Errors
/// Returns the correct notation for the first range that is written as `1..3` or `1-3`.
pub fn check_range_notation(text: &str) -> Result<(), String> {
    find_other_notation(text).map_or(Ok(()), |(_, advice, _)| Err(advice))
}

/// Returns the first range in another notation, the advice, and the range with the same members if
/// there is one.
fn find_other_notation(text: &str) -> Option<(&str, String, Option<String>)> {
    let mut items = text.split(',').map(|it| it.trim_matches([' ', '[', ']', '"']));
    items.find_map(|item| match (item.split_once(".."), parse_range(item)) {
        (Some((_, last)), _) if last.is_empty() || last.starts_with('=') => None,
        // As in Rust, `..` excludes its end.
        (Some(_), Some((first, end))) if first < end => {
            let fix = format!("{first}..={}", end - 1);
            Some((
                item,
                format!("write `{fix}`, which excludes {end}, or `{first}..={end}` to include it"),
                Some(fix),
            ))
        }
        (Some(_), _) => {
            Some((item, "write `FIRST..=LAST`, which includes both ends".to_owned(), None))
        }
        (None, ends) => ends.map(|(first, last)| {
            (item, format!("write `{first}..={last}`"), Some(format!("{first}..={last}")))
        }),
    })
}

impl Context<'_> {
    /// Reports an error and returns `None` unless [`check_range_notation`] accepts `text`.
    pub(crate) fn check_range_notation(&self, span: SourceSpan, text: &str) -> Option<()> {
        let Some((item, advice, fix)) = find_other_notation(text) else { return Some(()) };
        let start = self
            .sources
            .text(span.source)
            .get(span.range())
            .and_then(|it| it.find(item))
            .map(|it| span.start + it);
        let edits =
            Vec::from_iter(start.zip(fix).map(|(start, fix)| (start..start + item.len(), fix)));
        self.report(
            Diagnostic::error(Code::S105, span, "a range must use `..=`")
                .label("ambiguous end")
                .help(advice, edits),
        );
        None
    }
}

/// Returns the first and last value of a range. It also recognizes `1..3` and `1-3`, so that the
/// caller can reject them with [`check_range_notation`]. Returns `None` for other input, including
/// the subtraction `5-3`.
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

/// Parses a list such as `[0, 2..=5, 7-9]` (brackets optional) into the first and last value of
/// each item. Returns `None` if an item is neither a number nor a nonempty range.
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
    use super::{check_range_notation, parse_range, parse_ranges};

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
    fn only_the_inclusive_notation_is_valid() {
        for text in ["1..3", "[0, 1 .. 3]", "\"1..3\""] {
            let error = "write `1..=2`, which excludes 3, or `1..=3` to include it".to_owned();
            assert_eq!(check_range_notation(text), Err(error), "{text}");
        }
        for text in ["1..=3", "[0, 1..=3]", "5-3", "n-1", "1e-5", "1.."] {
            assert_eq!(check_range_notation(text), Ok(()), "{text}");
        }
    }

    #[test]
    fn all_notations_are_recognized() {
        for text in ["1..100", "1..=100", "1-100", "[1..100]", " 1 .. 100 ", "1..1_00"] {
            assert_eq!(parse_range(text), Some((1, 100)), "{text}");
        }
        for text in ["", "7", "-7", "5-3", "1e-5", "1..", "..5", "a..b", "0.1..2"] {
            assert_eq!(parse_range(text), None, "{text}");
        }
    }
}
