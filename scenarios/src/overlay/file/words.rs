//! The words of GML and DOT: names, texts in quotes, signs.

/// A word with its line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Word {
    pub(super) text: String,
    /// It stood in quotes, and is no sign.
    pub(super) quoted: bool,
    pub(super) line: u32,
}

impl Word {
    /// Is it this sign or this name, whatever its case?
    pub(super) fn is(&self, text: &str) -> bool {
        !self.quoted && self.text.eq_ignore_ascii_case(text)
    }
}

/// Signs that are words of their own. Longer ones first.
const SIGNS: [&str; 10] = ["->", "--", "{", "}", "[", "]", "=", ";", ",", ":"];

/// The words of a text, without comments: `// ..`, `/* .. */`, and lines that begin with `#`.
pub(super) fn words(text: &str) -> Vec<Word> {
    first_words(text, usize::MAX)
}

/// Returns the first `count` of the [`words`].
pub(super) fn first_words(text: &str, count: usize) -> Vec<Word> {
    let mut all = Vec::new();
    let (mut rest, mut line) = (text, 1);
    let mut begins_line = true;
    while let Some(first) = rest.chars().next().filter(|_| all.len() < count) {
        let length = if first == '\n' {
            (line, begins_line) = (line + 1, true);
            rest = &rest[1..];
            continue;
        } else if first.is_whitespace() {
            first.len_utf8()
        } else if rest.starts_with("//") || first == '#' && begins_line {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            rest.find("*/").map_or(rest.len(), |end| end + 2)
        } else if first == '"' || first == '<' {
            let (text, length) = if first == '<' {
                html(rest)
            } else {
                quoted(rest)
            };
            let quoted = true;
            all.push(Word { text, quoted, line });
            length
        } else {
            let length = match SIGNS.into_iter().find(|sign| rest.starts_with(sign)) {
                Some(sign) => sign.len(),
                None => bare(rest),
            };
            let text = rest[..length].to_owned();
            let quoted = false;
            all.push(Word { text, quoted, line });
            length
        };
        line += u32::try_from(rest[..length].matches('\n').count()).unwrap_or(u32::MAX);
        begins_line &= first.is_whitespace();
        rest = &rest[length..];
    }
    all
}

/// A text in quotes without them, and how many bytes it takes.
fn quoted(rest: &str) -> (String, usize) {
    let mut text = String::new();
    let mut escaped = false;
    for (place, c) in rest.char_indices().skip(1) {
        match c {
            '"' if !escaped => return (text, place + 1),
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
fn html(rest: &str) -> (String, usize) {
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

/// How long a name or a number is. A minus before digits belongs to a number.
fn bare(rest: &str) -> usize {
    let ends = |(place, c): (usize, char)| {
        let tail = &rest[place..];
        let is_sign = SIGNS.into_iter().any(|sign| tail.starts_with(sign));
        (place > 0 && (c.is_whitespace() || c == '"' || is_sign)).then_some(place)
    };
    rest.char_indices().find_map(ends).unwrap_or(rest.len())
}
