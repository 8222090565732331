//! The state changes that an explanation shows.

use std::collections::BTreeMap;

/// The change of one field.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
#[display("{field} {text}")]
pub(super) struct Change {
    /// The path of the field.
    pub(super) field: String,
    pub(super) text: String,
    pub(super) extent: Extent,
}

/// The part of a field that has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    /// The value is another one.
    Value,
    /// A list has gained or lost items, which depend on each other through their order.
    Items,
    /// A set or a map has gained or lost entries.
    Entries,
}

impl Change {
    /// Returns the replacement of a value.
    pub(super) const fn new(field: String, text: String) -> Change {
        Change { field, text, extent: Extent::Value }
    }

    /// Returns the path of the field, up to its first index.
    pub(super) fn collection(&self) -> &str {
        self.field.split('[').next().unwrap_or_default()
    }
}

/// The changes of state in each step.
pub(super) type Changes = BTreeMap<usize, Vec<Change>>;

/// Returns the first name in the path of a field.
pub(super) fn top_field(path: &str) -> &str {
    path.split(['.', '[']).next().unwrap_or_default()
}
