//! Checks that the library scenarios of every registered protocol pass over UDP. New protocols are included
//! automatically.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use builtin::builtin_registry;
use scenarios::format::{AssertionKind, Overrides, Scenario, Sources, read};
use scenarios::run::RunOptions;

use super::workspace::{CommandOutput, TestWorkspace, parallel_map};
use crate::common::library_dir;

/// Maximum cluster size in these tests.
const NODES_MAX: u32 = 10;
/// Maximum run duration in these tests, in virtual time.
const DURATION_MAX_NS: u64 = 2_500_000_000;

/// A library scenario.
pub struct LibraryScenario {
    /// The path, relative to the test directory.
    pub file: String,
    pub protocol: String,
    pub nodes: u32,
    /// The duration of the simulated run.
    pub duration_ns: u64,
    /// Whether an assertion has a deadline that one scheduling delay on a busy host can exceed.
    has_short_deadline: bool,
    /// Paths of the assertions about process state, such as `expect[1]`.
    state_assertions: Vec<String>,
    /// Paths of the safety assertions that assume bounded message delays, which a busy host does not provide.
    synchrony_assertions: Vec<String>,
}

impl LibraryScenario {
    /// Returns the arguments of `udp run` for this file.
    fn arguments(&self, processes: bool) -> Vec<&str> {
        let mut args = vec![self.file.as_str()];
        args.extend(processes.then_some("--processes"));
        // Invariants need the states of all nodes in one process, so remove them if each node has its own process.
        let invariants = self.state_assertions.iter().filter(|_| processes);
        for assertion in invariants.chain(&self.synchrony_assertions) {
            args.extend(["--without", assertion]);
        }
        args
    }
}

/// Returns the library scenarios that a small host can run, shortest first. Scenarios with short deadlines come last.
pub fn small_scenarios() -> Vec<LibraryScenario> {
    let mut scenarios: Vec<LibraryScenario> = files()
        .iter()
        .filter_map(|path| load_if_small(path))
        .collect();
    scenarios
        .sort_by_key(|scenario_info| (scenario_info.has_short_deadline, scenario_info.duration_ns));
    scenarios
}

fn load_if_small(path: &Path) -> Option<LibraryScenario> {
    let mut sources = Sources::new();
    let text = fs::read_to_string(path).expect("the file exists");
    let source = sources.add(path.display().to_string(), text);
    let read_result = read(
        &sources,
        source,
        &Overrides::default(),
        builtin_registry().entries(),
    );
    let scenario: Scenario = read_result.scenario.expect("library scenarios are valid");
    // Skip scenarios that assert exact deadlines, because a real timer always fires slightly late.
    let is_exact = scenario
        .expect
        .iter()
        .any(|assertion| assertion.text.contains("deadline_respected"));
    // Also skip scenarios with `Chaos`, because their results depend on races.
    if scenario.nodes > NODES_MAX || is_exact || scenario.chaos().is_some() {
        return None;
    }
    let safety_assertions = |names: &[&str]| -> Vec<String> {
        let all = scenario.expect.iter().enumerate();
        all.filter_map(|(index, candidate)| match &candidate.kind {
            AssertionKind::Always { property } if names.contains(&property.as_str()) => {
                Some(format!("expect[{index}]"))
            }
            _ => None,
        })
        .collect()
    };
    let state_assertions = safety_assertions(&scenario.protocol.invariants());
    let synchrony_assertions = safety_assertions(scenario.protocol.fault_free_only());
    let has_short_deadline = scenario.expect.iter().any(|assertion| { matches!(assertion.kind, AssertionKind::Eventually { within, .. } if within.as_nanos() < 50_000_000) });
    let run = scenarios::run::run(&scenario, RunOptions::default());
    let duration_ns = run.metrics.virtual_time_ns;
    let relative = path
        .strip_prefix(library_dir())
        .expect("the file is in the library");
    (duration_ns <= DURATION_MAX_NS).then(|| LibraryScenario {
        file: Path::new("scenarios/library")
            .join(relative)
            .display()
            .to_string(),
        protocol: name(&scenario.protocol_text).to_owned(),
        nodes: scenario.nodes,
        duration_ns,
        has_short_deadline,
        state_assertions,
        synchrony_assertions,
    })
}

/// Returns the name part of a value such as `EagerMulticast(relay: true)`.
fn name(text: &str) -> &str {
    text.split('(').next().unwrap_or(text)
}

/// The service graphs that can pass over UDP. The others assert exact latencies or metrics of a time window.
const SERVICE_GRAPHS: [&str; 2] = ["idempotency-store.ron", "session-guarantees.ron"];

/// Returns the scenario files in sorted order. Of the service graphs, only [`SERVICE_GRAPHS`] are included.
fn files() -> Vec<PathBuf> {
    let mut results = Vec::new();
    let mut directories = vec![library_dir()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).expect("the directory is readable") {
            let path = entry.expect("the directory entry is readable").path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "ron") {
                results.push(path);
            }
        }
    }
    let services = library_dir().join("services");
    results.retain(|path| {
        !path.starts_with(&services) || SERVICE_GRAPHS.iter().any(|name| path.ends_with(name))
    });
    results.sort();
    results
}

/// Returns up to `limit` scenarios for each registered protocol.
pub fn by_protocol(
    files: &[LibraryScenario],
    limit: usize,
) -> BTreeMap<&'static str, Vec<&LibraryScenario>> {
    let entries = builtin_registry()
        .entries()
        .iter()
        .map(|entry| entry.info().name);
    let scenarios_for = |name| {
        let matching = files.iter().filter(move |file| file.protocol == name);
        matching.take(limit).collect()
    };
    entries.map(|name| (name, scenarios_for(name))).collect()
}

/// Runs a file up to three times, because a busy host may miss a deadline. A safety violation is never retried.
fn run_with_retries(
    args: &[&str],
    new_workspace: fn() -> TestWorkspace,
) -> Result<(), CommandOutput> {
    let run = |args: &[&str]| new_workspace().run(&[&["udp", "run"], args].concat());
    let mut output = run(args);
    for _ in 0..2 {
        let is_unsafe = output.stdout.lines().any(|line| {
            // `exactly_once_effect` is asserted with `eventually`, but it also detects duplicates. Such a safety
            // violation is reported as "violated at".
            let is_safety = line.contains("always ") || line.contains("violated at ");
            line.starts_with("  ✘ ") && is_safety && !line.contains("(as expected)")
        });
        if is_unsafe || !matches!(output.code, Some(1 | 3)) {
            break;
        }
        output = run(args);
    }
    // On a busy host, it can happen that no node receives a message before it sends one. An ordering property is then
    // not exercised, which counts as a pass here.
    let output_contains = |text| output.stdout.contains(text);
    let was_idle = output.code == Some(3)
        && output_contains(" not exercised ")
        && !output_contains("inconclusive");
    if output.code == Some(0) || was_idle {
        Ok(())
    } else {
        Err(output)
    }
}

fn assert_all_pass(runs: &[Vec<&str>], new_workspace: fn() -> TestWorkspace) {
    let failed = parallel_map(runs, |args| run_with_retries(args, new_workspace).err());
    let reports = runs.iter().zip(failed).filter_map(|(args, output)| {
        let CommandOutput {
            code,
            stdout,
            stderr,
        } = output?;
        Some(format!("{args:?} ended with {code:?}\n{stdout}\n{stderr}"))
    });
    let reports: Vec<String> = reports.collect();
    assert!(reports.is_empty(), "{}", reports.join("\n"));
}

/// Every built-in protocol must be tested over UDP.
#[test]
fn every_protocol_passes_over_udp() {
    let files = small_scenarios();
    let selected = by_protocol(&files, 2);
    for (name, files) in &selected {
        assert!(
            !files.is_empty(),
            "no library scenario with at most {NODES_MAX} nodes and {DURATION_MAX_NS} ns uses {name}: add one to scenarios/"
        );
    }
    // One file of each protocol runs on the native event loop, and one on the portable one.
    let runs = |pick: fn(&[&LibraryScenario]) -> usize| -> Vec<Vec<&str>> {
        let files = selected.values().map(|files| files[pick(files)]);
        files
            .map(|scenario_info| scenario_info.arguments(false))
            .collect()
    };
    assert_all_pass(&runs(|_| 0), TestWorkspace::new);
    assert_all_pass(&runs(|files| files.len() - 1), TestWorkspace::portable);
}

/// No protocol may depend on memory shared between nodes.
#[test]
fn every_protocol_passes_with_one_process_per_node() {
    let files = small_scenarios();
    let selected = by_protocol(&files, 1);
    let runs: Vec<Vec<&str>> = selected
        .values()
        .flatten()
        .map(|scenario_info| scenario_info.arguments(true))
        .collect();
    assert_eq!(runs.len(), builtin_registry().entries().len(), "{runs:?}");
    assert_all_pass(&runs, TestWorkspace::new);
}

/// The library scenarios that only a simulator can pass.
const ONLY_SIMULATED: &[&str] = &[
    // These clusters are too large for one event loop.
    "eager-thousand-nodes",
    "million",
    // These assert bounds without slack, but a real timer always fires slightly late.
    "chain",
    "clock-synchronization",
    "deadline",
    "failure-models",
    "latency",
    "partial-synchrony",
    "retry-storm",
    "roads",
    // These assert latencies that depend on the speed of the host's disk and processor.
    "full-queue",
    "leadership-transfer",
    "learner",
    "random-graph-connectivity",
    // These expect the outcome of one exact schedule.
    "acceptor-amnesia",
    "log-consistency-check",
    "minimal-counterexamples",
    "residue",
];

/// Runs the rest of the library, including variants.
#[test]
#[ignore = "slow: runs the whole library in real time; part of the release suite"]
fn scenario_library_passes_over_udp() {
    let mut runs: Vec<Vec<String>> = Vec::new();
    for path in files() {
        let relative = path
            .strip_prefix(library_dir())
            .expect("the file is in the library");
        let file = Path::new("scenarios/library")
            .join(relative)
            .display()
            .to_string();
        let has_name = |name: &&str| file.ends_with(&format!("/{name}.ron"));
        if !ONLY_SIMULATED.iter().any(has_name) {
            runs.push(vec![file]);
        }
    }
    let extra_args = ["--all-variants", "--max-duration", "2s", "--allow-empty"];
    let runs: Vec<Vec<&str>> = runs
        .iter()
        .map(|file| {
            let file = file.iter().map(String::as_str);
            file.chain(extra_args).collect()
        })
        .collect();
    assert!(runs.len() > 50, "{} files", runs.len());
    assert_all_pass(&runs, TestWorkspace::new);
}
