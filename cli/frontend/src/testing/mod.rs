//! Support for `cargo test`: searching a protocol for failures, and tests that control a run.

mod check;
mod compatibility;
mod samples;
mod simulate;
mod simulation;

use std::panic::{set_hook, take_hook};
use std::sync::Once;

use format::{DiagnosticStyle, Sources};
use registry::Registry;
use run::{is_simulating, record_panic_location};

use crate::console::escape_control_characters;
use crate::error::Error;
use crate::files::ScenarioFile;
use crate::overrides::OverrideArgs;
use crate::plan::{Messages, PlannedRun, read_runs};

pub use check::{Check, CheckError, CheckReport};
pub use compatibility::assert_compatible;
pub use simulate::{RemoteScript, ScenarioSource, run_script, simulate};
pub use simulation::{Output, Simulation};

/// Reads the scenarios of a test, and appends their diagnostics to `report`.
fn read_scenarios(
    report: &mut String,
    registry: &Registry,
    files: &[ScenarioFile],
    overrides: &OverrideArgs,
) -> Result<(Sources, Vec<PlannedRun>), Error> {
    let mut messages = Messages::default();
    let result = read_runs(registry, files, overrides, DiagnosticStyle::Plain, &mut messages);
    report.extend(messages.diagnostics.iter().chain(&messages.notes).map(|it| format!("{it}\n")));
    result
}

/// Runs a test that writes a text report. The message of an error starts with the report so far.
fn with_report(
    test: impl FnOnce(&mut CheckReport) -> Result<(), Error>,
) -> Result<CheckReport, Error> {
    silence_protocol_panics();
    let mut report = CheckReport::new();
    let result = test(&mut report);
    match result {
        Ok(()) => Ok(CheckReport { text: escape_control_characters(report.text, false), ..report }),
        Err(error) => {
            let message = format!("{}{}\n", report.text, error.message);
            Err(Error::unlabeled(error.exit, escape_control_characters(message, false)))
        }
    }
}

/// Keeps the panics of a protocol out of the test's output. Shrinking repeats a panic thousands of
/// times, and the report describes it.
fn silence_protocol_panics() {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        let previous = take_hook();
        set_hook(Box::new(move |panic| {
            if is_simulating() { record_panic_location(panic) } else { previous(panic) }
        }));
    });
}
