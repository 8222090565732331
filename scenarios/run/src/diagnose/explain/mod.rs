//! Explains the first failure of a run without knowing the protocol.
//!
//! The run is repeated with a full trace, whose steps [`select`] filters and [`rows`] describes.
//! Further reruns with fewer faults only establish the causes.

mod capacities;
mod change;
mod crashes;
mod dependencies;
mod excerpts;
mod focus;
mod ignored;
mod keys;
mod late;
mod logs;
mod page;
mod port;
mod ranking;
mod rows;
mod select;
mod state;
mod stuck;
mod tasks;
mod timers;
mod words;

pub use state::most_varied_field;

use std::collections::BTreeSet;

use engine::trace::{Trace, TraceEventKind};
use format::Scenario;
use kernel::id::NodeId;
use kernel::property::Wait;
use kernel::spelling::Spelling;
use kernel::time::SimTime;
use registry::marks;

use super::causes::{self, Target};
use super::trials::{Trials, trial};
use crate::execute::cluster::RecordingOptions;
use crate::execute::{
    Extent, FULL_RECORDING, FaultSelection, Probes, RECORDED_FULL_MAX, RECORDED_MAX, Variation,
};
use crate::explanation::{CitedEvent, Explanation, ExplanationNote, NodeLine};
use crate::judge::{AssertionResult, Run, RunDivergence, Verdict};
use crate::policy::Policy;
use crate::steps::Steps;
use select::{FailureKind, Focus};

/// Estimated memory per recorded event in bytes: the event, its text and its part of a step.
const BYTES_PER_EVENT: u64 = 500;
/// The number of events up to which the values are examined for keys, which takes more memory.
const ITEMIZED_EVENTS_MAX: u64 = 100_000;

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
            self.cite_listed_crashes(notes);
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
        let options =
            RecordingOptions { is_typed: false, spelling: Spelling::Named, ..FULL_RECORDING };
        let rerun = trial(self.scenario, &variation, Probes::recording(options));
        let has_passed = rerun.panicked.is_none() && !self.target.has_failed(&rerun);
        let passing = rerun.trace.as_ref().filter(|_| has_passed)?;
        let quoted = self.run.panicked.as_ref().map_or("", |it| &it.message);
        Some(logs::new_lines(trace, last_event, passing, quoted))
    }

    /// Returns whether the explanation has states and timers. Those of a built-in protocol would mean
    /// little to its user.
    fn shows_states(&self) -> bool {
        self.can_repeat
            && !self.scenario.protocol.entry.is_builtin
            && Policy::of(self.scenario).has_state_machines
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
        let has_parts = self.shows_states() && last_event <= ITEMIZED_EVENTS_MAX;
        let spelling = if has_parts { Spelling::Itemized } else { Spelling::Named };
        let options = RecordingOptions { spelling, limit, ..FULL_RECORDING };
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

    /// Returns the end of the trace, unless the system was idle by then.
    fn active_until(&self, trace: &Trace) -> Option<SimTime> {
        match trace.events.last() {
            Some(last) if trace.unrecorded_events > 0 => Some(last.at),
            _ => (!self.extent.is_idle).then_some(self.extent.at),
        }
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
