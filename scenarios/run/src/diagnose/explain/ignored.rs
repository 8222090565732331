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

/// Returns whether a step received a message, and then did nothing at all.
pub(super) fn does_nothing(steps: &Steps<'_>, changes: &Changes, index: usize) -> bool {
    let step = &steps.all[index];
    !step.receipts.is_empty()
        && !step.is_interrupted
        && step.effects.is_empty()
        && step.timers.is_empty()
        && step.merged_inputs.is_empty()
        && changes.get(&index).is_some_and(Vec::is_empty)
}

/// Returns the first message that a node ignored while the timer of the step `firing` was armed.
/// If a message armed that timer, the node waited for the next one of that kind and sender.
pub(super) fn ignored_while_waiting(
    steps: &Steps<'_>,
    changes: &Changes,
    firing: usize,
) -> Option<usize> {
    let arming = steps.all[firing].cause?;
    let source =
        |step: usize| steps.all[step].receipts.first().map(|first| (first.kind, first.from));
    let is_own = |step: &usize| steps.all[*step].node == steps.all[firing].node;
    let ignored = (arming + 1..firing).filter(is_own);
    let ignored = ignored.filter(|step| does_nothing(steps, changes, *step));
    ignored.min_by_key(|step| source(*step) != source(arming))
}
