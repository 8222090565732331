//! Snapshot testing of scenarios, usable from any crate.

use std::fs;
use std::path::Path;

use format::{
    DiagnosticStyle, Overrides, Scenario, Severity, Sources, Trust, read, render_diagnostic,
};
use registry::Registry;

use crate::report::RunReport;
use crate::snapshot::Snapshot;
use crate::{Run, RunOptions, Verdict, evaluate, run};

/// The node count above which a scenario runs only in release builds.
pub const LARGE_NODE_COUNT: u32 = 20_000;

/// Returns whether a scenario file is too large for the regular library tests. The slow tier runs
/// such scenarios.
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
    let result = read(&sources, file, &Overrides::default(), registry.entries());
    let scenario = result.scenario;
    scenario.unwrap_or_else(|| panic!("{}: {:?}", path.display(), result.diagnostics)).nodes
        > LARGE_NODE_COUNT
}

/// The checked run of a scenario or one of its variants.
#[derive(Debug)]
pub struct TestRun {
    title: String,
    scenario: Scenario,
    run: Run,
}

/// Runs a scenario file and all its variants with the protocols in `registry`. If `path` is a
/// directory, runs all scenario files in that directory in name order.
///
/// # Panics
/// Panics if a file cannot be read or is invalid, or if an assertion fails.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the entries are sorted afterward")]
pub fn runs(registry: &Registry, path: impl AsRef<Path>) -> Vec<TestRun> {
    let path = path.as_ref();
    let Ok(entries) = fs::read_dir(path) else {
        return run_file(registry, path);
    };
    let files = entries.flatten().map(|entry| entry.path());
    let mut files: Vec<_> =
        files.filter(|file| file.extension().is_some_and(|extension| extension == "ron")).collect();
    files.sort();
    let mut runs = Vec::from_iter(files.iter().map(|file| (file, run_file(registry, file))));
    let titles = Vec::from_iter(runs.iter().flat_map(|it| &it.1).map(|it| snapshot_key(&it.title)));
    for (file, runs) in &mut runs {
        let is_shared = |run: &TestRun| {
            let key = snapshot_key(&run.title);
            titles.iter().filter(|it| **it == key).count() > 1
        };
        if runs.iter().any(is_shared) {
            let stem = file.file_stem().unwrap_or_default().to_string_lossy();
            runs.iter_mut().for_each(|it| it.title = format!("{stem}@{}", it.title));
        }
    }
    runs.into_iter().flat_map(|(_, runs)| runs).collect()
}

/// Returns a text that is equal for two titles whose snapshots could be one file.
fn snapshot_key(title: &str) -> String {
    title.replace('/', ".").to_lowercase()
}

fn run_file(registry: &Registry, path: &Path) -> Vec<TestRun> {
    let text =
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let text = format::stored::migrate_file(path, text);
    let mut sources = Sources::new();
    let file = sources.add_with_trust(path.display().to_string(), text, Trust::NamedByUser);
    let base = read(&sources, file, &Overrides::default(), registry.entries());
    let variants = base.variants.iter().map(|variant| Some(variant.name.clone()));
    let all = [None].into_iter().chain(variants);
    all.map(|variant| {
        let variant_source = variant.as_ref().map(|name| sources.add("variant", name.as_str()));
        let overrides = Overrides { variant: variant_source, ..Overrides::default() };
        let result = read(&sources, file, &overrides, registry.entries());
        let errors =
            result.diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error);
        let errors: Vec<String> = errors
            .map(|diagnostic| render_diagnostic(&sources, diagnostic, DiagnosticStyle::Plain))
            .collect();
        let Some(scenario) = result.scenario else { panic!("{}", errors.join("\n")) };
        let report = || RunReport::new(&sources, &scenario, &run(&scenario, RunOptions::default()));
        let run = evaluate(&scenario, RunOptions::default());
        assert!(run.verdict == Verdict::Pass, "{}", report());
        TestRun { title: scenario.name.clone(), scenario, run }
    })
    .collect()
}

impl TestRun {
    /// Returns the snapshot name, which identifies the scenario and variant. If two files of a directory have scenarios of one name, it is `FILE@NAME`.
    #[must_use]
    pub fn title(&self) -> &str {
        &self.title
    }

    /// Returns the scenario.
    #[must_use]
    #[doc(hidden)]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the run. Its expected violations are not explained.
    #[must_use]
    pub const fn run(&self) -> &Run {
        &self.run
    }

    /// Returns the text of the run's snapshot: a line of metrics, the fingerprint and the trace.
    #[must_use]
    pub fn snapshot(&self) -> String {
        Snapshot::of(&self.scenario).to_string()
    }

    /// Returns a description for the snapshot, which names the version of the simulation model.
    /// insta stores it without comparing it.
    #[must_use]
    pub fn model(&self) -> String {
        format!("model version {}", engine::trace::MODEL_VERSION)
    }
}

/// Parses the text of a scenario.
///
/// # Panics
/// Panics if the scenario is invalid.
#[must_use]
pub fn parse(registry: &Registry, text: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add_with_trust("test.ron", text, Trust::NamedByUser);
    let result = read(&sources, file, &Overrides::default(), registry.entries());
    let render = |it| render_diagnostic(&sources, it, DiagnosticStyle::Plain);
    result
        .scenario
        .unwrap_or_else(|| panic!("{}", result.diagnostics.iter().map(render).collect::<String>()))
}
