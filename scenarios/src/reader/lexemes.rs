//! The lexer for expressions and assertions.

use super::rate::RATE_UNITS;
use std::ops::Range;

/// The bound up to which `f64` represents every integer exactly (2⁵³).
pub(crate) const WHOLE_MAX: f64 = 9_007_199_254_740_992.0;

/// `WHOLE_MAX` as an integer.
pub(crate) const WHOLE_LITERAL_MAX: u64 = 1 << 53;

/// An error from evaluating an expression.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ExprError {
    /// An error in this byte range, with its message.
    Wrong(Range<usize>, String),
    /// An undefined name.
    Unknown(Range<usize>, String),
    /// The expression uses an invalid parameter. The error is reported at that parameter's definition.
    Elsewhere,
}

/// Operators and punctuation, longest first.
const SIGNS: [&str; 14] = [
    "<=", ">=", "==", "!=", "<", ">", "+", "-", "*", "/", "%", "(", ")", ",",
];

/// A token of an expression or assertion.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Token<'t> {
    Number(f64),
    /// A number with a unit suffix, such as `5ms` or `10Mbit/s`.
    Measure(&'t str),
    Name(&'t str),
    Sign(&'static str),
}

/// Splits `text` into tokens with their byte ranges.
pub(crate) fn tokens(text: &str) -> Result<Vec<(Token<'_>, Range<usize>)>, ExprError> {
    let mut out = Vec::new();
    let mut at = 0;
    while let Some(first) = text[at..].chars().next() {
        let rest = &text[at..];
        let (token, length) = if first.is_whitespace() {
            at += first.len_utf8();
            continue;
        } else if first.is_ascii_digit() || first == '.' {
            let length = number_length(rest);
            let range = at..at + length;
            match rest[..length].replace('_', "").parse::<f64>() {
                Ok(number) => (
                    Token::Number(checked_literal(&rest[..length], number, range)?),
                    length,
                ),
                Err(_) => {
                    let word = name_length(rest).max(length);
                    if !rest[length..].starts_with(|c: char| c.is_alphabetic()) && length > 0 {
                        return Err(ExprError::Wrong(range, "invalid number".to_owned()));
                    }
                    let word = word.max(1);
                    (Token::Measure(&rest[..word]), word)
                }
            }
        } else if first.is_alphabetic() || first == '_' {
            let length = name_length(rest);
            (Token::Name(&rest[..length]), length)
        } else if let Some(sign) = SIGNS.into_iter().find(|sign| rest.starts_with(sign)) {
            (Token::Sign(sign), sign.len())
        } else {
            let hint = match first {
                '&' => " (write `and`)",
                '|' => " (write `or`)",
                '!' => " (write `not`)",
                '=' => " (write `==`)",
                _ => "",
            };
            let message = format!(
                "unexpected `{}`{hint}",
                super::words::shown(&first.to_string())
            );
            return Err(ExprError::Wrong(at..at + first.len_utf8(), message));
        };
        // Letters directly after a number are its unit, as in `5ms`.
        let run = unit_length(&rest[length..]);
        if matches!(token, Token::Number(_)) && run > 0 {
            let end = length + run;
            out.push((Token::Measure(&rest[..end]), at..at + end));
            at += end;
        } else {
            out.push((token, at..at + length));
            at += length;
        }
    }
    Ok(out)
}

fn name_length(rest: &str) -> usize {
    rest.find(|c: char| !(c.is_alphanumeric() || c == '_' || c == 'µ'))
        .unwrap_or(rest.len())
}

/// Returns the length of a unit: an identifier, followed by `/s` for a rate.
fn unit_length(rest: &str) -> usize {
    let length = name_length(rest);
    let with_second = length + "/s".len();
    let is_rate = |unit: &str| RATE_UNITS.iter().any(|(known, _)| *known == unit);
    match rest.get(..with_second) {
        Some(unit) if is_rate(unit) && name_length(&rest[with_second..]) == 0 => with_second,
        _ => length,
    }
}

/// Returns the length of a number with an optional fraction and exponent. In `1..3` and `1e`, the number is just `1`.
fn number_length(rest: &str) -> usize {
    let bytes = rest.as_bytes();
    let digits = |mut at: usize| {
        while matches!(bytes.get(at), Some(b'0'..=b'9' | b'_')) {
            at += 1;
        }
        at
    };
    let mut at = digits(0);
    if bytes.get(at) == Some(&b'.') {
        at = digits(at + 1);
    }
    if matches!(bytes.get(at), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(at + 1), Some(b'+' | b'-')));
        if bytes.get(at + 1 + sign).is_some_and(u8::is_ascii_digit) {
            at = digits(at + 1 + sign);
        }
    }
    at
}

fn checked_literal(text: &str, number: f64, range: Range<usize>) -> Result<f64, ExprError> {
    let whole = !text.contains(['.', 'e', 'E']);
    let inexact = whole
        && text
            .replace('_', "")
            .parse::<u64>()
            .is_ok_and(|exact| exact > WHOLE_LITERAL_MAX);
    if !number.is_finite() || inexact || (whole && number > WHOLE_MAX) {
        return Err(ExprError::Wrong(range, "number is too large".to_owned()));
    }
    Ok(number)
}

/// Returns the names that an expression uses, including functions. Empty if `text` is not an expression.
pub(crate) fn names(text: &str) -> Vec<&str> {
    let tokens = tokens(text).unwrap_or_default();
    tokens
        .into_iter()
        .filter_map(|(token, _)| {
            if let Token::Name(name) = token {
                Some(name)
            } else {
                None
            }
        })
        .collect()
}

/// Returns whether `text` contains an operator, which distinguishes an expression from a malformed amount such as
/// `5 sec`.
pub(crate) fn is_computed(text: &str) -> bool {
    let tokens = tokens(text).unwrap_or_default();
    let mut signs = tokens.iter().enumerate();
    signs.any(|(place, (token, _))| match token {
        Token::Sign("-" | "+") => place > 0,
        Token::Sign(_) => true,
        _ => false,
    })
}

/// Returns whether `text` is a file name, such as `graph.txt` or `graphs/ring-8.csv`. Expressions never have a dot
/// between names.
pub(crate) fn is_file(text: &str) -> bool {
    let fits = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '/');
    let parts = text.rsplit_once('.');
    text.chars().all(fits)
        && parts.is_some_and(|(name, ending)| is_name(ending) && !name.ends_with('.'))
}

/// Returns whether `text` is a single identifier.
pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_alphabetic() || c == '_') && name_length(text) == text.len()
}
