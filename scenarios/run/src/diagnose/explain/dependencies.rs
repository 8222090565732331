//! Finds the steps that are only about other keys than those of the violation.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;

use super::change::Changes;
use super::keys::{Keys, Topic};
use crate::steps::Steps;

/// Returns the `candidates` that are about other keys, and on whose message, timer or latest change
/// of state no remaining one depends. Those that `is_required` accepts remain.
pub(super) fn unrelated_steps(
    steps: &Steps<'_>,
    keys: &Keys<'_>,
    changes: &Changes,
    candidates: &[usize],
    is_required: &dyn Fn(usize) -> bool,
) -> BTreeSet<usize> {
    let is_unrelated = |step: &usize| {
        changes.contains_key(step)
            && !is_required(*step)
            && keys.topic_of_step(steps, *step) == Topic::OtherKeys
    };
    let (unrelated, mut kept): (Vec<_>, Vec<_>) =
        candidates.iter().copied().partition(is_unrelated);
    let mut unrelated = BTreeSet::from_iter(unrelated);
    if unrelated.is_empty() {
        return unrelated;
    }
    let writers = latest_writers(steps, keys, changes);
    while let Some(index) = kept.pop() {
        let step = &steps.all[index];
        let messages = step.receipts.iter().filter_map(|receipt| receipt.message);
        let senders = messages.map(|message| steps.messages[message].step);
        let state = writers.get(&index).into_iter().flatten().copied();
        let dependencies = step.cause.into_iter().chain(senders).chain(state);
        kept.extend(dependencies.filter(|dependency| unrelated.remove(dependency)));
    }
    unrelated
}

/// Returns whether a step has changed only the entries of other keys.
pub(super) fn changes_only_other_keys(
    steps: &Steps<'_>,
    keys: &Keys<'_>,
    changes: &Changes,
    step: usize,
) -> bool {
    let changed = changes.get(&step).filter(|changed| !changed.is_empty());
    changed.is_some_and(|all| all.iter().all(|change| keys.is_about_others(change, steps, step)))
        && keys.topic_of_step(steps, step) == Topic::OtherKeys
}

/// Returns, for each step whose changes are known, the steps that last changed a field of its node.
/// The entry of another key in a collection does not count as a field.
fn latest_writers(
    steps: &Steps<'_>,
    keys: &Keys<'_>,
    changes: &Changes,
) -> BTreeMap<usize, BTreeSet<usize>> {
    let mut fields: BTreeMap<NodeId, BTreeMap<&str, usize>> = BTreeMap::new();
    let mut writers = BTreeMap::new();
    for (&step, changed) in changes {
        let own = fields.entry(steps.all[step].node).or_default();
        writers.insert(step, own.values().copied().collect());
        let fields = changed.iter().filter(|change| !keys.is_about_others(change, steps, step));
        own.extend(fields.map(|change| (change.field.as_str(), step)));
    }
    writers
}
