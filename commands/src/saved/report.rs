//! Reads the report and the violations of a saved run.

use std::path::Path;

use engine::trace::format_fingerprint;
use kernel::time::SimTime;
use run::storage::run_directory;
use run::{AssertionResult, ExplanationStep, Run, Verdict};
use serde::Deserialize;

use crate::build_id::note_if_other_build;
use crate::error::Error;
use crate::output::console::Console;
use crate::output::run_report::status_sign;

/// Returns the full report of a run.
pub fn read_report(out: Console, root: &Path, run: &str) -> Result<String, Error> {
    let (report, path) =
        run_directory::read(root, run, run_directory::REPORT).map_err(Error::read)?;
    note_if_other_build(out, &path);
    Ok(report)
}

/// Checks that re-executing the saved run `name` has reproduced it.
pub fn check_reproduced(root: &Path, name: &str, run: &Run) -> Result<(), Error> {
    let (text, _) = run_directory::read(root, name, run_directory::RESULT).map_err(Error::read)?;
    let saved = serde_json::from_str::<SavedResult>(&text);
    match saved.is_ok_and(|it| it.fingerprint == Some(format_fingerprint(run.fingerprint))) {
        true => Ok(()),
        false => Err(Error::usage(format!(
            "this plot repeats the run in the simulator, which does not reproduce `{name}`; it ran \
             over UDP or with another build"
        ))),
    }
}

/// Describes the violations that `event` caused.
pub fn violations_at_event(root: &Path, run: &str, event: u64) -> String {
    let mut text = String::new();
    for SavedAssertion { expect, detail, violation, .. } in read_assertions(root, run) {
        let is_caused =
            |it: &SavedViolation| it.since_event == event || it.violating_event == Some(event);
        let Some(violation) = violation.filter(is_caused) else {
            continue;
        };
        text += &format!("\n  ✘ {expect}   {detail}\n        {}\n", violation.message);
        for (index, step) in violation.explanation.into_iter().enumerate() {
            let prefix = if index == 0 { "why" } else { "   " };
            let line = step.line.map(|line| format!("line {line}"));
            let source: Vec<String> = step.cause.into_iter().chain(line).collect();
            text += format!(
                "        {prefix}  {}       {}",
                ExplanationStep {
                    at: step.at_ns.map(SimTime::from_nanos),
                    is_nested: step.nested,
                    ..ExplanationStep::note(step.text)
                },
                source.join(", ")
            )
            .trim_end();
            text.push('\n');
        }
    }
    text
}

/// A violation in a saved run.
pub struct ViolationEvents {
    /// The event that caused the violation or triggered the unmet obligation.
    pub event: u64,
    /// The events that the explanation of the violation cites.
    pub related: Vec<u64>,
}

/// Returns the violations that are tied to an event. The list is empty if `run` is a trace file
/// without a run directory.
pub fn read_violations(root: &Path, run: &str) -> Vec<ViolationEvents> {
    let violations = read_assertions(root, run).into_iter().filter_map(|it| it.violation);
    violations
        .map(|it| ViolationEvents {
            event: it.since_event,
            related: it.explanation.iter().filter_map(|step| step.event).collect(),
        })
        .collect()
}

/// Describes a claim of the saved result or report in `dir` that differs from `run`, which repeated
/// that run. `is_exact` is false for a real-time run, whose recordings do not determine every time
/// in the details.
pub fn saved_result_difference(dir: &Path, run: &Run, is_exact: bool) -> Option<String> {
    let read = |name| std::fs::read_to_string(dir.join(name)).unwrap_or_default();
    let Ok(saved) = serde_json::from_str::<SavedResult>(&read(run_directory::RESULT)) else {
        return Some("the saved result is unreadable".to_owned());
    };
    // An interruption or `--strict` also makes a run inconclusive.
    let verdict = match run.verdict {
        Verdict::Pass if saved.verdict == Verdict::Inconclusive.as_str() => Verdict::Inconclusive,
        verdict => verdict,
    };
    if saved.verdict != verdict.as_str() {
        return Some(format!(
            "the saved verdict is `{}` instead of `{}`",
            saved.verdict,
            verdict.as_str()
        ));
    }
    let is_same = |(saved, actual): (&SavedAssertion, &AssertionResult)| {
        saved.expect == actual.text
            && saved.status == actual.status.as_str()
            && (!is_exact || saved.detail == actual.detail)
    };
    if saved.properties.len() != run.assertions.len()
        || !saved.properties.iter().zip(&run.assertions).all(is_same)
    {
        return Some("the saved result has other results for the assertions".to_owned());
    }
    let report = read(run_directory::REPORT);
    let shows = |(saved, actual): (&SavedAssertion, &AssertionResult)| {
        let start = format!("  {} {} ", status_sign(actual.status).0, saved.expect);
        report.lines().any(|line| line.starts_with(&start) && line.contains(&saved.detail))
    };
    let has_label = |label| report.lines().any(|line| line.starts_with(label));
    let is_pass = verdict == Verdict::Pass && !run.assertions.is_empty();
    let is_true = saved.properties.iter().zip(&run.assertions).all(shows)
        && has_label("PASS   ") == is_pass
        && has_label("FAIL   ") == (verdict == Verdict::Fail);
    (!is_true).then(|| "the saved report shows other results".to_owned())
}

/// The parts of `result.json` that describe verdicts and violations.
#[derive(Deserialize)]
struct SavedResult {
    verdict: String,
    fingerprint: Option<String>,
    properties: Vec<SavedAssertion>,
}

#[derive(Deserialize)]
struct SavedAssertion {
    expect: String,
    #[serde(rename = "verdict")]
    status: String,
    detail: String,
    violation: Option<SavedViolation>,
}

#[derive(Deserialize)]
struct SavedViolation {
    message: String,
    since_event: u64,
    violating_event: Option<u64>,
    explanation: Vec<SavedStep>,
}

#[derive(Deserialize)]
struct SavedStep {
    event: Option<u64>,
    at_ns: Option<u64>,
    nested: bool,
    text: String,
    cause: Option<String>,
    line: Option<u64>,
}

fn read_assertions(root: &Path, run: &str) -> Vec<SavedAssertion> {
    let file = run_directory::read(root, run, run_directory::RESULT).ok();
    let result = file.and_then(|(text, _)| serde_json::from_str::<SavedResult>(&text).ok());
    result.map_or(Vec::new(), |it| it.properties)
}
