//! Syntax errors. The `ron` crate locates an error, and this module explains it and suggests a fix.

use std::ops::Range;

use ron::error::{Error, Position, SpannedError};
use serde::de::IgnoredAny;

use super::diagnostic::{Code, Diagnostic};
use super::extensions::to_plain_ron;
use super::hints;
use super::message_text::{describe_typographic, sanitize_input};
use super::source_span::{SourceId, SourceSpan};
use super::tokens::{BracketError, Token, Tokens, check_brackets, closing_bracket};

/// Maximum nesting depth. Prevents a stack overflow and is more than any scenario needs.
const DEPTH_MAX: usize = 32;
/// Maximum input length in bytes.
pub const BYTES_MAX: usize = 16 << 20;

/// Checks the syntax of `text`, which is the part of `source` that begins at byte `start`.
pub(crate) fn check(source: SourceId, text: &str, start: usize) -> Result<(), Box<Diagnostic>> {
    let to_span = |range: Range<usize>| SourceSpan {
        source,
        start: start + range.start,
        end: start + range.end,
    };
    if text.len() > BYTES_MAX {
        let title = format!("input is too long: {} bytes, limit {BYTES_MAX}", text.len());
        return Err(Diagnostic::error(Code::S004, to_span(0..0), title).into());
    }
    let bracket_check = check_brackets(text, DEPTH_MAX);
    if let Err(BracketError::TooDeep(range)) = bracket_check {
        let title = format!("brackets are nested more than {DEPTH_MAX} levels deep");
        return Err(Diagnostic::error(Code::S004, to_span(range), title)
            .label("exceeds the limit")
            .into());
    }
    // Unbalanced brackets or quotes would make the items of a bracket meaningless.
    let plain = match to_plain_ron(text, &to_span) {
        Err(diagnostic) if bracket_check.is_ok() => return Err(diagnostic),
        plain => plain.unwrap_or_else(|_| text.to_owned()),
    };
    match ron::from_str::<IgnoredAny>(&plain) {
        Ok(_) => Ok(()),
        Err(error) => Err(diagnose_syntax_error(
            text,
            byte_offset(&plain, &error.span.end),
            &error,
            bracket_check,
            &to_span,
        )
        .into()),
    }
}

fn diagnose_syntax_error(
    text: &str,
    at: usize,
    error: &SpannedError,
    bracket_check: Result<(), BracketError>,
    to_span: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Diagnostic {
    let syntax_error = |range, title: &str| Diagnostic::error(Code::S003, to_span(range), title);
    let next = Tokens::new(text).find(|(_, range)| range.end > at);
    let previous = Tokens::new(text).take_while(|(_, range)| range.end <= at).last();
    let word = next.as_ref().map_or(at..at, |(_, range)| range.clone());

    // Word processors replace several characters, and RON has them only in strings and comments.
    let words = Tokens::new(text).filter(|(token, _)| *token == Token::Word).map(|(_, it)| it);
    let typographic =
        words.chain(text[at..].chars().next().map(|c| at..at + c.len_utf8())).find_map(|range| {
            text[range.clone()].char_indices().find_map(|(offset, c)| {
                let start = range.start + offset;
                Some((start..start + c.len_utf8(), describe_typographic(c)?))
            })
        });
    if let Some((range, (name, plain))) = typographic {
        let edit = (to_span(range.clone()).range(), plain.to_owned());
        return syntax_error(range, &format!("unexpected {name}"))
            .label("not valid in RON")
            .help(format!("write `{plain}` instead"), vec![edit]);
    }
    if let Some(diagnostic) =
        hints::diagnose_foreign_syntax(text, &word, previous.as_ref(), to_span)
    {
        return diagnostic;
    }
    // In `Name { a: 1 }`, the `ron` crate accepts the name and fails at the brace.
    if let (Some((Token::Open(b'{'), brace)), Some((Token::Word, _))) = (&next, &previous) {
        return diagnose_curly_braces(text, brace.start, to_span);
    }
    if bracket_check.is_err()
        && let Some(text) = find_unterminated_string(text)
    {
        return syntax_error(text, "unterminated string").label("missing closing quote");
    }
    match (bracket_check, &error.code) {
        (Err(BracketError::Mismatched(open, close)), _) => {
            let opening_bracket = &text[open.clone()];
            let expected = char::from(closing_bracket(text.as_bytes()[open.start]));
            let title = format!(
                "mismatched brackets: `{opening_bracket}` is closed by `{}`",
                &text[close.clone()]
            );
            syntax_error(close, &title)
                .label(format!("expected `{expected}`"))
                .secondary_label(to_span(open), "opened here")
        }
        (Err(BracketError::Unclosed(open)), _) => {
            let title = format!("unclosed `{}`", &text[open.clone()]);
            syntax_error(open, &title).label("opened here")
        }
        (Err(BracketError::Unopened(close)), _) => {
            let title = format!("unexpected closing `{}`", &text[close.clone()]);
            syntax_error(close, &title).label("no matching opening bracket")
        }
        (_, Error::ExpectedComma) => {
            let end = previous.map_or(at, |(_, range)| range.end);
            let span = to_span(end..end);
            Diagnostic::error(Code::S001, span, "missing comma").label("after this value").help(
                "separate fields and values with commas",
                vec![(span.range(), ",".to_owned())],
            )
        }
        (_, Error::ExpectedMapColon) => {
            let end = previous.map_or(at, |(_, range)| range.end);
            syntax_error(word, "missing colon after the field name")
                .label("expected `:` before this")
                .help("write `name: value`", vec![(to_span(end..end).range(), ":".to_owned())])
        }
        (_, Error::Eof) if text.trim().is_empty() => syntax_error(0..0, "empty input").note(
            "a scenario needs a name, nodes and a protocol; `stormglass new scenario` creates one",
        ),
        (_, Error::Eof) => {
            syntax_error(text.len()..text.len(), "unexpected end of input").label("input ends here")
        }
        (_, Error::TrailingCharacters) => {
            syntax_error(word, "unexpected trailing input").label("the value ends before this")
        }
        (_, Error::UnclosedBlockComment) => {
            let start = text.rfind("/*").unwrap_or(at);
            syntax_error(start..(start + 2).min(text.len()), "unterminated comment")
                .label("opened here")
        }
        (_, Error::ExpectedStringEnd) => {
            let start = next.map_or(at, |(_, range)| range.start);
            syntax_error(start..start, "unterminated string").label("missing closing quote")
        }
        (_, Error::UnexpectedChar(c)) => {
            syntax_error(word, &format!("unexpected `{}`", sanitize_input(&c.to_string())))
                .label("unexpected")
        }
        (_, other) => {
            let mut message = other.to_string();
            if let Some((end, _)) = message.char_indices().nth(160) {
                message.truncate(end);
            }
            syntax_error(word, "invalid RON syntax").label(message.escape_debug().to_string())
        }
    }
}

/// If the quotes are unbalanced, returns the first line of the first multiline string. The missing
/// quote probably belongs on that line, because all quotes after a missing one pair up incorrectly.
fn find_unterminated_string(text: &str) -> Option<Range<usize>> {
    let quoted = || Tokens::new(text).filter(|(token, _)| *token == Token::Quoted);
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

/// Returns the diagnostic for `{ }` used instead of `( )`. The suggested edit replaces the opening
/// brace at byte `brace` and its closing brace, if there is one.
pub(crate) fn diagnose_curly_braces(
    text: &str,
    brace: usize,
    to_span: &dyn Fn(Range<usize>) -> SourceSpan,
) -> Diagnostic {
    let mut depth = 0_usize;
    let closing_brace =
        Tokens::new(text).filter(|(_, range)| range.start >= brace).find(|(token, _)| {
            match token {
                Token::Open(b'{') => depth += 1,
                Token::Close(b'}') => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0
        });
    let open = to_span(brace..brace + 1);
    let mut edits = vec![(open.range(), "(".to_owned())];
    if let Some((_, range)) = closing_brace {
        edits.push((to_span(range).range(), ")".to_owned()));
    }
    Diagnostic::error(Code::S002, open, "fields must be enclosed in parentheses")
        .label("expected `(`")
        .help("RON uses `( )` for fields and `{ }` for maps with quoted keys", edits)
}

/// Converts a 1-based line and character column to a byte offset.
fn byte_offset(text: &str, position: &Position) -> usize {
    let start = match position.line {
        0 | 1 => 0,
        line => text.match_indices('\n').nth(line - 2).map_or(text.len(), |(at, _)| at + 1),
    };
    let rest = text.get(start..).unwrap_or("");
    let column = position.col.saturating_sub(1);
    start + rest.char_indices().nth(column).map_or(rest.len(), |(at, _)| at)
}
