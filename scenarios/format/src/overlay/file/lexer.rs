//! Lexer for GML and DOT: identifiers, quoted strings and punctuation.

use std::borrow::Cow;

use super::{TopologyError, line_error, sanitize};

/// Maximum nesting depth of lists and subgraphs. It bounds the recursion of the parsers.
pub(super) const DEPTH_MAX: u32 = 64;

/// The languages, which differ in their strings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Language {
    /// A string has the escapes `\"` and `\` before a line break, or is enclosed in angle brackets.
    Dot,
    /// A string ends at the next quote.
    Gml,
}

/// A token with its line number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token<'t> {
    pub(super) text: Cow<'t, str>,
    /// Whether the token was quoted. A quoted token is never punctuation or a keyword.
    pub(super) is_quoted: bool,
    pub(super) line: u32,
}

impl Token<'_> {
    /// Returns whether the token is unquoted and equals `text`, ignoring ASCII case.
    pub(super) fn is(&self, text: &str) -> bool {
        !self.is_quoted && self.text.eq_ignore_ascii_case(text)
    }

    pub(super) fn is_punctuation(&self) -> bool {
        PUNCTUATION.iter().any(|sign| self.is(sign))
    }

    /// Returns the error for this token in the place of something else.
    pub(super) fn instead_of(&self, expected: &str) -> TopologyError {
        line_error(self.line, format!("`{}`, expected {expected}", sanitize(&self.text)))
    }
}

/// Punctuation tokens, longest first.
const PUNCTUATION: [&str; 10] = ["->", "--", "{", "}", "[", "]", "=", ";", ",", ":"];

/// The tokens of a text, without the comments `# ..`, `// ..` and `/* .. */`.
#[derive(Clone)]
pub(super) struct Lexer<'t> {
    rest: &'t str,
    language: Language,
    /// The line of the next character.
    line: u32,
    peeked: Option<Token<'t>>,
}

impl<'t> Lexer<'t> {
    pub(super) const fn new(text: &'t str, language: Language) -> Lexer<'t> {
        Lexer { rest: text, language, line: 1, peeked: None }
    }

    /// Returns the next token without consuming it, or `None` at the end.
    pub(super) fn peek(&mut self) -> Result<Option<&Token<'t>>, TopologyError> {
        if self.peeked.is_none() {
            self.peeked = self.lex()?;
        }
        Ok(self.peeked.as_ref())
    }

    /// Returns the next token. At the end, fails with the message `missing`, about the line `line`.
    pub(super) fn next_or(&mut self, line: u32, missing: &str) -> Result<Token<'t>, TopologyError> {
        self.peek()?;
        self.peeked.take().ok_or_else(|| line_error(line, missing))
    }

    /// Consumes the next token if it is this keyword or punctuation.
    pub(super) fn accept(&mut self, text: &str) -> Result<bool, TopologyError> {
        self.peek()?;
        Ok(self.peeked.take_if(|token| token.is(text)).is_some())
    }

    fn advance(&mut self, length: usize) {
        let newlines = self.rest[..length].bytes().filter(|byte| *byte == b'\n').count();
        self.line = self.line.saturating_add(u32::try_from(newlines).unwrap_or(u32::MAX));
        self.rest = &self.rest[length..];
    }

    fn lex(&mut self) -> Result<Option<Token<'t>>, TopologyError> {
        loop {
            self.advance(self.rest.len() - self.rest.trim_start().len());
            let rest = self.rest;
            let line = self.line;
            let unclosed = |what: &str| line_error(line, format!("this {what} is never closed"));
            let (text, length, is_quoted) = if rest.is_empty() {
                return Ok(None);
            } else if rest.starts_with("//") || rest.starts_with('#') {
                self.advance(rest.find('\n').unwrap_or(rest.len()));
                continue;
            } else if let Some(comment) = rest.strip_prefix("/*") {
                self.advance(comment.find("*/").ok_or_else(|| unclosed("comment"))? + 4);
                continue;
            } else if rest.starts_with('"') {
                let (text, length) =
                    quoted_string(rest, self.language).ok_or_else(|| unclosed("quote"))?;
                (text, length, true)
            } else if rest.starts_with('<') && self.language == Language::Dot {
                let length = html_length(rest).ok_or_else(|| unclosed("`<`"))?;
                (rest[1..length - 1].into(), length, true)
            } else {
                let sign = PUNCTUATION.into_iter().find(|sign| rest.starts_with(sign));
                let length = sign.map_or_else(|| word_length(rest), str::len);
                (rest[..length].into(), length, false)
            };
            self.advance(length);
            return Ok(Some(Token { text, is_quoted, line }));
        }
    }
}

/// Returns the contents of a quoted string, and its length in the input in bytes.
fn quoted_string(rest: &str, language: Language) -> Option<(Cow<'_, str>, usize)> {
    let end = rest[1..].find('"')? + 1;
    if language == Language::Gml || !rest[..end].contains('\\') {
        return Some((rest[1..end].into(), end + 1));
    }
    let mut text = String::new();
    let mut chars = rest.char_indices().skip(1);
    loop {
        match chars.next()? {
            (index, '"') => return Some((text.into(), index + 1)),
            (_, '\\') => match chars.next()?.1 {
                '"' => text.push('"'),
                '\n' => (),
                other => text.extend(['\\', other]),
            },
            (_, c) => text.push(c),
        }
    }
}

/// Returns the length of a DOT HTML string in bytes.
fn html_length(rest: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (index, c) in rest.char_indices() {
        match c {
            '<' => depth += 1,
            '>' if depth == 1 => return Some(index + 1),
            '>' => depth -= 1,
            _ => (),
        }
    }
    None
}

/// Returns the length in bytes of an unquoted identifier or number. A minus sign before digits is
/// part of the number.
fn word_length(rest: &str) -> usize {
    let ends_word = |(index, c): &(usize, char)| {
        let tail = &rest[*index..];
        let mut signs = PUNCTUATION.into_iter().chain(["\"", "#", "//", "/*"]);
        !c.is_alphanumeric() && (c.is_whitespace() || signs.any(|sign| tail.starts_with(sign)))
    };
    rest.char_indices().skip(1).find(ends_word).map_or(rest.len(), |(index, _)| index)
}
