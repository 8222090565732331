//! Runs a script for each seed, and adds its recordings to the result of a search.

use crate::runner::{Checks, RunKind};
use std::sync::Arc;

use engine::sim::StopReason;
use kernel::protocol_spec::Terminal;
use run::{Run, evaluate};

use super::{Recording, ScriptError, Session, record};
use crate::{Failure, FailureKind, SearchPlan, SearchResult, Trial};

/// The result of a scripted test.
pub struct ScriptResult {
    /// The result, as for any other search. The number of a run is its seed.
    pub result: SearchResult,
    /// The run that failed, or that shows why the test is inconclusive.
    pub shown: Option<ShownRun>,
}

/// A run of a scripted test.
pub struct ShownRun {
    /// The recording of the script.
    pub recording: Recording,
    /// The plain run of the recording.
    pub run: Run,
}

/// Runs a script once for each of the `seeds`, which replace those of the plan, until a run fails.
/// `terminal` shows the prints of third-party code.
///
/// # Errors
/// Fails if [`record`] does.
pub fn search(
    plan: &SearchPlan<'_>,
    seeds: &mut dyn Iterator<Item = u64>,
    terminal: Option<&Arc<dyn Terminal>>,
    script: &mut (dyn FnMut(&mut Session) + Send),
) -> Result<ScriptResult, ScriptError> {
    let runs = plan.runs();
    let mut result = SearchResult::new(plan);
    // The code of the script has assertions of its own.
    result.report.has_assertions = true;
    let mut shown = None;
    for seed in seeds {
        let Some(scenario) = runs.scenario(seed) else {
            result.report.skip(seed);
            continue;
        };
        let recording = record(&scenario, terminal.cloned(), &mut *script)?;
        let run = evaluate(&recording.scenario, plan.options.clone());
        // Only the plain run has checkers, which use memory and can end the run.
        let was_cut_short = run.panicked.is_some()
            || matches!(run.stop_reason, StopReason::Memory | StopReason::Violation);
        let is_consistent =
            was_cut_short || recording.result.is_err() || recording.is_repeated_by(&run);
        let mut trial =
            Trial::new(&runs, &recording.scenario, &run, &plan.options, RunKind::Full, Checks::All);
        match recording.result {
            Err(_) => trial.failures.insert(0, Failure::new("test", FailureKind::Test)),
            Ok(_) if is_consistent => (),
            Ok(_) => trial.failures = vec![Failure::nondeterminism()],
        }
        let is_last = !trial.failures.is_empty() || trial.has_hosting_error;
        result.report.add(seed, trial);
        let report = &result.report;
        let first = report.first_suspect.as_ref().or(report.first_inconclusive.as_ref());
        if is_last || first.is_some_and(|(first, _)| *first == seed) {
            shown = Some(ShownRun { recording, run });
        }
        if is_last {
            break;
        }
    }
    if result.report.failed_runs == 0 && result.inconclusive_run().is_none_or(|it| it.1.is_none()) {
        shown = None;
    }
    Ok(ScriptResult { result, shown })
}
