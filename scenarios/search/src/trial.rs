//! The contribution of one run to a search: its failures, its doubts and the goals that it reached.

use std::collections::BTreeMap;

use engine::sim::{RandomWalk, StopReason};
use format::{Assertion, AssertionClass, Scenario};
use kernel::time::{SimDuration, SimTime};
use run::report::NoteCounts;
use run::{AssertionResult, AssertionStatus, Objection, Run, RunOptions, format_instant};
use serde::{Deserialize, Serialize};

use super::coverage::Reached;
use super::failure::{Failure, FailureKind};
use super::fault_class::classify;
use super::long_timeouts::{added_wait, is_due_to_long_timeouts};
use super::policy::Policy;
use super::runner::{Checks, RunKind, Search};
use super::stated_model::has_stated_fault;
use super::steps::{run_without_explanations, with_listed_steps};

/// The result of one run of a search.
#[derive(Debug, Default)]
pub struct Trial {
    /// The seed, which determines all random choices of the run.
    pub seed: u64,
    /// The fingerprint of the run.
    pub fingerprint: u64,
    /// The number of events, including those after `stop.at`.
    pub events: u64,
    /// The virtual time at the end.
    pub duration: SimDuration,
    /// Whether the run had longer deadlines or none. It can fail, but is never inconclusive.
    pub is_relaxed: bool,
    /// The walk of the run, if it had one.
    pub walk: Option<RandomWalk>,
    /// Whether the run ended once it had settled, or before the late end of a fault.
    pub is_settled: bool,
    /// Whether the search added faults to the run.
    pub has_random_faults: bool,
    /// Whether one of those faults crashed a node.
    pub has_random_crash: bool,
    /// Whether the run had the fault that the scenario's `fault_model` names, from any source.
    pub has_stated_fault: bool,
    /// For each enabled assertion, whether it held or was violated.
    pub decided: Vec<bool>,
    /// The failures of the run.
    pub failures: Vec<Failure>,
    /// The number of events up to the first violation, or the total number of events if no event
    /// caused a violation. Shorter runs are preferred for shrinking.
    pub events_to_failure: u64,
    /// The main reason why the run was inconclusive, if it was, in full detail.
    pub inconclusive: Option<String>,
    /// All reasons why the run was inconclusive, except for a hosting error.
    pub doubts: Vec<Doubt>,
    /// Whether a limit on events or memory ended the run.
    pub is_cut_short: bool,
    /// Whether third-party code could not run to the end, for example because it hangs.
    pub has_hosting_error: bool,
    /// Whether the protocol's implied property is undecided, for example because a cluster has not
    /// recovered.
    pub is_suspect: bool,
    /// The goals that this run reached. See [`Search::goals`].
    pub reached_goals: Vec<String>,
    /// The named parts of the properties, each with whether this run has satisfied it.
    pub parts: BTreeMap<String, bool>,
    /// The notes of the run, without those that the search's own faults make routine.
    pub notes: NoteCounts,
    /// The fault families, message kinds and marks of the run.
    pub reached: Reached,
}

/// A reason why a run is inconclusive, without the details that differ between runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Doubt {
    /// The text of the assertion, the ID of the fault, or `fault model`.
    pub subject: String,
    /// The problem with the subject.
    pub kind: DoubtKind,
}

/// The kind of a [`Doubt`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DoubtKind {
    /// The run contained nothing that the assertion checks.
    NotExercised,
    /// The run ended before the assertion could be decided.
    Undecided,
    /// More nodes were faulty than the protocol tolerates.
    TooManyFaulty,
    /// The nodes' programs could not be simulated to the end.
    Error,
}

impl Trial {
    /// Summarizes a run of `scenario`, which is that of the search with another seed and further
    /// faults or requests.
    pub(super) fn new(
        search: &Search<'_>,
        scenario: &Scenario,
        run: &Run,
        options: &RunOptions,
        kind: RunKind,
        checks: Checks,
    ) -> Trial {
        let ends_early = kind == RunKind::Shortened || run.settled.at.is_some();
        let mut notes = run.notes(scenario);
        if ends_early {
            // The search has chosen that end, and the other runs go beyond it.
            notes.retain(|note| !note.is_cut_off());
        }
        if let Some(chaos) = search.chaos {
            notes.retain(|it| !chaos.makes_routine(it));
        }
        let enabled = search.scenario.expect.iter().filter(|it| it.is_enabled());
        let results = Vec::from_iter(search.results(run, checks));
        let goals = results.iter().filter(|it| is_goal(it) && it.is_as_expected());
        let violations = run.assertions.iter().filter_map(AssertionResult::violating_event);
        let is_decided = |(assertion, result): (&Assertion, &AssertionResult)| {
            search.evaluates(assertion, checks)
                && (result.status == AssertionStatus::Held || result.is_violation())
        };
        let mut trial = Trial {
            seed: scenario.seed,
            fingerprint: run.fingerprint,
            events: run.continuation.map_or(run.metrics.events, |it| it.events),
            has_random_faults: search.chaos.is_some(),
            has_random_crash: search.chaos.is_some_and(|it| it.has_added_crash(run)),
            decided: enabled.zip(&run.assertions).map(is_decided).collect(),
            is_cut_short: run.stop_reason.is_cut_short(),
            duration: SimDuration::from_nanos(run.metrics.virtual_time_ns),
            is_relaxed: checks != Checks::All || kind == RunKind::Shortened,
            walk: scenario.interleaving.as_ref().and_then(|interleaving| interleaving.walk),
            is_settled: ends_early,
            has_stated_fault: has_stated_fault(scenario, run),
            failures: Failure::from_results(run, results.iter().copied()),
            events_to_failure: violations.map(|it| it.event).min().unwrap_or(run.metrics.events),
            reached_goals: goals.map(|it| it.text.clone()).collect(),
            parts: results.iter().flat_map(|it| it.parts.clone()).collect(),
            notes: NoteCounts::of_run(&notes),
            reached: Reached::new(search, scenario, run),
            ..Trial::default()
        };
        if search.chaos.is_some_and(|it| !it.is_within_fault_model(run)) {
            trial.doubt("fault model", DoubtKind::TooManyFaulty, || {
                "more nodes were faulty than the protocol tolerates".to_owned()
            });
            // These are bugs regardless of how many nodes are faulty.
            trial.failures.retain(|it| {
                matches!(it.kind, FailureKind::Panic(_) | FailureKind::Nondeterminism)
            });
        }
        if search.chaos.is_some_and(|chaos| !chaos.own_faults.cause_long_timeouts)
            && !trial.failures.is_empty()
            && let Some(wait) = added_wait(search.scenario, scenario, run)
        {
            let event_limit = search.scenario.stop.events;
            trial
                .failures
                .retain(|it| !is_due_to_long_timeouts((scenario, run), it, wait, event_limit));
        }
        trial.add_doubts(scenario, run, &results);
        if trial.is_relaxed && !trial.has_hosting_error {
            trial.inconclusive = None;
        }
        if !trial.failures.is_empty() && scenario.protocol.nodes.is_reproducible() {
            // A program can have inputs that the simulation does not control.
            if Policy::of(scenario).has_processes
                && !options.check_determinism
                && run_without_explanations(scenario, false).fingerprint != run.fingerprint
            {
                trial.failures = vec![Failure::nondeterminism()];
            }
            let listed = with_listed_steps(scenario);
            classify(listed.as_ref().unwrap_or(scenario), run, &mut trial.failures);
        }
        trial
    }

    /// Summarizes a run that differs from its repetition.
    pub(super) fn nondeterministic(scenario: &Scenario, run: &Run) -> Trial {
        Trial {
            seed: scenario.seed,
            fingerprint: run.fingerprint,
            failures: vec![Failure::nondeterminism()],
            events_to_failure: run.metrics.events,
            ..Trial::default()
        }
    }

    fn add_doubts(&mut self, scenario: &Scenario, run: &Run, results: &[&AssertionResult]) {
        let implied = scenario.protocol.entry.info.implied_property;
        for result in results.iter().filter(|it| !is_goal(it)) {
            if result.is_as_expected() || result.is_violation() {
                continue;
            }
            let is_unexercised = result.status == AssertionStatus::NotExercised;
            let kind = if is_unexercised { DoubtKind::NotExercised } else { DoubtKind::Undecided };
            self.doubt(&result.text, kind, || {
                format!("`{}` {}; {}", result.text, result.detail, describe_end(run))
            });
            if Some(result.subject.as_str()) == implied && kind == DoubtKind::Undecided {
                self.inconclusive = Some(result.detail.clone());
                self.is_suspect = true;
            }
        }
        if let Some(objection @ Objection::UnreachedInput) = run.objection {
            self.doubt("scenario", DoubtKind::Undecided, || objection.to_string());
        }
        if let Some(message) = run.hosting_error() {
            self.inconclusive = Some(message.to_owned());
            if Policy::of(scenario).tolerates_errors {
                self.doubt("simulation", DoubtKind::Error, String::new)
            } else {
                self.has_hosting_error = true
            }
        }
    }

    fn doubt(&mut self, subject: &str, kind: DoubtKind, detail: impl FnOnce() -> String) {
        self.inconclusive.get_or_insert_with(detail);
        let doubt = Doubt { subject: subject.to_owned(), kind };
        // A scenario can state an assertion twice.
        if !self.doubts.contains(&doubt) {
            self.doubts.push(doubt);
        }
    }
}

/// Returns whether only one run of a search needs to have the expected result.
pub(super) fn is_goal(result: &AssertionResult) -> bool {
    result.class == AssertionClass::Sometimes || result.expects_violation
}

fn describe_end(run: &Run) -> String {
    match run.stop_reason {
        StopReason::Events if run.faults.iter().any(|fault| fault.unreached_change.is_some()) => {
            format!(
                "the run was stopped after {} events, before its faults had ended",
                run.metrics.events
            )
        }
        StopReason::Events => {
            format!("the run did not settle and was stopped after {} events", run.metrics.events)
        }
        StopReason::Memory => "the run exceeded its memory limit".to_owned(),
        _ => {
            let at = SimTime::from_nanos(run.metrics.virtual_time_ns);
            format!("the run ended at {}", format_instant(at))
        }
    }
}
