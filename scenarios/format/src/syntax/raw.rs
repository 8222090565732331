//! Lazy parsing of RON values, one level at a time. Children remain source text with a span.
//!
//! The text is known to be valid, because the `ron` crate checked it or Stormglass generated it.
//! Reparsing each level with `ron` would dominate the running time of a search.

use std::ops::Range;

use super::extensions::is_quantity;
use super::source_span::{SourceId, SourceSpan};
use super::tokens::{Token, Tokens};

/// The source text of one value, without surrounding whitespace and comments.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RawRon<'s> {
    pub(crate) text: &'s str,
    pub(crate) span: SourceSpan,
    pub(crate) origin: Origin,
}

/// The origin of a raw value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// RON text at the value's span.
    Source,
    /// An unquoted expression, as in `-p n=2*f`.
    Unquoted,
    /// The RON text of a default value. The span points to the struct that omits the field.
    Default,
    /// An override that removes the value (`--without`).
    Removed,
}

/// A value parsed one level deep.
#[derive(Debug)]
pub(crate) enum ShallowValue<'s> {
    /// A numeric literal, not yet parsed.
    Number,
    /// A range such as `0..=3`, not yet parsed.
    Range,
    /// `true` or `false`.
    Bool(bool),
    /// A string, unquoted and unescaped.
    Text(String),
    /// `Name(a: 1)`, or `(a: 1)` with an empty name. Positional arguments before the named ones
    /// have an empty key.
    Struct(&'s str, Vec<Entry<'s>>),
    /// `Name(1, 2)`, `Name`, `(1, 2)`, `()`.
    Tuple(&'s str, Vec<RawRon<'s>>),
    /// `[1, 2]`
    List(Vec<RawRon<'s>>),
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
    pub(crate) key_span: SourceSpan,
    /// Whether the key has the right type: an identifier in a struct, a string in a map.
    pub(crate) is_key_valid: bool,
    pub(crate) value: RawRon<'s>,
}

impl<'s> Entry<'s> {
    /// Creates the entry of an argument without a name.
    pub(crate) fn positional(value: RawRon<'s>) -> Entry<'s> {
        Entry { key: String::new(), key_span: value.span, is_key_valid: true, value }
    }

    /// Returns the span from the key to the end of the value.
    pub(crate) fn span(&self) -> SourceSpan {
        match self.value.origin {
            Origin::Source if self.value.span.source == self.key_span.source => {
                SourceSpan { end: self.value.span.end.max(self.key_span.end), ..self.key_span }
            }
            _ => self.key_span,
        }
    }
}

impl ShallowValue<'_> {
    /// Describes the value's type, for "found .." labels.
    pub(crate) fn describe(&self) -> &'static str {
        match self {
            ShallowValue::Number => "a number",
            ShallowValue::Range => "a range",
            ShallowValue::Bool(_) => "a boolean",
            ShallowValue::Text(_) => "a string",
            ShallowValue::Struct("", _) => "a struct",
            ShallowValue::Tuple("", items) if items.is_empty() => "an empty struct",
            ShallowValue::Tuple("", _) => "a tuple",
            ShallowValue::Struct(..) | ShallowValue::Tuple(..) => "a name",
            ShallowValue::List(_) => "a list",
            ShallowValue::Map(_) => "a map",
            ShallowValue::Other => "an unsupported value",
        }
    }
}

impl<'s> RawRon<'s> {
    /// Wraps a text that is in no source, so that no diagnostic can refer to it.
    pub(crate) const fn detached(text: &'s str) -> RawRon<'s> {
        let span = SourceSpan { source: SourceId(0), start: 0, end: 0 };
        RawRon { text, span, origin: Origin::Default }
    }

    /// Returns the raw value for `text`, a slice of this value's text.
    fn subvalue(self, text: &'s str) -> RawRon<'s> {
        let span = match self.origin {
            Origin::Default => self.span,
            _ => {
                let start = (text.as_ptr() as usize).wrapping_sub(self.text.as_ptr() as usize);
                self.subspan(start, start.wrapping_add(text.len()))
            }
        };
        RawRon { text, span, ..self }
    }

    /// Removes `Some(..)` around the value, and the type after a number, as in `10u64`. A scenario
    /// needs neither, but a program that writes RON can add both.
    pub(crate) fn without_rust_syntax(self) -> RawRon<'s> {
        const TYPES: [&str; 12] =
            ["u8", "u16", "u32", "u64", "u128", "i8", "i16", "i32", "i64", "i128", "f32", "f64"];
        if self.origin == Origin::Unquoted {
            return self;
        }
        if let Some(rest) = self.text.strip_prefix("Some")
            && matches!(Tokens::new(rest).next(), Some((Token::Open(b'('), _)))
            && let ShallowValue::Tuple(_, items) = self.parse_children("Some")
            && let [only] = items[..]
        {
            return only;
        }
        if !self.text.starts_with(|it: char| it.is_ascii_digit() || "+-.".contains(it)) {
            return self;
        }
        let number = TYPES.iter().find_map(|it| self.text.strip_suffix(it));
        let is_number = |it: &&str| it.replace('_', "").parse::<f64>().is_ok();
        number.filter(is_number).map_or(self, |it| self.subvalue(it))
    }

    /// Returns the span of bytes `start..end` of this value's text. If that range is out of bounds,
    /// returns the span of the whole value.
    pub(crate) fn subspan(self, start: usize, end: usize) -> SourceSpan {
        if self.origin == Origin::Default || self.text.get(start..end).is_none() {
            return self.span;
        }
        SourceSpan { start: self.span.start + start, end: self.span.start + end, ..self.span }
    }

    /// Returns the span of bytes `start..end` of this string's unquoted content.
    pub(crate) fn content_subspan(self, content: &str, start: usize, end: usize) -> SourceSpan {
        let quote = match self.origin {
            _ if self.text == content => Some(0),
            // Skip the opening quote. If the string contains escapes, the offsets do not match the
            // source, so the code below returns the span of the whole string.
            _ => self.text.find('"').map(|quote| quote + 1),
        };
        match quote {
            Some(quote) if self.text.get(quote..quote + content.len()) == Some(content) => {
                self.subspan(quote + start, quote + end)
            }
            _ => self.span,
        }
    }

    /// Returns the span of the value's name or opening bracket, where missing fields are reported.
    pub(crate) fn opening_span(self) -> SourceSpan {
        match Tokens::new(self.text).next() {
            Some((_, range)) => self.subspan(range.start, range.end),
            None => self.span,
        }
    }

    /// Parses one level. The syntax has already been checked, so anything unrecognized is
    /// [`ShallowValue::Other`].
    pub(crate) fn parse_shallow(self) -> ShallowValue<'s> {
        if self.origin == Origin::Unquoted {
            return ShallowValue::Text(self.text.to_owned());
        }
        let unquoted = self.text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
        if let Some(text) = unquoted.filter(|text| !text.contains(['\\', '"'])) {
            return ShallowValue::Text(text.to_owned());
        }
        let mut tokens = Tokens::new(self.text);
        match (tokens.next(), self.text.as_bytes().first()) {
            (Some((Token::Quoted, _)), _) => match ron::from_str::<String>(self.text) {
                Ok(text) if !self.text.starts_with(['\'', 'b']) => ShallowValue::Text(text),
                _ => ShallowValue::Other,
            },
            (Some((Token::Word, _)), _) if is_quantity(self.text) => {
                ShallowValue::Text(self.text.to_owned())
            }
            (Some((Token::Word, _)), Some(b'0'..=b'9' | b'+' | b'-' | b'.')) => {
                if self.text.contains("..") { ShallowValue::Range } else { ShallowValue::Number }
            }
            (Some((Token::Word, word)), _) => {
                let name = &self.text[word.clone()];
                match name {
                    "true" => ShallowValue::Bool(true),
                    "false" => ShallowValue::Bool(false),
                    _ if is_non_finite_float(name) => ShallowValue::Other,
                    _ if word.end == self.text.len() => ShallowValue::Tuple(name, Vec::new()),
                    _ => self.parse_children(name),
                }
            }
            (Some((Token::Open(_), _)), _) => self.parse_children(""),
            _ => ShallowValue::Other,
        }
    }

    /// Splits the bracketed content at commas, and each item at its colon.
    fn parse_children(self, name: &'s str) -> ShallowValue<'s> {
        let is_map = self.text.starts_with('{');
        let mut items = Vec::new();
        let mut entries = Vec::new();
        let mut depth = 0_usize;
        let mut key = None;
        let mut value = None::<Range<usize>>;
        let part = |range: Range<usize>| self.subvalue(&self.text[range]).without_rust_syntax();
        for (token, range) in Tokens::new(self.text) {
            match (depth, token) {
                (0, _) => {}
                (1, Token::Word) if &self.text[range.clone()] == ":" => key = value.take(),
                (1, Token::Comma | Token::Close(_)) => match (key.take(), value.take()) {
                    (Some(key), Some(value)) => {
                        entries.push(part(key).into_entry(is_map, part(value)))
                    }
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
            Some(b']') => ShallowValue::List(items),
            Some(b'}') => ShallowValue::Map(entries),
            Some(b')') if entries.is_empty() => ShallowValue::Tuple(name, items),
            Some(b')') => {
                entries.splice(..0, items.into_iter().map(Entry::positional));
                ShallowValue::Struct(name, entries)
            }
            _ => ShallowValue::Other,
        }
    }

    /// Builds an entry with this value as its key.
    fn into_entry(self, is_map_key: bool, value: RawRon<'s>) -> Entry<'s> {
        let (key, is_key_valid) = match is_map_key.then(|| self.parse_shallow()) {
            Some(ShallowValue::Text(text)) => (text, true),
            Some(_) => (self.text.to_owned(), false),
            None => (self.text.trim_start_matches("r#").to_owned(), true),
        };
        Entry { key, key_span: self.span, is_key_valid, value }
    }
}

fn is_non_finite_float(name: &str) -> bool {
    matches!(name, "inf" | "inff32" | "inff64" | "NaN" | "NaNf32" | "NaNf64")
}
