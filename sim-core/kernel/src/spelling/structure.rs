//! The `Debug` of a user's payload, which `#[payload]` describes with a [`Structure`].

use std::any::type_name;
use std::cell::RefCell;
use std::fmt::{self, Debug, Display, Formatter, from_fn};

use super::Spelling;
use super::parts::{is_collecting_parts, note_part, replace_nesting};
use crate::summary::{MAX_EXPLAINED_CHARS, summarize_into};

/// The names of the pairs in which [`Spelling::Itemized`] prints the text of a payload, as a JSON
/// string, and its fields. An atom has a `Display` of its own.
pub const ATOM: &str = "#Atom";
/// See [`ATOM`].
pub const RECORD: &str = "#Record";

/// Maximum length of the text in such a pair, in characters.
const LABEL_CHARS_MAX: usize = 200;

/// A struct, or a variant of an enum.
pub struct Structure<'a> {
    /// The full name of the type.
    pub type_name: &'static str,
    /// The name of the struct or of the variant.
    pub name: &'static str,
    /// Whether this is a struct with one unnamed field, which prints as that field.
    pub is_newtype: bool,
    /// The fields.
    pub fields: &'a [Field<'a>],
    /// The value, if its type has a `Display` of its own.
    pub own: Option<&'a dyn Display>,
}

/// A field of a [`Structure`].
pub struct Field<'a> {
    name: Option<&'static str>,
    type_name: &'static str,
    value: &'a dyn Debug,
}

impl<'a> Field<'a> {
    /// Describes a field.
    pub fn new<T: Debug>(name: Option<&'static str>, value: &'a T) -> Field<'a> {
        Field { name, type_name: type_name::<T>(), value }
    }
}

thread_local! {
    /// The types whose own `Display` is running, each with whether that has called its `Debug`.
    static DISPLAYING: RefCell<Vec<(&'static str, bool)>> = const { RefCell::new(Vec::new()) };
}

/// A guard that removes the last entry of [`DISPLAYING`], also if that `Display` panics.
struct Displaying;

impl Drop for Displaying {
    fn drop(&mut self) {
        DISPLAYING.with_borrow_mut(Vec::pop);
    }
}

impl Structure<'_> {
    /// Formats the value in the current spelling.
    ///
    /// # Errors
    /// Fails if the formatter does.
    pub fn debug(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match Spelling::current() {
            Spelling::Stored => self.write_derived(f),
            Spelling::Itemized if is_collecting_parts() => self.note_parts(f),
            Spelling::Itemized if f.alternate() => self.write_pair(f),
            _ => self.write_line(f),
        }
    }

    /// Writes what `#[derive(Debug)]` would.
    fn write_derived(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.fields.iter().any(|field| field.name.is_none()) {
            let mut tuple = f.debug_tuple(self.name);
            for field in self.fields {
                tuple.field(field.value);
            }
            return tuple.finish();
        }
        let mut record = f.debug_struct(self.name);
        for field in self.fields {
            record.field(field.name.unwrap_or_default(), field.value);
        }
        record.finish()
    }

    fn write_line(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(text) = self.own_text() {
            return f.write_str(&text);
        }
        if let (true, [only]) = (self.is_newtype, self.fields) {
            return write!(f, "{:?}", only.value);
        }
        f.write_str(self.name)?;
        for (index, field) in self.fields.iter().enumerate() {
            f.write_str(if index == 0 { "(" } else { ", " })?;
            if let Some(name) = field.name {
                write!(f, "{name}: ")?;
            }
            write!(f, "{:?}", field.value)?;
        }
        f.write_str(if self.fields.is_empty() { "" } else { ")" })
    }

    /// Writes the fields too, because a `Display` can omit the one that has changed.
    fn write_pair(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let mut label = String::new();
        summarize_into(&mut label, &from_fn(|f| self.write_line(f)), LABEL_CHARS_MAX);
        let escaped = label.replace('\\', "\\\\").replace('"', "\\\"");
        f.debug_tuple(if self.own.is_some() { ATOM } else { RECORD })
            .field(&format_args!("\"{escaped}\""))
            .field(&from_fn(|f| self.write_derived(f)))
            .finish()
    }

    fn note_parts(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let is_nested = replace_nesting(true);
        if is_nested {
            note_part(self.type_name, &from_fn(|f| self.write_line(f)));
        }
        let result = self.fields.iter().try_for_each(|field| {
            // The number in a `JobId(u64)` has nothing to do with an equal `u64`.
            if !self.is_newtype || !is_nested {
                note_part(field.type_name, &format_args!("{:?}", field.value));
            }
            write!(f, "{:?}", field.value)
        });
        replace_nesting(is_nested);
        result
    }

    /// Returns the text of the type's own `Display`, unless that is built on this `Debug`.
    fn own_text(&self) -> Option<String> {
        let own = self.own?;
        let is_reentered = DISPLAYING.with_borrow_mut(|running| {
            let outer = running.iter_mut().find(|(name, _)| *name == self.type_name);
            let is_reentered = outer.map(|(_, calls_debug)| *calls_debug = true).is_some();
            running.extend((!is_reentered).then_some((self.type_name, false)));
            is_reentered
        });
        if is_reentered {
            return None;
        }
        let _displaying = Displaying;
        let mut text = String::new();
        summarize_into(&mut text, own, MAX_EXPLAINED_CHARS);
        DISPLAYING
            .with_borrow(|running| running.last() == Some(&(self.type_name, false)))
            .then_some(text)
    }
}

/// A value whose type may lack a `Display`, as a generic one does without further bounds.
/// `(&OwnDisplay(value)).own_display()` selects [`HasDisplay`] if it can, and else [`LacksDisplay`].
pub struct OwnDisplay<'a, T>(pub &'a T);

/// See [`OwnDisplay`].
pub trait HasDisplay<'a> {
    /// Returns the value.
    fn own_display(&self) -> Option<&'a dyn Display>;
}

impl<'a, T: Display> HasDisplay<'a> for OwnDisplay<'a, T> {
    fn own_display(&self) -> Option<&'a dyn Display> {
        Some(self.0)
    }
}

/// See [`OwnDisplay`].
pub trait LacksDisplay<'a> {
    /// Returns nothing.
    fn own_display(&self) -> Option<&'a dyn Display> {
        None
    }
}

impl<'a, T> LacksDisplay<'a> for &OwnDisplay<'a, T> {}
