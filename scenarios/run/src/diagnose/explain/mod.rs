//! Explains the first failure of a run without knowing the protocol.
//!
//! The run is repeated with a full trace, whose steps [`select`] filters and [`rows`] describes.
//! Further reruns with fewer faults only establish the causes.

mod capacities;
mod change;
mod focus;
mod ignored;
mod late;
mod logs;
mod port;
mod rows;
mod select;
mod state;
mod stuck;
mod tasks;

pub use state::most_varied_field;

use std::collections::BTreeSet;

use change::Changes;
use engine::trace::{FaultNumber, Trace, TraceEventKind};
use format::Scenario;
use kernel::id::NodeId;
use kernel::property::{Deadline, Delayer, Wait};
use kernel::time::SimTime;
use registry::marks;

use super::causes::{self, Target};
use super::trials::{Trials, trial};
use crate::execute::cluster::RecordingOptions;
use crate::execute::{Extent, FaultSelection, Probes, RECORDED_FULL_MAX, RECORDED_MAX, Variation};
use crate::explanation::{
    CitedEvent, Excerpt, Explanation, ExplanationNote, NodeLine, Row, RowKind, millis,
};
use crate::judge::{AssertionResult, Run, RunDivergence, Verdict, process_name};
use crate::plan::interleaving_fault_number;
use crate::policy::Policy;
use crate::steps::Steps;
use rows::Describer;
use select::{FailureKind, Focus, Rows, Selection};

/// Estimated memory per recorded event in bytes: the event, its text and its part of a step.
const BYTES_PER_EVENT: u64 = 500;

/// Explains the panic or the first violation of a run. If the run cannot be repeated, only its own
/// trace is used.
pub(crate) fn explain(scenario: &Scenario, run: &mut Run, can_repeat: bool) {
    let _names = scenario.names.enter();
    let Some(target) = first_failure(run) else { return };
    let is_late = target.result(run).is_none_or(|it| it.outlasts_run);
    let continuation = if is_late && can_repeat { run.continuation } else { None };
    let extended = continuation.map(|it| it.scenario(scenario));
    let traced = extended.as_ref().unwrap_or(scenario);
    let extent = continuation.unwrap_or(run.extent());
    match (Explainer { scenario, traced, extent, run, target, can_repeat }).explain() {
        Ok(explanation) => run.explanation = Some(explanation),
        Err(divergence) => {
            run.verdict = Verdict::Nondeterministic;
            run.divergence = Some(divergence);
        }
    }
}

/// Returns the earliest failure, and prefers an unexpected one. Later ones may follow from it.
fn first_failure(run: &Run) -> Option<Target> {
    if run.panicked.is_some() {
        return Some(Target::Panic);
    }
    let time = |result: &AssertionResult| {
        let violation = result.violation.as_ref()?;
        Some(match &violation.wait {
            Some(wait) => wait.deadline?.at.max(violation.since.at),
            None => violation.since.at,
        })
    };
    let violated = run.assertions.iter().enumerate().filter(|(_, it)| it.is_violation());
    let first = violated.min_by_key(|(_, it)| (it.is_as_expected(), time(it).is_none(), time(it)));
    first.map(|(index, _)| Target::Assertion(index))
}

/// Returns whether a fault had ended before the calm period of a deadline started.
fn has_outlasting_delay(trace: &Trace, fault: FaultNumber, deadline: &Deadline) -> bool {
    let mut earlier = trace.events.iter().rev().skip_while(|it| it.at > deadline.calm_since);
    let end = earlier.find(|it| it.kind == TraceEventKind::FaultEnd(fault));
    end.is_some_and(|it| it.at < deadline.calm_since)
}

struct Explainer<'a> {
    scenario: &'a Scenario,
    /// The scenario whose trace shows the failure. It includes the continuation if that is needed.
    traced: &'a Scenario,
    /// The end of that trace.
    extent: Extent,
    run: &'a Run,
    target: Target,
    can_repeat: bool,
}

impl Explainer<'_> {
    /// Fails if a repetition of the run has different events.
    fn explain(&self) -> Result<Explanation, RunDivergence> {
        let mut explanation = Explanation::default();
        if let Target::Assertion(index) = self.target {
            explanation.assertion = Some(index);
            let result = &self.run.assertions[index];
            if self.can_repeat
                && !result.outlasts_run
                && let Some((moment, lines)) = port::explain(self.scenario, index, result)
            {
                explanation.critical_path = lines;
                explanation.critical_event =
                    Some(CitedEvent { event: moment.event, at_ns: moment.at.as_nanos() });
            }
        }
        let last_event =
            if explanation.critical_path.is_empty() { self.last_event() } else { None };
        let mut repeated = None;
        let mut causes = None;
        if self.can_repeat {
            repeated = last_event.map(|it| self.record(it)).transpose()?;
            causes = causes::find(&mut Trials::new(self.scenario), self.run, self.target);
        }
        let traced = repeated.as_ref().unwrap_or(self.run);
        let recorded = traced.trace.as_ref().zip(last_event);
        if let Some((trace, _)) = recorded {
            self.add_steps(trace, causes.as_ref().map(|it| &it.faults), &mut explanation);
        }
        let notes = &mut explanation.notes;
        notes.extend(self.waiting_tasks());
        notes.extend(self.warning_marks(traced));
        let peak = self.result().and_then(|it| it.peak);
        notes.extend(
            peak.map(|(since, _)| ExplanationNote::GaugePeak { since_ns: since.as_nanos() }),
        );
        if self.can_repeat {
            notes.extend(causes.into_iter().flat_map(|it| it.notes));
            notes.extend(self.try_doubled_capacities());
        } else if self.run.faults.iter().any(|it| it.fired > 0) {
            notes.push(ExplanationNote::NotRepeatable);
        }
        if !Policy::of(self.scenario).has_state_machines {
            let lines = recorded.and_then(|(trace, last)| self.new_log_lines(notes, trace, last));
            let mut events = recorded.iter().flat_map(|(trace, _)| &trace.events);
            let has_logs = events.any(|it| matches!(it.kind, TraceEventKind::Log(_)));
            notes.extend(has_logs.then_some(ExplanationNote::LogsOmitted));
            explanation.new_log_lines = lines.unwrap_or_default();
        }
        Ok(explanation)
    }

    /// Compares the logs with those of a rerun without the causes in `notes`, if that rerun passes.
    fn new_log_lines(
        &self,
        notes: &[ExplanationNote],
        trace: &Trace,
        last_event: u64,
    ) -> Option<Vec<NodeLine>> {
        let kept = notes.iter().find_map(|note| match note {
            ExplanationNote::NecessaryFaults { faults: causes } => {
                let others = self
                    .run
                    .faults
                    .iter()
                    .filter(|it| causes.iter().all(|cause| cause.id != it.id));
                Some(others.map(|it| it.number).collect())
            }
            ExplanationNote::IncidentalFaults { .. }
            | ExplanationNote::SufficientFaults { .. }
            | ExplanationNote::CandidateFaults { .. } => Some(Default::default()),
            _ => None,
        })?;
        let variation = Variation { faults: FaultSelection::Only(kept), ..Variation::default() };
        let options = RecordingOptions { details: true, is_typed: false, limit: RECORDED_FULL_MAX };
        let rerun = trial(self.scenario, &variation, Probes::recording(options));
        let has_passed = rerun.panicked.is_none() && !self.target.has_failed(&rerun);
        let passing = rerun.trace.as_ref().filter(|_| has_passed)?;
        let quoted = self.run.panicked.as_ref().map_or("", |it| &it.message);
        Some(logs::new_lines(trace, last_event, passing, quoted))
    }

    fn result(&self) -> Option<&AssertionResult> {
        self.target.result(self.run)
    }

    fn wait(&self) -> Option<&Wait> {
        self.result()?.violation.as_ref()?.wait.as_deref()
    }

    /// Repeats the run, and records as many events as fit under its memory limit.
    fn record(&self, last_event: u64) -> Result<Run, RunDivergence> {
        let free = self.scenario.stop.memory.saturating_sub(self.run.state_bytes) / BYTES_PER_EVENT;
        // The later events show the fates of the messages.
        let wanted =
            last_event.saturating_mul(2).clamp(RECORDED_MAX as u64, RECORDED_FULL_MAX as u64);
        let limit = usize::try_from(wanted.min(free)).unwrap_or(RECORDED_MAX);
        let options = RecordingOptions { details: true, is_typed: true, limit };
        let variation = match self.target {
            Target::Assertion(_) if self.extent == self.run.extent() => self.run.repetition(),
            Target::Assertion(_) => {
                Variation { max_events: Some(self.extent.events), ..self.run.repetition() }
            }
            // The panic may come from a checker.
            Target::Panic => Variation::default(),
        };
        let repeated = trial(self.traced, &variation, Probes::recording(options));
        // A repetition that has all events at its stop time can still wait for its timers.
        let is_short = repeated.metrics.events < self.extent.events;
        let continuation = repeated.continuation.filter(|_| is_short);
        let fingerprints =
            [self.extent, continuation.unwrap_or(repeated.extent())].map(|end| end.fingerprint);
        if fingerprints[0] != fingerprints[1] {
            return Err(RunDivergence { lines: [None, None], fingerprints });
        }
        Ok(repeated)
    }

    /// `needed` has the numbers of the faults that the failure needs, if they are known.
    fn add_steps(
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
        let describer = Describer { scenario: self.scenario, steps: &steps, focus: &focus };
        let deciding = selection.deciding_steps();
        let policy = Policy::of(self.scenario);
        let mut changes = Changes::new();
        let mut stuck_fields = Vec::new();
        // The state of a built-in protocol would mean little to its user.
        if self.can_repeat && !self.scenario.protocol.entry.is_builtin && policy.has_state_machines
        {
            let is_stuck = focus.kind == FailureKind::Never;
            let stuck = if is_stuck { stuck::stuck_nodes(&steps, &focus) } else { Vec::new() };
            let last = focus.active_until.unwrap_or(self.extent.at);
            let end = focus.deadline.map_or(last, |it| it.min(last));
            let steps_before_end = steps.all.partition_point(|it| it.at <= end);
            let mut histories =
                Vec::from_iter(deciding.iter().map(|it| (steps.all[*it].node, *it)));
            histories.extend(stuck.iter().map(|it| (*it, steps_before_end)));
            let required = Vec::from_iter(selection.short(needed, &[]).into_keys());
            changes = state::read_changes(self.traced, &steps, &selection, &histories, &required);
            if is_stuck {
                stuck_fields = self.stuck_fields(&stuck, end);
                let describe = |it| stuck::describe_fields(&describer, it, end, &changes);
                explanation.stuck_state = stuck_fields.iter().flat_map(describe).collect();
                explanation.stuck_at_ns = Some(end.as_nanos());
            }
        }
        let sources = selection.state_sources(&changes);
        let short = selection.short(needed, &sources);
        let long = selection.long(&short, &changes);
        explanation.long = self.excerpt(&describer, &selection, &long, &changes);
        for (step, changed) in &mut changes {
            let stuck = stuck_fields.iter().find(|it| it.0 == steps.all[*step].node);
            let is_key = sources.contains(step) || deciding.contains(step);
            changed.retain(|change| match stuck {
                // The stuck state lacks the fields that have returned to their initial values.
                Some((_, fields)) if !sources.contains(step) => {
                    !fields.contains(change)
                        && (is_key || fields.iter().all(|it| !stuck::overlaps(&it.0, &change.0)))
                }
                _ => is_key,
            });
        }
        explanation.short = self.excerpt(&describer, &selection, &short, &changes);
        explanation.late_event = focus.late.map(|it| steps.all[it].event);
        // The steps of a black box are its operations, few of which concern a failure.
        explanation.is_small = policy.shows_messages && selection.fits_whole();
        explanation.total_steps = selection.total;
        explanation.notes.extend(self.unreached_nodes(&steps, &focus));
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
        Excerpt { rows, shown_steps }
    }

    /// Returns the end of the trace, unless the system was idle by then.
    fn active_until(&self, trace: &Trace) -> Option<SimTime> {
        match trace.events.last() {
            Some(last) if trace.unrecorded_events > 0 => Some(last.at),
            _ => (!self.extent.is_idle).then_some(self.extent.at),
        }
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
        format!("deadline: {} after {origin}", deadline.at.since(deadline.calm_since))
    }

    fn unreached_nodes(&self, steps: &Steps<'_>, focus: &Focus<'_>) -> Option<ExplanationNote> {
        // A program also receives messages from its clients, which are not in the trace.
        if focus.kind != FailureKind::Never
            || !Policy::of(self.scenario).has_state_machines
            || steps.trace.unrecorded_events > 0
            || self.run.continuation.is_some_and(|it| it != self.extent)
            || self.scenario.nodes == 1
        {
            return None;
        }
        let sent = (0..steps.all.len()).flat_map(|it| steps.sends(it));
        let receivers = BTreeSet::from_iter(sent.map(|it| it.to));
        let unreached: Vec<NodeId> =
            focus.nodes.iter().copied().filter(|it| !receivers.contains(it)).collect();
        let nodes = rows::first_nodes(&unreached);
        (!unreached.is_empty()).then_some(ExplanationNote::NeverSentTo { nodes })
    }

    /// Quotes the description of each warning mark that occurred before the violation.
    fn warning_marks(&self, traced: &Run) -> impl Iterator<Item = ExplanationNote> {
        let end = self.result().and_then(AssertionResult::violating_event);
        let marks = traced.marks.iter();
        let earlier = marks.filter(move |(_, it)| end.is_none_or(|end| it.first.at <= end.at));
        earlier.filter_map(|(name, count)| {
            let mark = self.scenario.protocol.entry.warning_mark(name).or_else(|| {
                marks::common()
                    .find(|it| it.name == *name && it.name == marks::UNSYNCED_WRITES_LOST)
            })?;
            Some(ExplanationNote::WarningMark {
                mark: (*name).to_owned(),
                node: rows::node(count.node),
                at_ns: count.first.at.as_nanos(),
                description: mark.description.to_owned(),
            })
        })
    }
}
