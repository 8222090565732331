//! Consequences of the rule that need no reference, so they are tested on every port.
//!
//! 1. Raising `stop.at`, or adding a fault after a violation, never removes the violation.
//! 2. Raising `within` never adds a violation.
//! 3. A fault that never fires changes no property's result.
//! 4. A restart before the first request hides no planted bug.
//! 5. Correct protocols pass random faults, and finite flapping of any length.
//! 6. A protocol without outputs never passes through waivers.
//! 7. Opened = met + violated + waived + open. `accounting.rs` tests this.
//! 8. A single-owner property fails exactly if it fails for some one-node scope.
//! 9. Losing a slow result never makes a bound on `max` or a percentile pass.
//! 10. A safety violation is reported exactly if it was simulated, even after `stop.at`.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use format::{AssertionClass, AssertionKind, FaultFamily, FaultKind, Scenario, Sources};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use registry::engine_builder::NodeScope;
use run::AssertionResult;
use search::{Chaos, Search, SearchSeeds};

use super::corpus::{Edit, REGULAR, SLOW, Sample, Tally, quoted};
use super::reference::last_scheduled_change;
use crate::golden::run_prefixes;
use crate::search::{never_cancel, scenario_loader};

/// Describes each property whose results in two runs are related by `is_wrong`.
fn changes(
    before: &Sample,
    after: &Sample,
    is_wrong: fn(&AssertionResult, &AssertionResult) -> bool,
) -> Vec<String> {
    assert_eq!(before.properties().count(), after.properties().count());
    let pairs = before.properties().zip(after.properties()).filter(|(old, new)| is_wrong(old, new));
    let describe = |(old, new): (&AssertionResult, &AssertionResult)| {
        format!("`{}` was {}, and is {}", old.text, old.status.as_str(), new.status.as_str())
    };
    pairs.map(describe).collect()
}

fn removes_violation(old: &AssertionResult, new: &AssertionResult) -> bool {
    old.is_violation() && !new.is_violation()
}

fn deadlines(scenario: &mut Scenario) -> impl Iterator<Item = &mut SimDuration> {
    scenario.environment.expect.iter_mut().filter_map(|it| match &mut it.kind {
        AssertionKind::Eventually { within, .. } => Some(within),
        _ => None,
    })
}

fn a_violation_is_final(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus.iter().filter(|it| it.has_violation()) {
        // Every deadline of the run has expired by this time, even in its continuation.
        let within = deadlines(&mut sample.scenario.clone()).map(|it| *it).max();
        let end = sample.scenario.stop.at.max(last_scheduled_change(&sample.scenario));
        let late = end.saturating_add(within.unwrap_or(SimDuration::ZERO)).saturating_mul(2);
        let at = quoted(late);
        for fault in [
            None,
            Some(format!(r#"Crash(node: All, at: {at}, for: "1ms")"#)),
            Some(format!("Crash(node: All, at: {at})")),
            Some(format!(r#"Pause(node: 0, at: {at}, for: "1ms")"#)),
        ] {
            let stop_at = Some(late.saturating_add(SimDuration::from_millis(2)));
            let longer = sample.edited(Edit { stop_at, ..Edit::adding(fault) });
            if let Some(longer) = longer.filter(|it| !it.is_cut_short()) {
                tally.add(&longer.scenario, changes(sample, &longer, removes_violation));
            }
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(a_violation_is_final, &super::REGULAR, &super::SLOW);

/// The continuation must not lose an obligation that was open at `stop.at`.
fn stopping_after_the_trigger_passes_no_violation(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus {
        let is_missed = |it: &AssertionResult| {
            // Each copy triggers `stubborn_delivery` again, so a run can stop while copies arrive.
            it.class == AssertionClass::Eventually
                && it.violating_event().is_none()
                && it.subject != "stubborn_delivery"
        };
        for (index, result) in sample.properties().enumerate().filter(|it| is_missed(it.1)) {
            let Some(violation) = &result.violation else { continue };
            let stop_at = Some(SimDuration::from_nanos(violation.since.at.as_nanos() + 1));
            let Some(shorter) = sample.edited(Edit { stop_at, ..Edit::default() }) else {
                continue;
            };
            let new = shorter.properties().nth(index).expect("the assertions should be the same");
            let passes = matches!(new.status.as_str(), "held" | "does_not_apply");
            tally.add(
                &shorter.scenario,
                passes.then(|| format!("`{}` passes: {}", new.text, new.detail)),
            );
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(stopping_after_the_trigger_passes_no_violation, &super::REGULAR, &super::SLOW);

fn every_simulated_event_is_checked(corpus: &[Sample]) {
    let mut tally = Tally::default();
    let mut late_violations = 0;
    for sample in corpus {
        let violations = sample.properties().filter_map(AssertionResult::violating_event);
        let times = violations.map(|it| it.at).chain(sample.first_request().map(|it| it.at));
        for at in times.flat_map(|it| [it.as_nanos().saturating_sub(1), it.as_nanos() + 1]) {
            let stopped_at =
                |at| sample.changed(|it| it.environment.stop.at = SimDuration::from_nanos(at));
            let Some(short) = stopped_at(at.max(1)) else { continue };
            let Some(end) = short.run.continuation else { continue };
            let Some(long) = stopped_at(end.at.as_nanos()) else { continue };
            let simulated =
                |it: &AssertionResult| it.detected_at.filter(|it| it.event <= end.events);
            let pairs = short.properties().zip(long.properties());
            let differing = pairs.filter(|(short, long)| {
                short.class == AssertionClass::Always && short.detected_at != simulated(long)
            });
            tally.add(&short.scenario, differing.map(|(it, _)| format!("`{}` differs", it.text)));
            late_violations += u64::from(short.run.late_failure().is_some());
        }
    }
    tally.finish(&[]);
    assert!(late_violations > 20, "{late_violations}");
}

in_both_tiers!(every_simulated_event_is_checked, &super::REGULAR, &super::SLOW);

fn a_longer_deadline_adds_no_violation(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus {
        let scaled = |quarters: u64| {
            sample.changed(|scenario| {
                for within in deadlines(scenario) {
                    *within = SimDuration::from_nanos((within.as_nanos() * quarters).div_ceil(4));
                }
            })
        };
        let (Some(shorter), Some(longer)) = (scaled(1), scaled(12)) else { continue };
        for (before, after) in [(&shorter, sample), (sample, &longer)] {
            tally.add(
                &after.scenario,
                changes(before, after, |old, new| removes_violation(new, old)),
            );
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(a_longer_deadline_adds_no_violation, &super::REGULAR, &super::SLOW);

fn a_fault_that_never_fires_changes_nothing(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus {
        let middle = sample.duration().as_nanos() / 2 + 17;
        let never = "when: AfterSends(1000000000)";
        for faults in [
            vec![format!(r#"Isolate(node: 0, at: "{middle}ns", for: "1ns")"#)],
            vec![r#"Crash(node: 0, at: "1000h")"#.to_owned()],
            vec![
                "Omission(node: 0, send: 0.000000001)".to_owned(),
                format!(r#"Crash(node: 0, {never}, for: "1s")"#),
                format!("Byzantine(node: 0, behavior: [Silent()], {never})"),
            ],
        ] {
            let added = sample.scenario.faults.len()..sample.scenario.faults.len() + faults.len();
            let Some(faulty) = sample.edited(Edit::adding(faults)) else { continue };
            let mut reports =
                faulty.run.faults.iter().filter(|it| added.contains(&it.number.index()));
            if reports.all(|it| it.fired == 0 && !it.fired_after_stop) {
                tally.add(
                    &faulty.scenario,
                    changes(sample, &faulty, |old, new| old.status != new.status),
                );
            }
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(a_fault_that_never_fires_changes_nothing, &super::REGULAR, &super::SLOW);

/// Returns the requests and outputs of a run, with their times in microseconds.
fn port_events(sample: &Sample) -> Vec<(NodeId, u64, &str)> {
    let trace = sample.run.trace.as_ref().expect("the run should have a trace");
    let events = trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Request(text) | TraceEventKind::Deliver(text) => {
            Some((event.node, event.at.as_nanos() / 1_000, trace.string(text)))
        }
        _ => None,
    });
    events.collect()
}

fn an_early_restart_hides_no_bug(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus.iter().filter(|it| it.has_violation()) {
        let nodes = (0..sample.scenario.nodes.min(3)).map(|it| it.to_string());
        for node in nodes.chain(["All".to_owned()]) {
            let restart = format!(r#"Crash(node: {node}, at: "0s", for: "1ns")"#);
            let Some(restarted) = sample.edited(Edit::adding([restart])) else { continue };
            // A restart can change the schedule, and then the bug may not show.
            if port_events(&restarted) == port_events(sample) {
                // A node that has crashed may be suspected, and may cause an abort.
                let is_hidden = |old: &AssertionResult, new: &AssertionResult| {
                    let allows_crash =
                        ["strong_accuracy", "abort_validity"].contains(&&*old.subject);
                    // The events of the port do not determine `quiescent`.
                    removes_violation(old, new) && !allows_crash && old.subject != "quiescent"
                };
                tally.add(&restarted.scenario, changes(sample, &restarted, is_hidden));
            }
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(an_early_restart_hides_no_bug, &super::REGULAR, &super::SLOW);

#[test]
#[ignore = "slow: searches every protocol"]
fn correct_protocols_pass_chaos_and_flapping() {
    let sources = Sources::new();
    let mut tally = Tally::default();
    for tested in run_prefixes().iter().filter(|it| it.scenario.name.starts_with("chaos-")) {
        let search = Search {
            loader: scenario_loader(&sources, builtin_registry().entries()),
            scenario: &tested.scenario,
            chaos: Some(&Chaos::new(&tested.scenario, &tested.scenario.chaos)),
        };
        search.run(&SearchSeeds::unsharded(1, 10), 1, &never_cancel, &mut |trial| {
            let scenario = search.scenario(trial.seed).expect("the faults should be valid");
            tally.add(&scenario, trial.failures.iter().map(|it| format!("{it:?}")));
            ControlFlow::Continue(())
        });
        if tested.scenario.fault_assumptions().exclusion_reason(FaultFamily::Partitions).is_some() {
            continue;
        }
        let base = Sample::new(tested.file.clone(), tested.scenario.clone());
        let base = base.expect("no run should panic");
        for count in [1, 7, 50, 150] {
            let schedule = format!(r#"at: "0s", for: "61ms", every: "67ms", count: {count}"#);
            let sample = base.edited(Edit::adding([format!("Isolate(node: 1, {schedule})")]));
            let sample = sample.expect("no run should panic");
            // Some safety properties assume synchrony, so only deadlines are compared.
            let deadlines = sample.properties().filter(|it| it.class == AssertionClass::Eventually);
            let missed = deadlines.filter(|it| it.is_violation());
            tally.add(&sample.scenario, missed.map(|it| format!("`{}`: {}", it.text, it.detail)));
        }
    }
    tally.finish(&[]);
}

/// The liveness properties that a silent system satisfies.
const SATISFIED_BY_SILENCE: [&str; 4] =
    ["quiescent", "eventual_strong_accuracy", "finite_duplication", "convergence"];

fn waivers_never_pass_a_silent_protocol(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus {
        let request = sample.first_request();
        let (node, at) = request.map_or((0, 0), |it| (it.node.0, it.at.as_nanos()));
        let silence = r#"Isolate(node: All, at: "0s")"#.to_owned();
        for waiver in [
            format!(r#"Crash(node: {node}, at: "{}ns")"#, at + 1),
            format!(r#"Crash(node: All, at: "{}ns")"#, at + 1),
            format!("Omission(node: {node}, send: 1, receive: 1)"),
        ] {
            let Some(silent) = sample.edited(Edit::adding([silence.clone(), waiver])) else {
                continue;
            };
            let outputs =
                silent.events().iter().filter(|it| matches!(it.kind, TraceEventKind::Deliver(_)));
            let outputs = Vec::from_iter(outputs.map(|it| it.node));
            // The outputs of a node that has crashed permanently are no evidence.
            let is_crashed = |node: &NodeId| {
                silent.events().iter().any(|event| match event.kind {
                    TraceEventKind::Crash(fault) if event.node == *node => {
                        let fault = silent.scenario.faults.get(fault.index());
                        fault.is_some_and(|it| it.fixed_end().is_none())
                    }
                    _ => false,
                })
            };
            // The trace lacks the outputs in a continuation, so it must not have one.
            let has_later_outputs = || {
                let stop_at = Some(silent.scenario.stop.at.saturating_mul(4));
                let longer = silent.edited(Edit { stop_at, ..Edit::default() });
                longer.is_none_or(|it| port_events(&it) != port_events(&silent))
            };
            if !outputs.iter().all(is_crashed) {
                continue;
            }
            let passes = silent.properties().filter(|it| match it.status.as_str() {
                "does_not_apply" => true,
                "held" => {
                    it.class == AssertionClass::Eventually
                        && outputs.is_empty()
                        && !SATISFIED_BY_SILENCE.contains(&&*it.subject)
                }
                _ => false,
            });
            let passes =
                Vec::from_iter(passes.map(|it| format!("`{}` passes: {}", it.text, it.detail)));
            if passes.is_empty() || !has_later_outputs() {
                tally.add(&silent.scenario, passes);
            }
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(waivers_never_pass_a_silent_protocol, &super::REGULAR, &super::SLOW);

/// Returns whether each violation of a property has exactly one owner.
fn has_single_owner(result: &AssertionResult) -> bool {
    let names: &[&str] = match result.class {
        AssertionClass::Eventually => &[
            "access_termination",
            "agreement",
            "eventual_grant",
            "eventual_strong_accuracy",
            "every_call_answered",
            "every_publish_answered",
            "every_reply_received",
            "every_subscriber_notified",
            "log_convergence",
            "no_lost_call",
            "no_lost_command",
            "reliable_delivery",
            "strong_completeness",
            "termination",
            "totality",
            "uniform_agreement",
            "validity",
        ],
        _ => &[
            "authenticity",
            "bounded_error",
            "causal_order",
            "deadline_respected",
            "fifo_delivery",
            "fifo_order",
            "integrity",
            "log_order",
            "monotonic_reads",
            "no_creation",
            "no_duplicate_notification",
            "no_duplication",
            "no_unwanted_notification",
            "read_your_writes",
            "strong_accuracy",
            "validity",
        ],
    };
    names.contains(&&*result.subject)
}

fn a_violation_has_an_owner(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus {
        let pairs = sample.scenario.expect.iter().zip(&sample.run.assertions);
        let unscoped =
            pairs.filter(|(it, result)| it.scope == NodeScope::All && has_single_owner(result));
        let unscoped = Vec::from_iter(unscoped.map(|(_, result)| result));
        let nodes = sample.scenario.nodes;
        let scopes = |result: &&AssertionResult| {
            Vec::from_iter((0..nodes).map(|node| format!("for nodes [{node}]: {}", result.text)))
        };
        let expect = Vec::from_iter(unscoped.iter().flat_map(scopes));
        if expect.is_empty() {
            continue;
        }
        let scoped = sample.edited(Edit { expect, ..Edit::default() });
        let scoped = scoped.expect("each of these properties should accept a scope");
        for (whole, parts) in unscoped.iter().zip(scoped.run.assertions.chunks(nodes as usize)) {
            let owners = parts.iter().filter(|it| it.is_violation()).count();
            let status = whole.status.as_str();
            let failure = format!("`{}` is {status}, and fails for {owners} nodes", whole.text);
            tally.add(&scoped.scenario, (whole.is_violation() != (owners > 0)).then_some(failure));
        }
    }
    tally.finish(&[]);
}

in_both_tiers!(a_violation_has_an_owner, &super::REGULAR, &super::SLOW);

/// The metrics that measure the time from the start of an operation to its result.
const LATENCIES: [&str; 11] = [
    "accept_latency",
    "access_latency",
    "call_latency",
    "commit_latency",
    "decision_time",
    "delivery_latency",
    "detection_time",
    "end_to_end_latency",
    "notification_latency",
    "saga_duration",
    "waiting_time",
];

fn losing_a_slow_result_passes_no_bound(corpus: &[Sample]) {
    let mut tally = Tally::default();
    for sample in corpus {
        let metrics = sample.scenario.protocol.entry.metrics.iter().map(|it| it.name);
        // A result that follows the failure of its source is not required.
        let has_failure = sample.scenario.faults.iter().any(|it| {
            it.kind.traits().makes_node_faulty
                || matches!(it.kind, FaultKind::Crash { .. } | FaultKind::Leave { .. })
        });
        let metrics = metrics.filter(|it| !has_failure || *it == "detection_time");
        // Neither is an event that was retained for a later subscriber.
        if sample.scenario.resolved_text().contains("do: Retain(") {
            continue;
        }
        for metric in metrics.filter(|it| LATENCIES.contains(it)) {
            let expect = vec![format!("max({metric}) <= 1ns")];
            let Some(measured) = sample.edited(Edit { expect, ..Edit::default() }) else {
                continue;
            };
            let slowest = &measured.run.assertions[0];
            let Some((start, end)) = slowest.slowest.filter(|_| !slowest.outlasts_run) else {
                continue;
            };
            // The faults start when the slowest operation has just exceeded the bound.
            let bound = end.at.since(start).as_nanos() / 8 * 7;
            let at = start.as_nanos() + bound + 1;
            if at >= end.at.as_nanos() {
                continue;
            }
            for fault in ["Crash", "Isolate"] {
                // These runs have too few operations for p999 to differ from the maximum.
                let expect =
                    ["max", "p999"].map(|it| format!("{it}({metric}) <= {bound}ns")).into();
                let faults = vec![format!(r#"{fault}(node: All, at: "{at}ns")"#)];
                let Some(lossy) = sample.edited(Edit { faults, expect, stop_at: None }) else {
                    continue;
                };
                let passes = lossy.run.assertions.iter().filter(|it| it.is_as_expected());
                tally.add(
                    &lossy.scenario,
                    passes.map(|it| format!("`{}` passes: {}", it.text, it.detail)),
                );
            }
        }
    }
    // Links have no latency metric.
    tally.finish(&["Links"]);
}

in_both_tiers!(losing_a_slow_result_passes_no_bound, &super::REGULAR, &super::SLOW);
