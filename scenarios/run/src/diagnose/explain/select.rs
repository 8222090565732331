//! Selects the steps that an explanation shows.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{DropReason, FaultNumber, TraceEventKind as Kind};
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::change::{Change, Changes, top_field};
use super::ignored::{ignored_receipts, ignored_while_waiting};
use super::keys::{Keys, Topic};
use super::words::has_word;
use crate::steps::{Action, Steps};

/// The number of steps up to which a run is shown whole. Most minimized runs are that short.
const WHOLE_STEPS: usize = 80;
/// The number of steps up to which the short form has all, and of rows up to which none is folded.
const SMALL: usize = 12;
/// The number of rows in the short form that are neither faults nor labeled.
const SHORT_ROWS: usize = 16;
/// Maximum number of further rows in the long form.
const LONG_ROWS: usize = 400;
/// Maximum number of shapes that are shown as repeating.
const REPEATING_MAX: usize = 6;
/// The number of equal fault rows above which they are folded.
const EQUAL_FAULTS_MAX: usize = 4;
/// Maximum number of steps that the short form has because of their changes of state.
const STATE_ROWS: usize = 5;
/// Maximum number of steps that the short form has because they changed nothing.
const IGNORED_ROWS: usize = 4;
/// The number of steps on the chain of causes whose states count as causes too.
const CHAIN_STEPS: usize = 4;
/// The number of steps with dropped messages that the short form has for each needed fault.
const DROPS_PER_FAULT: usize = 2;

/// The way in which a run failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureKind {
    /// This step violated a safety property or panicked. The event has the given number.
    Safety(usize, u64),
    /// This step produced a result after its deadline. The event has the given number.
    Late(usize, u64),
    /// A result did not come during the run.
    Never,
}

/// The parts of a run that a failure is about.
pub(super) struct Focus<'a> {
    pub(super) kind: FailureKind,
    /// The labeled steps.
    pub(super) labels: BTreeMap<usize, String>,
    /// Whether the wait began with the run, and not with a labeled step.
    pub(super) is_from_start: bool,
    /// The nodes that the violation names.
    pub(super) nodes: &'a [NodeId],
    pub(super) subjects: &'a [String],
    pub(super) keys: Keys<'a>,
    /// The step that receives the message whose delay explains the failure.
    pub(super) late: Option<usize>,
    /// The last event of the steps that the scenario lists. The shrinker has selected them.
    pub(super) listed_until: u64,
    /// The deadline that was missed, if any.
    pub(super) deadline: Option<SimTime>,
    /// The end of the trace, unless the system was idle by then.
    pub(super) active_until: Option<SimTime>,
}

/// The steps of some rows, each with the later steps that are folded into it.
pub(super) type Rows = BTreeMap<usize, Vec<usize>>;

/// The steps that can get a row.
pub(super) struct Selection<'a> {
    steps: &'a Steps<'a>,
    focus: &'a Focus<'a>,
    /// The steps up to the failure, without those that repeat until the end.
    pub(super) candidates: Vec<usize>,
    /// The number of steps up to the failure, without faults.
    pub(super) total: usize,
    /// An example of each shape that repeats until the end, with its occurrences on that node.
    pub(super) repeating: Vec<(usize, Vec<usize>)>,
}

impl Focus<'_> {
    /// Returns whether a value has a key of the violation or, if none is known, one of its subjects.
    pub(super) fn is_mentioned(&self, text: &str) -> bool {
        if !self.keys.is_empty() {
            return self.keys.topic(text) == Topic::Key;
        }
        // Python quotes strings differently.
        self.subjects.iter().any(|subject| {
            has_word(text, subject)
                || text.contains('\'') && has_word(text, &subject.replace('"', "'"))
        })
    }
}

impl<'a> Selection<'a> {
    pub(super) fn new(steps: &'a Steps<'a>, focus: &'a Focus<'a>) -> Selection<'a> {
        let last_event = match focus.kind {
            FailureKind::Safety(step, event) | FailureKind::Late(step, event) => {
                event.max(steps.all[step].event)
            }
            FailureKind::Never => u64::MAX,
        };
        let is_candidate = |index: &usize| {
            let step = &steps.all[*index];
            focus.labels.contains_key(index) || step.is_visible() && step.event <= last_event
        };
        let candidates = Vec::from_iter((0..steps.all.len()).filter(is_candidate));
        let total = candidates.iter().filter(|it| !steps.all[**it].is_fault()).count();
        let mut selection = Selection { steps, focus, candidates, total, repeating: Vec::new() };
        if let (FailureKind::Never, Some(end)) = (focus.kind, focus.active_until) {
            selection.split_off_repeating(end);
        }
        selection
    }

    /// Returns whether there are few enough steps to show all. Those that repeat until the end
    /// have one row for each shape.
    pub(super) fn fits_whole(&self) -> bool {
        self.are_few(&self.candidates)
    }

    /// Returns whether all of these steps can have a row.
    pub(super) fn are_few(&self, steps: &[usize]) -> bool {
        let faults = steps.iter().filter(|step| self.steps.all[**step].is_fault()).count();
        faults <= WHOLE_STEPS && steps.len() - faults <= WHOLE_STEPS
    }

    pub(super) fn is_landmark(&self, step: usize) -> bool {
        self.steps.all[step].is_fault() || self.focus.labels.contains_key(&step)
    }

    fn is_named(&self, node: NodeId) -> bool {
        self.focus.nodes.contains(&node)
    }

    /// Removes the shapes that occur three times on a node after the last fault, label or listed step, including
    /// once in the final third of that interval.
    fn split_off_repeating(&mut self, end: SimTime) {
        let steps = self.steps;
        let is_listed = |step: usize| steps.all[step].event <= self.focus.listed_until;
        let landmarks =
            self.candidates.iter().filter(|it| self.is_landmark(**it) || is_listed(**it));
        let calm = landmarks.map(|it| steps.all[*it].at).max().unwrap_or(SimTime::ZERO);
        let final_third = end.as_nanos() - end.since(calm.min(end)).as_nanos() / 3;
        let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for &step in self.candidates.iter().filter(|it| steps.all[**it].at > calm) {
            groups.entry((steps.shape(step), steps.all[step].node)).or_default().push(step);
        }
        let is_recent = |step: &usize| steps.all[*step].at.as_nanos() > final_third;
        groups.retain(|_, group| group.len() >= 3 && group.last().is_some_and(is_recent));
        let mut repeated = BTreeSet::from_iter(groups.values().flatten().copied());
        let involves_named =
            |step: &usize| steps.route(*step).into_iter().flatten().any(|it| self.is_named(it));
        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|((_, node), group)| {
            let is_idle = steps.all[group[0]].effects.is_empty();
            (!group.iter().any(involves_named), is_idle, !self.is_named(*node), group[0])
        });
        let mut shapes = BTreeSet::new();
        groups.retain(|((shape, _), _)| shapes.insert(shape.clone()));
        let mut repeating = Vec::new();
        for (_, group) in groups.into_iter().take(REPEATING_MAX) {
            // A recent example shows the current values, such as a term.
            let recent = group.iter().copied().filter(is_recent);
            let example = recent.min_by_key(|it| !involves_named(it)).unwrap_or(group[0]);
            repeating.push((example, group));
        }
        repeating.sort_by_key(|(_, group)| group[0]);
        // The first occurrence may be the one that should have had another effect.
        if self.candidates.len() - repeated.len() + repeating.len() <= WHOLE_STEPS {
            repeating.iter().for_each(|(_, group)| _ = repeated.remove(&group[0]));
        }
        self.repeating = repeating;
        if self.total > WHOLE_STEPS {
            self.candidates.retain(|it| !repeated.contains(it));
        }
    }

    /// Returns the steps that act on the state which decides the failure: the last label with its
    /// nearest causes, the other labels, and the first step about the subject on a waiting node.
    pub(super) fn deciding_steps(&self) -> Vec<usize> {
        let steps = &self.steps.all;
        let last = self.focus.labels.keys().next_back().copied();
        let chain = std::iter::successors(last, |it| steps[*it].cause).take(CHAIN_STEPS);
        let mut deciding = Vec::from_iter(chain.chain(self.focus.labels.keys().copied()));
        if self.focus.kind == FailureKind::Never {
            let is_miss = |it: &usize| {
                Some(*it) > last && self.is_named(steps[*it].node) && self.mentions_subject(*it)
            };
            deciding.splice(..0, self.candidates.iter().copied().find(is_miss));
        }
        deciding.retain(|it| !steps[*it].is_fault());
        deciding
    }

    /// Returns the steps that last changed the state on which the deciding steps acted: one for
    /// each field of their nodes. The disk counts as a field if the states are known, or if the
    /// node has restarted from it. The [`ignored_receipts`] of those nodes follow.
    pub(super) fn state_sources(&self, changes: &Changes) -> Vec<usize> {
        let steps = &self.steps.all;
        let deciding = self.deciding_steps();
        let mut sources =
            Vec::from_iter(deciding.iter().flat_map(|it| self.changes_of_key(*it, changes)));
        sources.dedup();
        for &step in &deciding {
            let mut fields = BTreeSet::new();
            let mut has_restarted = false;
            let mut has_write = false;
            for earlier in (0..step).rev().filter(|it| steps[*it].node == steps[step].node) {
                let changed =
                    changes.get(&earlier).into_iter().flatten().filter(|_| !has_restarted);
                let new_fields = changed.filter(|it| fields.insert(top_field(&it.field))).count();
                let is_read = has_restarted || !changes.is_empty();
                let is_write = !has_write && steps[earlier].has_effect(Action::Write);
                if (new_fields > 0 || is_write && is_read) && !sources.contains(&earlier) {
                    // What a restart has read outranks the fields, of which there can be many.
                    sources.insert(if has_restarted { 0 } else { sources.len() }, earlier);
                }
                // A later write can store what the restart has read, so both count.
                let is_restart =
                    steps[earlier].input.is_some_and(|it| matches!(it.kind, Kind::Recover(_)));
                has_write = (has_write || is_write) && (has_restarted || !is_restart);
                has_restarted |= is_restart;
            }
        }
        sources.retain(|it| !deciding.contains(it));
        sources.truncate(STATE_ROWS);
        // A later entry replaces an earlier one of its node.
        let mut ends = deciding.clone();
        ends.sort();
        let ends = BTreeMap::from_iter(ends.into_iter().map(|it| (steps[it].node, it)));
        let ignored = ends.into_iter().flat_map(|it| ignored_receipts(self.steps, changes, it));
        sources.extend(ignored.filter(|it| !deciding.contains(it)).take(IGNORED_ROWS));
        let firings = self.focus.labels.keys().filter_map(|step| self.steps.latest_timer(*step));
        sources.extend(firings.filter_map(|step| ignored_while_waiting(self.steps, changes, step)));
        sources
    }

    /// Returns the last two earlier steps of a node whose changes have a string that the step
    /// receives, such as the ID of a request.
    fn changes_of_key(&self, step: usize, changes: &Changes) -> Vec<usize> {
        let steps = &self.steps.all;
        let texts = steps[step].receipts.iter().map(|it| it.text);
        let strings = texts.flat_map(|it| it.split('"').skip(1).step_by(2));
        let keys = Vec::from_iter(strings.map(|it| format!("\"{it}\"")));
        let has_key = |Change { field, text: change, .. }: &Change| {
            keys.iter().any(|it| field.contains(it) || change.contains(it))
        };
        let earlier =
            changes.range(..step).rev().filter(|it| steps[*it.0].node == steps[step].node);
        earlier.filter(|it| it.1.iter().any(has_key)).map(|it| *it.0).take(2).collect()
    }

    /// Returns the rows of the short form. `needed` has the numbers of the faults that the failure
    /// needs, if they are known, and `sources` are its [`Selection::state_sources`].
    pub(super) fn short(&self, needed: Option<&BTreeSet<FaultNumber>>, sources: &[usize]) -> Rows {
        let is_whole = self.total <= SMALL && !matches!(self.focus.kind, FailureKind::Late(..));
        let is_needed = |fault| needed.is_none_or(|it| it.contains(&fault));
        let relevant = self.relevant(&is_needed);
        let drops =
            BTreeSet::from_iter(needed.into_iter().flatten().flat_map(|it| self.last_drops(*it)));
        let late_send = self.focus.late.and_then(|it| self.steps.sending_step(it));
        let mut added =
            BTreeSet::from_iter(sources.iter().copied().chain(self.focus.late).chain(late_send));
        added.extend(self.focus.labels.keys().filter_map(|step| self.steps.sending_step(*step)));
        let is_kept =
            |step: usize| self.is_landmark(step) || drops.contains(&step) || added.contains(&step);
        let is_shown = |step: &usize| match self.steps.all[*step].fault() {
            Some(fault) => {
                is_needed(fault) || self.focus.labels.contains_key(step) || drops.contains(step)
            }
            None => is_whole || is_kept(*step) || relevant.contains(step),
        };
        let mut rows = self.fold_faults(self.candidates.iter().copied().filter(is_shown));
        rows.extend(added.iter().map(|it| (*it, Vec::new())));
        if rows.len() > SMALL {
            let mut faults = 0;
            fold(&mut rows, |index| {
                let step = &self.steps.all[index];
                faults += usize::from(step.is_fault());
                (!is_kept(index)).then(|| (faults, step.node, self.steps.shape(index)))
            });
        }
        let others = Vec::from_iter(rows.keys().copied().filter(|it| !is_kept(*it)));
        for step in &others[..others.len().saturating_sub(SHORT_ROWS.saturating_sub(added.len()))] {
            rows.remove(step);
        }
        rows
    }

    /// Returns the last steps before the failure in which a fault dropped a message from or to a
    /// node of the violation. If there are none, it returns any drop, unless the fault is a crash.
    fn last_drops(&self, fault: FaultNumber) -> Vec<usize> {
        let has_drop = |step: usize, is_selected: &dyn Fn(NodeId, DropReason) -> bool| {
            self.steps.sends(step).any(|message| {
                message
                    .drops
                    .iter()
                    .any(|it| it.fault() == Some(fault) && is_selected(message.to, *it))
            })
        };
        let precedes_failure = |step: &usize| match self.focus.kind {
            FailureKind::Safety(last, _) | FailureKind::Late(last, _) => *step < last,
            FailureKind::Never => {
                self.focus.deadline.is_none_or(|it| self.steps.all[*step].at <= it)
            }
        };
        let latest_first = self.candidates.iter().copied().rev().filter(precedes_failure);
        // The row of a crash already explains why other nodes cannot reach that node.
        let is_only_effect = |_, reason| !matches!(reason, DropReason::Down(_));
        let is_concerned = |step: &usize| {
            let is_from_named = self.is_named(self.steps.all[*step].node);
            has_drop(*step, &|to, it| self.is_named(to) || is_from_named && is_only_effect(to, it))
        };
        let drops = Vec::from_iter(latest_first.clone().filter(is_concerned).take(DROPS_PER_FAULT));
        if !drops.is_empty() {
            return drops;
        }
        latest_first.filter(|it| has_drop(*it, &is_only_effect)).take(1).collect()
    }

    /// Returns the rows of the long form: every step, with the routine ones folded unless all fit.
    pub(super) fn long(&self, short: &Rows, changes: &Changes) -> Rows {
        let steps = self.steps;
        let all = self.candidates.iter().chain(short.keys());
        let mut rows = Rows::from_iter(all.map(|it| (*it, Vec::new())));
        if self.fits_whole() {
            return rows;
        }
        let is_routine = |index: usize| {
            let step = &steps.all[index];
            !short.contains_key(&index)
                && !step.is_fault()
                && !step.is_request()
                && step.effects.iter().all(|it| it.action == Action::Send)
                && !self.mentions_subject(index)
        };
        // A routine step is not folded across a fault, or across another step of its node.
        let mut faults = 0;
        let mut others: BTreeMap<NodeId, usize> = BTreeMap::new();
        fold(&mut rows, |index| {
            let step = &steps.all[index];
            faults += usize::from(step.is_fault());
            let others = others.entry(step.node).or_default();
            *others += usize::from(!is_routine(index));
            let fields = changes.get(&index).into_iter().flatten().map(|change| &change.field);
            let place = (faults, *others, steps.route(index));
            is_routine(index).then(|| (place, steps.shape(index), Vec::from_iter(fields)))
        });
        let mut further = Vec::from_iter(rows.keys().copied().filter(|it| !short.contains_key(it)));
        further.sort_by_key(|it| (is_routine(*it), it.abs_diff(self.anchor())));
        for step in further.iter().skip(LONG_ROWS) {
            rows.remove(step);
        }
        rows
    }

    /// Returns the step around which the long form is most complete.
    pub(super) fn anchor(&self) -> usize {
        self.focus.labels.keys().next_back().copied().unwrap_or(0)
    }

    /// Returns rows for some steps. If a fault has many equal rows, they become the first, the last
    /// and the latest on each node that the violation names.
    fn fold_faults(&self, shown: impl Iterator<Item = usize>) -> Rows {
        let steps = &self.steps.all;
        let mut rows = Rows::from_iter(shown.map(|it| (it, Vec::new())));
        let key = |index: usize| {
            let step = &steps[index];
            Some((step.fault()?, step.input?.kind.name(), self.steps.input_text(index)))
        };
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        let mut latest = BTreeMap::new();
        for &index in rows.keys().filter(|it| steps[**it].is_fault()) {
            *counts.entry(key(index)).or_default() += 1;
            if self.focus.nodes.iter().take(EQUAL_FAULTS_MAX).any(|it| *it == steps[index].node) {
                latest.insert((key(index), steps[index].node), index);
            }
        }
        fold(&mut rows, |index| {
            let is_kept = self.focus.labels.contains_key(&index)
                || latest.get(&(key(index), steps[index].node)) == Some(&index);
            key(index).filter(|key| !is_kept && counts[&Some(*key)] > EQUAL_FAULTS_MAX)
        });
        rows
    }

    fn mentions_subject(&self, index: usize) -> bool {
        let step = &self.steps.all[index];
        let input = step.receipts.is_empty().then(|| self.steps.input_text(index));
        let received = step.receipts.iter().map(|it| it.text);
        let mut texts = received.chain(input).chain(step.effects.iter().map(|it| it.text));
        !self.focus.subjects.is_empty() && texts.any(|it| self.focus.is_mentioned(it))
    }

    /// Returns the steps that are relevant to the failure.
    fn relevant(&self, is_needed: &dyn Fn(FaultNumber) -> bool) -> BTreeSet<usize> {
        let steps = self.steps;
        let is_never = self.focus.kind == FailureKind::Never;
        let mut relevant = self.direct_causes();
        for step in self.candidates.iter().map(|it| &steps.all[*it]) {
            if let Some(input) = step.input
                && let Kind::Crash(fault) | Kind::Upgrade { fault, .. } = input.kind
                && is_needed(fault)
            {
                relevant.extend(step.cause);
            }
        }
        let last_output = if is_never { self.last_output() } else { None };
        for step in self.other_replies().chain(last_output) {
            relevant.insert(step);
            relevant.extend(steps.all[step].cause);
        }
        let shown = self.candidates.iter().filter(|it| relevant.contains(it));
        let involved = BTreeSet::from_iter(shown.map(|it| steps.all[*it].node));
        relevant.extend(self.candidates.iter().filter(|index| {
            let step = &steps.all[**index];
            let loses_subject = steps.sends(**index).any(|it| {
                it.is_disrupted() && self.is_named(it.to) && self.focus.is_mentioned(it.text)
            });
            let is_near = self.is_named(step.node)
                || !self.focus.keys.is_empty()
                || involved.contains(&step.node) && !step.effects.is_empty();
            loses_subject || is_near && self.mentions_subject(**index)
        }));
        if is_never {
            self.add_remaining_shapes(&mut relevant);
        }
        relevant
    }

    /// Returns the labeled steps and their chains of direct causes. A chain stops at a timer that
    /// fired before the first label.
    fn direct_causes(&self) -> BTreeSet<usize> {
        let steps = &self.steps.all;
        let labeled = self.focus.labels.keys().copied();
        let start = labeled.clone().map(|it| steps[it].at).min();
        let start = if self.focus.is_from_start { None } else { start };
        let cause = |index: &usize| {
            let step = &steps[*index];
            if step.is_timer() && Some(step.at) < start { None } else { step.cause }
        };
        labeled.flat_map(|it| std::iter::successors(Some(it), cause)).collect()
    }

    /// Returns the receipts of all replies to a request whose reply a labeled step receives.
    fn other_replies(&self) -> impl Iterator<Item = usize> {
        let steps = self.steps;
        let request = |step: usize| {
            let request = steps.sending_step(steps.sending_step(step)?)?;
            (steps.all[request].node == steps.all[step].node).then_some(request)
        };
        let requests = BTreeSet::from_iter(self.focus.labels.keys().filter_map(|it| request(*it)));
        let is_reply = move |step: &usize| request(*step).is_some_and(|it| requests.contains(&it));
        self.candidates.iter().copied().filter(is_reply)
    }

    /// Returns the last progress of the first waiting node.
    fn last_output(&self) -> Option<usize> {
        let node = self.focus.nodes.iter().min()?;
        self.candidates.iter().copied().rfind(|it| {
            self.steps.all[*it].node == *node && self.steps.all[*it].has_effect(Action::Output)
        })
    }

    /// Adds one step with effects for each other shape, from the first fault, drop or label onward.
    fn add_remaining_shapes(&self, relevant: &mut BTreeSet<usize>) {
        let steps = self.steps;
        let shown = self.candidates.iter().filter(|it| relevant.contains(it));
        let mut shapes = BTreeSet::from_iter(shown.map(|it| steps.shape(*it)));
        let is_calm = |step: &&usize| {
            !self.is_landmark(**step) && !steps.sends(**step).any(|it| it.is_disrupted())
        };
        // Without any such step, the whole run is the wait.
        let start = self.candidates.iter().take_while(is_calm).count();
        let start = if start == self.candidates.len() { 0 } else { start };
        for &step in &self.candidates[start..] {
            if !steps.all[step].effects.is_empty() && shapes.insert(steps.shape(step)) {
                relevant.insert(step);
            }
        }
    }
}

/// Replaces three or more rows that have the same key with the first and the last. `key` receives
/// the rows in order.
fn fold<K: Ord>(rows: &mut Rows, mut key: impl FnMut(usize) -> Option<K>) {
    let mut groups: BTreeMap<K, Vec<usize>> = BTreeMap::new();
    for &step in rows.keys() {
        if let Some(key) = key(step) {
            groups.entry(key).or_default().push(step);
        }
    }
    for group in groups.into_values() {
        if let [first, ref middle @ .., _] = group[..] {
            middle.iter().for_each(|it| _ = rows.remove(it));
            rows.entry(first).or_default().extend(middle);
        }
    }
}
