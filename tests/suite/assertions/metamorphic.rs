//! Metamorphic tests. Each test changes the library scenarios in a way that has a known effect on
//! the verdict.

use std::ops::ControlFlow;
use std::path::Path;

use builtin::builtin_registry;
use engine::sim::ExplorationProgress;
use format::{AssertionClass, AssertionKind, Overrides, Scenario, Sources, read};
use run::{AssertionResult, AssertionStatus, Run, Verdict};
use search::{default_bounds, explore};

use crate::golden::{library_runs, run_unexplained};

/// Maximum number of events per run in the regular tier. The slow tier covers longer runs.
const SHORT_RUN_EVENTS: u64 = 400;
/// The regular tier of most tests takes one of this many runs. The slow tier takes all of them.
const STRIDE: usize = 8;

/// Parses a scenario again with additional faults. Returns `None` if the faults make it invalid.
pub fn with_faults(path: &Path, scenario: &Scenario, extra_faults: &[&str]) -> Option<Scenario> {
    let faults: Vec<String> = scenario
        .faults
        .iter()
        .map(|fault| fault.to_string())
        .chain(extra_faults.iter().map(ToString::to_string))
        .collect();
    let mut sources = Sources::new();
    let file = sources.add(path.display().to_string(), scenario.resolved_text());
    let overrides = Overrides {
        sets: vec![sources.add("--set", format!("faults=[{}]", faults.join(", ")))],
        ..Overrides::default()
    };
    read(&sources, file, &overrides, builtin_registry().entries()).scenario
}

/// Describes each assertion that `filter` accepts and that has a different status in the two runs.
fn differences(
    title: &str,
    left: &Run,
    right: &Run,
    filter: fn(&AssertionResult) -> bool,
) -> Vec<String> {
    let pairs = left.assertions.iter().zip(&right.assertions);
    pairs
        .filter(|(left, right)| filter(left) && left.status != right.status)
        .map(|(left, right)| format!("{title}: {}: {} / {}", left.text, left.detail, right.detail))
        .collect()
}

/// Returns the number of times that the most recently added fault fired.
fn times_fired(scenario: &Scenario, run: &Run) -> u64 {
    let id = format!("faults[{}]", scenario.faults.len() - 1);
    let fault = run.faults.iter().find(|fault| fault.id == id);
    fault.expect("the run should report every fault").fired
}

fn assert_unfired_faults_change_no_verdict(max_events: u64, stride: usize) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for tested in library_runs(max_events).step_by(stride) {
        let late_time_ns = tested.scenario.stop.at.as_nanos() / 8 * 7 + 17;
        for fault in [
            "Omission(node: All, send: 0.000000001)".to_owned(),
            format!(r#"Isolate(node: 0, at: "{late_time_ns}ns", for: "1ns")"#),
        ] {
            let Some(scenario) = with_faults(&tested.file, &tested.scenario, &[&fault]) else {
                continue;
            };
            let run = run_unexplained(&scenario);
            if times_fired(&scenario, &run) == 0 {
                compared += 1;
                // Ignore metric assertions, because metrics such as `events` and `virtual_time`
                // include the fault's own events.
                let title = format!("{} with {fault}", tested.scenario.name);
                failures.extend(differences(&title, &tested.run, &run, |assertion| {
                    assertion.class != AssertionClass::Metric
                }));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(compared > 500 / stride, "only {compared} runs were compared");
}

fn assert_omissions_match_one_way_partitions(max_events: u64, stride: usize) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for tested in library_runs(max_events).step_by(stride) {
        let duration = tested.run.metrics.virtual_time_ns;
        let window = format!(r#"at: "{}ns", for: "{}ns""#, duration / 16, duration / 4 + 1);
        let last = tested.scenario.nodes - 1;
        let faults = [
            format!("Omission(node: 0, send: 1.0, {window})"),
            format!("OneWay(from: 0, to: 1..={last}, {window})"),
        ];
        let scenarios = faults.map(|fault| with_faults(&tested.file, &tested.scenario, &[&fault]));
        let [Some(omission), Some(partition)] = scenarios else {
            continue;
        };
        // Over assumed links, a one-way partition delays messages instead of dropping them.
        if partition.links.is_assumed() {
            continue;
        }
        let omitted = run_unexplained(&omission);
        let dropped = run_unexplained(&partition);
        let fired = times_fired(&omission, &omitted);
        if fired > 0 && fired == times_fired(&partition, &dropped) {
            compared += 1;
            // Skip `agreement` and `total_order`. They apply only to correct nodes, and a node with
            // an omission fault is not correct, whereas a partitioned node is.
            let covers_all_nodes = |assertion: &AssertionResult| {
                assertion.class == AssertionClass::Always
                    && !matches!(&*assertion.subject, "agreement" | "total_order")
            };
            failures.extend(differences(
                &tested.scenario.name,
                &omitted,
                &dropped,
                covers_all_nodes,
            ));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(compared > 50 / stride, "only {compared} runs were compared");
}

fn assert_longer_deadlines_add_no_violation(max_events: u64, stride: usize) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for tested in library_runs(max_events).step_by(stride) {
        let scenario = with_faults(&tested.file, &tested.scenario, &[]);
        let mut scenario = scenario.expect("the resolved scenario should be valid");
        for assertion in &mut scenario.environment.expect {
            if let AssertionKind::Eventually { within, .. } = &mut assertion.kind {
                *within = within.saturating_mul(3);
            }
        }
        for (before, after) in
            tested.run.assertions.iter().zip(run_unexplained(&scenario).assertions)
        {
            if before.class == AssertionClass::Eventually && before.status == AssertionStatus::Held
            {
                compared += 1;
                if after.status == AssertionStatus::Violated {
                    failures.push(format!("{}: {}", tested.scenario.name, after.text));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(compared > 200 / stride, "only {compared} assertions were compared");
}

#[test]
fn a_fault_that_never_fires_changes_no_verdict() {
    assert_unfired_faults_change_no_verdict(SHORT_RUN_EVENTS / 4, STRIDE);
}

#[test]
fn omission_and_one_way_partition_give_the_same_safety_verdict() {
    assert_omissions_match_one_way_partitions(SHORT_RUN_EVENTS, STRIDE);
}

#[test]
fn a_longer_deadline_never_turns_a_pass_into_a_failure() {
    assert_longer_deadlines_add_no_violation(SHORT_RUN_EVENTS, STRIDE);
}

#[test]
#[ignore = "slow: runs the whole library"]
fn metamorphic_relations_hold_for_long_runs() {
    assert_unfired_faults_change_no_verdict(100_000, 1);
    assert_omissions_match_one_way_partitions(100_000, 1);
    assert_longer_deadlines_add_no_violation(100_000, 1);
}

in_both_tiers!(equal_payloads_hide_no_violation, super::SHORT_RUN_EVENTS, 100_000);

fn equal_payloads_hide_no_violation(max_events: u64) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for tested in library_runs(max_events).filter(|it| !it.scenario.expect_violation.is_empty()) {
        let mut scenario = with_faults(&tested.file, &tested.scenario, &[])
            .expect("the resolved scenario should be valid");
        scenario.environment.workload.iter_mut().for_each(|it| it.has_unique_payloads = false);
        let equal = run_unexplained(&scenario);
        // Compare only if the payloads did not change the protocol's behavior.
        if equal.metrics.events == tested.run.metrics.events {
            compared += 1;
            let pairs = tested.run.assertions.iter().zip(&equal.assertions);
            let hidden = pairs.filter(|(before, after)| {
                before.is_violation() && after.status == AssertionStatus::Held
            });
            // Swapping equal messages gives the same sequence of deliveries, which satisfies any
            // order. Likewise, regularity is defined on values, and a stale value that equals the
            // last one satisfies it.
            let hidden = hidden.filter(|(it, _)| {
                !matches!(
                    &*it.subject,
                    "fifo_delivery"
                        | "fifo_order"
                        | "causal_order"
                        | "total_order"
                        | "uniform_total_order"
                        | "regularity"
                )
            });
            failures.extend(hidden.map(|(it, _)| format!("{}: {}", scenario.name, it.text)));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(compared > 100, "only {compared} runs were compared");
}

in_both_tiers!(
    no_checker_orders_events_by_skewed_clocks,
    (super::SHORT_RUN_EVENTS, super::STRIDE),
    (100_000, 1)
);

fn no_checker_orders_events_by_skewed_clocks((max_events, stride): (u64, usize)) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for tested in library_runs(max_events).step_by(stride) {
        let Some(scenario) =
            with_faults(&tested.file, &tested.scenario, &[r#"Skew(node: 0, by: "1h")"#])
        else {
            continue;
        };
        let skewed = run_unexplained(&scenario);
        // Compare only if the skew did not change the protocol's behavior.
        if skewed.metrics.counters == tested.run.metrics.counters {
            compared += 1;
            failures.extend(differences(&scenario.name, &tested.run, &skewed, |it| {
                // These properties are about the clocks themselves.
                it.class != AssertionClass::Metric
                    && !matches!(&*it.subject, "bounded_error" | "consistent_with_causality")
            }));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(compared > 200 / stride, "only {compared} runs were compared");
}

in_both_tiers!(explore_passes_nothing_that_a_run_refutes, 30, u64::MAX);

fn explore_passes_nothing_that_a_run_refutes(max_events: u64) {
    let mut compared = 0;
    for tested in library_runs(max_events).filter(|it| !it.scenario.expect_violation.is_empty()) {
        let scenario = &tested.scenario;
        let mut limit = |now: ExplorationProgress, _| {
            if now.states > max_events.min(1_000) * 20 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        let Ok(explored) = explore(
            scenario,
            search::ExploreOptions::new(scenario, default_bounds(scenario)),
            &mut limit,
        ) else {
            continue;
        };
        compared += 1;
        // A search that reaches a bound passes, but its report does not claim a proof.
        let is_proven = explored.verdict == Verdict::Pass && explored.is_proof;
        assert!(!is_proven, "{}", scenario.name);
    }
    assert!(compared > 15, "only {compared} scenarios were explored");
}
