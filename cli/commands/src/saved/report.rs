//! Reads the report of a saved run, and compares it with a repetition of the run.

use std::path::Path;

use engine::trace::{ModelChange, format_fingerprint};
use frontend::console::Console;
use frontend::error::Error;
use frontend::run_report::render_footer;
use run::report::{AssertionReport, Form, RunReport, TextOptions, wrap};
use run::storage::StoredReport;
use run::storage::run_directory::{self, REPORT};
use run::{AssertionResult, Run, Verdict};

use crate::build_id::note_if_other_build;

/// Returns the long form of a saved run's report.
pub fn long_report(out: Console, root: &Path, run: &str) -> Result<String, Error> {
    let (StoredReport { report, .. }, path) =
        run_directory::read_report(root, run).map_err(Error::read)?;
    note_if_other_build(out, &path);
    let text = report.render(TextOptions {
        form: Some(Form::Long),
        emphasize: &|emphasis, text| out.emphasize(emphasis, text),
        ..TextOptions::default()
    });
    let footer = (report.verdict != Verdict::Pass).then_some(("reproduce", report.reproduce));
    Ok(text + &render_footer(footer.as_slice()))
}

/// Checks that re-executing the saved run `name` has reproduced it.
pub fn check_reproduced(root: &Path, name: &str, run: &Run) -> Result<(), Error> {
    let (stored, _) = run_directory::read_report(root, name).map_err(Error::read)?;
    if stored.report.fingerprint == format_fingerprint(run.fingerprint) {
        return Ok(());
    }
    let cause = match stored.model_change() {
        Some(change) if stored.report.udp.is_none() => change.to_string(),
        _ => "it ran over UDP or with another build".to_owned(),
    };
    Err(Error::usage(format!(
        "this plot repeats the run in the simulator, which does not reproduce `{name}`; {cause}"
    )))
}

/// Returns the change of the model since the saved run `name`, if it is known to have changed.
pub fn model_change(root: &Path, name: &str) -> Option<ModelChange> {
    run_directory::read_report(root, name).ok()?.0.model_change()
}

/// States the violations that `event` caused.
pub fn violations_at_event(root: &Path, run: &str, event: u64) -> String {
    let mut text = String::new();
    let assertions = run_directory::read_report(root, run).map(|(it, _)| it.report.assertions);
    for assertion in assertions.unwrap_or_default() {
        let Some(violation) = &assertion.violation else { continue };
        if violation.since_event == event || violation.violating_event == Some(event) {
            text += &format!("\n{}", wrap("✘ ", &assertion.expect, "  "));
            text.extend(assertion.claims().into_iter().map(|claim| wrap("  ", claim, "  ")));
        }
    }
    text
}

/// The explained failure of a saved run.
pub struct FailureEvents {
    /// The last labeled step, or the last step if none has a label.
    pub event: u64,
    /// The events that the explanation cites.
    pub related: Vec<u64>,
}

/// Returns the events of the explained failure. Returns `None` if there is none, or if `run` is a
/// trace file without a run directory.
pub fn read_failure(root: &Path, run: &str) -> Option<FailureEvents> {
    let report = run_directory::read_report(root, run).ok()?.0.report;
    let explanation = report.explanation?;
    let mut related = Vec::from_iter(explanation.short.rows.iter().filter_map(|row| row.event));
    let violation =
        explanation.assertion.and_then(|it| report.assertions.get(it)?.violation.as_ref());
    let since = violation.map(|it| it.since_event).filter(|it| *it > 0);
    related.extend(violation.and_then(|it| it.wait.as_ref()?.met_event));
    Some(FailureEvents { event: since.or(related.last().copied())?, related })
}

/// Describes a claim of the saved report in `dir` that differs from `run`, which repeated that run.
/// `is_exact` is false for a real-time run, whose recordings do not determine every time in the
/// details.
pub fn saved_result_difference(dir: &Path, run: &Run, is_exact: bool) -> Option<String> {
    let stored = match StoredReport::read(dir) {
        Ok(stored) => stored,
        Err(error) => return Some(format!("the saved result is unreadable: {error}")),
    };
    let difference = claim_difference(&stored.report, run, is_exact);
    let text = std::fs::read_to_string(dir.join(REPORT)).unwrap_or_default();
    let forged_text = "the saved text differs from the saved result".to_owned();
    match stored.model_change() {
        None => difference.or((text != stored.report.to_string()).then_some(forged_text)),
        // Another release words its reports differently.
        Some(change) => match difference {
            Some(difference) => Some(format!("{difference}; {change}")),
            None => (!states_verdict(&text, &stored.report)).then_some(forged_text),
        },
    }
}

/// Returns whether the last paragraph of a report's text starts with the report's verdict.
fn states_verdict(text: &str, report: &RunReport) -> bool {
    text.rsplit("\n\n").next().is_some_and(|last| last.starts_with(report.label().0))
}

fn claim_difference(saved: &RunReport, run: &Run, is_exact: bool) -> Option<String> {
    // An interruption or `--strict` also makes a run inconclusive.
    let verdict = match run.verdict {
        Verdict::Pass if saved.verdict == Verdict::Inconclusive => Verdict::Inconclusive,
        verdict => verdict,
    };
    if saved.verdict != verdict {
        return Some(format!(
            "the saved verdict is `{}` instead of `{}`",
            saved.verdict.as_str(),
            verdict.as_str()
        ));
    }
    let is_same = |(saved, actual): (&AssertionReport, &AssertionResult)| {
        saved.expect == actual.text
            && saved.verdict == actual.status
            && (!is_exact || saved.detail == actual.detail)
    };
    let has_same_results = saved.assertions.len() == run.assertions.len()
        && saved.assertions.iter().zip(&run.assertions).all(is_same);
    (!has_same_results).then(|| "the saved result has other results for the assertions".to_owned())
}
