//! Runs library scenarios of every registered protocol over UDP. New protocols are included
//! automatically.
//!
//! A host can stall a process at any time, so a real run is an asynchronous system. These tests
//! therefore keep only the assertions that assume no bound on delays: safety properties, and
//! liveness properties without their deadlines.

use std::cmp::Reverse;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use builtin::builtin_registry;
use engine::sim::StopReason;
use format::{Assertion, AssertionKind, FaultFamily, Overrides, Scenario, Sources, read};
use kernel::time::SimDuration;
use run::{RunOptions, Verdict, run};
use serde_json::Value;

use super::workspace::{TestWorkspace, parallel_map};
use crate::common::library_dir;

/// Maximum number of nodes in the regular tier.
const NODES_MAX: u32 = 10;
/// Maximum number of nodes in the slow tier. Each node needs a file descriptor.
const SLOW_NODES_MAX: u32 = 100;
/// The time at which a longer run is cut short.
const DURATION_MAX_NS: u64 = 2_000_000_000;
/// The longest delay of a first message in a single process: one late timer, one late read and one
/// late delivery.
const SLACK_NS: u64 = 450_000_000;

/// Returns a library scenario with overrides such as `seed=2`, and the names of its variants.
pub fn read_scenario(file: &Path, variant: Option<&str>, sets: &[&str]) -> (Scenario, Vec<String>) {
    let mut sources = Sources::new();
    let text = fs::read_to_string(file).expect("the scenario should be readable");
    let source = sources.add(file.display().to_string(), text);
    let overrides = Overrides {
        variant: variant.map(|name| sources.add("variant", name)),
        sets: sets.iter().map(|set| sources.add("set", *set)).collect(),
        ..Overrides::default()
    };
    let parsed = read(&sources, source, &overrides, builtin_registry().entries());
    let variants = parsed.variants.iter().map(|it| it.name.clone()).collect();
    let scenario = parsed.scenario;
    let scenario = scenario.unwrap_or_else(|| panic!("{file:?}: {:?}", parsed.diagnostics));
    (scenario, variants)
}

/// A library scenario without its timing assumptions.
pub struct UntimedScenario {
    pub file: PathBuf,
    variant: Option<String>,
    pub protocol: &'static str,
    pub nodes: u32,
    /// Duration of the simulated run, up to its event limit and [`DURATION_MAX_NS`].
    duration_ns: u64,
    /// Whether the simulated run ends because nothing is left to do. A real run can then take as
    /// long as it needs.
    is_idle: bool,
    /// Whether a node receives a message in the simulated run, with time to spare for delays.
    communicates: bool,
    /// Whether every real run decides some assertion. A run that is cut short may leave all
    /// liveness properties pending.
    is_conclusive: bool,
    /// Whether the faults are removed, because one of them is outside the protocol's fault model.
    omits_faults: bool,
    /// The assertions about the protocol's port.
    assertions: Vec<String>,
    /// The assertions about process state, which need all nodes in one process.
    invariants: Vec<String>,
}

impl UntimedScenario {
    /// Loads a file such as `multicast/eager.ron`.
    pub fn named(file: &str) -> UntimedScenario {
        let scenario = UntimedScenario::load(&library_dir().join(file), None, NODES_MAX);
        scenario.unwrap_or_else(|| panic!("{file} should be suitable for a real run"))
    }

    /// Returns `None` if the scenario is large, or if it depends on random faults or a particular
    /// schedule.
    fn load(file: &Path, variant: Option<&str>, nodes_max: u32) -> Option<UntimedScenario> {
        let limits = ["stop.when=Quiescent", "stop.events=1500", "trace=Off"];
        let (mut scenario, _) = read_scenario(file, variant, &limits);
        let needs_schedule = !scenario.expect_violation.is_empty()
            || scenario.protocol_brief.contains("bug:")
            || scenario.interleaving.is_some();
        if scenario.nodes > nodes_max || scenario.name.starts_with("chaos-") || needs_schedule {
            return None;
        }
        let mut simulated = run(&scenario, RunOptions::default());
        // Outside the fault model, a scenario can depend on its timing. For example, skewed clocks
        // order two writes correctly only while the writes are far enough apart.
        let omits_faults = simulated.faults.iter().any(|it| it.outside_model.is_some());
        if omits_faults {
            scenario.environment.faults.clear();
            simulated = run(&scenario, RunOptions::default());
        }
        let duration_ns = simulated.metrics.virtual_time_ns.min(DURATION_MAX_NS);
        let is_idle =
            simulated.stop_reason == StopReason::Quiescent && duration_ns < DURATION_MAX_NS;
        let mut received = simulated.metrics.counters.received;
        if !is_idle {
            scenario.environment.stop.at =
                SimDuration::from_nanos(duration_ns.saturating_sub(SLACK_NS));
            received = run(&scenario, RunOptions::default()).metrics.counters.received;
        }
        let mut entries = builtin_registry().entries().iter();
        let entry = entries.find(|entry| entry.info.name == scenario.protocol_name)?;
        let mut assertions = Vec::new();
        let mut invariants = Vec::new();
        let mut is_conclusive = false;
        for assertion in scenario.expect.iter().filter(|it| it.is_enabled()) {
            let Some((property, text)) = without_deadline(assertion) else {
                continue;
            };
            if !entry.guarantees(property) || assumes_synchrony(&scenario, property) {
                continue;
            }
            if scenario.protocol.entry.invariants.contains(&property) {
                invariants.push(text);
            } else {
                is_conclusive |= is_idle || matches!(assertion.kind, AssertionKind::Always { .. });
                assertions.push(text);
            }
        }
        Some(UntimedScenario {
            file: file.to_owned(),
            variant: variant.map(str::to_owned),
            protocol: entry.info.name,
            nodes: scenario.nodes,
            duration_ns,
            is_idle,
            communicates: received > 0,
            is_conclusive,
            omits_faults,
            assertions,
            invariants,
        })
    }

    /// Returns whether the assertions hold in simulations with long random delays. They do not if
    /// the scenario weakens the protocol's assumptions or plants a bug, and passes only with the
    /// latencies that it specifies.
    fn tolerates_delays(&self) -> bool {
        let expect = format!("expect={:?}", [&*self.assertions, &self.invariants].concat());
        let stop = format!(r#"stop=(at: "{}ns", events: 5000)"#, 10 * DURATION_MAX_NS);
        let max_delays = ["20ms", "100ms", "300ms"].iter().cycle();
        max_delays.zip(1..=30).all(|(max, seed)| {
            let latency = format!(r#"network.latency=Uniform(min: "0s", max: "{max}")"#);
            let sets = [&*expect, &stop, &latency, &format!("seed={seed}"), "trace=Off"];
            let (scenario, _) = read_scenario(&self.file, self.variant.as_deref(), &sets);
            run(&scenario, RunOptions::default()).verdict != Verdict::Fail
        })
    }

    /// Runs the scenario with additional arguments of `udp run`, and returns its JSON result.
    ///
    /// # Panics
    /// Panics if an assertion is violated or a message cannot be decoded. An obligation may still
    /// be pending only if the simulated run does not become quiescent, because such a run ends at a
    /// fixed time. `leader` and `broker` test the liveness of protocols that never become
    /// quiescent.
    pub fn assert_passes(&self, workspace: &TestWorkspace, options: &[&str]) -> Value {
        let mut assertions = self.assertions.clone();
        if !options.contains(&"--processes") {
            assertions.extend_from_slice(&self.invariants);
        }
        let file = self.file.display().to_string();
        let expect = format!("expect={assertions:?}");
        let mut arguments = vec![&*file, "--set", &expect];
        if let Some(variant) = &self.variant {
            arguments.extend(["--variant", variant]);
        }
        if self.omits_faults {
            arguments.extend(["--set", "faults=[]"]);
        }
        let stop = if self.is_idle {
            r#"stop=(at: "1h", when: Quiescent)"#.to_owned()
        } else {
            format!(r#"stop.at="{}ns""#, self.duration_ns)
        };
        arguments.extend(["--set", &stop]);
        arguments.extend(options);
        let (code, run) = workspace.run_udp_json(&arguments);
        let context = format!("{arguments:?}: {:#}", run["properties"]);
        assert!(matches!(code, Some(0 | 3)), "{code:?} for {context}");
        let properties = run["properties"].as_array().expect("the run has a list");
        assert_eq!(properties.len(), assertions.len(), "{context}");
        let is_pending = properties.iter().any(|it| it["verdict"] == "pending");
        assert!(!(is_pending && self.is_idle), "{context}");
        // A single process skips any stall above 100 ms, so a message arrives on every host.
        // Separate processes need not overlap in time.
        let is_timely = self.is_idle || !options.contains(&"--processes");
        let progress = if is_timely { "received" } else { "messages" };
        let made_progress = run["metrics"][progress].as_u64() > Some(0);
        assert!(made_progress || !self.communicates, "{context}");
        for counters in run["udp"]["datagrams"].as_array().expect("the run has a list") {
            assert_eq!(counters["messages"]["malformed"], 0, "{arguments:?}");
        }
        run
    }
}

/// Returns the property of a safety or liveness assertion, and the assertion with a deadline that
/// no test reaches.
fn without_deadline(assertion: &Assertion) -> Option<(&str, String)> {
    match &assertion.kind {
        AssertionKind::Always { property } => Some((property, assertion.text.clone())),
        AssertionKind::Eventually { property, .. } => {
            let parts = assertion.text.split_once(" within ");
            let (claim, _) = parts.expect("a liveness assertion should have a deadline");
            Some((property, format!("{claim} within 1h")))
        }
        _ => None,
    }
}

/// Returns whether the protocol declares that a delay or a pause can violate the property.
fn assumes_synchrony(scenario: &Scenario, property: &str) -> bool {
    let protocol = &scenario.protocol;
    protocol.entry.property(property).is_some_and(|it| it.is_timed)
        || protocol.entry.info.fault_free_only.contains(&property)
        || scenario.fault_assumptions().exclusion_reason(FaultFamily::Pauses).is_some()
}

/// Returns the scenario files in sorted order.
fn files() -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut directories = vec![library_dir()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).expect("the directory should be readable") {
            let path = entry.expect("the entry should be readable").path();
            if path.is_dir() && path.extension().is_none_or(|it| it != "failures") {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "ron") {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}

/// Returns one small scenario for each registered protocol.
pub fn one_scenario_per_protocol() -> &'static [UntimedScenario] {
    static SCENARIOS: LazyLock<Vec<UntimedScenario>> = LazyLock::new(|| {
        let load = |file: PathBuf| UntimedScenario::load(&file, None, NODES_MAX);
        let mut scenarios: Vec<_> = files().into_iter().filter_map(load).collect();
        scenarios.retain(|it| it.communicates);
        // Prefer the shortest quiescent run. A run that is cut short checks more if it is longer.
        scenarios.sort_by_key(|it| {
            let quiescent_ns = if it.is_idle { it.duration_ns } else { u64::MAX };
            (it.protocol, !it.is_conclusive, quiescent_ns, Reverse(it.duration_ns))
        });
        scenarios.dedup_by_key(|it| it.protocol);
        for entry in builtin_registry().entries() {
            let name = entry.info.name;
            assert!(
                scenarios.iter().any(|it| it.protocol == name),
                "add a library scenario for {name} with at most {NODES_MAX} nodes and no expected \
                 violation"
            );
        }
        scenarios
    });
    &SCENARIOS
}

/// The protocols alternate between the native event loop and the portable one.
fn every_protocol_passes_over_udp(stride: usize) {
    let workspaces: [fn() -> TestWorkspace; 2] = [TestWorkspace::new, TestWorkspace::portable];
    let scenarios = one_scenario_per_protocol().iter().step_by(stride);
    let runs: Vec<_> = scenarios.zip(workspaces.iter().cycle()).collect();
    parallel_map(&runs, |(scenario, workspace)| {
        scenario.assert_passes(&workspace(), &[]);
    });
}

in_both_tiers!(every_protocol_passes_over_udp, 3, 1);

/// No protocol may depend on memory shared between nodes.
fn every_protocol_passes_with_one_process_per_node(stride: usize) {
    let scenarios = Vec::from_iter(one_scenario_per_protocol().iter().step_by(stride));
    parallel_map(&scenarios, |scenario| {
        scenario.assert_passes(&TestWorkspace::new(), &["--processes"]);
    });
}

in_both_tiers!(every_protocol_passes_with_one_process_per_node, 10, 1);

#[test]
fn a_fault_outside_the_fault_model_is_reported() {
    let workload = r#"workload=[(at: "1ms", node: 0, do: Write("a"))]"#;
    let output = TestWorkspace::new().run(&["udp", "run", "bounded-skew", "--set", workload]);
    assert!(output.stdout.contains("may not tolerate faults[0]"), "{output:?}");
}

#[test]
fn a_reliable_link_retransmits_only_the_lost_segments_of_a_large_message() {
    for links in ["Reliable", "Fifo", "Logged", "Authenticated"] {
        let workspace = TestWorkspace::new();
        let links = format!("links={links}");
        let (code, run) = workspace.run_udp_json(&[
            "fragmentation",
            "--variant",
            "reliable",
            "--set",
            &links,
            "--set",
            r#"expect=["deliveries == 1", "sometimes link_retransmitted", "bytes <= 400KiB"]"#,
        ]);
        assert_eq!(code, Some(0), "{run}");
        assert_eq!(workspace.run(&["udp", "replay", "latest"]).code, Some(0));
    }
}

/// Negative control. The sender crashes after its second send in every schedule.
#[test]
fn a_violation_fails_the_run() {
    for mode in [&[][..], &["--processes"]] {
        let arguments = ["eager-sender-crash", "--variant", "no-relay"];
        let arguments = [&arguments[..], &["--no-expect-violation"], mode].concat();
        let (code, run) = TestWorkspace::new().run_udp_json(&arguments);
        let agreement = &run["properties"][0];
        assert_eq!(
            (code, &agreement["name"], &agreement["verdict"]),
            (Some(1), &"agreement".into(), &"violated".into()),
            "{run}"
        );
    }
}

#[test]
#[ignore = "slow: runs every scenario and variant in real time"]
fn scenario_library_passes_over_udp() {
    let mut scenarios = Vec::new();
    for file in files() {
        let (_, variants) = read_scenario(&file, None, &[]);
        let variants = variants.iter().map(|name| Some(name.as_str()));
        for variant in [None].into_iter().chain(variants) {
            scenarios.extend(UntimedScenario::load(&file, variant, SLOW_NODES_MAX));
        }
    }
    scenarios.retain(UntimedScenario::tolerates_delays);
    assert!(scenarios.len() > 200, "{} scenarios", scenarios.len());
    parallel_map(&scenarios, |scenario| {
        scenario.assert_passes(&TestWorkspace::new(), &[]);
    });
}
