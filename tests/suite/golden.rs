//! Golden files: a table with the fingerprint of every library scenario, and one trace per
//! protocol.
//!
//! `.ci/release` checks the same fingerprints against a release build.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use builtin::builtin_registry;
use engine::sim::StopReason;
use engine::trace::format_fingerprint;
use format::{Overrides, Scenario, Sources, read};
use run::snapshot::Snapshot;
use run::testing::is_large;
use run::{Run, RunOptions, Verdict, evaluate};

/// The number of events after which the regular tier cuts a run short.
const REGULAR_EVENTS: u64 = 10_000;

/// The run of a library scenario or one of its variants.
pub struct LibraryRun {
    pub file: PathBuf,
    pub scenario: Scenario,
    pub run: Run,
    /// Whether the run was cut short, so that its verdict is unknown.
    is_prefix: bool,
}

pub fn library_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/library")
}

/// Returns the library's scenario files, sorted by path. Large scenarios belong to the slow tier
/// and are excluded. The list is computed once for all tests.
pub fn files() -> &'static [PathBuf] {
    static FILES: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
        let mut files = all_files();
        files.retain(|file| !is_large(builtin_registry(), file));
        files
    });
    &FILES
}

/// Runs a scenario without explaining its violations. An explanation takes many additional runs.
pub fn run_unexplained(scenario: &Scenario) -> Run {
    let options = RunOptions::default();
    evaluate(scenario, options)
}

/// Runs a file and its variants for at most `max_events` events each. A complete run must pass.
fn run_file(file: &Path, max_events: u64) -> Vec<LibraryRun> {
    let file = file.canonicalize().expect("the file should exist");
    let text = std::fs::read_to_string(&file).expect("the file should be readable");
    let mut sources = Sources::new();
    let source = sources.add(file.display().to_string(), text);
    let entries = builtin_registry().entries();
    let mut parsed = vec![read(&sources, source, &Overrides::default(), entries)];
    for variant in parsed[0].variants.clone() {
        let overrides = Overrides {
            variant: Some(sources.add("variant", variant.name.as_str())),
            ..Overrides::default()
        };
        parsed.push(read(&sources, source, &overrides, entries));
    }
    let runs = parsed.into_iter().map(|parsed| {
        let scenario = parsed.scenario;
        let mut scenario = scenario.unwrap_or_else(|| panic!("{file:?}: {:?}", parsed.diagnostics));
        let limit = scenario.stop.events;
        scenario.environment.stop.events = limit.min(max_events);
        let run = run_unexplained(&scenario);
        scenario.environment.stop.events = limit;
        let is_prefix = run.stop_reason == StopReason::Events && limit > max_events;
        assert!(
            is_prefix || run.verdict == Verdict::Pass,
            "{} does not pass: {:?} {:#?}",
            scenario.name,
            run.panicked,
            Vec::from_iter(run.assertions.iter().filter(|it| !it.is_as_expected()))
        );
        LibraryRun { file: file.clone(), scenario, run, is_prefix }
    });
    runs.collect()
}

fn run_library(max_events: u64) -> Vec<LibraryRun> {
    let run_files = |files: &[PathBuf]| -> Vec<LibraryRun> {
        let runs = files.iter().flat_map(|file| run_file(file, max_events));
        runs.collect()
    };
    // Other tests wait for these runs, and the cost of a file varies widely, so use many threads.
    let chunks = files().chunks(files().len().div_ceil(16));
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(chunks.map(|it| scope.spawn(|| run_files(it))));
        let runs = threads.into_iter().map(|it| it.join());
        runs.flat_map(|it| it.expect("every run should pass")).collect()
    })
}

/// Returns the runs of [`files`] and their variants. Long runs are cut short. The runs are computed
/// once for all tests.
pub fn run_prefixes() -> &'static [LibraryRun] {
    static RUNS: LazyLock<Vec<LibraryRun>> = LazyLock::new(|| run_library(REGULAR_EVENTS));
    &RUNS
}

/// Returns the complete runs that have at most `max_events` events. A limit above 10,000 is for the
/// slow tier.
pub fn library_runs(max_events: u64) -> impl Iterator<Item = &'static LibraryRun> {
    static COMPLETE: LazyLock<Vec<LibraryRun>> = LazyLock::new(|| run_library(u64::MAX));
    let runs = if max_events <= REGULAR_EVENTS { run_prefixes() } else { &COMPLETE };
    runs.iter().filter(move |it| !it.is_prefix && it.run.metrics.events <= max_events)
}

/// Returns every scenario file in the library.
pub fn all_files() -> Vec<PathBuf> {
    fn walk(directory: &Path, paths_found: &mut Vec<PathBuf>) {
        let entries = std::fs::read_dir(directory).expect("the library directory should exist");
        let mut paths: Vec<PathBuf> = entries
            .map(|entry| entry.expect("the directory entry should be readable").path())
            .collect();
        paths.sort();
        for path in paths {
            // A search in this checkout saves its failures next to their scenario.
            if path.is_dir() && path.extension().is_none_or(|it| it != "failures") {
                walk(&path, paths_found)
            } else if path.extension().is_some_and(|extension| extension == "ron") {
                paths_found.push(path)
            }
        }
    }
    let mut paths_found = Vec::new();
    walk(&library_dir(), &mut paths_found);
    assert!(paths_found.len() >= 5, "the library should have at least five scenarios");
    paths_found
}

fn fingerprint_table<'a>(runs: impl IntoIterator<Item = &'a LibraryRun>) -> String {
    let mut table = format!("{:56} {:>8}  fingerprint\n", "scenario", "events");
    for LibraryRun { scenario, run, is_prefix, .. } in runs {
        let title = &scenario.name;
        let fingerprint = format_fingerprint(run.fingerprint);
        let note = if *is_prefix { "  (prefix)" } else { "" };
        table += &format!("{title:56} {:8}  {fingerprint}{note}\n", run.metrics.events);
    }
    table
}

/// Snapshots a table with one fingerprint per run. A changed fingerprint means that some event of
/// that run changed.
#[test]
fn fingerprints() {
    assert_golden("fingerprints", &fingerprint_table(run_prefixes()));
}

/// Snapshots the complete runs for which the table above has only a prefix.
#[test]
#[ignore = "slow: ten million events"]
fn fingerprints_of_long_runs() {
    let runs = library_runs(u64::MAX).zip(run_prefixes());
    let long = runs.filter_map(|(complete, short)| short.is_prefix.then_some(complete));
    assert_golden("fingerprints_of_long_runs", &fingerprint_table(long));
}

/// Snapshots the shortest nontrivial trace of each protocol. Base scenarios are preferred over
/// variants.
#[test]
fn one_trace_per_protocol() {
    let mut by_protocol: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for tested in library_runs(REGULAR_EVENTS).filter(|it| it.run.trace.is_some()) {
        let protocol = tested.scenario.protocol_name;
        by_protocol.entry(protocol).or_default().push(tested);
    }
    for entry in builtin_registry().entries() {
        let protocol = entry.info.name;
        let candidates = by_protocol.remove(protocol).unwrap_or_default();
        let shortest = candidates.into_iter().min_by_key(|tested| {
            let metrics = &tested.run.metrics;
            let is_readable = metrics.counters.received >= 4 && metrics.events <= 400;
            (!is_readable, tested.scenario.name.contains('/'), metrics.events)
        });
        let shortest = shortest.unwrap_or_else(|| panic!("no short scenario uses {protocol}"));
        assert_golden(protocol, &Snapshot::of(&shortest.scenario).to_string());
    }
}

fn assert_golden(name: &str, text: &str) {
    insta::with_settings!({ omit_expression => true, snapshot_path => "golden", prepend_module_to_snapshot => false }, {
        insta::assert_snapshot!(name, text);
    });
}

/// A run does not depend on its thread or on concurrent runs.
fn fingerprints_do_not_depend_on_threads(max_events: u64) {
    std::thread::scope(|scope| {
        for first in [0, 1] {
            scope.spawn(move || {
                for tested in library_runs(max_events).skip(first).step_by(2) {
                    let rerun = run_unexplained(&tested.scenario);
                    assert_eq!(
                        rerun.fingerprint, tested.run.fingerprint,
                        "{}",
                        tested.scenario.name
                    );
                }
            });
        }
    });
}

in_both_tiers!(fingerprints_do_not_depend_on_threads, 300, 20_000);
