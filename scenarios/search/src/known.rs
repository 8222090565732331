//! Replays the failures that earlier searches saved.

use std::path::Path;

use derive_more::Display;
use engine::trace::ModelChange;
use format::stored;
use format::{Assertion, AssertionClass, Scenario, Trust};
use run::report::Note;
use run::{AssertionResult, AssertionStatus, FaultReport, Run, Verdict};
use serde::{Deserialize, Serialize};

use crate::chaos::workloads::is_resized;
use crate::failed_run::failure_message;
use crate::runner::Checks;
use crate::stated_model::exceeds_stated_model;
use crate::steps::run_without_explanations;
use crate::trial::is_goal;
use crate::{Failure, SavedFailure, ScenarioLoader, Search};

/// The result of running a scenario that an earlier search saved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KnownFailure {
    /// The path of the scenario.
    pub file: String,
    /// The result.
    pub status: KnownStatus,
    /// The [property](Failure::property) that is violated, if the failure remains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub property: Option<String>,
    /// The first line of the violation or the panic, if the failure remains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The reason why the result may not show whether the bug is fixed, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deviation: Option<Deviation>,
    /// The change of the model since the failure was saved, unless the failure remains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model_change: Option<ModelChange>,
}

/// The status of a [`KnownFailure`].
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KnownStatus {
    /// No assertion is violated.
    #[display("passes now")]
    Passes,
    /// An assertion is still violated.
    #[display("still fails")]
    Fails,
    /// The protocol panics.
    #[display("still fails: a handler fails")]
    Panics,
    /// The run does not decide the assertion.
    #[display("is inconclusive now: its run does not decide the assertion")]
    Inconclusive,
    /// Its faults exceed the `fault_model` that the scenario states, so it does not count.
    #[display("is skipped: its faults exceed the scenario's `fault_model`")]
    Skipped,
    /// The file does not fit the current scenario.
    #[display("cannot be replayed: it does not fit the edited scenario")]
    Incompatible,
    /// The file is not a valid scenario.
    #[display("is no longer valid; run it to see why")]
    Invalid,
    /// The file cannot be read.
    #[display("cannot be read")]
    Unreadable,
}

impl KnownStatus {
    /// Returns whether the failure remains.
    #[must_use]
    pub const fn is_failure(self) -> bool {
        matches!(self, KnownStatus::Fails | KnownStatus::Panics)
    }

    /// Returns whether a search can pass with this result.
    #[must_use]
    pub const fn is_resolved(self) -> bool {
        matches!(self, KnownStatus::Passes | KnownStatus::Skipped)
    }
}

/// A way in which the replay of a saved failure differs from the run that failed.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deviation {
    /// Some steps were impossible.
    #[display("{count} of its {steps} steps could not be taken")]
    SkippedSteps {
        /// The number of such steps.
        count: usize,
        /// The number of all steps.
        steps: usize,
    },
    /// Some steps selected a similar message, timer or request.
    #[display("{count} of its {steps} steps had no exact match")]
    ChangedSteps {
        /// The number of such steps.
        count: usize,
        /// The number of all steps.
        steps: usize,
    },
    /// The run contains nothing that the assertion checks.
    #[display("its run does not exercise the assertion")]
    NotExercised,
    /// A fault had no effect, for example because its trigger never occurred.
    #[display("a fault no longer fires")]
    NeverFired,
    /// The upgrades of the current scenario have replaced the saved ones.
    #[display("its upgrades no longer match, and the scenario's have replaced them")]
    OtherUpgrades,
    /// The run fails, but the protocol's guarantees do not apply to it.
    #[display("it has more faulty nodes than the protocol tolerates")]
    TooManyFaulty,
}

impl KnownFailure {
    /// Runs the faults and the workload of a saved failure against the scenario of a search, which
    /// may contain a fix.
    #[must_use]
    #[doc(hidden)]
    pub fn replay(search: Search<'_>, saved: &SavedFailure) -> KnownFailure {
        let Search { loader, scenario: current, .. } = search;
        let file = saved.file.clone();
        let model_change = saved.text.as_deref().and_then(model_change);
        let (mut scenario, replacement) = match load(loader, current, saved) {
            Ok(loaded) => loaded,
            Err(status) => {
                return KnownFailure {
                    file,
                    status,
                    property: None,
                    message: None,
                    deviation: None,
                    model_change,
                };
            }
        };
        let mut run = run_without_explanations(&scenario, false);
        // An edit can move the violation past the end of the saved run.
        let may_fail_later = status(&run) == KnownStatus::Passes
            && scenario.stop.at < current.stop.at
            && scenario.expect.iter().all(|it| it.kind.class() == AssertionClass::Always);
        if run.verdict == Verdict::Inconclusive || may_fail_later {
            let deadline = scenario.expect.iter().filter_map(Assertion::deadline).max();
            let extension = current.stop.at.saturating_add(deadline.unwrap_or_default());
            scenario.environment.stop.at = scenario.stop.at.saturating_add(extension);
            run = run_without_explanations(&scenario, false);
        }
        let status = match status(&run) {
            KnownStatus::Passes => KnownStatus::Passes,
            _ if exceeds_stated_model(search, &scenario, &run) => KnownStatus::Skipped,
            status => status,
        };
        let deviation = match status {
            KnownStatus::Passes => replacement.or_else(|| deviation(&scenario, &run)),
            KnownStatus::Fails if exceeds_tolerance(&scenario, &run) => {
                Some(Deviation::TooManyFaulty)
            }
            _ => None,
        };
        let message =
            if status.is_failure() { failure_message(&run, |it| !is_goal(it)) } else { None };
        let is_explained = status.is_failure() || status == KnownStatus::Skipped;
        let model_change = if is_explained { None } else { model_change };
        let failure = Failure::from_results(&run, results(&run)).into_iter().next();
        let property = if status.is_failure() { failure.map(|it| it.property) } else { None };
        KnownFailure {
            file,
            status,
            property,
            message: message.map(str::to_owned),
            deviation,
            model_change,
        }
    }

    /// Returns the warning about a result that may not show whether the bug is fixed.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        self.deviation.map(|it| format!("{it}, so it may no longer test the bug"))
    }
}

/// Returns the change of the model since a search saved `text`. A user may have written it instead.
fn model_change(text: &str) -> Option<ModelChange> {
    match stored::split_model_version(text) {
        (_, None) if !stored::is_saved_failure(text) => None,
        (_, version) => ModelChange::since(version),
    }
}

/// Combines a saved failure with the `current` scenario. The file may come from someone else, so it
/// never supplies the protocol or a version. Also returns whether its upgrades were replaced.
fn load(
    loader: ScenarioLoader<'_>,
    current: &Scenario,
    saved: &SavedFailure,
) -> Result<(Scenario, Option<Deviation>), KnownStatus> {
    let path = &saved.file;
    let text = &stored::migrate(saved.text.clone().ok_or(KnownStatus::Unreadable)?);
    let directory = Path::new(path).parent().ok_or(KnownStatus::Unreadable)?;
    let combined = |text: Option<String>| {
        combine(loader, current, (path, directory), &text.ok_or(KnownStatus::Invalid)?)
    };
    if let Ok(scenario) = combined(current.replace_versions_in(text, directory))
        && scenario.follows_upgrades_of(current)
    {
        return Ok((scenario, None));
    }
    let mut scenario = combined(current.replace_upgrades_in(text, directory))?;
    scenario.environment.stop.at = scenario.stop.at.max(current.stop.at);
    Ok((scenario, Some(Deviation::OtherUpgrades)))
}

fn combine(
    loader: ScenarioLoader<'_>,
    current: &Scenario,
    (path, directory): (&str, &Path),
    text: &str,
) -> Result<Scenario, KnownStatus> {
    let received = ScenarioLoader { trust: Trust::Received, ..loader };
    // A received file cannot load other code than the current scenario has loaded, and the current
    // upgrades may not fit its protocol, which is replaced anyway.
    let with_current_protocol = || {
        if current.protocol.hosting.program.is_none() && current.protocol.versions.is_empty() {
            return None;
        }
        received.parse(path, current.replace_protocol_in(text, directory)?)
    };
    let parsed = received.parse(path, text.to_owned()).or_else(with_current_protocol);
    let parsed = parsed.ok_or(KnownStatus::Invalid)?;
    let mut current = current.clone();
    if is_relaxed(&parsed, &current) {
        Checks::Relaxed.adjust_deadlines(&mut current.environment.expect);
    }
    parsed.applied_to(&current).ok_or(KnownStatus::Incompatible)
}

/// Returns whether a search of `current` would give the `saved` run longer deadlines.
fn is_relaxed(saved: &Scenario, current: &Scenario) -> bool {
    saved.interleaving.is_some() && current.interleaving.is_none() || is_resized(current, saved)
}

/// Returns the results of a run, without its `sometimes` goals and expected violations.
fn results(run: &Run) -> impl Iterator<Item = &AssertionResult> {
    run.assertions.iter().filter(|it| !is_goal(it))
}

/// A fix can prevent the events that the assertion checks, so a pass needs no exercise.
fn status(run: &Run) -> KnownStatus {
    let is_pending = |it: &AssertionResult| it.status == AssertionStatus::Pending;
    if run.verdict == Verdict::Panicked {
        KnownStatus::Panics
    } else if results(run).any(AssertionResult::is_violation) {
        KnownStatus::Fails
    } else if run.verdict != Verdict::Pass
        && (run.panicked.is_some()
            || run.stop_reason.is_cut_short()
            || results(run).any(is_pending))
    {
        KnownStatus::Inconclusive
    } else {
        KnownStatus::Passes
    }
}

fn exceeds_tolerance(scenario: &Scenario, run: &Run) -> bool {
    run.notes(scenario).iter().any(|it| matches!(it, Note::TooManyFaulty { .. }))
}

fn deviation(scenario: &Scenario, run: &Run) -> Option<Deviation> {
    let steps = scenario.interleaving.as_ref().map_or(0, |it| it.steps.len());
    if let count @ 1.. = run.interleaving.skipped.len() {
        Some(Deviation::SkippedSteps { count, steps })
    } else if let count @ 1.. = run.interleaving.changed.len() {
        Some(Deviation::ChangedSteps { count, steps })
    } else if results(run).any(|it| it.status != AssertionStatus::Held) {
        Some(Deviation::NotExercised)
    } else {
        // A search also schedules the upgrade of a node that it has crashed.
        let is_timed_upgrade = |report: &FaultReport| {
            let fault = scenario.faults.get(report.number.index());
            fault.is_some_and(|it| it.upgrade_times(scenario.nodes).is_some())
        };
        let mut vacuous = run.faults.iter().filter(|it| it.is_vacuous());
        vacuous.any(|it| !is_timed_upgrade(it)).then_some(Deviation::NeverFired)
    }
}
