//! Overrides: one mechanism for `--set`, `-p`, `--seed` and the variants of a file.
//!
//! An override is a path and a value. Overrides are applied during parsing: each child receives those whose path starts
//! with its name, and an override with an empty remaining path replaces the value.

use super::raw::{Origin, Raw};
use super::source_span::SourceSpan;

/// A path segment: a field name, map key or list index.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) name: String,
    pub(crate) place: SourceSpan,
}

/// An override whose path is relative to the current value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Set<'r> {
    pub(crate) path: &'r [Segment],
    /// The replacement value, used once the whole path has been consumed.
    pub(crate) raw: Raw<'r>,
}

impl<'r> Set<'r> {
    /// Returns the first path segment, or an empty string if none remains.
    pub(crate) fn first(&self) -> &'r str {
        self.path.first().map_or("", |segment| &segment.name)
    }

    pub(crate) fn begins_with(&self, name: &str) -> bool {
        !self.path.is_empty() && self.first() == name
    }

    /// Parses the first path segment as a list index.
    pub(crate) fn index(&self) -> Option<usize> {
        self.first().parse().ok()
    }

    /// Returns whether the path is empty, so that the override replaces the whole value.
    pub(crate) fn is_whole(&self) -> bool {
        self.path.is_empty()
    }

    /// Returns the override relative to the child, without its first segment.
    pub(crate) fn inner(&self) -> Set<'r> {
        Set {
            path: self.path.get(1..).unwrap_or(&[]),
            raw: self.raw,
        }
    }

    /// Returns the span of the first path segment.
    pub(crate) fn place(&self) -> SourceSpan {
        self.path
            .first()
            .map_or(self.raw.place, |segment| segment.place)
    }
}

/// The input for one value: its source text and the overrides of its children.
#[derive(Debug, Default)]
pub struct Node<'r> {
    pub(crate) raw: Option<Raw<'r>>,
    pub(crate) sets: Vec<Set<'r>>,
}

impl<'r> Node<'r> {
    pub(crate) fn written(raw: Raw<'r>) -> Node<'r> {
        Node {
            raw: Some(raw),
            sets: Vec::new(),
        }
    }

    pub(crate) fn is_written(&self) -> bool {
        self.raw.is_some() || !self.sets.is_empty()
    }

    /// Returns whether an override removed the value.
    pub(crate) fn is_left_out(&self) -> bool {
        self.raw.is_some_and(|raw| raw.origin == Origin::LeftOut)
    }

    /// Applies an override. Later overrides take precedence.
    pub(crate) fn apply(&mut self, set: Set<'r>) {
        if set.is_whole() {
            self.raw = Some(set.raw);
            self.sets.clear();
        } else {
            self.sets.push(set);
        }
    }
}
