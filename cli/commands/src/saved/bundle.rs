//! Unpacks bundles, and verifies their results by re-executing them.

use std::io;
use std::path::Path;
use std::time::Duration;

use engine::trace::format_fingerprint;
use format::{TraceLevel as Level, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::plan::require_program;
use frontend::run_report;
use frontend::shell::{program_name, shell_quote};
use registry::Registry;
use run::report::RunReport;
use run::storage::bundle::{has_recordings, is_bundle, unpack};
use run::storage::run_directory::{RunFiles, TraceFile};
use run::storage::trace::TraceHeader;
use run::storage::{OutputPath, StoredReport, run_directory};
use run::{RunOptions, diagnose, evaluate, evaluate_into};

use crate::build_id::build_id;
use crate::saved::directory::load_scenario;

/// Re-executes the run in a bundle before a command presents its results. Does nothing if
/// `run_name` is not a bundle.
///
/// The report and trace stored in a bundle are untrusted. If the re-execution has the stored
/// fingerprint, it overwrites both files. If the fingerprints differ, this function warns that the
/// files are unverified.
pub fn verify_bundle(
    out: Console,
    registry: &Registry,
    received: Trust,
    root: &Path,
    run_name: &str,
) {
    let path = Path::new(run_name);
    // If the bundle cannot be unpacked, the calling command reports the error when it reads the
    // run.
    let Some(Ok(dir)) = is_bundle(path).then(|| unpack(root, path)) else {
        return;
    };
    if has_recordings(&dir) {
        return out.eprintln(format_args!(
            "warning: the stored report and trace are unverified; `{} udp replay {}` checks the \
             recordings",
            program_name(),
            shell_quote(run_name)
        ));
    }
    let fingerprint = match rerun_fingerprint(registry, received, &dir) {
        Ok(fingerprint) => fingerprint,
        Err(error) => {
            let reason = error.reason();
            return out.eprintln(format_args!(
                "warning: the stored report and trace are unverified: {reason}"
            ));
        }
    };
    if report_fingerprint_match(out, &dir, &fingerprint)
        && let Err(error) = regenerate(out, registry, received, &dir, run_name)
    {
        out.eprintln(format_args!("warning: the stored report and trace are unverified: {error}"));
    }
}

/// Re-executes an unpacked bundle and overwrites its stored results.
fn regenerate(
    out: Console,
    registry: &Registry,
    received: Trust,
    dir: &OutputPath,
    run_name: &str,
) -> io::Result<()> {
    let (sources, scenario) = load_scenario(registry, received, &dir.join(run_directory::RESOLVED))
        .map_err(|error| io::Error::other(error.reason()))?;
    let has_trace = !matches!(scenario.trace, Level::Off | Level::Summary);
    let header = TraceHeader::new(&scenario, run_report::format_params(&scenario));
    let create = || TraceFile::create(dir, &header);
    let mut trace = has_trace.then(create).transpose()?;
    let mut run = match &mut trace {
        Some(trace) => evaluate_into(
            &scenario,
            RunOptions { record_whole_values: true, ..RunOptions::default() },
            trace.sink(),
        ),
        None => evaluate(&scenario, RunOptions::default()),
    };
    diagnose(&scenario, &mut run);
    let report = RunReport {
        reproduce: format!("{} run {}", program_name(), shell_quote(run_name)),
        ..RunReport::new(&sources, &scenario, &run)
    };
    let files = RunFiles {
        scenario: &scenario,
        report: &report,
        run: &run,
        wall_time: Duration::ZERO,
        build: build_id(out),
    };
    run_directory::write_results(dir, &files, Ok(trace))?.trace_error.map_or(Ok(()), Err)
}

/// Compares the re-execution's fingerprint, `actual`, with the stored one and prints the result.
/// Returns true if they match. Returns false for a UDP run, which only `udp replay` can verify.
pub fn report_fingerprint_match(out: Console, dir: &Path, actual: &str) -> bool {
    if has_recordings(dir) {
        return false;
    }
    let (stored_fingerprint, change) = match StoredReport::read_fingerprint(dir) {
        Ok(stored) => stored,
        Err(error) => {
            out.eprintln(format_args!("warning: {error}"));
            return false;
        }
    };
    if actual == stored_fingerprint {
        out.note(format_args!(
            "note: this build reproduces the bundled run (fingerprint {actual})"
        ));
        return true;
    }
    let origin = change.map(|change| format!(" ({change})")).unwrap_or_default();
    out.eprintln(format_args!(
        "warning: re-execution has the fingerprint {actual} instead of \
         {stored_fingerprint}{origin}; the stored report and trace are unverified"
    ));
    false
}

/// Re-executes the run in a directory and returns its fingerprint.
///
/// # Errors
/// Fails if this build cannot read the scenario, or if the run needs a program that it may not
/// start.
pub fn rerun_fingerprint(
    registry: &Registry,
    received: Trust,
    dir: &Path,
) -> Result<String, Error> {
    let (_, mut scenario) = load_scenario(registry, received, &dir.join(run_directory::RESOLVED))?;
    require_program(&scenario)?;
    scenario.trace = Level::Off;
    Ok(format_fingerprint(evaluate(&scenario, RunOptions::default()).fingerprint))
}
