//! Ranks the steps of a run whose rows do not all fit on a page.
//!
//! The defect is on some path through the code, so one step of each path tells more than several of
//! one. The latest is the likeliest to have taken its path wrongly.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::TraceEventKind as Kind;

use super::change::{Changes, top_field};
use super::keys::Topic;
use super::select::{FailureKind, Focus};
use crate::steps::{Action, Steps};

/// The number of steps on one path beyond which further ones tell nothing.
const OCCURRENCES_MAX: usize = 3;

/// The reason to show a step, from the strongest to the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// It has canceled a timer that a stuck node lacks, or was the last firing of one with the key.
    LastOfTimer,
    /// It outputs the key, is the last to act on it by its path, or is the first to act after a
    /// restart.
    TurningPoint,
    /// It has produced the state on which the failing step acted, or was ignored.
    Source,
    /// No later step takes its path.
    Path,
    /// It has the key.
    Key,
    /// It has no key.
    Routine,
    /// It has only other keys.
    OtherKeys,
}

/// Returns those of the `candidates` that are worth a row, the most telling first.
pub(super) fn ranked(
    steps: &Steps<'_>,
    focus: &Focus<'_>,
    changes: &Changes,
    candidates: &[usize],
    [sources, timer_ends]: [&[usize]; 2],
) -> Vec<usize> {
    let changed = |step: usize| changes.get(&step).map_or(&[][..], Vec::as_slice);
    let is_active = |step: usize| !steps.all[step].effects.is_empty() || !changed(step).is_empty();
    let mut restarted = BTreeSet::new();
    let mut after_restarts = BTreeSet::new();
    for &index in candidates {
        let step = &steps.all[index];
        if step.input.is_some_and(|input| matches!(input.kind, Kind::Recover(_))) {
            restarted.insert(step.node);
        } else if is_active(index) && restarted.remove(&step.node) {
            after_restarts.insert(index);
        }
    }
    let mut paths: BTreeMap<_, usize> = BTreeMap::new();
    let mut ranks = Vec::new();
    let is_in_time = |step: &&usize| {
        focus.kind != FailureKind::Never
            || focus.deadline.is_none_or(|end| steps.all[**step].at <= end)
    };
    for &index in candidates.iter().rev().filter(is_in_time) {
        let topic = focus.keys.topic_of_step(steps, index);
        let fields =
            BTreeSet::from_iter(changed(index).iter().map(|change| top_field(&change.field)));
        let occurrences = paths.entry((topic, steps.shape(index), fields)).or_default();
        *occurrences += 1;
        let is_new_path = *occurrences == 1;
        let mut outputs =
            steps.all[index].effects.iter().filter(|effect| effect.action == Action::Output);
        let changes_key = changed(index).iter().any(|change| focus.keys.occur_in(change));
        let is_turning_point = after_restarts.contains(&index)
            || changes_key && is_new_path
            || outputs.any(|output| focus.is_mentioned(output.text));
        let rank = match topic {
            _ if timer_ends.contains(&index) && (is_active(index) || topic == Topic::Key) => {
                Rank::LastOfTimer
            }
            _ if is_turning_point => Rank::TurningPoint,
            Topic::Key if is_new_path && is_active(index) => Rank::TurningPoint,
            _ if sources.contains(&index) => Rank::Source,
            Topic::Key if is_new_path => Rank::Source,
            _ if *occurrences > OCCURRENCES_MAX && !changes_key => continue,
            Topic::Key => Rank::Key,
            _ if !is_active(index) => continue,
            Topic::NoKey if is_new_path => Rank::Path,
            Topic::NoKey => Rank::Routine,
            Topic::OtherKeys if is_new_path => Rank::Path,
            Topic::OtherKeys => Rank::OtherKeys,
        };
        ranks.push((rank, index));
    }
    ranks.sort_by_key(|(rank, _)| *rank);
    ranks.into_iter().map(|(_, index)| index).collect()
}
