//! Finds the message whose delay explains a failure.

use std::collections::BTreeSet;

use engine::trace::FaultNumber;

use super::select::{FailureKind, Focus};
use crate::steps::{Message, Steps};

/// Returns the step that receives the late message, if there is one. One of the faults that the
/// failure needs, whose numbers are `needed`, must have delayed it.
///
/// The message is stale if the failure follows from its receipt, and missing if it is still in
/// flight to a node on the chain of causes.
pub(super) fn late_receipt(
    steps: &Steps<'_>,
    focus: &Focus<'_>,
    needed: &BTreeSet<FaultNumber>,
) -> Option<usize> {
    let receipts = steps.all.iter().enumerate().flat_map(|(index, step)| {
        let first_receipts = step.receipts.iter().filter(|it| !it.is_duplicate);
        first_receipts.filter_map(move |it| Some((index, &steps.messages[it.message?])))
    });
    let is_delayed =
        |message: &Message<'_>| message.delayed_by.is_some_and(|it| needed.contains(&it));
    let delayed = Vec::from_iter(receipts.filter(|it| is_delayed(it.1)));
    if let [(only, _)] = delayed[..] {
        return Some(only);
    }
    let (FailureKind::Safety(last, _) | FailureKind::Late(last, _)) = focus.kind else {
        return None;
    };
    let chain = BTreeSet::from_iter(std::iter::successors(Some(last), |it| steps.all[*it].cause));
    let is_missing = |(step, message): &(usize, &Message<'_>)| {
        chain.range(message.step + 1..).any(|it| it < step && steps.all[*it].node == message.to)
    };
    let transit = |(step, message): &(usize, &Message<'_>)| {
        steps.all[*step].at.since(steps.all[message.step].at)
    };
    let related = delayed.iter().filter(|it| chain.contains(&it.0) || is_missing(it));
    related.max_by_key(|it| (focus.is_mentioned(it.1.text), transit(it))).map(|it| it.0)
}
