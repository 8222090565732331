//! Checks that the library scenarios of every registered protocol pass over UDP. New protocols are included
//! automatically.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use scenarios::format::{AssertionKind, Overrides, Scenario, Sources, read};
use scenarios::run::RunOptions;
use shipped::shipped;

use crate::stage::{CommandOutput, Stage, library, parallel_map};

/// Maximum cluster size in these tests.
const NODES_MAX: u32 = 10;
/// Maximum run duration in these tests, in virtual time.
const LONGEST_NS: u64 = 2_500_000_000;

/// A library scenario.
pub struct LibraryScenario {
    /// The path, relative to the test directory.
    pub file: String,
    pub protocol: String,
    pub nodes: u32,
    /// The duration of the simulated run.
    pub takes_ns: u64,
    /// Paths of the assertions about process state, such as `expect[1]`.
    of_states: Vec<String>,
    /// Paths of the safety assertions that assume bounded message delays, which a busy host does not provide.
    synchronous: Vec<String>,
}

impl LibraryScenario {
    /// Returns the arguments of `udp run` for this file.
    fn arguments(&self, processes: bool) -> Vec<&str> {
        let mut words = vec![self.file.as_str()];
        words.extend(processes.then_some("--processes"));
        // Invariants need the states of all nodes in one process.
        let invariants = self.of_states.iter().filter(|_| processes);
        for assertion in invariants.chain(&self.synchronous) {
            words.extend(["--without", assertion]);
        }
        words
    }
}

/// Returns the library scenarios that a small host can run, shortest first.
pub fn small_files() -> Vec<LibraryScenario> {
    let mut found: Vec<LibraryScenario> = files().iter().filter_map(|path| look(path)).collect();
    found.sort_by_key(|shipped| shipped.takes_ns);
    found
}

fn look(path: &Path) -> Option<LibraryScenario> {
    let mut sources = Sources::new();
    let text = fs::read_to_string(path).expect("the file exists");
    let source = sources.add(path.display().to_string(), text);
    let reading = read(&sources, source, &Overrides::default(), shipped().entries());
    let scenario: Scenario = reading.scenario.expect("library scenarios are valid");
    // In real time, a timer never fires exactly at its deadline.
    let is_exact = scenario
        .expect
        .iter()
        .any(|expectation| expectation.text.contains("deadline_respected"));
    // Scenarios for fault search depend on races.
    if scenario.nodes > NODES_MAX || is_exact || scenario.chaos().is_some() {
        return None;
    }
    let safety_assertions = |names: &[&str]| -> Vec<String> {
        let all = scenario.expect.iter().enumerate();
        all.filter_map(|(index, one)| match &one.kind {
            AssertionKind::Always { property } if names.contains(&property.as_str()) => {
                Some(format!("expect[{index}]"))
            }
            _ => None,
        })
        .collect()
    };
    let of_states = safety_assertions(&scenario.protocol.invariants());
    let synchronous = safety_assertions(scenario.protocol.fault_free_only());
    let run = scenarios::run::run(&scenario, RunOptions::default());
    let takes_ns = run.metrics.virtual_time_ns;
    let below = path
        .strip_prefix(library())
        .expect("the file is in the library");
    (takes_ns <= LONGEST_NS).then(|| LibraryScenario {
        file: Path::new("scenarios").join(below).display().to_string(),
        protocol: name(&scenario.protocol_text).to_owned(),
        nodes: scenario.nodes,
        takes_ns,
        of_states,
        synchronous,
    })
}

/// Returns the name part of a value such as `EagerMulticast(relay: true)`.
fn name(text: &str) -> &str {
    text.split('(').next().unwrap_or(text)
}

/// Returns all scenario files in sorted order.
fn files() -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![library()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("the directory is readable") {
            let path = entry.expect("the directory entry is readable").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ending == "ron") {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Returns up to `limit` scenarios for each registered protocol.
pub fn of_each(
    files: &[LibraryScenario],
    most: usize,
) -> BTreeMap<&'static str, Vec<&LibraryScenario>> {
    let entries = shipped().entries().iter().map(|entry| entry.info().name);
    let of = |name| {
        let own = files.iter().filter(move |file| file.protocol == name);
        own.take(most).collect()
    };
    entries.map(|name| (name, of(name))).collect()
}

/// Runs a file up to three times, because a busy host may miss a deadline. A safety violation is never retried.
fn passes(words: &[&str], stage: fn() -> Stage) -> Result<(), CommandOutput> {
    let run = |words: &[&str]| stage().run(&[&["udp", "run"], words].concat());
    let mut came = run(words);
    for _ in 0..2 {
        let is_unsafe = came.out.lines().any(|line| {
            // `exactly_once_effect` has a deadline, but it also reports duplicates, at the event that causes them.
            let is_safety = line.contains("always ") || line.contains("violated at ");
            line.starts_with("  ✘ ") && is_safety && !line.contains("(as expected)")
        });
        if is_unsafe || !matches!(came.code, Some(1 | 3)) {
            break;
        }
        came = run(words);
    }
    // On a busy host, no node may have received a message before sending another. The ordering property then holds
    // vacuously.
    let says = |what| came.out.contains(what);
    let was_idle = came.code == Some(3) && says(" not exercised ") && !says("inconclusive");
    if came.code == Some(0) || was_idle {
        Ok(())
    } else {
        Err(came)
    }
}

fn all_pass(runs: &[Vec<&str>], stage: fn() -> Stage) {
    let failed = parallel_map(runs, |words| passes(words, stage).err());
    let failed: Vec<_> = runs.iter().zip(failed).collect();
    for (words, came) in failed {
        if let Some(CommandOutput { code, out, err }) = came {
            panic!("{words:?} ended with {code:?}\n{out}\n{err}");
        }
    }
}

/// Every built-in protocol must be tested over UDP.
#[test]
fn every_protocol_passes_over_udp() {
    let files = small_files();
    let chosen = of_each(&files, 2);
    for (name, files) in &chosen {
        assert!(
            !files.is_empty(),
            "no library scenario with at most {NODES_MAX} nodes and {LONGEST_NS} ns uses {name}: add one to scenarios/"
        );
    }
    // One file of each protocol runs on the native event loop, and one on the portable one.
    let runs = |pick: fn(&[&LibraryScenario]) -> usize| -> Vec<Vec<&str>> {
        let files = chosen.values().map(|files| files[pick(files)]);
        files.map(|shipped| shipped.arguments(false)).collect()
    };
    all_pass(&runs(|_| 0), Stage::new);
    all_pass(&runs(|files| files.len() - 1), Stage::portable);
}

/// No protocol may depend on memory shared between nodes.
#[test]
fn every_protocol_passes_with_one_process_per_node() {
    let files = small_files();
    let chosen = of_each(&files, 1);
    let runs: Vec<Vec<&str>> = chosen
        .values()
        .flatten()
        .map(|shipped| shipped.arguments(true))
        .collect();
    assert_eq!(runs.len(), shipped().entries().len(), "{runs:?}");
    all_pass(&runs, Stage::new);
}

/// Runs the whole library, including variants. Skips scenarios that only a simulator can pass: bounds without slack
/// (`at-last`, deadlines) and clusters too large for one event loop (`eager-crowd`).
#[test]
#[ignore = "heavy: the whole library in real time, for the release suite"]
fn scenario_library_passes_over_udp() {
    let mut runs: Vec<Vec<String>> = Vec::new();
    for path in files() {
        let below = path
            .strip_prefix(library())
            .expect("the file is in the library");
        let file = Path::new("scenarios").join(below).display().to_string();
        let only_simulated = [
            "eager-crowd",
            "partial-synchrony",
            "deadline",
            "chain",
            "retry-storm",
        ];
        let named = |name: &&str| file.ends_with(&format!("/{name}.ron"));
        if !only_simulated.iter().any(named) {
            runs.push(vec![file]);
        }
    }
    let more = ["--all-variants", "--longest", "2s", "--allow-empty"];
    let runs: Vec<Vec<&str>> = runs
        .iter()
        .map(|file| {
            let file = file.iter().map(String::as_str);
            file.chain(more).collect()
        })
        .collect();
    assert!(runs.len() > 50, "{} files", runs.len());
    all_pass(&runs, Stage::new);
}
