//! Finds the steps that may wrongly have changed nothing.
//!
//! The other rules follow changes of state, so they miss a message that a node should have stored.

use std::collections::BTreeSet;

use kernel::id::NodeId;

use super::change::Changes;
use crate::steps::{Action, Steps};

/// Returns the last steps of `node` before the step `end` that received a new message and changed
/// nothing: one whose kind of message otherwise leaves a write or a change of state, and one whose
/// kind never does.
pub(super) fn ignored_receipts(
    steps: &Steps<'_>,
    changes: &Changes,
    (node, end): (NodeId, usize),
) -> Vec<usize> {
    let has_changed = |index: usize| {
        changes.get(&index).is_some_and(|it| !it.is_empty())
            || steps.all[index].has_effect(Action::Write)
    };
    let mut changing_kinds = BTreeSet::new();
    let mut known_texts = BTreeSet::new();
    let mut ignored = Vec::new();
    for (index, step) in steps.all[..end].iter().enumerate() {
        let Some(receipt) = step.receipts.first() else { continue };
        let is_news = step.node == node && known_texts.insert(receipt.text);
        if has_changed(index) {
            changing_kinds.insert(receipt.kind);
        } else if is_news && changes.contains_key(&index) && !step.has_effect(Action::Output) {
            ignored.push((index, receipt.kind));
        }
    }
    let last = |is_unusual: bool| {
        let mut latest_first = ignored.iter().rev();
        latest_first.find(|(_, kind)| changing_kinds.contains(kind) == is_unusual).map(|it| it.0)
    };
    [true, false].into_iter().filter_map(last).collect()
}
