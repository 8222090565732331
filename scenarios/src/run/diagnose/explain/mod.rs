//! Explains a failure without knowing the protocol. An explanation has three parts:
//!
//! 1. A minimal set of causes, which [`super::causes`] establishes by experiment.
//! 2. The events that lead to the violation in the run with only those causes (`selection.rs`).
//! 3. The first relevant difference in the run without each cause (`comparison.rs`).

mod comparison;
mod counterfactuals;
mod describe;
mod port;
mod selection;

use std::collections::BTreeSet;

use crate::run::policy::Policy;
use engine::trace::causes::causal_chain;
use engine::trace::{Trace, TraceEvent, TraceEventKind as Kind};
use kernel::id::NodeId;
use kernel::summary::{node_list, pluralize};
use kernel::time::format_instant;

use super::causes::{self, Target};
use super::trials::{Trials, trial};
use crate::format::{AssertionClass, FaultKind, Scenario, Timing};
use crate::run::execute::cluster::RecordingOptions;
use crate::run::execute::{
    Causes, Minimality, Occurrence, Probes, RECORDED_FULL_MAX, RECORDED_MAX, Variation,
};
use crate::run::judge::{AssertionStatus, Run, RunDivergence, Verdict};
use crate::run::plan::{self, FaultReport};
use crate::run::step::ExplanationStep;
use comparison::{Comparison, content};
use selection::{Focus, Selection, ends, is_implied};

/// Estimated memory per recorded event in bytes: the event and its text in two runs, and their comparison.
const BYTES_PER_EVENT: u64 = 500;

/// Explains each violation and the panic of a run. If the run cannot be repeated, only its own trace is used.
pub(in crate::run) fn explain(scenario: &Scenario, run: &mut Run, can_repeat: bool) {
    let _names = scenario.names.enter();
    let violated = (0..run.assertions.len()).filter(|index| run.assertions[*index].is_violation());
    let targets: Vec<Target> = violated
        .map(Target::Assertion)
        .chain(run.panicked.as_ref().map(|_| Target::Panic))
        .collect();
    let mut trials = Trials::new(scenario);
    for target in targets {
        let explainer = Explainer { scenario, original: run, target };
        let causes = can_repeat.then(|| causes::find(&mut trials, run, target));
        let steps = match &causes {
            Some(causes) => explainer.explain_with(causes),
            None => Ok(explainer.explain_from_own_trace()),
        };
        let mut steps = match steps {
            Ok(steps) => steps,
            Err(divergence) => {
                (run.verdict, run.divergence) = (Verdict::Nondeterministic, Some(divergence));
                return;
            }
        };
        steps.dedup_by(|a, b| a.at == b.at && a.text == b.text && a.cause == b.cause);

        if let Target::Assertion(index) = target {
            (run.assertions[index].explanation, run.assertions[index].causes) = (steps, causes);
        } else if let Some(panicked) = &mut run.panicked {
            panicked.explanation = steps;
        }
    }
    refer_to_first_violation(run);
}

/// Adds a note to each violation that needs more faults than the first one. Those faults may only spread the earlier damage.
fn refer_to_first_violation(run: &mut Run) {
    let safety_violations =
        run.assertions.iter_mut().filter(|it| it.class == AssertionClass::Always);
    let mut violations: Vec<_> = safety_violations
        .filter_map(|it| Some((it.violating_event()?.event, it.causes.as_ref()?.list.len(), it)))
        .collect();
    violations.sort_by_key(|(event, causes, _)| (*event, *causes));
    let Some(((first_event, fewest, first), later)) = violations.split_first_mut() else {
        return;
    };
    for (event, causes, result) in later {
        if event > first_event && causes > fewest {
            let note = format!(
                "this may follow from the earlier violation of `{}`, which needs fewer faults",
                first.subject
            );
            result.explanation.insert(0, ExplanationStep::note(note));
        }
    }
}

struct Explainer<'a> {
    scenario: &'a Scenario,
    original: &'a Run,
    target: Target,
}

impl Explainer<'_> {
    fn explain_from_own_trace(&self) -> Vec<ExplanationStep> {
        let mut steps = vec![ExplanationStep::note(
            "cause: not established, because this run cannot be repeated",
        )];
        if let Some(trace) = self.original.trace.as_ref().filter(|it| it.unrecorded_events == 0) {
            let focus = Focus::new(self.original, self.target);
            steps.extend(self.describe_events(trace, Selection::new(self.scenario, trace, &focus)));
        }
        steps.extend(
            self.target.result(self.original).into_iter().flat_map(|it| it.explanation.clone()),
        );
        steps
    }

    /// Fails if a repetition of the original run has different events.
    fn explain_with(&self, causes: &Causes) -> Result<Vec<ExplanationStep>, RunDivergence> {
        let (scenario, target) = (self.scenario, self.target);
        let mut reduced = self.record(&target.with_only(self.original, &causes.list));
        let trace = reduced.trace.take().unwrap_or_default();
        let mut focus = Focus::new(&reduced, target);
        let is_recorded =
            focus.event == 0 || trace.unrecorded_events == 0 || trace.get(focus.end).is_some();
        let by_port = self.explain_by_port(&reduced, causes);
        if !is_recorded || !by_port.is_empty() {
            focus.event = 0;
        }
        let mut selection = Selection::new(scenario, &trace, &focus);
        let mut alternatives = Vec::new();
        let mut steps = self.describe_causes(causes);
        for fault in focus.indirect_faults(&trace).into_iter().filter_map(|it| self.fault(it)) {
            steps.extend(focus.subject.map(|id| {
                ExplanationStep::note(format!(
                    "{} affects no message that names {id}, so it may matter only for the timing",
                    fault.id
                ))
            }));
        }
        for (phrase, removed, variation) in self.counterfactuals(causes) {
            let other = self.record(&variation);
            if target.recurs(&reduced, &other) {
                continue;
            }
            // Such a cause only determines which operation is affected, so the runs' difference does not explain the failure.
            if target.kind(&other).is_some() && target.kind(&other) == target.kind(&reduced) {
                // A fault that drops a message of the affected operation remains a cause, even if others fail without it.
                let is_direct = trace.events.iter().any(|event| {
                    let fault = event.kind.fields().fault.and_then(|it| self.fault(it));
                    fault.is_some_and(|it| Some(&it.id) == removed.as_ref())
                        && event.kind.fields().reason.is_some()
                        && focus.is_mentioned(&trace, event)
                });
                if let Some(index) = steps
                    .iter()
                    .position(|it| removed.is_some() && it.cause == removed)
                    .filter(|_| !is_direct)
                {
                    let mut step = steps.remove(index);
                    step.text.insert_str(0, "incidental ");
                    steps.push(step);
                }
                steps.push(ExplanationStep::note(format!(
                    "but the same kind of violation also occurs {phrase}: {}",
                    self.symptom(&other)
                )));
            } else {
                alternatives
                    .push(ExplanationStep::note(format!("{phrase}, {}", self.outcome(&other))));
                if !Policy::of(scenario).shows_messages {
                    continue;
                }
                let other = other.trace.unwrap_or_default();
                // Different latencies change every event, so no single difference is the relevant one.
                if causes.list.is_empty() {
                    selection.add_differences(&Comparison::new(&trace, &other), 0);
                } else {
                    alternatives.extend(self.describe_difference(
                        &trace,
                        &other,
                        &focus,
                        &mut selection,
                    ));
                }
            }
        }
        let mut events = self.describe_events(&trace, selection);
        events.extend(by_port);
        if reduced.fingerprint != self.original.fingerprint {
            let original = self.repeat_original()?;
            steps.extend(self.describe_triggered_faults(&original, causes));
            link_to_original(&original, &trace, &mut events);
            let faults =
                if causes.list.is_empty() { "without faults" } else { "with only these causes" };
            let mut note = format!("these steps are from a rerun {faults}");
            if self.symptom(&reduced) != self.symptom(self.original) {
                note += &format!(", in which {}", self.symptom(&reduced));
            }
            steps.push(ExplanationStep::note(note));
        }
        steps.extend(events);
        if !is_recorded {
            steps.push(ExplanationStep::note(format!(
                "the steps are incomplete: only {} of {} events fit in memory (use `stormglass check --shrink` to minimize the run)",
                trace.events.len(), reduced.metrics.events)));
        }
        steps.extend(self.summarize(&reduced, &trace, &focus).map(ExplanationStep::note));
        steps.extend(target.result(&reduced).into_iter().flat_map(|it| it.explanation.clone()));
        steps.extend(alternatives);
        if !Policy::of(scenario).shows_messages {
            steps.push(ExplanationStep::note(
                "`stormglass trace --kinds log` prints the nodes' logs",
            ));
        }
        Ok(steps)
    }

    /// Reruns the scenario, and records as many events as fit under its memory limit.
    fn record(&self, variation: &Variation) -> Run {
        let free =
            self.scenario.stop.memory.saturating_sub(self.original.state_bytes) / BYTES_PER_EVENT;
        let focus = Focus::new(self.original, self.target);
        let needed = if focus.event == 0 { 0 } else { focus.end.saturating_mul(2) };
        let limit = free.min(needed.clamp(RECORDED_MAX as u64, RECORDED_FULL_MAX as u64));
        let options = RecordingOptions {
            details: true,
            limit: usize::try_from(limit).unwrap_or(RECORDED_MAX),
        };
        trial(self.scenario, variation, Probes::recording(options))
    }

    /// Returns the trace of the original run, unless it is nondeterministic.
    fn repeat_original(&self) -> Result<Trace, RunDivergence> {
        let repeated = self.record(&self.target.variation(self.original));
        let fingerprints = [self.original.fingerprint, repeated.fingerprint];
        if fingerprints[0] != fingerprints[1] {
            return Err(RunDivergence { lines: [None, None], fingerprints });
        }
        Ok(repeated.trace.unwrap_or_default())
    }

    /// Describes the unneeded faults that the affected operation triggered. They may have preempted the mechanism that a
    /// rerun shows, as when a message crashes every consumer that would otherwise retry it forever.
    fn describe_triggered_faults(&self, original: &Trace, causes: &Causes) -> Vec<ExplanationStep> {
        let focus = Focus::new(self.original, self.target);
        let triggered = original.events.iter().filter(|event| {
            let (Kind::Crash(fault) | Kind::Fault(fault)) = event.kind else {
                return false;
            };
            event.id <= focus.end
                && causes.list.iter().all(|it| it.fault != fault)
                && causal_chain(original, event.id)
                    .iter()
                    .any(|it| focus.is_mentioned(original, it))
        });
        let step = |event: &TraceEvent| {
            self.describe_event(original, event, "")
                .caused_by(event.kind.fields().fault.and_then(|it| self.fault(it)))
        };
        let mut steps: Vec<_> = ends(triggered, 2, 2).into_iter().map(step).collect();
        if !steps.is_empty() {
            steps.insert(0, ExplanationStep::note("but this run may fail in another way, because the affected operation triggered these faults:"));
        }
        steps
    }

    fn fault(&self, number: u32) -> Option<&FaultReport> {
        self.original.faults.iter().find(|it| it.number == number)
    }

    fn describe_causes(&self, causes: &Causes) -> Vec<ExplanationStep> {
        let planned = plan::plan_faults(self.scenario).list;
        let mut steps = Vec::new();
        for fault in &self.original.faults {
            let parts: Vec<Occurrence> = causes
                .list
                .iter()
                .filter(|it| it.fault == fault.number)
                .map(|it| it.occurrence)
                .collect();
            let injections = planned.iter().enumerate().filter(|(_, it)| it.number == fault.number);
            let needed = injections.clone().filter(|(index, _)| {
                parts == [Occurrence::All] || parts.contains(&Occurrence::Injection(*index))
            });
            let nodes = Vec::from_iter(
                needed.filter_map(|(_, it)| it.action.target()).collect::<BTreeSet<NodeId>>(),
            );
            let subject = match (&nodes[..], self.scenario.faults.get(fault.number as usize)) {
                (_, None) if fault.is_schedule => "a scripted schedule: ".to_owned(),
                (_, None) => "the network ".to_owned(),
                ([_, ..], Some(spec)) if spec.kind.target_mark().is_none() => {
                    format!("on {}, ", node_list(&nodes))
                }
                _ => String::new(),
            };
            let extent = match parts.first() {
                None if !fault.is_schedule => continue,
                Some(Occurrence::Message(..)) => {
                    format!(" (needed for {})", pluralize(parts.len() as u64, "message"))
                }
                Some(Occurrence::Injection(_)) if parts.len() < injections.count() => {
                    format!(" ({} needed)", pluralize(parts.len() as u64, "occurrence"))
                }
                _ => String::new(),
            };
            steps.push(
                ExplanationStep::note(format!("cause: {subject}{}{extent}", fault.description))
                    .caused_by(Some(fault)),
            );
        }
        let mut specs =
            causes.list.iter().filter_map(|it| self.scenario.faults.get(it.fault as usize));
        if specs.any(|it| matches!(it.kind, FaultKind::Drift { .. })) {
            steps.push(ExplanationStep::note(
                "drift changes only the timing: unless the protocol relies on accurate clocks, it merely exposes a bug",
            ));
        }
        let mut kept = self.scenario.protocol.instrumentation.fault_settings.clone();
        if matches!(self.scenario.timing, Timing::Scripted { .. }) {
            kept.push("timing".to_owned());
        }
        steps.extend(kept.iter().map(|path| {
            ExplanationStep::note(format!("possible cause: `{path}`, which no rerun removes"))
        }));
        let note = match causes.minimality {
            Minimality::Minimal if steps.is_empty() => "the failure needs no fault",
            Minimality::Minimal => return steps,
            Minimality::WholeFaults => {
                "the rerun budget ended before the causes were narrowed down to single occurrences"
            }
            Minimality::Unknown => {
                "the rerun budget ended, so the failure may not need all of these faults"
            }
        };
        steps.push(ExplanationStep::note(note));
        steps
    }

    /// Describes the failure in a run that has it.
    fn symptom(&self, run: &Run) -> String {
        match self.target.result(run) {
            Some(result) => {
                result.violation.as_ref().map_or(&result.detail, |it| &it.message).clone()
            }
            None => "the protocol panicked".to_owned(),
        }
    }

    /// Describes the result of a run that does not have the failure.
    fn outcome(&self, run: &Run) -> String {
        match self.target.result(run) {
            None if run.panicked.is_some() => "the run ends with a different panic".to_owned(),
            None => "the protocol does not panic".to_owned(),
            Some(result) => match result.status {
                AssertionStatus::Held if result.definition.is_empty() => {
                    format!("the assertion holds ({})", result.detail)
                }
                AssertionStatus::Held => "the assertion holds".to_owned(),
                AssertionStatus::Violated => {
                    format!("there is a different violation ({})", self.symptom(run))
                }
                _ => format!("the assertion is undecided ({})", result.detail),
            },
        }
    }

    /// Returns a nested step, which is not linked to an event of the original run.
    fn describe_event(&self, trace: &Trace, event: &TraceEvent, suffix: &str) -> ExplanationStep {
        ExplanationStep {
            at: Some(event.at),
            is_nested: true,
            ..ExplanationStep::note(describe::event(self.scenario, trace, event) + suffix)
        }
    }

    fn describe_events(&self, trace: &Trace, mut selection: Selection<'_>) -> Vec<ExplanationStep> {
        if Policy::of(self.scenario).shows_messages {
            selection.add_history();
        }
        let step = |(id, count): (u64, usize)| {
            let event = trace.get(id)?;
            let fields = event.kind.fields();
            let repeats = match count as u64 - 1 {
                0 => String::new(),
                others
                    if fields.msg.is_some()
                        && (fields.fault.is_some() || fields.reason.is_some()) =>
                {
                    format!(" (the same happened to {})", pluralize(others, "other message"))
                }
                others => format!(" (and {others} more like it)"),
            };
            let step = ExplanationStep {
                event: id,
                is_nested: false,
                ..self.describe_event(trace, event, &repeats)
            };
            Some(step.caused_by(event.kind.fields().fault.and_then(|it| self.fault(it))))
        };
        selection.events.into_iter().filter_map(step).collect()
    }

    /// Describes how the `other` run avoids the failure, and selects the events of the failing run at that point.
    fn describe_difference(
        &self,
        failing: &Trace,
        other: &Trace,
        focus: &Focus<'_>,
        selection: &mut Selection<'_>,
    ) -> Vec<ExplanationStep> {
        let comparison = Comparison::new(failing, other);
        let mut chain = comparison.missing_chain(focus);
        let common = chain.first().and_then(|it| comparison.in_failing(other.get(it.cause)?));
        selection.add_differences(&comparison, common.map_or(0, |it| it.id));
        // A single message that does not name the affected operation may be unrelated to it.
        let is_unrelated =
            |it: &&TraceEvent| it.kind.fields().msg.is_some() && !focus.is_mentioned(other, it);
        if chain.len() <= 1 && chain.iter().all(is_unrelated) {
            let related = comparison
                .missing_messages()
                .find(|it| focus.is_mentioned(other, it) && comparison.in_failing(it).is_none());
            let first = || {
                comparison
                    .missing_messages()
                    .find(|it| focus.subject.is_none() || focus.is_mentioned(other, it))
            };
            chain = Vec::from_iter(related.or(chain.pop()).or_else(first));
        }
        let steps = chain
            .iter()
            .enumerate()
            .filter(|(index, it)| *index == 0 || index + 1 == chain.len() || !is_implied(it));
        let describe = |(index, event): (usize, &&TraceEvent)| {
            let suffix = match comparison.in_failing(event) {
                _ if index > 0 => String::new(),
                Some(late) => {
                    format!(" (in the failing run, not until {})", format_instant(late.at))
                }
                None => " (not in the failing run)".to_owned(),
            };
            self.describe_event(other, event, &suffix)
        };
        ends(steps, 1, 2).into_iter().map(describe).collect()
    }

    fn explain_by_port(&self, run: &Run, causes: &Causes) -> Vec<ExplanationStep> {
        let (Target::Assertion(index), Some(false)) =
            (self.target, self.target.result(run).map(|it| it.outlasts_run))
        else {
            return Vec::new();
        };
        let assertion = self
            .scenario
            .expect
            .iter()
            .filter(|it| it.is_enabled() && run.panicked.is_none())
            .nth(index);
        let Some((moment, lines)) =
            assertion.and_then(|it| port::explain(self.scenario, it, &causes.list))
        else {
            return Vec::new();
        };
        lines
            .into_iter()
            .map(|text| ExplanationStep { event: moment.event, ..ExplanationStep::note(text) })
            .collect()
    }

    /// States a fact that no single event shows: the length of the worst sample, or the nodes that no message reached.
    fn summarize(&self, run: &Run, trace: &Trace, focus: &Focus<'_>) -> Option<String> {
        let (result, last) = (self.target.result(run)?, trace.get(focus.event)?);
        if let Some((since, _)) = result.peak {
            return Some(format!(
                "the gauge had been above 0 since {} when it reached this peak",
                format_instant(since)
            ));
        }
        if let Some((since, end)) = result.slowest {
            let chain = causal_chain(trace, last.id);
            let waits = chain
                .windows(2)
                .filter(|it| it[1].at > since)
                .map(|it| (it[1].at.since(it[0].at.max(since)), it[1].at));
            let wait = waits.max().map(|(wait, until)| {
                format!(", including a wait of {} until {}", wait.rounded(), format_instant(until))
            });
            return Some(format!(
                "the longest sample lasted {} from {}{}",
                end.at.since(since).rounded(),
                format_instant(since),
                wait.unwrap_or_default()
            ));
        }
        let sends = trace
            .events
            .iter()
            .filter(|it| matches!(it.kind, Kind::Send { to, .. } if to != it.node));
        let receivers: BTreeSet<NodeId> = sends.filter_map(|it| it.kind.fields().peer).collect();
        let unreached: Vec<NodeId> =
            focus.nodes.iter().copied().filter(|it| !receivers.contains(it)).collect();
        // A program also receives messages from its clients, which the trace does not show as messages.
        (focus.is_liveness()
            && !unreached.is_empty()
            && Policy::of(self.scenario).has_state_machines)
            .then(|| format!("no message was ever sent to {}", node_list(&unreached)))
    }
}

/// Replaces the event numbers of a rerun with those of the original run.
fn link_to_original(original: &Trace, trace: &Trace, steps: &mut [ExplanationStep]) {
    for step in steps {
        let counterpart = trace.get(step.event).and_then(|event| {
            let later = &original.events[original.events.partition_point(|it| it.at < event.at)..];
            later
                .iter()
                .take_while(|it| it.at == event.at)
                .find(|it| content(original, it) == content(trace, event))
        });
        step.event = counterpart.map_or(0, |it| it.id);
    }
}
