//! The state changes that an explanation shows.

use std::collections::BTreeMap;

/// The name of a changed field, and a description of the change.
pub(super) type Change = (String, String);

/// The changes of state in each step.
pub(super) type Changes = BTreeMap<usize, Vec<Change>>;

/// Returns the first name in the path of a field.
pub(super) fn top_field(path: &str) -> &str {
    path.split(['.', '[']).next().unwrap_or_default()
}
