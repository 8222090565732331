//! One level of a RON value at a time: each child stays text with its place.
//!
//! The text is legal: ron has checked it, or we have written it. To let ron parse each level again would take most of the time of a search.

use std::ops::Range;

use super::place::Place;
use super::tokens::{Token, Tokens};

/// The text of one value, without blanks and comments around it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Raw<'s> {
    pub(crate) text: &'s str,
    pub(crate) place: Place,
    pub(crate) origin: Origin,
}

/// Where a raw value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// RON at its place.
    Written,
    /// An expression without quotes, as in `-p n=2*f`.
    Bare,
    /// A default in RON; the place is that of whoever leaves it out.
    BuiltIn,
    /// Nowhere: it takes away what was written (`--without`).
    LeftOut,
}

/// A value, one level open.
#[derive(Debug)]
pub(crate) enum Opened<'s> {
    /// A number; its text says which.
    Number,
    /// `0..=3` and the like; its text says which.
    Range,
    /// `true` or `false`.
    Bool(bool),
    /// A text, without quotes and escapes.
    Text(String),
    /// `Name(a: 1)`, or `(a: 1)` with an empty name.
    Struct(&'s str, Vec<Entry<'s>>),
    /// `Name(1, 2)`, `Name`, `(1, 2)`, `()`.
    Tuple(&'s str, Vec<Raw<'s>>),
    /// `[1, 2]`
    List(Vec<Raw<'s>>),
    /// `{ "a": 1 }`
    Map(Vec<Entry<'s>>),
    /// A character, bytes, an infinity: nothing that a scenario has a use for.
    Other,
}

/// A key and its value.
#[derive(Clone, Debug)]
pub(crate) struct Entry<'s> {
    /// The key without quotes.
    pub(crate) key: String,
    /// Where the key is written.
    pub(crate) key_place: Place,
    /// Is the key a name or a text, as it has to be in a struct and in a map?
    pub(crate) sound: bool,
    pub(crate) value: Raw<'s>,
}

impl Entry<'_> {
    /// From the key to the end of the value.
    pub(crate) fn place(&self) -> Place {
        match self.value.origin {
            Origin::Written if self.value.place.source == self.key_place.source => Place {
                end: self.value.place.end.max(self.key_place.end),
                ..self.key_place
            },
            _ => self.key_place,
        }
    }
}

impl Opened<'_> {
    /// In words, for "this is ..".
    pub(crate) fn describe(&self) -> &'static str {
        match self {
            Opened::Number => "a number",
            Opened::Range => "a range",
            Opened::Bool(_) => "true or false",
            Opened::Text(_) => "a text",
            Opened::Struct("", _) => "a struct",
            Opened::Tuple("", items) if items.is_empty() => "an empty struct",
            Opened::Tuple("", _) => "a tuple",
            Opened::Struct(..) | Opened::Tuple(..) => "a name",
            Opened::List(_) => "a list",
            Opened::Map(_) => "a map",
            Opened::Other => "something else",
        }
    }
}

impl<'s> Raw<'s> {
    /// The part `range` of this value's text, at its place.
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

    /// The place of the bytes `start..end` of this value's text; all of it if there are no such bytes.
    pub(crate) fn inside(self, start: usize, end: usize) -> Place {
        if self.origin == Origin::BuiltIn || self.text.get(start..end).is_none() {
            return self.place;
        }
        Place {
            start: self.place.start + start,
            end: self.place.start + end,
            ..self.place
        }
    }

    /// The place of the bytes `start..end` of the text that is written here in quotes.
    pub(crate) fn inside_quotes(self, content: &str, start: usize, end: usize) -> Place {
        let quote = match self.origin {
            Origin::Bare => Some(0),
            // An escape moves what follows it: then only the whole can be shown.
            _ => self.text.find('"').map(|quote| quote + 1),
        };
        match quote {
            Some(quote) if self.text.get(quote..quote + content.len()) == Some(content) => {
                self.inside(quote + start, quote + end)
            }
            _ => self.place,
        }
    }

    /// The leading name of the value, or its opening bracket: where to say that something is missing in it.
    pub(crate) fn opening(self) -> Place {
        match Tokens::of(self.text).next() {
            Some((_, range)) => self.inside(range.start, range.end),
            None => self.place,
        }
    }

    /// Opens one level. The text has been found legal before, so that [`Opened::Other`] stands for all else.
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
                    // To ron it is an option; here `None` is a name like any other.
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

    /// Splits what stands between the brackets at its commas, and each part at its colon.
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

    /// The entry of which this is the key.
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
