//! Lexer for GML and DOT: identifiers, quoted strings and punctuation.

/// A token with its line number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) text: String,
    /// Whether the token was quoted. A quoted token is never punctuation or a keyword.
    pub(super) is_quoted: bool,
    pub(super) line: u32,
}

impl Token {
    /// Returns whether the token is unquoted and equals `text`, ignoring ASCII case.
    pub(super) fn is(&self, text: &str) -> bool {
        !self.is_quoted && self.text.eq_ignore_ascii_case(text)
    }
}

/// Punctuation tokens, longest first.
const PUNCTUATION: [&str; 10] = ["->", "--", "{", "}", "[", "]", "=", ";", ",", ":"];

/// Splits `text` into tokens. Skips `// ..` and `/* .. */` comments, and lines that start with `#`.
pub(super) fn tokenize(text: &str) -> Vec<Token> {
    first_tokens(text, usize::MAX)
}

/// Returns the first `count` tokens of `text`.
pub(super) fn first_tokens(text: &str, count: usize) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut rest = text;
    let mut line = 1;
    let mut begins_line = true;
    while let Some(first) = rest.chars().next()
        && tokens.len() < count
    {
        let length = if first == '\n' {
            line += 1;
            begins_line = true;
            rest = &rest[1..];
            continue;
        } else if first.is_whitespace() {
            first.len_utf8()
        } else if rest.starts_with("//") || first == '#' && begins_line {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").map_or(rest.len(), |end| end + 2)
        } else if first == '"' || first == '<' {
            let (text, length) =
                if first == '<' { lex_html_string(rest) } else { lex_quoted_string(rest) };
            tokens.push(Token { text, is_quoted: true, line });
            length
        } else {
            let length = match PUNCTUATION.into_iter().find(|sign| rest.starts_with(sign)) {
                Some(sign) => sign.len(),
                None => unquoted_length(rest),
            };
            let text = rest[..length].to_owned();
            tokens.push(Token { text, is_quoted: false, line });
            length
        };
        line += u32::try_from(rest[..length].matches('\n').count()).unwrap_or(u32::MAX);
        begins_line &= first.is_whitespace();
        rest = &rest[length..];
    }
    tokens
}

/// Returns the unescaped contents of a quoted string, and its length in the input in bytes.
fn lex_quoted_string(rest: &str) -> (String, usize) {
    let mut text = String::new();
    let mut escaped = false;
    for (index, c) in rest.char_indices().skip(1) {
        match c {
            '"' if !escaped => return (text, index + 1),
            '\\' if !escaped => escaped = true,
            c => {
                text.push(c);
                escaped = false;
            }
        }
    }
    (text, rest.len())
}

/// Returns a DOT HTML string without its outer angle brackets, and its length in bytes.
fn lex_html_string(rest: &str) -> (String, usize) {
    let mut depth = 0_usize;
    for (index, c) in rest.char_indices() {
        match c {
            '<' => depth += 1,
            '>' if depth == 1 => return (rest[1..index].to_owned(), index + 1),
            '>' => depth -= 1,
            _ => (),
        }
    }
    (rest[1..].to_owned(), rest.len())
}

/// Returns the length in bytes of an unquoted identifier or number. A minus sign before digits is
/// part of the number.
fn unquoted_length(rest: &str) -> usize {
    let token_end = |(index, c): (usize, char)| {
        let tail = &rest[index..];
        let is_punctuation = PUNCTUATION.into_iter().any(|sign| tail.starts_with(sign));
        (index > 0 && (c.is_whitespace() || c == '"' || is_punctuation)).then_some(index)
    };
    rest.char_indices().find_map(token_end).unwrap_or(rest.len())
}
