//! Lazy parsing of RON values, one level at a time. Children remain source text with a span.
//!
//! The text is known to be valid, because the `ron` crate checked it or Stormglass generated it. Reparsing each level
//! with `ron` would dominate the running time of a search.

use std::ops::Range;

use super::source_span::SourceSpan;
use super::tokens::{Token, Tokens};

/// The source text of one value, without surrounding whitespace and comments.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Raw<'s> {
    pub(crate) text: &'s str,
    pub(crate) place: SourceSpan,
    pub(crate) origin: Origin,
}

/// The origin of a raw value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// RON text at the value's span.
    Written,
    /// An unquoted expression, as in `-p n=2*f`.
    Bare,
    /// A default in RON. The span is that of the struct that omits the field.
    BuiltIn,
    /// An override that removes the value (`--without`).
    LeftOut,
}

/// A value parsed one level deep.
#[derive(Debug)]
pub(crate) enum Opened<'s> {
    /// A numeric literal, not yet parsed.
    Number,
    /// A range such as `0..=3`, not yet parsed.
    Range,
    /// `true` or `false`.
    Bool(bool),
    /// A string, unquoted and unescaped.
    Text(String),
    /// `Name(a: 1)`, or `(a: 1)` with an empty name.
    Struct(&'s str, Vec<Entry<'s>>),
    /// `Name(1, 2)`, `Name`, `(1, 2)`, `()`.
    Tuple(&'s str, Vec<Raw<'s>>),
    /// `[1, 2]`
    List(Vec<Raw<'s>>),
    /// `{ "a": 1 }`
    Map(Vec<Entry<'s>>),
    /// A value that scenarios do not support, such as a character, a byte string or infinity.
    Other,
}

/// A key and its value.
#[derive(Clone, Debug)]
pub(crate) struct Entry<'s> {
    /// The key without quotes.
    pub(crate) key: String,
    /// The span of the key.
    pub(crate) key_place: SourceSpan,
    /// Whether the key has the right type: an identifier in a struct, a string in a map.
    pub(crate) sound: bool,
    pub(crate) value: Raw<'s>,
}

impl Entry<'_> {
    /// Returns the span from the key to the end of the value.
    pub(crate) fn place(&self) -> SourceSpan {
        match self.value.origin {
            Origin::Written if self.value.place.source == self.key_place.source => SourceSpan {
                end: self.value.place.end.max(self.key_place.end),
                ..self.key_place
            },
            _ => self.key_place,
        }
    }
}

impl Opened<'_> {
    /// Describes the value's type, for "found .." labels.
    pub(crate) fn describe(&self) -> &'static str {
        match self {
            Opened::Number => "a number",
            Opened::Range => "a range",
            Opened::Bool(_) => "a boolean",
            Opened::Text(_) => "a string",
            Opened::Struct("", _) => "a struct",
            Opened::Tuple("", items) if items.is_empty() => "an empty struct",
            Opened::Tuple("", _) => "a tuple",
            Opened::Struct(..) | Opened::Tuple(..) => "a name",
            Opened::List(_) => "a list",
            Opened::Map(_) => "a map",
            Opened::Other => "an unsupported value",
        }
    }
}

impl<'s> Raw<'s> {
    /// Returns the raw value for `text`, a slice of this value's text.
    fn part(self, text: &'s str) -> Raw<'s> {
        let place = match self.origin {
            Origin::BuiltIn => self.place,
            _ => {
                let start = (text.as_ptr() as usize).wrapping_sub(self.text.as_ptr() as usize);
                self.inside(start, start.wrapping_add(text.len()))
            }
        };
        Raw {
            text,
            place,
            ..self
        }
    }

    /// Returns the span of bytes `start..end` of this value's text, or the whole span if they are out of bounds.
    pub(crate) fn inside(self, start: usize, end: usize) -> SourceSpan {
        if self.origin == Origin::BuiltIn || self.text.get(start..end).is_none() {
            return self.place;
        }
        SourceSpan {
            start: self.place.start + start,
            end: self.place.start + end,
            ..self.place
        }
    }

    /// Returns the span of bytes `start..end` of this string's unquoted content.
    pub(crate) fn inside_quotes(self, content: &str, start: usize, end: usize) -> SourceSpan {
        let quote = match self.origin {
            Origin::Bare => Some(0),
            // Escapes shift the offsets, so fall back to the whole string.
            _ => self.text.find('"').map(|quote| quote + 1),
        };
        match quote {
            Some(quote) if self.text.get(quote..quote + content.len()) == Some(content) => {
                self.inside(quote + start, quote + end)
            }
            _ => self.place,
        }
    }

    /// Returns the span of the value's name or opening bracket, where missing fields are reported.
    pub(crate) fn opening(self) -> SourceSpan {
        match Tokens::of(self.text).next() {
            Some((_, range)) => self.inside(range.start, range.end),
            None => self.place,
        }
    }

    /// Parses one level. The syntax has already been checked, so anything unrecognized is [`Opened::Other`].
    pub(crate) fn open(self) -> Opened<'s> {
        if self.origin == Origin::Bare {
            return Opened::Text(self.text.to_owned());
        }
        let unquoted = self
            .text
            .strip_prefix('"')
            .and_then(|text| text.strip_suffix('"'));
        if let Some(text) = unquoted.filter(|text| !text.contains(['\\', '"'])) {
            return Opened::Text(text.to_owned());
        }
        let mut starts = Tokens::of(self.text);
        match (starts.next(), self.text.as_bytes().first()) {
            (Some((Token::Quoted, _)), _) => match ron::from_str::<String>(self.text) {
                Ok(text) if !self.text.starts_with(['\'', 'b']) => Opened::Text(text),
                _ => Opened::Other,
            },
            (Some((Token::Word, _)), Some(b'0'..=b'9' | b'+' | b'-' | b'.')) => {
                if self.text.contains("..") {
                    Opened::Range
                } else {
                    Opened::Number
                }
            }
            (Some((Token::Word, word)), _) => {
                let name = &self.text[word.clone()];
                match name {
                    "true" => Opened::Bool(true),
                    "false" => Opened::Bool(false),
                    // The `ron` crate parses this as an `Option`. Scenarios treat `None` as an ordinary name.
                    "Some" => Opened::Other,
                    _ if is_float_word(name) => Opened::Other,
                    _ if word.end == self.text.len() => Opened::Tuple(name, Vec::new()),
                    _ => self.children(name),
                }
            }
            (Some((Token::Open(_), _)), _) => self.children(""),
            _ => Opened::Other,
        }
    }

    /// Splits the bracketed content at commas, and each item at its colon.
    fn children(self, name: &'s str) -> Opened<'s> {
        let is_map = self.text.starts_with('{');
        let (mut items, mut entries) = (Vec::new(), Vec::new());
        let (mut depth, mut key, mut value) = (0_usize, None, None::<Range<usize>>);
        let part = |range: Range<usize>| self.part(&self.text[range]);
        for (token, range) in Tokens::of(self.text) {
            match (depth, token) {
                (0, _) => {}
                (1, Token::Word) if &self.text[range.clone()] == ":" => key = value.take(),
                (1, Token::Comma | Token::Close(_)) => match (key.take(), value.take()) {
                    (Some(key), Some(value)) => entries.push(part(key).entry(is_map, part(value))),
                    (_, value) => items.extend(value.map(part)),
                },
                _ => value = Some(value.map_or(range.start, |value| value.start)..range.end),
            }
            match token {
                Token::Open(_) => depth += 1,
                Token::Close(_) => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        match self.text.as_bytes().last() {
            Some(b']') => Opened::List(items),
            Some(b'}') => Opened::Map(entries),
            Some(b')') if entries.is_empty() => Opened::Tuple(name, items),
            Some(b')') => Opened::Struct(name, entries),
            _ => Opened::Other,
        }
    }

    /// Builds an entry with this value as its key.
    fn entry(self, is_of_map: bool, value: Raw<'s>) -> Entry<'s> {
        let (key, sound) = match is_of_map.then(|| self.open()) {
            Some(Opened::Text(text)) => (text, true),
            Some(_) => (self.text.to_owned(), false),
            None => (self.text.trim_start_matches("r#").to_owned(), true),
        };
        Entry {
            key,
            key_place: self.place,
            sound,
            value,
        }
    }
}

fn is_float_word(name: &str) -> bool {
    matches!(
        name,
        "inf" | "inff32" | "inff64" | "NaN" | "NaNf32" | "NaNf64"
    )
}
