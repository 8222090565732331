//! Snapshot testing of scenarios, usable from any crate.
//!
//! ```no_run
//! # // Stub out the `insta` macro, which would read snapshot files.
//! # macro_rules! assert_snapshot { ($name:expr, $text:expr) => { let _ = ($name, $text); } }
//! # let registry = scenarios::registry::Registry::new();
//! for run in scenarios::testing::runs(&registry, "scenarios/multicast/eager.ron") {
//!     assert_snapshot!(run.title(), run.snapshot());      // insta::assert_snapshot!
//! }
//! ```

use std::fs;
use std::path::Path;

use sim_core::trace::{format_fingerprint, text};

use crate::format::{Look, Overrides, Scenario, Severity, Sources, human, read};
use crate::registry::Registry;
use crate::run::{Run, RunOptions, Verdict, run};

/// Maximum number of trace lines that a snapshot includes in full.
const WHOLE_MAX: usize = 300;
/// Number of lines kept at each end of a longer trace.
const ENDS: usize = 20;

/// The node count above which a scenario runs only in release builds.
pub const LARGE: u32 = 20_000;

/// Returns whether a scenario file is too large for the regular library tests. The release suite runs such scenarios.
///
/// # Panics
/// Panics if the file cannot be read or is not a valid scenario for these protocols.
#[must_use]
pub fn is_large(registry: &Registry, path: impl AsRef<Path>) -> bool {
    let path = path.as_ref();
    let text =
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut sources = Sources::new();
    let file = sources.add(path.display().to_string(), text);
    let reading = read(&sources, file, &Overrides::default(), registry.entries());
    let scenario = reading.scenario;
    scenario
        .unwrap_or_else(|| panic!("{}: {:?}", path.display(), reading.diagnostics))
        .nodes
        > LARGE
}

/// The checked run of a scenario or one of its variants.
#[derive(Debug)]
pub struct Tested {
    scenario: Scenario,
    run: Run,
}

/// Runs a scenario file and all its variants with the protocols in `registry`. Given a directory, runs all its scenario
/// files in name order.
///
/// # Panics
/// Panics if a file cannot be read or is invalid, or if an assertion fails.
#[must_use]
#[expect(
    clippy::disallowed_methods,
    reason = "the entries are sorted afterward"
)]
pub fn runs(registry: &Registry, path: impl AsRef<Path>) -> Vec<Tested> {
    let path = path.as_ref();
    let Ok(entries) = fs::read_dir(path) else {
        return runs_of_file(registry, path);
    };
    let files = entries.flatten().map(|entry| entry.path());
    let mut files: Vec<_> = files
        .filter(|file| file.extension().is_some_and(|extension| extension == "ron"))
        .collect();
    files.sort();
    let runs = files.iter().flat_map(|file| runs_of_file(registry, file));
    runs.collect()
}

fn runs_of_file(registry: &Registry, path: &Path) -> Vec<Tested> {
    let text =
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut sources = Sources::new();
    let file = sources.add(path.display().to_string(), text);
    let plain = read(&sources, file, &Overrides::default(), registry.entries());
    let variants = plain
        .variants
        .iter()
        .map(|variant| Some(variant.name.clone()));
    let all = [None].into_iter().chain(variants);
    all.map(|variant| {
        let chosen = variant
            .as_ref()
            .map(|name| sources.add("variant", name.as_str()));
        let overrides = Overrides {
            variant: chosen,
            ..Overrides::default()
        };
        let reading = read(&sources, file, &overrides, registry.entries());
        let errors = reading
            .diagnostics
            .iter()
            .filter(|problem| problem.severity == Severity::Error);
        let errors: Vec<String> = errors
            .map(|problem| human(&sources, problem, Look::Plain))
            .collect();
        let Some(scenario) = reading.scenario else {
            panic!("{}", errors.join("\n"))
        };
        let run = run(&scenario, RunOptions::default());
        assert!(run.verdict == Verdict::Pass, "{}", report(&scenario, &run));
        Tested { scenario, run }
    })
    .collect()
}

/// Describes why a run failed.
fn report(scenario: &Scenario, run: &Run) -> String {
    let mut report = format!(
        "{}, seed {}: {}\n",
        scenario.name,
        scenario.seed,
        run.verdict.as_str()
    );
    if let Some(panicked) = &run.panicked {
        report.push_str(&format!(
            "  panicked after event {}: {}\n",
            panicked.at.event, panicked.message
        ));
    }
    for finding in run
        .assertions
        .iter()
        .filter(|finding| !finding.is_as_expected())
    {
        report.push_str(&format!("  {}   {}\n", finding.text, finding.detail));
        if let Some(violation) = &finding.violation {
            report.push_str(&format!("    {}\n", violation.message));
        }
        for reason in &finding.explanation {
            report.push_str(&format!("      {}\n", reason.text));
        }
    }
    report
}

impl Tested {
    /// Returns the snapshot name, which identifies the scenario and variant.
    #[must_use]
    pub fn title(&self) -> &str {
        &self.scenario.name
    }

    /// Returns the scenario.
    #[must_use]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the run.
    #[must_use]
    pub const fn run(&self) -> &Run {
        &self.run
    }

    /// Returns the snapshot: a line of metrics, the fingerprint and the trace. A long trace is reduced to its start and
    /// end.
    #[must_use]
    pub fn snapshot(&self) -> String {
        let Run {
            metrics,
            fingerprint,
            trace,
            ..
        } = &self.run;
        let mut shown = format!(
            "{}  seed {}  {} events  {} messages ({} with self)  {} deliveries\nfingerprint {}\n",
            self.scenario.name,
            self.scenario.seed,
            metrics.events,
            metrics.counters.messages,
            metrics.counters.messages_with_self,
            metrics.counters.indications,
            format_fingerprint(*fingerprint),
        );
        let Some(trace) = trace else { return shown };
        let all = text::render(trace);
        let lines: Vec<&str> = all.lines().collect();
        if lines.len() <= WHOLE_MAX {
            shown.push_str(&all);
            return shown;
        }
        for line in &lines[..ENDS] {
            shown.push_str(&format!("{line}\n"));
        }
        shown.push_str(&format!("… {} lines …\n", lines.len() - 2 * ENDS));
        for line in &lines[lines.len() - ENDS..] {
            shown.push_str(&format!("{line}\n"));
        }
        shown
    }
}
