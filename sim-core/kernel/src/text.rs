//! [`Text`], a string payload that can be written directly in a scenario file.
//!
//! # Examples
//!
//! ```
//! use stormglass::prelude::Text;
//!
//! let greeting = Text::from("hello");
//! assert_eq!(greeting.as_str(), "hello");
//! assert_eq!(greeting.to_string(), r#""hello""#);
//! ```

use core::fmt;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::spelling::{Spelling, note_part};

/// Returns a copy of `name` that lives as long as the process, for a mark, a metric or a message
/// kind that is known only at run time.
///
/// Each distinct name is allocated once. Names can arrive from the network, so this returns `None`
/// once they take 16 MiB.
pub fn intern(name: &str) -> Option<&'static str> {
    const BYTES_MAX: usize = 16 << 20;
    const ENTRY_BYTES: usize = 64;
    static NAMES: RwLock<(BTreeSet<&str>, usize)> = RwLock::new((BTreeSet::new(), 0));
    let known = NAMES.read().unwrap_or_else(PoisonError::into_inner).0.get(name).copied();
    known.or_else(|| {
        let (names, bytes) = &mut *NAMES.write().unwrap_or_else(PoisonError::into_inner);
        *bytes = Some(*bytes + ENTRY_BYTES + name.len()).filter(|it| *it <= BYTES_MAX)?;
        let name: &str = name.to_owned().leak();
        names.insert(name);
        Some(name)
    })
}

/// A short, immutable, reference-counted string. A multicast to a million nodes stores it only
/// once.
#[derive(Clone, Eq, PartialOrd, Ord, Hash)]
#[expect(
    clippy::derived_hash_with_manual_eq,
    reason = "the manual `eq` only adds a pointer comparison as a fast path"
)]
pub struct Text(Arc<str>);

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        note_part(core::any::type_name::<Text>(), self);
        // The padding can be megabytes long.
        if self.0.ends_with('\0') || Spelling::current() != Spelling::Stored {
            fmt::Display::fmt(self, f)
        } else {
            fmt::Debug::fmt(&self.0, f)
        }
    }
}

impl Text {
    /// Returns the payload for repetition `n` of a workload entry, counting from 0: `hello 2` for
    /// `n` = 1. A padded payload keeps its size.
    #[must_use]
    pub fn numbered(&self, n: u64) -> Text {
        Text::from(format!("{} {}", self.unpadded(), n + 1).as_str()).padded_to(self.0.len())
    }

    /// Returns the payload with NUL characters appended, so that it has at least `size` bytes.
    ///
    /// ```
    /// let large = stormglass::prelude::Text::from("hello").padded_to(6_000);
    /// assert_eq!(large.numbered(1).to_string(), r#""hello 2" (6000B)"#);
    /// ```
    #[must_use]
    pub fn padded_to(self, size: usize) -> Text {
        match size.saturating_sub(self.0.len()) {
            0 => self,
            missing => Text([&self.0, "\0".repeat(missing).as_str()].concat().into()),
        }
    }

    /// Returns the contents without the padding.
    #[must_use]
    pub fn unpadded(&self) -> &str {
        // Comparing blocks is much faster than trimming megabytes character by character.
        const BLOCK: [u8; 256] = [0; 256];
        let blocks = self.0.as_bytes().rchunks_exact(BLOCK.len()).take_while(|it| *it == BLOCK);
        self.0[..self.0.len() - blocks.count() * BLOCK.len()].trim_end_matches('\0')
    }

    /// Returns the contents as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Compares pointers before contents. This fast path helps invariants, which compare whole logs
/// after each event: most equal strings in those logs share an allocation.
impl PartialEq for Text {
    #[inline]
    fn eq(&self, other: &Text) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0 == other.0
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Text {
        Text(text.into())
    }
}

/// Returns whether `c` is safe to print unescaped. Control characters, bidirectional overrides and
/// invisible characters are not.
#[must_use]
pub fn is_printable(c: char) -> bool {
    !c.is_control()
        && !matches!(
            c,
            '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        )
}

/// Sanitizes `text` for a terminal and truncates it to about `max_bytes` bytes.
#[must_use]
pub fn sanitize(text: &str, max_bytes: usize) -> String {
    let mut out = String::new();
    for c in text.chars() {
        if out.len() >= max_bytes {
            out.push('…');
            break;
        }
        if is_printable(c) { out.push(c) } else { out.extend(c.escape_unicode()) }
    }
    out
}

/// Formats the string in double quotes. Quotes and control characters are escaped so that each
/// trace event stays on one line. The size of a padded string follows it.
impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("\"")?;
        let text = self.unpadded();
        let mut previous = ' ';
        let is_padded = text.len() < self.0.len();
        for c in text.chars() {
            match c {
                // Corruption can change a byte in the middle of the padding.
                '\0' if is_padded => f.write_str(if previous == c { "" } else { "…" })?,
                '"' | '\\' => write!(f, "\\{c}")?,
                '\n' => f.write_str("\\n")?,
                c if c.is_control() => write!(f, "\\x{:02x}", u32::from(c))?,
                c if !is_printable(c) => write!(f, "{}", c.escape_unicode())?,
                c => write!(f, "{c}")?,
            }
            previous = c;
        }
        f.write_str("\"")?;
        if is_padded { write!(f, " ({}B)", self.0.len()) } else { Ok(()) }
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Text, D::Error> {
        struct Visitor;
        impl serde::de::Visitor<'_> for Visitor {
            type Value = Text;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("text")
            }
            fn visit_str<E>(self, text: &str) -> Result<Text, E> {
                Ok(text.into())
            }
        }
        d.deserialize_str(Visitor)
    }
}

/// Returns a cell of a CSV file that a spreadsheet reads as this text, and not as a formula.
#[must_use]
#[doc(hidden)] // For the writers of tables.
pub fn to_cell(text: &str) -> Cow<'_, str> {
    if is_formula(text.trim_start_matches('\'')) { format!("'{text}").into() } else { text.into() }
}

/// Reverses [`to_cell`].
#[must_use]
#[doc(hidden)] // For the readers of tables.
pub fn from_cell(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|text| is_formula(text.trim_start_matches('\''))).unwrap_or(cell)
}

fn is_formula(text: &str) -> bool {
    let text = text.trim_start();
    match text.strip_prefix(['+', '-']) {
        Some("") => false,
        // A number with a sign, and perhaps with a unit, is harmless.
        Some(amount) => {
            let is_amount = amount.starts_with(|first: char| first.is_ascii_digit())
                && amount.chars().all(|next| next.is_ascii_alphanumeric() || next == '.');
            !is_amount && text.parse::<f64>().is_err()
        }
        None => text.starts_with(['=', '@']),
    }
}

#[cfg(test)]
mod tests {
    use super::Text;

    /// A payload must not be able to hide or reorder the surrounding trace text.
    #[test]
    fn display_escapes_control_and_bidi_characters() {
        let text = Text::from("a\"\n\u{1b}[31m\u{202e}b\u{2066}").to_string();
        assert_eq!(text, r#""a\"\n\x1b[31m\u{202e}b\u{2066}""#);
    }
}
