//! Duplicating or dropping one output of a correct run is detected, or the output is listed here
//! with the reason why not.

use std::collections::{BTreeMap, BTreeSet};

use Mutation::{Drop, Duplicate};
use builtin::builtin_registry;
use format::{Overrides, Scenario, Sources, read};
use kernel::property::{CheckResult, MeasuredValue, PropertyInfo, RunEnd};
use kernel::time::SimDuration;
use registry::engine_builder::MonitorConfig;
use run::{EncodedObservation, RecordedObservation, record_history};

use super::{Case, MAX_EVENTS, reference_for, small_scenarios};
use crate::golden::files;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mutation {
    Duplicate,
    Drop,
}

/// The reason for a duplicate that changes no verdict and no metric, which the test verifies.
const KEYED_FACT: &str = "a repeated report changes nothing";

const SUPERSEDED: &str = "a later output of the same kind meets the obligation";
const EVIDENCE: &str =
    "the output only creates obligations or is evidence, so omitting it violates nothing";
const TELEMETRY: &str = "the output is a measurement by the simulator's own model of a service";

const NEW_SAMPLE: &str = "each report is a new sample of the clock";
/// The reasons that excuse every mutation. Any other reason excuses only some, so the test requires
/// a detected one too.
const UNCONDITIONAL: [&str; 4] = [KEYED_FACT, EVIDENCE, TELEMETRY, NEW_SAMPLE];

/// The port, the kinds of output, the mutation, and the reason why no property needs to detect it.
const UNDETECTED: &[(&str, &[&str], Mutation, &str)] = &[
    ("crdt", &["ReplicaView"], Duplicate, KEYED_FACT),
    ("detector", &["Suspect", "Restore"], Duplicate, KEYED_FACT),
    ("exclusion", &["Entered", "Exited"], Duplicate, KEYED_FACT),
    ("group", &["Coordinator", "Member"], Duplicate, KEYED_FACT),
    ("lease", &["Acquired", "Expired", "Released"], Duplicate, KEYED_FACT),
    ("log", &["Leader"], Duplicate, KEYED_FACT),
    (
        "messaging",
        &["Published", "Accepted", "Announced", "Committed", "Partitioned"],
        Duplicate,
        KEYED_FACT,
    ),
    (
        "messaging",
        &["Counted", "ReplayReceived", "Replayed", "Routed", "TookOver"],
        Duplicate,
        KEYED_FACT,
    ),
    (
        "pubsub",
        &["Published", "Accepted", "Subscribed", "Unsubscribed", "Watching"],
        Duplicate,
        KEYED_FACT,
    ),
    ("register", &["Changed", "Value", "Wrote"], Duplicate, KEYED_FACT),
    ("rpc", &["Started", "Finished"], Duplicate, KEYED_FACT),
    ("saga", &["Started", "Finished", "Rejected"], Duplicate, KEYED_FACT),
    ("services", &["Capacity", "Peak"], Duplicate, KEYED_FACT),
    ("snapshot", &["Completed", "Received", "Recorded"], Duplicate, KEYED_FACT),
    ("clock sync", &["Synchronized"], Duplicate, NEW_SAMPLE),
    ("link", &["Arrival"], Duplicate, "fair-loss and stubborn links may duplicate"),
    ("messaging", &["Read"], Duplicate, "a broker may report a stored result again"),
    (
        "rpc",
        &["Executed"],
        Duplicate,
        "a read has no effect, and each replica reports a replicated one",
    ),
    ("services", &["Called", "Served", "Usage", "Rpc"], Duplicate, TELEMETRY),
    ("clock sync", &["Synchronized"], Drop, SUPERSEDED),
    ("crdt", &["ReplicaView"], Drop, SUPERSEDED),
    ("detector", &["Suspect", "Restore"], Drop, SUPERSEDED),
    ("exclusion", &["Entered", "Exited"], Drop, SUPERSEDED),
    ("group", &["Coordinator"], Drop, SUPERSEDED),
    ("lease", &["Acquired", "Expired", "Released"], Drop, SUPERSEDED),
    ("messaging", &["Counted", "Read"], Drop, SUPERSEDED),
    ("register", &["Changed"], Drop, SUPERSEDED),
    ("clock", &["Multicast"], Drop, EVIDENCE),
    ("log", &["Leader"], Drop, EVIDENCE),
    (
        "messaging",
        &["Published", "Partitioned", "ReplayReceived", "Replayed", "TookOver"],
        Drop,
        EVIDENCE,
    ),
    (
        "pubsub",
        &["Published", "Accepted", "Subscribed", "Unsubscribed", "Watching"],
        Drop,
        EVIDENCE,
    ),
    ("saga", &["Started", "Rejected"], Drop, EVIDENCE),
    ("snapshot", &["Received", "Recorded"], Drop, EVIDENCE),
    ("link", &["Arrival"], Drop, "fair-loss and stubborn links may lose a single copy"),
    ("log", &["Committed"], Drop, "a node that a membership change names need not catch up"),
    ("multicast", &["Deliver"], Drop, "probabilistic multicast guarantees no single delivery"),
    ("pubsub", &["Notified"], Drop, "only a confirmed subscription requires a notification"),
    ("services", &["Called", "Served", "Usage", "Capacity", "Peak", "Rpc"], Drop, TELEMETRY),
];

/// The number of scenarios for each protocol, and the maximum length of their histories.
const SCENARIOS: usize = 2;
const OBSERVATIONS_MAX: usize = 100;

/// Returns a scenario without its faults, with each workload entry `copies` times.
fn without_faults(path: &str, scenario: &Scenario, copies: usize) -> Option<Scenario> {
    let mut sources = Sources::new();
    let file = sources.add(path, scenario.resolved_text());
    let workload: String =
        scenario.workload.iter().map(|it| format!("{it},").repeat(copies)).collect();
    let sets = [
        "faults=[]",
        "network=()",
        "expect=[]",
        "expect_violation=[]",
        &format!("workload=[{workload}]"),
    ];
    let overrides =
        Overrides { sets: sets.map(|it| sources.add("--set", it)).into(), ..Overrides::default() };
    let mut scenario = read(&sources, file, &overrides, builtin_registry().entries()).scenario?;
    scenario.environment.stop.events = MAX_EVENTS;
    (!scenario.workload.iter().any(|it| it.repeats_payload())).then_some(scenario)
}

/// Returns the name of an output's enum variant or struct, from its `Debug` form.
fn kind(case: &Case<'_>, observation: &EncodedObservation) -> String {
    let text = (case.reference.format)(observation).expect("the output should be valid");
    let mut words = text.split(|it: char| !it.is_alphanumeric()).skip(1);
    words.find(|it| !["", "Left", "Right"].contains(it)).unwrap_or_default().to_owned()
}

fn measure(case: &Case<'_>, history: &[RecordedObservation]) -> Vec<MeasuredValue> {
    let entry = &case.scenario.protocol.entry;
    let monitors = MonitorConfig {
        properties: Vec::new(),
        metrics: entry.metrics.iter().map(|it| it.name).collect(),
        awaited_latency: None,
        gauges: false,
        samples: false,
        memory: false,
        overlay: case.scenario.overlay.clone(),
        period: None,
    };
    let results = case
        .scenario
        .protocol
        .check_history(&monitors, history, &case.end)
        .into_iter()
        .map(|it| it.result);
    let measurements =
        results.flat_map(|it| if let CheckResult::Measured(all) = it { all } else { Vec::new() });
    measurements.map(|it| it.value).collect()
}

in_both_tiers!(a_duplicated_or_dropped_output_is_detected, 8, 1);

/// Takes one of `stride` library files.
fn a_duplicated_or_dropped_output_is_detected(stride: usize) {
    let mut per_protocol = BTreeMap::<&str, usize>::new();
    let mut ports = BTreeSet::new();
    let mut failures = BTreeMap::new();
    let mut used = BTreeSet::new();
    let mut detected = BTreeSet::new();
    for path in files().iter().step_by(stride) {
        for base in small_scenarios(&mut Sources::new(), path) {
            let count = per_protocol.entry(base.protocol.entry.info.name).or_default();
            if *count >= SCENARIOS
                || !base.expect_violation.is_empty()
                || base.protocol.hosting.program.is_some()
            {
                continue;
            }
            // A scenario without faults can have no outputs, as for a failure detector.
            let scenarios =
                [1, 2].map(|copies| without_faults(&path.to_string_lossy(), &base, copies));
            let original = base
                .protocol
                .entry
                .properties
                .iter()
                .any(|it| it.name == "strong_completeness")
                .then_some(base);
            let mut is_used = false;
            for scenario in scenarios.iter().chain([&original]).flatten() {
                let (history, end) = record_history(scenario);
                let entry = &scenario.protocol.entry;
                let mut properties: Vec<PropertyInfo> = entry.properties.clone();
                properties.retain(|it| !entry.invariants.contains(&it.name));
                let case = Case {
                    scenario,
                    reference: reference_for(&properties),
                    end: RunEnd { idle_since: Some(end.at), ..end },
                };
                let is_violated = |history: &[RecordedObservation], info: &PropertyInfo| {
                    matches!(
                        case.check_online(history, info, SimDuration::from_secs(1_000)),
                        Some(CheckResult::Violated(_))
                    )
                };
                if !case.end.complete || history.len() > OBSERVATIONS_MAX {
                    continue;
                }
                properties.retain(|it| !is_violated(&history, it));
                let outputs = history
                    .iter()
                    .enumerate()
                    .filter(|it| matches!(it.1.observation, EncodedObservation::Indicated(..)));
                for ((index, output), mutation) in
                    outputs.flat_map(|it| [(it, Mutation::Duplicate), (it, Mutation::Drop)])
                {
                    let port = case.reference.port;
                    let kind = kind(&case, &output.observation);
                    let mut mutant = history.clone();
                    is_used = true;
                    ports.insert(port);
                    match mutation {
                        Mutation::Duplicate => mutant.insert(index, output.clone()),
                        Mutation::Drop => _ = mutant.remove(index),
                    }
                    let is_detected = properties.iter().any(|it| is_violated(&mutant, it));
                    let listed = UNDETECTED.iter().position(|it| {
                        it.0 == port && it.1.contains(&kind.as_str()) && it.2 == mutation
                    });
                    let is_as_listed = match listed.map(|it| UNDETECTED[it].3) {
                        Some(KEYED_FACT) => {
                            !is_detected && measure(&case, &mutant) == measure(&case, &history)
                        }
                        reason => is_detected || reason.is_some(),
                    };
                    if !is_detected {
                        used.extend(listed);
                    }
                    detected.extend(is_detected.then(|| (port, kind.clone(), mutation)));
                    if !is_as_listed {
                        failures
                            .entry((port, kind, mutation))
                            .or_insert_with(|| scenario.name.clone());
                    }
                }
            }
            *count += usize::from(is_used);
        }
    }
    let failures: Vec<String> = failures.iter().map(|it| format!("{it:?}")).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(!detected.is_empty(), "no mutation was detected");
    // Only the whole library has every kind of output.
    if stride > 1 {
        return;
    }
    let unused: Vec<_> =
        (0..UNDETECTED.len()).filter(|it| !used.contains(it)).map(|it| UNDETECTED[it]).collect();
    assert!(unused.is_empty(), "these are always detected: {unused:?}");
    for (port, kinds, mutation, _) in UNDETECTED.iter().filter(|it| !UNCONDITIONAL.contains(&it.3))
    {
        for kind in *kinds {
            let case = (*port, (*kind).to_owned(), *mutation);
            assert!(detected.contains(&case), "never detected: {case:?}");
        }
    }
    let builtin = builtin_registry().entries().iter().map(|it| reference_for(&it.properties).port);
    let untested: BTreeSet<_> = builtin.filter(|it| !ports.contains(it)).collect();
    assert!(untested.is_empty(), "{untested:?}");
}
