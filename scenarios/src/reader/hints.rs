//! Hints for syntax carried over from other languages, with the RON equivalent.

use super::diagnostic::{Code, Diagnostic};
use super::source_span::SourceSpan;
use super::tokens::{Token, Tokens};
use super::units::{BYTE_UNITS, TIME_UNITS};
use std::ops::Range;

/// Returns a diagnostic if the token at which parsing stopped looks like another language's syntax. `before` is the
/// preceding token.
pub(crate) fn of_other_languages(
    text: &str,
    word: &Range<usize>,
    before: Option<&(Token, Range<usize>)>,
    place: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Option<Diagnostic> {
    let written = &text[word.clone()];
    let error = |code, range: &Range<usize>, title: &str| {
        Diagnostic::error(code, place(range.clone()), title)
    };
    let edit = |range: Range<usize>, with: String| vec![(place(range).range(), with)];
    let first = written.chars().next()?;
    let next = Tokens::of(text).find(|(_, range)| range.start >= word.end);
    let begins_field = next.is_some_and(|(_, range)| &text[range] == ":");

    let before_word = before.map(|(_, range)| range.clone());
    let comment = [Some(word.clone()), before_word]
        .into_iter()
        .flatten()
        .find(|range| {
            text[range.clone()].starts_with('#') && !text[range.clone()].starts_with("#!")
        });
    if let Some(comment) = comment {
        let sign = comment.start..comment.start + 1;
        return Some(
            error(Code::S003, &sign, "invalid RON syntax")
                .label("comments start with `//`")
                .help("write it like this", edit(sign.clone(), "//".to_owned())),
        );
    }
    if first == '=' || (written.ends_with('=') && written.len() > 1) {
        let sign = written.find('=').map_or(word.end, |sign| word.start + sign);
        let title = "missing colon after the field name";
        return Some(
            error(Code::S003, word, title)
                .label("here")
                .help("write `name: value`", edit(sign..sign + 1, ":".to_owned())),
        );
    }
    if let (":", Some((Token::Quoted, name))) = (written, before) {
        return Some(quoted_name(text, name, place));
    }
    if first == '"' && begins_field {
        return Some(quoted_name(text, word, place));
    }
    if first == '\'' {
        let line = text[word.start..].lines().next().unwrap_or("");
        let end = line[1..].find('\'')? + 2;
        let range = word.start..word.start + end;
        let content = &line[1..end - 1];
        return Some(
            error(Code::S003, &range, "strings must use double quotes")
                .label("found single quotes")
                .help(
                    "write it like this",
                    edit(range.clone(), format!("\"{content}\"")),
                ),
        );
    }
    if let Some(rest) = written.strip_suffix(';') {
        let range = word.end - 1..word.end;
        let problem = error(Code::S001, &range, "missing comma").label("found a semicolon");
        let free = rest.is_empty() || !rest.contains(';');
        return free.then(|| {
            problem.help(
                "separate fields and values with commas",
                edit(range.clone(), ",".to_owned()),
            )
        });
    }
    if let Some(problem) = bare_expression(text, word, before, place) {
        return Some(problem);
    }
    let digits = written
        .find(|c: char| !(c.is_ascii_digit() || c == '.' || c == '_'))
        .filter(|end| *end > 0)?;
    let unit = &written[digits..];
    let quoted = || edit(word.clone(), format!("\"{written}\""));
    if TIME_UNITS.contains(&unit) {
        let problem = error(Code::S110, word, "durations must be quoted").label("missing quotes");
        return Some(problem.help("add quotes", quoted()));
    }
    if BYTE_UNITS.iter().any(|(known, _)| *known == unit) {
        let problem = error(Code::S113, word, "sizes must be quoted").label("missing quotes");
        return Some(problem.help("add quotes", quoted()));
    }
    if unit == "%" {
        let problem = error(Code::S003, word, "percentages are not supported")
            .label("expected a fraction from 0 to 1");
        let part = part_of_one(written)?;
        return Some(problem.help("write it like this", edit(word.clone(), part)));
    }
    None
}

/// Converts a percentage to a fraction: `12.5%` becomes `0.125`. Returns `None` for other input and above 100%.
pub(super) fn part_of_one(percentage: &str) -> Option<String> {
    let percent = percentage.trim().strip_suffix('%')?.trim_end();
    let (whole, rest) = percent.split_once('.').unwrap_or((percent, ""));
    let digits = format!("{whole:0>3}{rest}");
    let is_number = !percent.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    percent
        .parse::<f64>()
        .ok()
        .filter(|all| is_number && *all <= 100.0)?;
    let (before, behind) = digits.split_at(whole.len().max(3) - 2);
    let part = format!("{}.{behind}", before.trim_start_matches('0'));
    let part = part.trim_end_matches('0').trim_end_matches('.');
    Some(match part.strip_prefix('.') {
        Some(behind) => format!("0.{behind}"),
        None if part.is_empty() => "0".to_owned(),
        None => part.to_owned(),
    })
}

/// Detects an unquoted expression, such as `n - 1` or `2*n`.
fn bare_expression(
    text: &str,
    word: &Range<usize>,
    before: Option<&(Token, Range<usize>)>,
    place: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Option<Diagnostic> {
    const SIGNS: [char; 4] = ['+', '-', '*', '/'];
    let written = &text[word.clone()];
    let start = match before {
        Some((Token::Word, value)) if written.starts_with(SIGNS) && &text[value.clone()] != ":" => {
            value.start
        }
        _ if written.starts_with(|c: char| c.is_ascii_digit()) && written.contains(SIGNS) => {
            word.start
        }
        _ => return None,
    };
    let mut depth = 0_usize;
    let (_, last) = Tokens::of(text)
        .filter(|(_, range)| range.start >= start)
        .take_while(|(token, _)| {
            match token {
                Token::Open(_) => depth += 1,
                Token::Close(_) if depth == 0 => return false,
                Token::Close(_) => depth -= 1,
                Token::Comma if depth == 0 => return false,
                _ => {}
            }
            true
        })
        .last()?;
    let range = start..last.end;
    let expression = &text[range.clone()];
    if expression.contains(['\n', '"', ':']) {
        return None;
    }
    let edits = vec![(place(range.clone()).range(), format!("\"{expression}\""))];
    Some(
        Diagnostic::error(Code::S003, place(range), "expressions must be quoted")
            .label("missing quotes")
            .help("add quotes", edits),
    )
}

/// Detects a quoted field name: `"name": value`.
fn quoted_name(
    text: &str,
    name: &Range<usize>,
    place: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Diagnostic {
    let bare = text[name.clone()].trim_matches('"').to_owned();
    Diagnostic::error(
        Code::S003,
        place(name.clone()),
        "field names must not be quoted",
    )
    .label("found a string")
    .help(
        "structs use parentheses and unquoted names; maps use braces and quoted keys",
        vec![(place(name.clone()).range(), bare)],
    )
}

#[cfg(test)]
mod tests {
    use super::part_of_one;

    #[test]
    fn percentages_are_parts_of_one() {
        let parts = [
            ("10%", "0.1"),
            ("12.5 %", "0.125"),
            ("1%", "0.01"),
            ("100%", "1"),
            ("0%", "0"),
        ];
        for (percentage, part) in parts {
            assert_eq!(part_of_one(percentage).as_deref(), Some(part));
        }
        for other in ["%", "n %", "150%", "5 % 3", "1e1%", ".%"] {
            assert_eq!(part_of_one(other), None, "{other}");
        }
    }
}
