//! Builds the short and the long form of an explanation, and its stuck state.

use std::collections::BTreeSet;

use engine::trace::{FaultNumber, Trace, TraceEventKind};
use kernel::property::{Deadline, Delayer, Wait};
use kernel::time::SimTime;

use super::change::Changes;
use super::dependencies::{changes_only_other_keys, unrelated_steps};
use super::ignored::does_nothing;
use super::keys::Topic;
use super::page::{self, fits_on_page};
use super::rows::{self, Describer};
use super::select::{FailureKind, Focus, Rows, Selection};
use super::stuck::{self, StuckNode};
use super::{Explainer, late, ranking, state, timers};
use crate::diagnose::causes::Target;
use crate::explanation::{Excerpt, Explanation, ExplanationNote, OtherKeys, Row, RowKind, millis};
use crate::judge::process_name;
use crate::plan::interleaving_fault_number;
use crate::policy::Policy;
use crate::steps::Steps;

/// Maximum number of steps about other keys that a stuck state adds.
const RIVALS_MAX: usize = 3;

/// The states of the nodes of a user's protocol.
#[derive(Default)]
struct States<'a> {
    changes: Changes,
    stuck: Vec<StuckNode<'a>>,
    /// The time of the stuck states, if a result never comes.
    stuck_at: Option<SimTime>,
}

/// Returns whether a fault had ended before the calm period of a deadline started.
fn has_outlasting_delay(trace: &Trace, fault: FaultNumber, deadline: &Deadline) -> bool {
    let mut earlier = trace.events.iter().rev().skip_while(|it| it.at > deadline.calm_since);
    let end = earlier.find(|it| it.kind == TraceEventKind::FaultEnd(fault));
    end.is_some_and(|it| it.at < deadline.calm_since)
}

impl Explainer<'_> {
    /// `needed` has the numbers of the faults that the failure needs, if they are known.
    pub(super) fn add_steps(
        &self,
        trace: &Trace,
        needed: Option<&BTreeSet<FaultNumber>>,
        explanation: &mut Explanation,
    ) {
        let steps = Steps::new(self.scenario, trace);
        let Some(mut focus) = self.focus(&steps) else {
            if trace.unrecorded_events > 0 {
                let recorded = trace.events.len() as u64;
                let events = self.extent.events;
                explanation.notes.push(ExplanationNote::StepsOmitted { recorded, events });
            }
            return;
        };
        focus.late = late::late_receipt(&steps, &focus, needed.unwrap_or(&BTreeSet::new()));
        let selection = Selection::new(&steps, &focus);
        let states = self.read_states(&steps, &focus, &selection, needed);
        let changes = &states.changes;
        let mut sources = selection.state_sources(changes);
        sources.retain(|step| !changes_only_other_keys(&steps, &focus.keys, changes, *step));
        let timer_ends =
            Vec::from_iter(states.stuck.iter().flat_map(|node| node.timers.ending_steps()));
        sources.extend(&timer_ends);
        if let Some(end) = states.stuck_at {
            let last = |node| stuck::last_changes(&steps, &focus.keys, changes, node, end);
            let is_about_others =
                |step: &usize| focus.keys.topic_of_step(&steps, *step) == Topic::OtherKeys;
            sources.extend(
                states.stuck.iter().flat_map(last).filter(is_about_others).take(RIVALS_MAX),
            );
        }
        let describer = self.describer(&steps, &focus, &states, (&selection, &sources));
        if let Some(end) = states.stuck_at {
            let describe = |node| stuck::describe(&describer, node, end, changes);
            explanation.stuck_state = states.stuck.iter().flat_map(describe).collect();
            explanation.stuck_at_ns = Some(end.as_nanos());
        }
        let mut short = selection.short(needed, &sources);
        let long = selection.long(&short, changes);
        explanation.long = self.excerpt(&describer, &selection, &long, changes);
        let is_required = |step: usize| selection.is_landmark(step) || sources.contains(&step);
        let unrelated =
            unrelated_steps(&steps, &focus.keys, changes, &selection.candidates, &is_required);
        let mut related =
            BTreeSet::from_iter(selection.candidates.iter().chain(short.keys()).copied());
        related.retain(|step| !unrelated.contains(step));
        let related = Vec::from_iter(related);
        // The steps of a black box are its operations, few of which concern a failure.
        explanation.is_small = Policy::of(self.scenario).shows_messages
            && selection.fits_whole()
            && unrelated.is_empty()
            && (!self.shows_states() || fits_on_page(&explanation.long, &explanation.stuck_state));
        short.retain(|step, _| !unrelated.contains(step));
        let needs_page = self.shows_states() && !explanation.is_small;
        let mut rows = short.clone();
        explanation.short = if needs_page && selection.are_few(&related) {
            rows = Rows::from_iter(related.iter().map(|step| (*step, Vec::new())));
            self.excerpt(&describer, &selection, &rows, changes)
        } else {
            let decisive = decisive_changes(&steps, &selection, &states, &sources);
            self.excerpt(&describer, &selection, &rows, &decisive)
        };
        if needs_page && !fits_on_page(&explanation.short, &explanation.stuck_state) {
            if let Some(end) = states.stuck_at {
                let summarize = |node| stuck::summarize(&describer, node, end);
                explanation.stuck_state = states.stuck.iter().map(summarize).collect();
            }
            // The short form has only the faults that the failure needs, and folds them.
            rows.retain(|step, _| !steps.all[*step].is_fault());
            rows.extend(short.into_iter().filter(|(step, _)| steps.all[*step].is_fault()));
            explanation.short = self.excerpt(&describer, &selection, &rows, &page::brief(changes));
            let candidates = Vec::from_iter(rows.into_keys());
            let ranked =
                ranking::ranked(&steps, &focus, changes, &candidates, [&sources, &timer_ends]);
            page::fit(explanation, &describer, &ranked);
        }
        explanation.short.omitted = (!unrelated.is_empty()).then(|| OtherKeys {
            steps: unrelated.len(),
            keys: focus.keys.texts().map(str::to_owned).collect(),
        });
        explanation.late_event = focus.late.map(|step| steps.all[step].event);
        explanation.total_steps = selection.total;
        explanation.notes.extend(self.unreached_nodes(&steps, &focus));
    }

    fn read_states<'a>(
        &self,
        steps: &Steps<'a>,
        focus: &Focus<'_>,
        selection: &Selection<'_>,
        needed: Option<&BTreeSet<FaultNumber>>,
    ) -> States<'a> {
        if !self.shows_states() {
            return States::default();
        }
        let is_stuck = focus.kind == FailureKind::Never;
        let nodes = if is_stuck { stuck::stuck_nodes(steps, focus) } else { Vec::new() };
        let last = focus.active_until.unwrap_or(self.extent.at);
        let end = focus.deadline.map_or(last, |deadline| deadline.min(last));
        let steps_before_end = steps.all.partition_point(|step| step.at <= end);
        let deciding = selection.deciding_steps().into_iter();
        let mut histories = Vec::from_iter(deciding.map(|step| (steps.all[step].node, step)));
        histories.extend(nodes.iter().map(|node| (*node, steps_before_end)));
        let required = Vec::from_iter(selection.short(needed, &[]).into_keys());
        States {
            changes: state::read_changes(self.traced, steps, selection, &histories, &required),
            stuck: if is_stuck { self.stuck_states(steps, focus, &nodes, end) } else { Vec::new() },
            stuck_at: is_stuck.then_some(end),
        }
    }

    fn describer<'a>(
        &'a self,
        steps: &'a Steps<'a>,
        focus: &'a Focus<'a>,
        states: &States<'_>,
        (selection, sources): (&Selection<'_>, &[usize]),
    ) -> Describer<'a> {
        let mut timer_changes = BTreeSet::new();
        if self.shows_states() {
            timer_changes = timers::decisive_changes(steps, focus);
            timer_changes.extend(states.stuck.iter().flat_map(|node| node.timers.cancellations()));
        }
        let is_idle = |step: &usize| {
            does_nothing(steps, &states.changes, *step)
                && (sources.contains(step)
                    || selection.repeating.iter().any(|(example, _)| example == step)
                    || focus.keys.topic_of_step(steps, *step) == Topic::Key)
        };
        let idle_steps = states.changes.keys().copied().filter(is_idle).collect();
        Describer { scenario: self.scenario, steps, focus, timer_changes, idle_steps }
    }

    /// Returns the rows of some steps, with the deadline and the way in which the run ends.
    fn excerpt(
        &self,
        describer: &Describer<'_>,
        selection: &Selection<'_>,
        steps: &Rows,
        changes: &Changes,
    ) -> Excerpt {
        let describe = |(step, similar): (&usize, &Vec<usize>)| {
            describer.row(*step, similar, changes.get(step).map_or(&[], Vec::as_slice))
        };
        let mut rows = Vec::from_iter(steps.iter().map(describe));
        let examples = selection.repeating.iter().filter(|(it, _)| !steps.contains_key(it));
        let shown_steps =
            rows.iter().filter(|it| it.kind == RowKind::Step).count() + examples.count();
        let marker =
            |kind, at: SimTime, text| Row { kind, at_ns: at.as_nanos(), text, ..Row::default() };
        if let Some(wait @ Wait { deadline: Some(deadline), .. }) = self.wait() {
            let text = self.describe_deadline(wait, deadline, describer.steps.trace);
            rows.push(marker(RowKind::Deadline, deadline.at, text));
        }
        let mut repeating = Vec::new();
        if describer.focus.kind == FailureKind::Never {
            let text = match describer.focus.active_until {
                None => "idle: the protocol has no pending timer, and no message can arrive",
                Some(_) if describer.steps.trace.unrecorded_events > 0 => "the recording ends",
                Some(_) => "the run stops",
            };
            let suffix = if selection.repeating.is_empty() {
                ""
            } else {
                "; these steps were still repeating:"
            };
            let end = describer.focus.active_until.unwrap_or(self.extent.at);
            rows.push(marker(RowKind::End, end, format!("{text}{suffix}")));
            for (example, all) in &selection.repeating {
                repeating.push(describer.repeating_row(*example, all));
            }
        }
        rows.sort_by_key(|it| it.at_ns);
        let end =
            rows.iter().position(|it| it.kind == RowKind::End).map_or(rows.len(), |it| it + 1);
        rows.splice(end..end, repeating);
        Excerpt { rows, shown_steps, omitted: None }
    }

    fn describe_deadline(&self, wait: &Wait, deadline: &Deadline, trace: &Trace) -> String {
        let at = millis(deadline.calm_since);
        let origin = match deadline.delayer {
            _ if deadline.calm_since == SimTime::ZERO && wait.start.event == 0 => {
                "the run starts".to_owned()
            }
            _ if deadline.calm_since <= wait.start.at => "the wait starts".to_owned(),
            Some(Delayer::Fault(number))
                if Some(FaultNumber(number)) == interleaving_fault_number(self.scenario) =>
            {
                match self.run.interleaving.continued_at {
                    Some(end) if end < deadline.calm_since => {
                        format!("the grace period for backoff ends at {at}")
                    }
                    _ => format!("the last listed step at {at}"),
                }
            }
            Some(Delayer::Fault(number))
                if has_outlasting_delay(trace, FaultNumber(number), deadline) =>
            {
                format!("the last delay by {} ends at {at}", trace.fault_id(FaultNumber(number)))
            }
            Some(Delayer::Fault(_)) if self.scenario.faults.len() == 1 => {
                format!("the fault ends at {at}")
            }
            Some(Delayer::Fault(number)) => {
                format!("{} ends at {at}", trace.fault_id(FaultNumber(number)))
            }
            Some(Delayer::UnstableNetwork) => format!("the network stabilizes at {at}"),
            Some(Delayer::Downtime(node)) => format!("{} restarts at {at}", rows::node(node)),
            Some(Delayer::Suspension(node)) => format!("{} resumes at {at}", process_name(node)),
            Some(Delayer::LateStart(node)) => format!("{} starts at {at}", process_name(node)),
            Some(Delayer::Outage) => format!("the outage ends at {at}"),
            None => format!("the last fault ends at {at}"),
        };
        let limit = deadline.at.since(deadline.calm_since);
        let mut enabled = self.scenario.expect.iter().filter(|assertion| assertion.is_enabled());
        let assertion = match self.target {
            Target::Assertion(index) => enabled.nth(index),
            Target::Panic => None,
        };
        match assertion.and_then(|assertion| assertion.stated_deadline) {
            Some(stated) => format!("deadline: {stated}, checked with {limit}, after {origin}"),
            None => format!("deadline: {limit} after {origin}"),
        }
    }
}

/// Returns the changes of state that a short form shows.
fn decisive_changes(
    steps: &Steps<'_>,
    selection: &Selection<'_>,
    states: &States<'_>,
    sources: &[usize],
) -> Changes {
    let deciding = selection.deciding_steps();
    let mut changes = states.changes.clone();
    for (step, changed) in &mut changes {
        let stuck = states.stuck.iter().find(|stuck| stuck.node == steps.all[*step].node);
        let is_key = sources.contains(step) || deciding.contains(step);
        changed.retain(|change| match stuck {
            // The stuck state lacks the fields that have returned to their initial values.
            Some(StuckNode { fields, .. }) if !sources.contains(step) => {
                !fields.contains(change)
                    && (is_key
                        || fields.iter().all(|field| !stuck::overlaps(&field.field, &change.field)))
            }
            _ => is_key,
        });
    }
    changes
}
