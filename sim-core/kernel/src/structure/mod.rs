//! The `Debug` of a user's payload, which `#[payload]` describes with a [`Structure`].

mod parts;

use std::any::type_name;
use std::cell::RefCell;
use std::fmt::{self, Debug, Display, Formatter, from_fn};

use crate::spelling::{Spelling, is_collecting_parts, note_part, replace_nesting};
use crate::summary::{MAX_WHOLE_CHARS, summarize_into};

pub use parts::parts;

/// The names of the pairs in which [`Spelling::Itemized`] prints the text of a payload, as a JSON
/// string, and its fields. An atom has a `Display` of its own.
pub const ATOM: &str = "#Atom";
/// See [`ATOM`].
pub const RECORD: &str = "#Record";

/// Maximum length of the text in such a pair, in characters.
const LABEL_CHARS_MAX: usize = 200;
/// The nesting beyond which a payload prints its fields.
const DEPTH_MAX: usize = 32;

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

/// A value that is being formatted.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Enclosing {
    /// A state, or a payload that prints its fields.
    Fields,
    /// A payload whose own `Display` is running, with its address and whether that has called its
    /// `Debug`.
    Display(&'static str, usize, bool),
}

thread_local! {
    /// The values around the current one, the outermost first.
    static ENCLOSING: RefCell<Vec<Enclosing>> = const { RefCell::new(Vec::new()) };
}

/// A guard that removes the last entry of [`ENCLOSING`], also if a user's `Display` panics.
struct Entered;

impl Entered {
    fn new(value: Enclosing) -> Entered {
        ENCLOSING.with_borrow_mut(|values| values.push(value));
        Entered
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        ENCLOSING.with_borrow_mut(Vec::pop);
    }
}

/// Calls `format`, all of whose payloads are parts of a larger value, such as a state.
pub fn as_nested<R>(format: impl FnOnce() -> R) -> R {
    let _entered = Entered::new(Enclosing::Fields);
    format()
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
        let _entered = Entered::new(Enclosing::Fields);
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
        let _entered = Entered::new(Enclosing::Fields);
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

    /// Returns the text of the type's own `Display`, unless that is already running.
    fn own_text(&self) -> Option<String> {
        let own = self.own?;
        let address = std::ptr::from_ref(own).addr();
        let running = |calls_debug: bool| Enclosing::Display(self.type_name, address, calls_debug);
        let depth = ENCLOSING.with_borrow_mut(|values| {
            let is_same = |value: &&mut Enclosing| [running(false), running(true)].contains(value);
            match values.iter_mut().find(is_same) {
                Some(outer) => {
                    *outer = running(true);
                    None
                }
                None => Some(values.len()),
            }
        });
        // A `Display` that calls the `Debug` of a copy would never end.
        let depth = depth.filter(|depth| *depth < DEPTH_MAX)?;
        let _entered = Entered::new(running(false));
        let mut text = String::new();
        summarize_into(&mut text, own, MAX_WHOLE_CHARS);
        // Such a call of the outermost value comes from its `Display`, which adds the rest itself.
        let is_called_by_display =
            depth == 0 && ENCLOSING.with_borrow(|values| values.last() == Some(&running(true)));
        let is_ambiguous = Spelling::current() == Spelling::Numbered
            && self.is_newtype
            && (text.starts_with('"') || text.parse::<i128>().is_ok());
        (!is_called_by_display && !is_ambiguous).then_some(text)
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
