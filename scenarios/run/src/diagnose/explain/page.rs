//! Fits the evidence for the failure of a user's protocol on one page.

use std::collections::BTreeSet;

use super::change::Changes;
use super::keys::Topic;
use super::rows::{Describer, clip};
use crate::explanation::{Excerpt, Explanation, NodeLine, Row, RowKind};
use crate::report::evidence_lines;

/// Maximum number of lines of the rows and the stuck state. The rest of a report has about 20.
const LINES_MAX: usize = 60;
/// Maximum number of repeating steps, if the page is full.
const REPEATING_MAX: usize = 3;
/// Maximum length of the change of one field on a full page, in characters.
const CHANGE_CHARS_MAX: usize = 45;

/// Returns the changes of state with shorter values.
pub(super) fn brief(changes: &Changes) -> Changes {
    let mut brief = changes.clone();
    for change in brief.values_mut().flatten() {
        change.text = clip(&change.text, CHANGE_CHARS_MAX);
    }
    brief
}

pub(super) fn fits_on_page(excerpt: &Excerpt, stuck: &[NodeLine]) -> bool {
    evidence_lines(excerpt, stuck) <= LINES_MAX
}

/// Reduces the short form to the faults, the labeled steps and the senders of their messages, and as
/// many of the `ranked` steps as fit.
pub(super) fn fit(explanation: &mut Explanation, describer: &Describer<'_>, ranked: &[usize]) {
    let Describer { steps, focus, idle_steps, .. } = describer;
    let Explanation { short, stuck_state, .. } = explanation;
    let mut all = std::mem::take(&mut short.rows);
    let step_of = |row: &Row| steps.step_of(row.event?);
    let mut repeating =
        Vec::from_iter(all.iter().filter(|row| is_repeating(row)).filter_map(step_of));
    // Further ones are worth their lines only if they have the key, or are being ignored.
    let is_telling = |step: &usize| match focus.keys.topic_of_step(steps, *step) {
        Topic::Key => true,
        Topic::NoKey => idle_steps.contains(step),
        Topic::OtherKeys => false,
    };
    repeating.sort_by_key(|step| (!is_telling(step), steps.all[*step].effects.is_empty()));
    repeating
        .truncate(repeating.iter().copied().filter(is_telling).count().clamp(1, REPEATING_MAX));
    all.retain(|row| {
        !is_repeating(row) || step_of(row).is_some_and(|step| repeating.contains(&step))
    });
    let marked = focus.labels.keys().copied().chain(focus.late);
    let mut shown = BTreeSet::from_iter(marked.clone());
    shown.extend(marked.filter_map(|step| steps.sending_step(step)));
    let select = |shown: &BTreeSet<usize>| {
        let is_shown = |row: &&Row| {
            row.kind != RowKind::Step || step_of(row).is_some_and(|step| shown.contains(&step))
        };
        let rows = Vec::from_iter(all.iter().filter(is_shown).cloned());
        let is_step = |row: &&Row| row.kind == RowKind::Step || is_repeating(row);
        Excerpt { shown_steps: rows.iter().filter(is_step).count(), rows, omitted: None }
    };
    for step in ranked {
        if shown.insert(*step) && !fits_on_page(&select(&shown), stuck_state) {
            shown.remove(step);
        }
    }
    *short = select(&shown);
}

const fn is_repeating(row: &Row) -> bool {
    matches!(row.kind, RowKind::Repeating(_))
}
