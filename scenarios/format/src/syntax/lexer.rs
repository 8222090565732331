//! The lexer for expressions and assertions.

use std::ops::Range;

use super::rate::bits_per_unit;

/// The bound up to which `f64` represents every integer exactly (2⁵³).
pub(crate) const EXACT_INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

/// `EXACT_INTEGER_MAX` as an integer.
pub(crate) const INTEGER_LITERAL_MAX: u64 = 1 << 53;

/// An error from evaluating an expression.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ExprError {
    /// An error in this byte range, with its message.
    Invalid(Range<usize>, String),
    /// An undefined name.
    UnknownName(Range<usize>, String),
    /// The expression uses an invalid parameter. The error is reported at that parameter's
    /// definition.
    AlreadyReported,
}

/// Operators and punctuation, longest first.
const SYMBOLS: [&str; 15] =
    ["<=", ">=", "==", "!=", "<", ">", "+", "-", "*", "/", "%", "^", "(", ")", ","];

/// The symbols of the formulas that charts and tables print.
const TYPESET: [(char, &[Token<'_>]); 4] = [
    ('·', &[Token::Symbol("*")]),
    ('−', &[Token::Symbol("-")]),
    ('²', &[Token::Symbol("^"), Token::Number(2.0)]),
    ('³', &[Token::Symbol("^"), Token::Number(3.0)]),
];

/// A token of an expression or assertion.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Token<'t> {
    Number(f64),
    /// A number with a unit suffix, such as `5ms` or `10Mbit/s`.
    Quantity(&'t str),
    Name(&'t str),
    Symbol(&'static str),
}

/// Splits `text` into tokens with their byte ranges.
pub(crate) fn tokenize(text: &str) -> Result<Vec<(Token<'_>, Range<usize>)>, ExprError> {
    let mut result = Vec::new();
    let mut offset = 0;
    while let Some(first) = text[offset..].chars().next() {
        let rest = &text[offset..];
        let (token, length) = if first.is_whitespace() {
            offset += first.len_utf8();
            continue;
        } else if first.is_ascii_digit() || first == '.' {
            let length = number_length(rest);
            let range = offset..offset + length;
            match rest[..length].replace('_', "").parse::<f64>() {
                Ok(number) => {
                    (Token::Number(checked_literal(&rest[..length], number, range)?), length)
                }
                Err(_) => {
                    let word = name_length(rest).max(length);
                    if !rest[length..].starts_with(|c: char| c.is_alphabetic()) && length > 0 {
                        return Err(ExprError::Invalid(range, "invalid number".to_owned()));
                    }
                    let word = word.max(1);
                    (Token::Quantity(&rest[..word]), word)
                }
            }
        } else if let Some(&(_, tokens)) = TYPESET.iter().find(|it| it.0 == first) {
            result.extend(tokens.iter().map(|it| (*it, offset..offset + first.len_utf8())));
            offset += first.len_utf8();
            continue;
        } else if first.is_alphabetic() || first == '_' {
            let length = name_length(rest);
            (Token::Name(&rest[..length]), length)
        } else if let Some(sign) = SYMBOLS.into_iter().find(|sign| rest.starts_with(sign)) {
            (Token::Symbol(sign), sign.len())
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
                super::message_text::sanitize_input(&first.to_string())
            );
            return Err(ExprError::Invalid(offset..offset + first.len_utf8(), message));
        };
        // Letters directly after a number are its unit, as in `5ms`.
        let suffix_length = unit_length(&rest[length..]);
        if matches!(token, Token::Number(_)) && suffix_length > 0 {
            let end = length + suffix_length;
            result.push((Token::Quantity(&rest[..end]), offset..offset + end));
            offset += end;
        } else if let Some(fraction) = percentage(&rest[..length], &rest[length..])
            && matches!(token, Token::Number(_))
        {
            result.push((Token::Number(fraction), offset..offset + length + 1));
            offset += length + 1;
        } else {
            result.push((token, offset..offset + length));
            offset += length;
        }
    }
    Ok(result)
}

/// Returns the fraction that `number` stands for if `rest` starts with a percent sign. Before an
/// operand, that sign is the remainder.
fn percentage(number: &str, rest: &str) -> Option<f64> {
    let next = rest.strip_prefix('%')?.trim_start();
    let is_operand =
        next.starts_with(|it: char| it.is_alphanumeric() || matches!(it, '(' | '.' | '_'));
    let is_keyword = matches!(&next[..name_length(next)], "and" | "or" | "where");
    // A division could differ from the decimal fraction in its last digit.
    if is_operand && !is_keyword {
        return None;
    }
    format!("{}e-2", number.replace('_', "")).parse().ok()
}

fn name_length(rest: &str) -> usize {
    rest.find(|c: char| !(c.is_alphabetic() || c.is_ascii_digit() || c == '_'))
        .unwrap_or(rest.len())
}

/// Returns the length of a unit: an identifier, followed by `/s` for a rate.
fn unit_length(rest: &str) -> usize {
    let length = name_length(rest);
    let rate_length = length + "/s".len();
    match rest.get(..rate_length) {
        Some(unit) if bits_per_unit(unit).is_some() && name_length(&rest[rate_length..]) == 0 => {
            rate_length
        }
        _ => length,
    }
}

/// Returns the length of the number at the start of `rest`, including its optional fraction and
/// exponent. An `e` without digits, as in `1e`, is not part of the number.
fn number_length(rest: &str) -> usize {
    let bytes = rest.as_bytes();
    let digits = |mut offset: usize| {
        while matches!(bytes.get(offset), Some(b'0'..=b'9' | b'_')) {
            offset += 1;
        }
        offset
    };
    let mut offset = digits(0);
    if bytes.get(offset) == Some(&b'.') {
        offset = digits(offset + 1);
    }
    if matches!(bytes.get(offset), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(offset + 1), Some(b'+' | b'-')));
        if bytes.get(offset + 1 + sign).is_some_and(u8::is_ascii_digit) {
            offset = digits(offset + 1 + sign);
        }
    }
    offset
}

fn checked_literal(text: &str, number: f64, range: Range<usize>) -> Result<f64, ExprError> {
    let is_integer = !text.contains(['.', 'e', 'E']);
    let inexact = is_integer
        && text.replace('_', "").parse::<u64>().is_ok_and(|exact| exact > INTEGER_LITERAL_MAX);
    if !number.is_finite() || inexact || (is_integer && number > EXACT_INTEGER_MAX) {
        return Err(ExprError::Invalid(range, "number is too large".to_owned()));
    }
    Ok(number)
}

/// Returns the names that an expression uses, including functions. Empty if `text` is not an
/// expression.
pub(crate) fn referenced_names(text: &str) -> Vec<&str> {
    let tokens = tokenize(text).unwrap_or_default();
    tokens
        .into_iter()
        .filter_map(|(token, _)| if let Token::Name(name) = token { Some(name) } else { None })
        .collect()
}

/// Returns whether `text` contains an operator, which distinguishes an expression from a malformed
/// amount such as `5 sec`.
pub(crate) fn has_operator(text: &str) -> bool {
    let tokens = tokenize(text).unwrap_or_default();
    let mut signs = tokens.iter().enumerate();
    signs.any(|(index, (token, _))| match token {
        Token::Symbol("-" | "+") => index > 0,
        Token::Symbol(_) => true,
        _ => false,
    })
}

/// Returns whether `text` is a file name, such as `graph.txt` or `graphs/ring-8.csv`. A file name
/// cannot be confused with an expression, because expressions never have a dot between names.
pub(crate) fn is_file_name(text: &str) -> bool {
    let is_path_char = |c: char| c.is_alphanumeric() || "_-./\\: ()&',".contains(c);
    let parts = text.rsplit_once('.');
    text.chars().all(is_path_char)
        && parts.is_some_and(|(name, extension)| is_identifier(extension) && !name.ends_with('.'))
}

/// Returns whether `text` is a single identifier.
pub(crate) fn is_identifier(text: &str) -> bool {
    text.starts_with(|c: char| c.is_alphabetic() || c == '_') && name_length(text) == text.len()
}
