//! Overrides: one mechanism for `--set`, `-p`, `--seed` and the variants of a file.
//!
//! An override is a path and a value. Overrides are applied during parsing. Each field or list item
//! receives the overrides whose path starts with its name or index, with that first segment
//! removed. An override whose remaining path is empty replaces the value.

use super::raw::{Origin, RawRon};
use super::source_span::{SourceId, SourceSpan};

/// A path segment: a field name, map key or list index.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub(crate) name: String,
    pub(crate) span: SourceSpan,
}

/// An override whose path is relative to the current value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RelativeOverride<'r> {
    pub(crate) path: &'r [Segment],
    /// The replacement value, used once the whole path has been consumed.
    pub(crate) raw: RawRon<'r>,
}

impl<'r> RelativeOverride<'r> {
    /// Returns the first path segment, or an empty string if none remains.
    pub(crate) fn first_segment(&self) -> &'r str {
        self.path.first().map_or("", |segment| &segment.name)
    }

    pub(crate) fn starts_with(&self, name: &str) -> bool {
        !self.path.is_empty() && self.first_segment() == name
    }

    /// Parses the first path segment as a list index.
    pub(crate) fn index(&self) -> Option<usize> {
        self.first_segment().parse().ok()
    }

    /// Returns whether the path is empty, so that the override replaces the whole value.
    pub(crate) fn replaces_value(&self) -> bool {
        self.path.is_empty()
    }

    /// Returns this override without its first path segment, so that it applies to the child which
    /// that segment names.
    pub(crate) fn strip_first_segment(&self) -> RelativeOverride<'r> {
        RelativeOverride { path: self.path.get(1..).unwrap_or(&[]), raw: self.raw }
    }

    /// Returns the span of the first path segment.
    pub(crate) fn span(&self) -> SourceSpan {
        self.path.first().map_or(self.raw.span, |segment| segment.span)
    }
}

/// The input for one value: its source text and the overrides of its children.
#[derive(Debug, Default)]
pub struct Node<'r> {
    pub(crate) raw: Option<RawRon<'r>>,
    pub(crate) overrides: Vec<RelativeOverride<'r>>,
}

impl<'r> Node<'r> {
    pub(crate) fn from_raw(raw: RawRon<'r>) -> Node<'r> {
        Node { raw: Some(raw), overrides: Vec::new() }
    }

    pub(crate) fn is_specified(&self) -> bool {
        self.raw.is_some() || !self.overrides.is_empty()
    }

    /// Returns whether an override removed the value.
    pub(crate) fn is_removed(&self) -> bool {
        self.raw.is_some_and(|raw| raw.origin == Origin::Removed)
    }

    /// Applies an override. Later overrides take precedence.
    pub(crate) fn apply(&mut self, set: RelativeOverride<'r>) {
        if set.replaces_value() {
            self.raw = Some(set.raw);
            self.overrides.clear();
        } else {
            self.overrides.push(set);
        }
    }
}

/// Splits a path such as `faults[0].node` or `faults.0.node` into segments. It starts at byte
/// `start` of its source.
pub(crate) fn path_segments(id: SourceId, path: &str, mut start: usize) -> Vec<Segment> {
    let next_segment = |part: &str| {
        let segment = new_segment(id, part, start);
        start += part.len() + 1;
        segment
    };
    path.split(['.', '[']).map(next_segment).collect()
}

/// Creates the path segment that starts at byte `start` of `source`.
pub(crate) fn new_segment(source: SourceId, text: &str, start: usize) -> Segment {
    let end = start + text.len();
    let span = SourceSpan { source, start, end };
    let name = text.trim().trim_end_matches(']').trim().to_owned();
    Segment { name, span }
}
