//! Parses the events of a history into JSON values. Supports three formats:
//! * JSON, with one event per line or in an array.
//! * EDN, the Clojure notation that Jepsen writes:
//!   `{:process 0, :type :invoke, :f :read, :value nil}`.
//! * Jepsen log output, with one event per line.
//!
//! The crates `clojure-reader`, `edn-format` and `edn-rs` all reject `##Inf`, and overflow the stack
//! on deep nesting.

use std::iter::Peekable;
use std::str::CharIndices;

use serde_json::{Deserializer, Map, Value, json};

use super::HistoryError;

/// Parses all events and returns them with their line numbers.
pub(super) fn parse_events(text: &str) -> Result<Vec<(usize, Value)>, HistoryError> {
    let mut reader = Reader { text, chars: text.char_indices().peekable(), line: 1 };
    let mut events = Vec::new();
    // The line on which the enclosing list of events begins.
    let mut list_start_line = None;
    let has_edn_keys = text.contains(":process");
    while reader.skip_ignored(0)? {
        let line = reader.line;
        let begin = reader.offset();
        let rest = &text[begin..];
        if rest.starts_with(char::is_alphanumeric) || rest.starts_with(":nemesis") {
            events.extend(reader.parse_log_line()?.map(|event| (line, event)));
        } else if list_start_line.is_none() && rest.starts_with(['[', '(']) {
            // The events of a list are read one by one, so that each has its own line number.
            list_start_line = Some(line);
            reader.next();
        } else if list_start_line.is_some() && rest.starts_with([']', ')']) {
            list_start_line = None;
            reader.next();
        } else {
            // JSON keys are quoted, unlike EDN keywords.
            let has_string_key =
                rest.strip_prefix('{').is_some_and(|inside| inside.trim_start().starts_with('"'));
            let start = reader.chars.clone();
            let event = match has_string_key.then(|| reader.parse_json()) {
                Some(json) if json.is_ok() || !has_edn_keys => json,
                _ => reader.parse_value(0),
            };
            match event {
                Ok(event) => events.push((line, event)),
                Err(error) => {
                    let end = begin + nemesis_event_len(rest).ok_or(error)?;
                    reader.chars = start;
                    reader.line = line;
                    reader.advance_to(end);
                }
            }
        }
    }
    if let Some(line) = list_start_line {
        reader.line = line;
        return reader.error("this bracket is never closed");
    }
    Ok(events)
}

/// Returns the length of the first line up to its last brace, if that is one event of the nemesis.
/// Its value can be any printed Clojure object, which need not be EDN.
fn nemesis_event_len(text: &str) -> Option<usize> {
    let line = text.lines().next()?;
    let mut processes = line.split(":process").skip(1);
    let is_nemesis =
        processes.next()?.trim_start().starts_with(":nemesis") && processes.next().is_none();
    if !is_nemesis {
        return None;
    }
    Some(line.rfind('}')? + 1)
}

/// Parses a single EDN value.
pub(super) fn parse_value(text: &str) -> Result<Value, HistoryError> {
    let mut reader = Reader { text, chars: text.char_indices().peekable(), line: 1 };
    let value = reader.parse_value(0)?;
    if reader.skip_ignored(0)? {
        return reader.error("expected a single value");
    }
    Ok(value)
}

struct Reader<'t> {
    text: &'t str,
    chars: Peekable<CharIndices<'t>>,
    line: usize,
}

/// Maximum nesting depth of a value. Real histories are much shallower.
const DEPTH_MAX: u32 = 32;

/// Maximum size of a map key after conversion to JSON, as a multiple of the map's size in the
/// input. If a key is a map, it is stored as an escaped JSON string. Each level of such nesting
/// doubles the number of backslashes, so without a limit the key could grow exponentially.
const KEY_GROWTH_MAX: usize = 16;

impl Reader<'_> {
    fn error<T>(&self, message: &str) -> Result<T, HistoryError> {
        Err(HistoryError { line: self.line, message: message.to_owned() })
    }

    /// Returns the byte offset of the next character.
    fn offset(&mut self) -> usize {
        self.chars.peek().map_or(self.text.len(), |(offset, _)| *offset)
    }

    fn next(&mut self) -> Option<char> {
        let (_, c) = self.chars.next()?;
        self.line += usize::from(c == '\n');
        Some(c)
    }

    /// Skips whitespace, and the values that `#_` discards. Returns false at the end of the input.
    fn skip_ignored(&mut self, depth: u32) -> Result<bool, HistoryError> {
        let mut discards = 0_usize;
        loop {
            let has_more = self.skip_whitespace();
            let offset = self.offset();
            if self.text[offset..].starts_with("#_") {
                self.advance_to(offset + 2);
                discards += 1;
            } else if discards > 0 {
                self.parse_value(depth + 1)?;
                discards -= 1;
            } else {
                return Ok(has_more);
            }
        }
    }

    /// Skips whitespace, commas and comments. Returns false at the end of the input.
    fn skip_whitespace(&mut self) -> bool {
        while let Some((_, c)) = self.chars.peek().copied() {
            if c == ';' {
                while self.next().is_some_and(|c| c != '\n') {}
            } else if c.is_whitespace() || c == ',' {
                self.next();
            } else {
                return true;
            }
        }
        false
    }

    /// Parses a log line such as `INFO  jepsen.util - 0 :invoke :read nil`. Returns `None` if the
    /// line is not an event of a client.
    fn parse_log_line(&mut self) -> Result<Option<Value>, HistoryError> {
        let line = self.text[self.offset()..].lines().next().unwrap_or_default();
        let end = self.offset() + line.len();
        let kind =
            [":invoke", ":ok", ":fail", ":info"].iter().filter_map(|kind| line.find(kind)).min();
        let mut event = None;
        let process = kind.and_then(|kind| line[..kind].split_whitespace().next_back());
        let process = process.map(|name| name.trim_start_matches(':'));
        if let Some(kind) = kind
            && process != Some("nemesis")
        {
            self.advance_to(end - line.len() + kind);
            event = Some(json!({
                "process": process, "type": self.parse_value(0)?, "f": self.parse_value(0)?, "value": self.parse_value(1)?
            }));
            if self.offset() > end {
                return self.error(
                    "the previous line is incomplete; expected a process, type, function and value",
                );
            }
        }
        self.advance_to(end);
        Ok(event)
    }

    fn advance_to(&mut self, end: usize) {
        while self.offset() < end {
            self.next();
        }
    }

    fn parse_json(&mut self) -> Result<Value, HistoryError> {
        let begin = self.offset();
        let mut values = Deserializer::from_str(&self.text[begin..]).into_iter::<Value>();
        let value = match values.next() {
            Some(Ok(value)) => value,
            Some(Err(error)) => return self.error(&format!("invalid JSON: {error}")),
            None => return self.error("expected a JSON value"),
        };
        let end = begin + values.byte_offset();
        self.advance_to(end);
        Ok(value)
    }

    fn parse_value(&mut self, depth: u32) -> Result<Value, HistoryError> {
        if depth > DEPTH_MAX {
            return self.error("values are nested too deeply");
        }
        self.skip_ignored(depth)?;
        match self.chars.peek().map(|(_, c)| *c) {
            None => self.error("unexpected end of input"),
            Some('{') => self.parse_map(None, depth),
            Some('[') => Ok(Value::Array(self.parse_items(']', None, depth)?)),
            Some('(') => Ok(Value::Array(self.parse_items(')', None, depth)?)),
            Some('"') => self.parse_string(),
            Some('\\') => {
                // The first character of the name can be a delimiter, as in `\(`.
                let start = [self.next(), self.next()];
                Ok((String::from_iter(start.into_iter().flatten()) + &self.parse_word()).into())
            }
            Some('#') => {
                self.next();
                self.parse_dispatch(depth)
            }
            Some('}' | ']' | ')') => self.error("unmatched closing bracket"),
            Some(_) => {
                let word = self.parse_word();
                let without_suffix = word.trim_end_matches(['N', 'M']);
                Ok(match word.as_str() {
                    "nil" => Value::Null,
                    "true" => Value::Bool(true),
                    "false" => Value::Bool(false),
                    word => {
                        match without_suffix.trim_start_matches('+').parse::<serde_json::Number>() {
                            Ok(number) => number.into(),
                            Err(_) => Value::from(word.trim_start_matches(':')),
                        }
                    }
                })
            }
        }
    }

    /// Parses a map. `namespace` is that of `#:a{:x 1}`, which stands for `{:a/x 1}`.
    fn parse_map(&mut self, namespace: Option<&str>, depth: u32) -> Result<Value, HistoryError> {
        let start = self.offset();
        let items = self.parse_items('}', namespace, depth)?;
        let key_length_max = (self.offset() - start).saturating_mul(KEY_GROWTH_MAX);
        if items.len() % 2 != 0 {
            return self.error("this map has a key without a value");
        }
        let mut fields = Map::new();
        for pair in items.chunks(2) {
            if let [key, value] = pair {
                let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
                if key.len() > key_length_max {
                    return self.error(
                        "maps are nested too deeply as keys of other maps; use keywords or \
                                 strings as keys",
                    );
                }
                if fields.insert(key, value.clone()).is_some() {
                    return self.error("this map has a duplicate key");
                }
            }
        }
        Ok(Value::Object(fields))
    }

    /// Parses what follows a `#`: a set, a regular expression, a number such as `##Inf`, a map with a
    /// namespace, or a value with a tag.
    fn parse_dispatch(&mut self, depth: u32) -> Result<Value, HistoryError> {
        match self.chars.peek().map(|(_, next)| *next) {
            Some('{') => {
                // Sort the elements, so that their order in the input does not affect comparisons
                // of sets.
                let mut elements = self.parse_items('}', None, depth)?;
                elements.sort_by_cached_key(Value::to_string);
                return Ok(Value::Array(elements));
            }
            Some('"') => return self.parse_regular_expression(),
            _ => (),
        }
        let name = self.parse_word();
        if name.starts_with('#') {
            return Ok(format!("#{name}").into());
        }
        self.skip_ignored(depth)?;
        let is_map = self.chars.peek().is_some_and(|(_, next)| *next == '{');
        match name.strip_prefix(':') {
            Some(namespace) if is_map && namespace.starts_with(|first| first != ':') => {
                self.parse_map(Some(namespace), depth)
            }
            Some(_) => self.error("expected a namespace and a map, as in `#:a{:x 1}`"),
            // Records of different types differ. The type of an event itself does not matter, and
            // a tag such as `#ordered/map` names no record.
            None if is_map && depth > 0 && !name.contains('/') => {
                Ok(json!({ format!("#{name}"): self.parse_value(depth + 1)? }))
            }
            None if is_map => self.parse_map(None, depth),
            None => self.parse_value(depth + 1),
        }
    }

    /// Returns the text of a regular expression, whose escapes are not those of a string.
    fn parse_regular_expression(&mut self) -> Result<Value, HistoryError> {
        let begin = self.line;
        let start = self.offset();
        self.next();
        while let Some(next) = self.next() {
            match next {
                '"' => {
                    let end = self.offset();
                    return Ok(format!("#{}", &self.text[start..end]).into());
                }
                '\\' => _ = self.next(),
                _ => (),
            }
        }
        self.line = begin;
        self.error("this quote is never closed")
    }

    /// Parses the items up to `close`. With a `namespace`, they are the keys and values of a map.
    fn parse_items(
        &mut self,
        close: char,
        namespace: Option<&str>,
        depth: u32,
    ) -> Result<Vec<Value>, HistoryError> {
        let begin = self.line;
        self.next();
        let mut items = Vec::new();
        while self.skip_ignored(depth)? {
            if self.chars.peek().is_some_and(|(_, c)| *c == close) {
                self.next();
                return Ok(items);
            }
            let is_name = self.chars.peek().is_some_and(|(_, first)| !"\"#\\".contains(*first));
            let item = self.parse_value(depth + 1)?;
            items.push(match (namespace, &item) {
                (Some(namespace), Value::String(name)) if is_name && items.len() % 2 == 0 => {
                    match name.split_once('/') {
                        None => format!("{namespace}/{name}").into(),
                        Some(("_", plain)) => plain.into(),
                        Some(_) => item,
                    }
                }
                _ => item,
            });
        }
        self.line = begin;
        self.error("this bracket is never closed")
    }

    fn parse_string(&mut self) -> Result<Value, HistoryError> {
        let begin = self.line;
        // An escape can be half of a surrogate pair.
        let mut units: Vec<u16> = Vec::new();
        self.next();
        while let Some(c) = self.next() {
            match c {
                '"' => {
                    let text = String::from_utf16(&units).map(Value::from);
                    return text
                        .or_else(|_| self.error("this string has half of a surrogate pair"));
                }
                '\\' => units.push(self.parse_escape()?),
                c => units.extend_from_slice(c.encode_utf16(&mut [0; 2])),
            }
        }
        self.line = begin;
        self.error("this quote is never closed")
    }

    /// Parses the rest of an escape in a string, and returns its UTF-16 unit.
    fn parse_escape(&mut self) -> Result<u16, HistoryError> {
        let unit = match self.next() {
            Some('u') => {
                let digits = String::from_iter((0..4).filter_map(|_| self.next()));
                u16::from_str_radix(&digits, 16).ok()
            }
            Some('n') => Some(0x0a),
            Some('r') => Some(0x0d),
            Some('t') => Some(0x09),
            Some('b') => Some(0x08),
            Some('f') => Some(0x0c),
            Some('"') => Some(0x22),
            Some('\\') => Some(0x5c),
            _ => None,
        };
        unit.map_or_else(
            || self.error("invalid escape in a string; write `\\\\` for a backslash"),
            Ok,
        )
    }

    fn parse_word(&mut self) -> String {
        let mut word = String::new();
        while let Some((_, c)) = self.chars.peek().copied() {
            if c.is_whitespace() || "{}[]()\",;".contains(c) {
                break;
            }
            word.push(c);
            self.next();
        }
        word
    }
}
