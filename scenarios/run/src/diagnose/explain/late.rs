//! Finds the message whose delay explains a failure.

use std::collections::BTreeSet;

use engine::trace::FaultNumber;
use format::Scenario;

use super::select::{FailureKind, Focus};
use crate::plan::interleaving_fault_number;
use crate::steps::{Action, Message, Steps};

/// Returns the step that receives the late message, if there is one. `needed` has the numbers of
/// the faults that the failure needs.
///
/// The message is stale if the failure follows from its receipt, and missing if it is still in
/// flight to a node on the chain of causes. Without a fault that delays it, it must have been
/// overtaken, or cause an output and have been sent in the causal past of the violation.
pub(super) fn late_receipt(
    scenario: &Scenario,
    steps: &Steps<'_>,
    focus: &Focus<'_>,
    needed: &BTreeSet<FaultNumber>,
) -> Option<usize> {
    let receipts = steps.all.iter().enumerate().flat_map(|(index, step)| {
        let first_receipts = step.receipts.iter().filter(|it| !it.is_duplicate);
        first_receipts.filter_map(move |it| Some((index, &steps.messages[it.message?])))
    });
    let receipts = Vec::from_iter(receipts);
    let sender = |message: &Message<'_>| steps.all[message.step].node;
    let transit = |(step, message): &(usize, &Message<'_>)| {
        steps.all[*step].at.since(steps.all[message.step].at)
    };
    let is_delayed =
        |message: &Message<'_>| message.delayed_by.is_some_and(|it| needed.contains(&it));
    let (FailureKind::Safety(last, _) | FailureKind::Late(last, _)) = focus.kind else {
        let delayed = receipts.iter().filter(|it| is_delayed(it.1));
        return (delayed.clone().count() == 1).then(|| delayed.map(|it| it.0).next())?;
    };
    let chain = BTreeSet::from_iter(std::iter::successors(Some(last), |it| steps.all[*it].cause));
    let is_missing = |(step, message): &(usize, &Message<'_>)| {
        chain.range(message.step + 1..).any(|it| it < step && steps.all[*it].node == message.to)
    };
    let is_interleaved = interleaving_fault_number(scenario).is_some_and(|it| needed.contains(&it));
    if matches!(focus.kind, FailureKind::Safety(..)) && needed.len() == usize::from(is_interleaved)
    {
        let trigger = receipts.iter().find(|it| it.0 == last);
        let is_overtaken = |(_, late): &&(usize, &Message<'_>)| {
            let earlier = receipts.iter().take_while(|it| it.0 < last);
            earlier
                .map(|it| it.1)
                .any(|it| (sender(it), it.to) == (sender(late), late.to) && it.step > late.step)
        };
        // Many messages may be in flight. Only one in the causal past was expected to arrive first.
        let past = causal_past(steps, last);
        let awaited = receipts.iter().filter(|it| {
            let is_awaited = it.1.to == steps.all[last].node && past.contains(&it.1.step);
            is_missing(it) && is_awaited && steps.all[it.0].has_effect(Action::Output)
        });
        let awaited = awaited.max_by_key(|it| (focus.is_mentioned(it.1.text), transit(it)));
        return trigger.filter(is_overtaken).or(awaited).map(|it| it.0);
    }
    let delayed = receipts.iter().filter(|it| is_delayed(it.1));
    let is_only_delay = delayed.clone().count() == 1;
    let related = delayed.filter(|it| is_only_delay || chain.contains(&it.0) || is_missing(it));
    related.max_by_key(|it| (focus.is_mentioned(it.1.text), transit(it))).map(|it| it.0)
}

/// Returns the steps that happen before `last` (Lamport 1978).
fn causal_past(steps: &Steps<'_>, last: usize) -> BTreeSet<usize> {
    let mut past = BTreeSet::from([last]);
    let mut nodes = BTreeSet::new();
    for (index, step) in steps.all[..=last].iter().enumerate().rev() {
        if past.contains(&index) || nodes.contains(&step.node) {
            nodes.insert(step.node);
            past.extend([index].into_iter().chain(steps.sending_step(index)));
        }
    }
    past
}
