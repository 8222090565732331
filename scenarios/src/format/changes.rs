//! A saved failure as a set of changes to the scenario that was searched.
//!
//! The saved file is a complete scenario, so it always reproduces the failure. Its field `replaces` lists the fields
//! that the search and the shrinker changed, with checksums of their original values. A later search applies only those
//! changes to the current scenario, and skips each field that the user has edited since. For example, a failure that
//! replaced `faults` and `links` is rerun with its own faults and with the user's new `links`.

use std::collections::BTreeMap;

use super::Scenario;
use crate::syntax::fields::Fields;
use crate::syntax::file::FileReference;
use crate::syntax::forms::{Map, list};
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::integer;

/// The checksums of the original value of each changed field, by path. A list has one checksum per item.
pub(crate) type ReplacedFields = BTreeMap<String, Vec<u32>>;

/// The fields that select one run. They always come from the saved failure.
const RUN_FIELDS: [&str; 2] = ["seed", "interleaving"];
/// The fields that do not affect the run of a resolved scenario.
const IGNORED_FIELDS: [&str; 4] = ["name", "about", "params", "trace"];
/// The fields that a file without `replaces` is assumed to change.
const ENVIRONMENT_FIELDS: [&str; 8] = [
    "nodes", "names", "network", "timing", "workload", "faults", "expect", "stop",
];

pub(super) fn parse_replaced_fields(f: &mut Fields<'_>) -> Option<ReplacedFields> {
    let doc = "Written by `stormglass check`: the fields that a saved failure changed, with checksums of their original values";
    let entries = f.optional("replaces", Map(list(integer(0..=u32::MAX))), doc)?;
    Some(
        entries
            .into_iter()
            .map(|(path, _, it)| (path, it))
            .collect(),
    )
}

impl Scenario {
    /// Returns the value of `replaces` for this scenario, which was derived from `base`.
    pub(crate) fn changes_from(&self, base: &Scenario) -> RonValue {
        let mut changes = Vec::new();
        for_each_difference(&mut base.tree(), &self.tree(), "", &mut |path, original| {
            if !RUN_FIELDS.contains(&path) {
                let sums = checksums(original)
                    .into_iter()
                    .map(|it| RonValue::Leaf(it.to_string()));
                changes.push((path.to_owned(), RonValue::List(sums.collect())));
            }
            false
        });
        RonValue::Map(changes)
    }

    /// Returns `current` with the changes of this saved failure.
    pub(crate) fn applied_to(&self, current: &Scenario) -> RonValue {
        let (mut tree, saved) = (current.tree(), self.tree());
        let Some(replaces) = &self.replaces else {
            for name in RUN_FIELDS.into_iter().chain(ENVIRONMENT_FIELDS) {
                copy_field(&mut tree, &saved, name);
            }
            return tree;
        };
        for_each_difference(&mut tree, &saved, "", &mut |path, value| {
            let sums = checksums(value);
            // An added item does not make the failure obsolete, but a changed or removed one can be the fix.
            let is_unedited = |original: &Vec<u32>| original.iter().all(|it| sums.contains(it));
            RUN_FIELDS.contains(&path) || replaces.get(path).is_some_and(is_unedited)
        });
        tree
    }
}

/// Calls `visit` with the path and the value in `tree` of each field that differs in `other`. Copies the field from
/// `other` if `visit` returns true. Returns false if the two values are not structs of the same kind.
fn for_each_difference(
    tree: &mut RonValue,
    other: &RonValue,
    prefix: &str,
    visit: &mut dyn FnMut(&str, Option<&RonValue>) -> bool,
) -> bool {
    let mut names: Vec<&'static str> = match (tree.resolved(), other.resolved()) {
        (RonValue::Struct(a, left), RonValue::Struct(b, right)) if a == b || prefix.is_empty() => {
            left.iter().chain(right).map(|(name, _)| *name).collect()
        }
        _ => return false,
    };
    names.sort();
    names.dedup();
    for name in names {
        let path = format!("{prefix}{name}");
        if IGNORED_FIELDS.contains(&&*path)
            || tree.field(name).map(canonical) == other.field(name).map(canonical)
        {
            continue;
        }
        let both = tree.field_mut(name).zip(other.field(name));
        let is_nested =
            both.is_some_and(|(a, b)| for_each_difference(a, b, &format!("{path}."), visit));
        if !is_nested && visit(&path, tree.field(name)) {
            copy_field(tree, other, name);
        }
    }
    true
}

fn copy_field(tree: &mut RonValue, from: &RonValue, name: &'static str) {
    match from.field(name) {
        Some(value) => tree.set(name, value.clone()),
        None => tree.remove(name),
    }
}

fn canonical(value: &RonValue) -> String {
    value.map_file_names(&FileReference::content_hash).to_line()
}

/// An omitted field has the checksum 0, so that stating its default counts as an edit.
fn checksums(value: Option<&RonValue>) -> Vec<u32> {
    let checksum = |value| crc32fast::hash(canonical(value).as_bytes());
    match value {
        Some(list) if matches!(list.resolved(), RonValue::List(_)) => {
            list.children().map(checksum).collect()
        }
        Some(value) if !value.is_default() => vec![checksum(value)],
        _ => vec![0],
    }
}
