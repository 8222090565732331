//! Syntax errors. The `ron` crate locates an error, and this module explains it and suggests a fix.

use super::diagnostic::{Code, Diagnostic};
use super::hints;
use super::places_and_names::mixed;
use super::source_span::{SourceId, SourceSpan};
use super::tokens::{BracketError, Token, Tokens, brackets, closing};
use ron::error::{Error, Position, SpannedError};
use serde::de::IgnoredAny;
use std::ops::Range;

/// Maximum nesting depth. Prevents a stack overflow and is more than any scenario needs.
const DEPTH_MAX: usize = 32;
/// Maximum input length in bytes.
pub(crate) const BYTES_MAX: usize = 256 << 10;

/// Checks the syntax of a source from byte `start` onward.
pub(crate) fn check(source: SourceId, text: &str, start: usize) -> Result<(), Box<Diagnostic>> {
    let place = |range: Range<usize>| SourceSpan {
        source,
        start: start + range.start,
        end: start + range.end,
    };
    if text.len() > BYTES_MAX {
        let title = format!("input is too long: {} bytes, limit {BYTES_MAX}", text.len());
        return Err(Diagnostic::error(Code::S004, place(0..0), title).into());
    }
    let pairs = brackets(text, DEPTH_MAX);
    if let Err(BracketError::TooDeep(range)) = pairs {
        let title = format!("brackets are nested more than {DEPTH_MAX} levels deep");
        return Err(Diagnostic::error(Code::S004, place(range), title)
            .label("exceeds the limit")
            .into());
    }
    match ron::from_str::<IgnoredAny>(text) {
        Ok(_) => Ok(()),
        Err(error) => Err(explain(text, &error, pairs, &place).into()),
    }
}

fn explain(
    text: &str,
    error: &SpannedError,
    pairs: Result<(), BracketError>,
    place: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Diagnostic {
    let at = offset(text, &error.span.end);
    let plain = |range, title: &str| Diagnostic::error(Code::S003, place(range), title);
    let next = Tokens::of(text).find(|(_, range)| range.end > at);
    let before = Tokens::of(text)
        .take_while(|(_, range)| range.end <= at)
        .last();
    let word = next.as_ref().map_or(at..at, |(_, range)| range.clone());

    if let Some(problem) = hints::of_other_languages(text, &word, before.as_ref(), place) {
        return problem;
    }
    // In `Name { a: 1 }`, the `ron` crate accepts the name and fails at the brace.
    if let (Some((Token::Open(b'{'), brace)), Some((Token::Word, _))) = (&next, &before) {
        return curly(text, brace.start, place);
    }
    if pairs.is_ok()
        && let Some(problem) = mixed(text, at, place)
    {
        return problem;
    }
    if pairs.is_err()
        && let Some(text) = endless(text)
    {
        return plain(text, "unterminated string").label("missing closing quote");
    }
    match (pairs, &error.code) {
        (Err(BracketError::Crossed(open, close)), _) => {
            let (was, due) = (
                &text[open.clone()],
                char::from(closing(text.as_bytes()[open.start])),
            );
            let title = format!(
                "mismatched brackets: `{was}` is closed by `{}`",
                &text[close.clone()]
            );
            plain(close, &title)
                .label(format!("expected `{due}`"))
                .also(place(open), "opened here")
        }
        (Err(BracketError::Unclosed(open)), _) => {
            let title = format!("unclosed `{}`", &text[open.clone()]);
            plain(open, &title).label("opened here")
        }
        (Err(BracketError::Unopened(close)), _) => {
            let title = format!("unexpected closing `{}`", &text[close.clone()]);
            plain(close, &title).label("no matching opening bracket")
        }
        (_, Error::ExpectedComma) => {
            let end = before.map_or(at, |(_, range)| range.end);
            let spot = place(end..end);
            Diagnostic::error(Code::S001, spot, "missing comma")
                .label("after this value")
                .help(
                    "separate fields and values with commas",
                    vec![(spot.range(), ",".to_owned())],
                )
        }
        (_, Error::ExpectedMapColon) => {
            let end = before.map_or(at, |(_, range)| range.end);
            plain(word, "missing colon after the field name")
                .label("expected `:` before this")
                .help(
                    "write `name: value`",
                    vec![(place(end..end).range(), ":".to_owned())],
                )
        }
        (_, Error::Eof) if text.trim().is_empty() => plain(0..0, "empty input").note(
            "a scenario needs a name, nodes and a protocol; `stormglass new scenario` creates one",
        ),
        (_, Error::Eof) => {
            plain(text.len()..text.len(), "unexpected end of input").label("input ends here")
        }
        (_, Error::TrailingCharacters) => {
            plain(word, "unexpected trailing input").label("the value ends before this")
        }
        (_, Error::UnclosedBlockComment) => {
            let start = text.rfind("/*").unwrap_or(at);
            plain(start..(start + 2).min(text.len()), "unterminated comment").label("opened here")
        }
        (_, Error::ExpectedStringEnd) => {
            let start = next.map_or(at, |(_, range)| range.start);
            plain(start..start, "unterminated string").label("missing closing quote")
        }
        (_, Error::UnexpectedChar(c)) => {
            plain(word, &format!("unexpected `{}`", c.escape_default())).label("unexpected")
        }
        (_, other) => {
            let mut said = other.to_string();
            if let Some((end, _)) = said.char_indices().nth(160) {
                said.truncate(end);
            }
            plain(word, "invalid RON syntax").label(said.escape_debug().to_string())
        }
    }
}

/// If the quotes are unbalanced, returns the first line of the first multiline string. That is the likely location of
/// the missing quote, which makes every later quote pair up incorrectly.
fn endless(text: &str) -> Option<Range<usize>> {
    let quoted = || Tokens::of(text).filter(|(token, _)| *token == Token::Quoted);
    let (_, last) = quoted().last()?;
    let open = &text[last.clone()];
    if last.end < text.len() || (open.len() > 1 && open.ends_with('"')) {
        return None;
    }
    quoted().find_map(|(_, range)| {
        let line = text[range.clone()].find('\n')?;
        Some(range.start..range.start + line)
    })
}

/// Returns the diagnostic for `{ }` used instead of `( )`, with a suggested edit if the brace is matched.
pub(crate) fn curly(
    text: &str,
    brace: usize,
    place: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Diagnostic {
    let mut depth = 0_usize;
    let partner = Tokens::of(text)
        .filter(|(_, range)| range.start >= brace)
        .find(|(token, _)| {
            match token {
                Token::Open(b'{') => depth += 1,
                Token::Close(b'}') => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0
        });
    let open = place(brace..brace + 1);
    let mut edits = vec![(open.range(), "(".to_owned())];
    if let Some((_, range)) = partner {
        edits.push((place(range).range(), ")".to_owned()));
    }
    Diagnostic::error(Code::S002, open, "fields must be enclosed in parentheses")
        .label("expected `(`")
        .help(
            "RON uses `( )` for fields and `{ }` for maps with quoted keys",
            edits,
        )
}

/// Converts a 1-based line and character column to a byte offset.
fn offset(text: &str, position: &Position) -> usize {
    let start = match position.line {
        0 | 1 => 0,
        line => text
            .match_indices('\n')
            .nth(line - 2)
            .map_or(text.len(), |(at, _)| at + 1),
    };
    let rest = text.get(start..).unwrap_or("");
    let column = position.col.saturating_sub(1);
    start
        + rest
            .char_indices()
            .nth(column)
            .map_or(rest.len(), |(at, _)| at)
}
