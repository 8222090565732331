//! Golden files: a table with the fingerprint of every library scenario, and one trace per protocol.
//!
//! `.ci/release` checks the same fingerprints against a release build.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex};
use std::thread;

use builtin::builtin_registry;
use scenarios::testing::{TestRun, is_large, runs};
use sim_core::trace::format_fingerprint;

pub fn library_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/library")
}

/// Returns the library's scenario files, sorted by path. Large scenarios belong to the release suite and are excluded.
/// The list is computed once for all tests.
pub fn files() -> &'static [PathBuf] {
    static FILES: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
        let mut files = all_files();
        files.retain(|file| !is_large(builtin_registry(), file));
        files
    });
    &FILES
}

/// Returns the runs of [`files`] and their variants, by path. The runs are computed once for all tests, on two threads.
pub fn runs_by_file() -> &'static BTreeMap<PathBuf, Vec<TestRun>> {
    static RUNS: LazyLock<BTreeMap<PathBuf, Vec<TestRun>>> = LazyLock::new(|| {
        let remaining = Mutex::new(files().iter());
        let next = || {
            remaining
                .lock()
                .expect("the lock should not be poisoned")
                .next()
        };
        let worker = || {
            let mut results = Vec::new();
            while let Some(file) = next() {
                results.push((
                    file.canonicalize().expect("the file should exist"),
                    runs(builtin_registry(), file),
                ));
            }
            results
        };
        thread::scope(|scope| {
            let other_results = scope.spawn(worker);
            let own_results = worker();
            let other_results = other_results.join().expect("every run should pass");
            own_results.into_iter().chain(other_results).collect()
        })
    });
    &RUNS
}

/// Returns the library's runs as a flat list.
pub fn library_runs() -> impl Iterator<Item = &'static TestRun> {
    runs_by_file().values().flatten()
}

/// Returns every scenario file in the library.
pub fn all_files() -> Vec<PathBuf> {
    fn walk(directory: &Path, paths_found: &mut Vec<PathBuf>) {
        let entries = std::fs::read_dir(directory).expect("the library directory should exist");
        let mut paths: Vec<PathBuf> = entries
            .map(|entry| {
                entry
                    .expect("the directory entry should be readable")
                    .path()
            })
            .collect();
        paths.sort();
        for path in paths {
            if path.is_dir() {
                walk(&path, paths_found)
            } else if path.extension().is_some_and(|extension| extension == "ron") {
                paths_found.push(path)
            }
        }
    }
    let mut paths_found = Vec::new();
    walk(&library_dir(), &mut paths_found);
    assert!(
        paths_found.len() >= 5,
        "the library should have at least five scenarios"
    );
    paths_found
}

/// Snapshots a table with one fingerprint per run. A changed fingerprint means that some event of that run changed.
#[test]
fn fingerprints() {
    let mut table = format!("{:56} {:>8}  fingerprint\n", "scenario", "events");
    for tested in library_runs() {
        let (title, run) = (tested.title(), tested.run());
        let fingerprint = format_fingerprint(run.fingerprint);
        table += &format!("{title:56} {:8}  {fingerprint}\n", run.metrics.events);
    }
    assert_golden("fingerprints", &table);
}

/// Snapshots the shortest nontrivial trace of each protocol. Base scenarios are preferred over variants.
#[test]
fn one_trace_per_protocol() {
    for entry in builtin_registry().entries() {
        let protocol = entry.info().name;
        let is_candidate = |tested: &&TestRun| {
            tested.scenario().protocol_text.split('(').next() == Some(protocol)
                && tested.run().trace.is_some()
        };
        let shortest = library_runs().filter(is_candidate).min_by_key(|tested| {
            let metrics = &tested.run().metrics;
            let is_readable = metrics.counters.received >= 4 && metrics.events <= 400;
            (!is_readable, tested.title().contains('/'), metrics.events)
        });
        let shortest = shortest.unwrap_or_else(|| panic!("no scenario uses {protocol}"));
        assert_golden(protocol, &shortest.snapshot());
    }
}

fn assert_golden(name: &str, text: &str) {
    insta::with_settings!({ omit_expression => true, snapshot_path => "golden", prepend_module_to_snapshot => false }, {
        insta::assert_snapshot!(name, text);
    });
}

/// A run does not depend on its thread or on concurrent runs.
#[test]
fn fingerprints_do_not_depend_on_threads() {
    let rerun_half = |first| {
        for (file, expected) in runs_by_file().iter().skip(first).step_by(2) {
            let is_long = |tested: &TestRun| tested.run().metrics.counters.messages > 5_000;
            if expected.iter().any(is_long) {
                continue;
            }
            for (run, expected) in runs(builtin_registry(), file).iter().zip(expected) {
                let fingerprints = (run.run().fingerprint, expected.run().fingerprint);
                assert_eq!(fingerprints.0, fingerprints.1, "{}", run.title());
            }
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| rerun_half(0));
        scope.spawn(|| rerun_half(1));
    });
}
