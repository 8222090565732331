//! The edits of a list of steps that the shrinker tries.

use std::collections::BTreeSet;

use engine::sim::{InterleavingStep, StepAction};
use kernel::env::ChoiceValue;

/// Returns the pairs of positions, the later one first, except those in which the earlier step has
/// led to the message of the later one. That message would be missing anyway.
pub(super) fn independent_pairs(steps: &[InterleavingStep]) -> Vec<[usize; 2]> {
    let sender_of = |position: &usize| {
        let parent = steps[*position].sender().and(steps[*position].origin)?.parent;
        steps[..*position]
            .iter()
            .position(|step| step.origin.is_some_and(|origin| origin.event == parent))
    };
    let mut pairs = Vec::new();
    for later in 0..steps.len() {
        let causes = BTreeSet::from_iter(std::iter::successors(sender_of(&later), sender_of));
        pairs.extend((0..later).filter(|step| !causes.contains(step)).map(|step| [later, step]));
    }
    pairs
}

/// Replaces each exact jitter or duration with its minimum (option 0) or its maximum (option 1).
pub(super) fn replace_exact_choices(step: &mut InterleavingStep, option: u32) {
    for choice in step.choices.iter_mut().filter(|it| it.is_exact()) {
        *choice = ChoiceValue::Option(option);
    }
}

/// Removes the crash at `position`, and its restart.
pub(super) fn remove_crash(steps: &mut Vec<InterleavingStep>, position: usize) {
    let node = steps[position].node;
    let is_restart = |it: &InterleavingStep| it.action == StepAction::Restart && it.node == node;
    let restart = steps[position..].iter().position(is_restart).map(|it| position + it);
    // The node must not receive the messages that it missed while it was down.
    let downtime = position + 1..=restart.unwrap_or(steps.len());
    let is_step = steps[position].crash_after.take().is_some();
    let mut positions = 0..;
    steps.retain(|step| {
        let index = positions.next().unwrap_or_default();
        if index == position { is_step } else { step.node != node || !downtime.contains(&index) }
    });
}

/// Removes the duplication at `position`, and the first delivery of its message.
pub(super) fn remove_duplicate(steps: &mut Vec<InterleavingStep>, position: usize) {
    let copy = steps.remove(position);
    let is_delivery = |it: &InterleavingStep| {
        (it.sender(), it.node, &it.text) == (copy.sender(), copy.node, &copy.text)
    };
    if let Some(offset) = steps[position..].iter().position(is_delivery) {
        steps.remove(position + offset);
    }
}

/// Replaces the restart at `position` with the firing of a timer, and removes the crash.
pub(super) fn fire_instead(steps: &mut Vec<InterleavingStep>, position: usize, timer: &str) {
    let node = steps[position].node;
    let Some(crash) = steps[..position].iter().rposition(|it| it.node == node && it.crashes())
    else {
        return;
    };
    let firing = InterleavingStep {
        action: StepAction::Fire,
        text: timer.into(),
        ..steps[position].clone()
    };
    steps.insert(position + 1, firing);
    remove_crash(steps, crash);
}

/// If the step at `position` fires a timer, removes it. The step that set the timer becomes the
/// parent of its children.
pub(super) fn bypass_timer(steps: &mut Vec<InterleavingStep>, position: usize) {
    let (StepAction::Fire, Some(removed)) = (steps[position].action, steps[position].origin) else {
        return;
    };
    steps.remove(position);
    let origins = steps.iter_mut().filter_map(|it| it.origin.as_mut());
    origins.filter(|it| it.parent == removed.event).for_each(|it| it.parent = removed.parent);
}
