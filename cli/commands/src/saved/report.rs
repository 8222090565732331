//! Reads the report of a saved run, and compares it with a repetition of the run.

use std::path::Path;

use engine::trace::format_fingerprint;
use frontend::console::Console;
use frontend::error::Error;
use frontend::run_report::render_footer;
use run::report::{AssertionReport, Form, RunReport, TextOptions, wrap};
use run::storage::run_directory::{self, REPORT, RESULT};
use run::{AssertionResult, Run, Verdict};

use crate::build_id::note_if_other_build;

/// Returns the long form of a saved run's report.
pub fn long_report(out: Console, root: &Path, run: &str) -> Result<String, Error> {
    let (report, path) = run_directory::read_report(root, run).map_err(Error::read)?;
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
    let (report, _) = run_directory::read_report(root, name).map_err(Error::read)?;
    if report.fingerprint == format_fingerprint(run.fingerprint) {
        Ok(())
    } else {
        Err(Error::usage(format!(
            "this plot repeats the run in the simulator, which does not reproduce `{name}`; it ran \
         over UDP or with another build"
        )))
    }
}

/// States the violations that `event` caused.
pub fn violations_at_event(root: &Path, run: &str, event: u64) -> String {
    let mut text = String::new();
    let assertions = run_directory::read_report(root, run).map(|(report, _)| report.assertions);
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
    let (report, _) = run_directory::read_report(root, run).ok()?;
    let explanation = report.explanation?;
    let mut related = Vec::from_iter(explanation.short.rows.iter().filter_map(|row| row.event));
    let violation =
        explanation.assertion.and_then(|it| report.assertions.get(it)?.violation.as_ref());
    let since = violation.map(|it| it.since_event).filter(|it| *it > 0);
    related.extend(violation.and_then(|it| it.wait.as_ref()?.met_event));
    Some(FailureEvents { event: since.or(related.last().copied())?, related })
}

/// Reads the report in a run directory.
pub fn report_in(dir: &Path) -> Option<RunReport> {
    serde_json::from_slice(&std::fs::read(dir.join(RESULT)).ok()?).ok()
}

/// Reads only the fingerprint in a run directory, which other versions also write.
pub fn fingerprint_in(dir: &Path) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Stored {
        fingerprint: String,
    }
    let stored: Stored = serde_json::from_slice(&std::fs::read(dir.join(RESULT)).ok()?).ok()?;
    Some(stored.fingerprint)
}

/// Describes a claim of the saved report in `dir` that differs from `run`, which repeated that run.
/// `is_exact` is false for a real-time run, whose recordings do not determine every time in the
/// details.
pub fn saved_result_difference(dir: &Path, run: &Run, is_exact: bool) -> Option<String> {
    let Some(saved) = report_in(dir) else {
        return Some("the saved result is unreadable".to_owned());
    };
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
    if saved.assertions.len() != run.assertions.len()
        || !saved.assertions.iter().zip(&run.assertions).all(is_same)
    {
        return Some("the saved result has other results for the assertions".to_owned());
    }
    let text = std::fs::read_to_string(dir.join(REPORT)).unwrap_or_default();
    (text != saved.to_string()).then(|| "the saved text differs from the saved result".to_owned())
}
