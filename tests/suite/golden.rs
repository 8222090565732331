//! Golden files: a table with the fingerprint of every library scenario, and one trace per protocol.
//!
//! `.ci/release` checks the same fingerprints against a release build.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex};
use std::thread;

use scenarios::testing::{Tested, is_large, runs};
use shipped::shipped;
use sim_core::trace::format_fingerprint;

pub fn library() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios")
}

/// Returns the library's scenario files, sorted by path, except the large ones that belong to the release suite. The
/// list is computed once for all tests.
pub fn files() -> &'static [PathBuf] {
    static FILES: LazyLock<Vec<PathBuf>> = LazyLock::new(|| {
        let mut files = all_files();
        files.retain(|file| !is_large(shipped(), file));
        files
    });
    &FILES
}

/// Returns the runs of [`files`] and their variants, by path. They are computed once for all tests, on two threads.
pub fn runs_by_file() -> &'static BTreeMap<PathBuf, Vec<Tested>> {
    static RUNS: LazyLock<BTreeMap<PathBuf, Vec<Tested>>> = LazyLock::new(|| {
        let left = Mutex::new(files().iter());
        let next = || left.lock().expect("the lock is not poisoned").next();
        let some = || {
            let mut done = Vec::new();
            while let Some(file) = next() {
                done.push((
                    file.canonicalize().expect("the file exists"),
                    runs(shipped(), file),
                ));
            }
            done
        };
        thread::scope(|scope| {
            let others = scope.spawn(some);
            let own = some();
            let others = others.join().expect("every run passes");
            own.into_iter().chain(others).collect()
        })
    });
    &RUNS
}

/// Returns the library's runs as a flat list.
pub fn library_runs() -> impl Iterator<Item = &'static Tested> {
    runs_by_file().values().flatten()
}

/// Returns every scenario file in the library.
pub fn all_files() -> Vec<PathBuf> {
    fn walk(folder: &Path, found: &mut Vec<PathBuf>) {
        let entries = std::fs::read_dir(folder).expect("the library directory exists");
        let mut paths: Vec<PathBuf> = entries
            .map(|entry| entry.expect("the directory entry is readable").path())
            .collect();
        paths.sort();
        for path in paths {
            if path.is_dir() {
                walk(&path, found)
            } else if path.extension().is_some_and(|end| end == "ron") {
                found.push(path)
            }
        }
    }
    let mut found = Vec::new();
    walk(&library(), &mut found);
    assert!(found.len() >= 5, "the library has at least five scenarios");
    found
}

/// One line per run: a changed fingerprint means that some event of that run changed.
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

/// The shortest nontrivial trace of each protocol, preferably of a scenario that is not a variant.
#[test]
fn one_trace_per_protocol() {
    for entry in shipped().entries() {
        let protocol = entry.info().name;
        let is_candidate = |tested: &&Tested| {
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
    let again = |first| {
        for (file, expected) in runs_by_file().iter().skip(first).step_by(2) {
            let is_long = |one: &Tested| one.run().metrics.counters.messages > 5_000;
            if expected.iter().any(is_long) {
                continue;
            }
            for (run, expected) in runs(shipped(), file).iter().zip(expected) {
                let fingerprints = (run.run().fingerprint, expected.run().fingerprint);
                assert_eq!(fingerprints.0, fingerprints.1, "{}", run.title());
            }
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| again(0));
        scope.spawn(|| again(1));
    });
}
