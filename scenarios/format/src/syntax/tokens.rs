//! A minimal RON lexer that recognizes brackets, commas, comments and strings.
//!
//! The `ron` crate validates the syntax. This lexer measures nesting depth before parsing, matches
//! brackets and finds where each value ends. Its results are accurate up to the first syntax error.

use std::ops::Range;

/// The kind of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    /// `(`, `[` or `{`.
    Open(u8),
    /// `)`, `]` or `}`.
    Close(u8),
    /// `,`
    Comma,
    /// A string or character literal.
    Quoted,
    /// An identifier, a number or any other run of characters.
    Word,
}

/// An iterator over tokens and their byte ranges. Accepts any input.
pub(crate) struct Tokens<'s> {
    text: &'s str,
    position: usize,
}

impl<'s> Tokens<'s> {
    pub(crate) fn new(text: &'s str) -> Tokens<'s> {
        Tokens { text, position: 0 }
    }

    fn peek_byte(&self, offset: usize) -> Option<u8> {
        self.text.as_bytes().get(self.position + offset).copied()
    }

    fn rest(&self) -> &'s str {
        self.text.get(self.position..).unwrap_or("")
    }

    /// Returns the length of the remaining input up to and including the first occurrence of `end`.
    /// If `end` does not occur, returns the length of all remaining input.
    fn len_through(&self, end: &str) -> usize {
        let rest = self.rest();
        rest.find(end).map_or(rest.len(), |found| found + end.len())
    }

    fn skip_whitespace_and_comments(&mut self) {
        while let Some(byte) = self.peek_byte(0) {
            match byte {
                b' ' | b'\t'..=b'\r' => self.position += 1,
                b'/' if self.peek_byte(1) == Some(b'/') => self.position += self.len_through("\n"),
                b'/' if self.peek_byte(1) == Some(b'*') => self.skip_block_comment(),
                ..0x80 => return,
                _ => match self.rest().chars().next() {
                    Some(c) if is_ron_whitespace(c) => self.position += c.len_utf8(),
                    _ => return,
                },
            }
        }
    }

    fn skip_block_comment(&mut self) {
        let mut depth = 0_usize;
        while let (Some(first), second) = (self.peek_byte(0), self.peek_byte(1)) {
            match (first, second) {
                (b'/', Some(b'*')) => (depth, self.position) = (depth + 1, self.position + 2),
                (b'*', Some(b'/')) => (depth, self.position) = (depth - 1, self.position + 2),
                _ => self.position += 1,
            }
            if depth == 0 {
                return;
            }
        }
    }

    /// Returns the length of the quoted literal at the current position, if any: `"..."`,
    /// `r#"..."#`, `b"..."` or `'.'`.
    fn quoted_literal_len(&self) -> Option<usize> {
        let rest = self.rest();
        if !matches!(rest.as_bytes(), [b'b' | b'r' | b'"' | b'\'', ..]) {
            return None;
        }
        let bare = rest.strip_prefix('b').unwrap_or(rest);
        let prefix = rest.len() - bare.len();
        if let Some(raw) = bare.strip_prefix('r') {
            let hashes = raw.len() - raw.trim_start_matches('#').len();
            if let Some(body) = raw.get(hashes..).and_then(|raw| raw.strip_prefix('"')) {
                let end = format!("\"{}", "#".repeat(hashes));
                let closed = body.find(&end).map(|found| found + end.len());
                return Some(rest.len() - body.len() + closed.unwrap_or(body.len()));
            }
            return None;
        }
        let quote = bare.chars().next().filter(|c| matches!(c, '"' | '\''))?;
        let mut escaped = false;
        for (i, c) in bare.char_indices().skip(1) {
            // `'''` is a character literal that contains a quote.
            if c == quote && !escaped && !(quote == '\'' && i == 1) {
                return Some(prefix + i + 1);
            }
            // A stray apostrophe must not consume the rest of the file.
            if quote == '\'' && i > 12 {
                return Some(prefix + 1);
            }
            escaped = c == '\\' && !escaped;
        }
        Some(rest.len())
    }
}

impl Iterator for Tokens<'_> {
    type Item = (Token, Range<usize>);

    fn next(&mut self) -> Option<(Token, Range<usize>)> {
        self.skip_whitespace_and_comments();
        let start = self.position;
        let (token, length) = match self.peek_byte(0)? {
            open @ (b'(' | b'[' | b'{') => (Token::Open(open), 1),
            close @ (b')' | b']' | b'}') => (Token::Close(close), 1),
            b',' => (Token::Comma, 1),
            b':' => (Token::Word, 1),
            b'b' | b'r' | b'"' | b'\'' => match self.quoted_literal_len() {
                Some(length) => (Token::Quoted, length),
                None => (Token::Word, word_len(self.rest())),
            },
            _ => (Token::Word, word_len(self.rest())),
        };
        self.position += length;
        Some((token, start..self.position))
    }
}

/// Returns the length of the word at the start of `rest`, which is at least one character. A word
/// ends at whitespace, a bracket, a comma, a colon, a quote or a comment.
fn word_len(rest: &str) -> usize {
    let bytes = rest.as_bytes();
    let mut end = 1;
    while end < bytes.len() {
        match bytes[end] {
            b' ' | b'\t'..=b'\r' | b',' | b':' | b'"' | b'\'' => break,
            b'(' | b'[' | b'{' | b')' | b']' | b'}' => break,
            b'/' if matches!(bytes.get(end + 1), Some(b'/' | b'*')) => break,
            // The first byte of a character outside ASCII.
            0xc0.. if rest[end..].starts_with(is_ron_whitespace) => break,
            _ => end += 1,
        }
    }
    end
}

/// Returns whether `c` is RON whitespace.
fn is_ron_whitespace(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{200e}' | '\u{200f}')
}

/// Returns the range of `text` without leading and trailing whitespace and comments. The range may
/// be empty.
pub(crate) fn trimmed_range(text: &str) -> Range<usize> {
    let mut tokens = Tokens::new(text).map(|(_, range)| range);
    match tokens.next() {
        Some(first) => first.start..tokens.last().map_or(first.end, |last| last.end),
        None => 0..0,
    }
}

/// An error in bracket nesting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BracketError {
    /// The nesting depth exceeds the limit.
    TooDeep(Range<usize>),
    /// An opening bracket has no closing bracket.
    Unclosed(Range<usize>),
    /// The opening and closing brackets are of different kinds.
    Mismatched(Range<usize>, Range<usize>),
    /// A closing bracket has no opening bracket.
    Unopened(Range<usize>),
}

/// Checks that brackets are balanced and within the depth limit.
pub(crate) fn check_brackets(text: &str, limit: usize) -> Result<(), BracketError> {
    let mut open: Vec<(u8, Range<usize>)> = Vec::new();
    let mut result = Ok(());
    for (token, range) in Tokens::new(text) {
        match token {
            Token::Open(_) if open.len() >= limit => return Err(BracketError::TooDeep(range)),
            Token::Open(bracket) => open.push((bracket, range)),
            Token::Close(bracket) if result.is_ok() => match open.pop() {
                None => result = Err(BracketError::Unopened(range)),
                Some((opening, at)) if closing_bracket(opening) != bracket => {
                    result = Err(BracketError::Mismatched(at, range))
                }
                Some(_) => {}
            },
            _ => {}
        }
    }
    result?;
    match open.pop() {
        Some((_, range)) => Err(BracketError::Unclosed(range)),
        None => Ok(()),
    }
}

/// Returns the closing bracket for `open`.
pub(crate) fn closing_bracket(open: u8) -> u8 {
    match open {
        b'(' => b')',
        b'[' => b']',
        _ => b'}',
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lexemes(text: &str) -> Vec<&str> {
        Tokens::new(text).map(|(_, range)| &text[range]).collect()
    }

    #[test]
    fn ignores_brackets_in_comments_and_strings() {
        assert_eq!(
            lexemes("a(/* ( /* ] */ */ \"(\\\")\" // )\n b:1)"),
            ["a", "(", "\"(\\\")\"", "b", ":", "1", ")"]
        );
        assert_eq!(
            lexemes("r#\"(\"(\"# '(' b'\\'' r#raw"),
            ["r#\"(\"(\"#", "'('", "b'\\''", "r#raw"]
        );
        assert_eq!(lexemes("/* never closed ("), [""; 0]);
        assert_eq!(lexemes("\"never closed ("), ["\"never closed ("]);
    }

    #[test]
    fn trims_only_surrounding_comments() {
        let text = " /* a */ Foo(1 // b\n) // c";
        assert_eq!(&text[trimmed_range(text)], "Foo(1 // b\n)");
        assert_eq!(trimmed_range(" // nothing"), 0..0);
    }

    #[test]
    fn locates_bracket_errors() {
        assert_eq!(check_brackets("([{}])", 3), Ok(()));
        assert_eq!(check_brackets("([{}])", 2), Err(BracketError::TooDeep(2..3)));
        assert_eq!(check_brackets("([)", 9), Err(BracketError::Mismatched(1..2, 2..3)));
        assert_eq!(check_brackets("((", 9), Err(BracketError::Unclosed(1..2)));
        assert_eq!(check_brackets("())", 9), Err(BracketError::Unopened(2..3)));
    }
}
