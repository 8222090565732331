//! The report for a user's protocol follows the key of its violation, and names the cause.

use format::{Scenario, Sources};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::report::{Form, RunReport, TextOptions};
use run::snapshot::Snapshot;
use run::{RunOptions, Verdict};
use search::{Failure, ShrinkOptions, shrink};
use stormglass::prelude::*;
use stormglass::testing::Check;

use super::examples::dispatch::Dispatch;
use super::orders::Orders;
use super::promises::DISPATCH;
use crate::search::never_cancel;

const ENDS: &str = r#"expect: ["eventually order_ends within 1s"]"#;

fn parse(text: &str) -> Scenario {
    run::testing::parse(&Registry::new().with::<Orders>().with::<Dispatch>(), text)
}

fn scenario(fields: &str) -> Scenario {
    parse(&format!(r#"(name: "s", {fields})"#))
}

fn report(scenario: &Scenario) -> RunReport {
    RunReport::new(&Sources::new(), scenario, &run::run(scenario, RunOptions::default()))
}

/// Returns the text of a report, with single spaces in place of its line breaks.
fn words(report: &RunReport, form: Option<Form>) -> String {
    let text = report.render(TextOptions { form, ..TextOptions::default() });
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// Returns a scenario in which the warehouse ignores one order, with that order and their number.
fn generate(seed: u64, attempts: u32) -> (Scenario, u32, u32) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let count = rng.random_range(2..12);
    let ignored = rng.random_range(1..=count);
    let entries = (1..=count).map(|number| {
        format!("(at: {}ms, node: 0, do: Place(number: {number}))", rng.random_range(1..300))
    });
    let workload = Vec::from_iter(entries).join(", ");
    let fields = format!(
        "seed: {seed}, nodes: 2, network: (latency: Uniform(1ms, 5ms)), stop: (at: 3s), {ENDS},
        protocol: Orders(ignored: {ignored}, attempts: {attempts}), workload: [{workload}]"
    );
    (scenario(&fields), ignored, count)
}

#[test]
fn a_report_has_the_steps_of_its_key_and_counts_the_others() {
    for seed in 0..30 {
        let (scenario, ignored, count) = generate(seed, 2);
        let report = report(&scenario);
        let excerpt = report.explanation.as_ref().unwrap().default_excerpt();
        let rows = excerpt.rows.iter().filter(|row| row.event.is_some());
        let rows = rows.map(|row| format!("{} → {}", row.text, row.effects.join("; ")));
        let order = format!("order-{ignored}");
        let ship = |attempt| format!("Ship(orders: [{order}], attempt: {attempt})");
        let request = format!("Place(number: {ignored})");
        let expected = [
            format!(
                "request {request} → outputs {request} returned Placed({order}); sends {} to n1; \
                 arms Retry({order}, 1) for 100ms",
                ship(1)
            ),
            format!("gets {} from n0 → does nothing", ship(1)),
            format!("timer Retry({order}, 1) → sends {} to n1", ship(2)),
            format!("gets {} from n0 → does nothing", ship(2)),
        ];
        assert_eq!(Vec::from_iter(rows), expected, "seed {seed}");
        // Each other order has a request, two receipts and a timer.
        let omitted = format!("without {} about keys other than {ignored}", 4 * (count - 1));
        assert!(words(&report, None).contains(&omitted), "seed {seed}: {report}");
    }
}

#[test]
fn a_stuck_state_has_the_armed_and_the_missing_timers() {
    for seed in 0..10 {
        let (gives_up, ignored, _) = generate(seed, 2);
        let text = words(&report(&gives_up), None);
        let missing = format!("n0 has no timer; timer Retry(order-{ignored}, 1) last fired at");
        assert!(text.contains(&missing) && text.contains("n1 has no timer"), "{text}");
        let text = words(&report(&generate(seed, 1000).0), None);
        assert!(
            text.contains(&format!("n0 waits for the timer Retry(order-{ignored}, ")),
            "{text}"
        );
    }
}

#[test]
fn the_message_of_a_violation_names_its_key() {
    let text = words(
        &report(&scenario(
            r#"nodes: 2, protocol: Orders, expect: ["always placed_once"], workload: [
                (at: 1ms, node: 0, do: Place(number: 7)),
                (at: 2ms, node: 0, do: Place(number: 8)),
                (at: 50ms, node: 0, do: Place(number: 7)),
            ]"#,
        )),
        None,
    );
    assert!(text.contains("Placed(order-7) twice"), "{text}");
    assert!(text.contains("without 3 about keys other than order-7"), "{text}");
}

#[test]
fn a_value_has_one_spelling_in_a_report_and_its_ron_in_a_snapshot() {
    for seed in 0..10 {
        let (scenario, ignored, _) = generate(seed, 2);
        let text = words(&report(&scenario), Some(Form::Long));
        assert!(text.contains(&format!("orders adds order-{ignored}")), "{text}");
        assert!(!text.contains("Order(") && !text.contains("{number"), "{text}");
        let stored = format!("Ship(orders: [Order(number: {ignored})], attempt: 1)");
        assert!(Snapshot::of(&scenario).to_string().contains(&stored));
    }
}

#[test]
fn a_step_matches_exactly_in_either_spelling() {
    for order in ["order-2", "Order(number: 2)"] {
        let scenario = scenario(&format!(
            r#"nodes: 2, protocol: Orders, trace: Full,
            workload: [(at: 0s, node: 0, do: Place(number: 1)), (at: 0s, node: 0, do: Place(number: 2))],
            interleaving: (steps: ["request 0: Place(number: 1)", "request 0: Place(number: 2)",
                "deliver 0->1: Ship(orders: [{order}], attempt: 1)"])"#
        ));
        let run = run::run(&scenario, RunOptions::default());
        assert!(run.interleaving.changed.is_empty() && run.interleaving.skipped.is_empty());
        let trace = engine::trace::text::render(run.trace.as_ref().unwrap());
        let write = trace.lines().find(|line| line.contains("persist")).unwrap();
        assert!(write.ends_with("order-2"), "{trace}");
    }
}

#[test]
fn only_a_needed_crash_is_a_cause() {
    let cause = |steps: &str| {
        let report = report(&scenario(&format!(
            r#"nodes: 3, protocol: Orders(attempts: 1), {ENDS},
            workload: [(at: 0s, node: 0, do: Place(number: 1))],
            interleaving: (steps: ["request 0: Place", {steps}])"#
        )));
        assert_eq!(report.verdict, Verdict::Fail);
        words(&report, None)
    };
    let needed = cause(r#""crash 1", "crash 2", "deliver 0->2: Ship", "restart 2""#);
    assert!(needed.contains("in which n2 crashes and restarts)"), "{needed}");
    assert!(!cause(r#""crash 1", "drop 0->2: Ship""#).contains("in which"));
}

/// Without its warehouse, the shop passes only because of `Abandon`, which no step issues.
#[test]
fn a_request_that_is_never_issued_excuses_no_smaller_scenario() {
    for nodes in 2..6 {
        let failing = scenario(&format!(
            r#"nodes: {nodes}, protocol: Orders(attempts: 1), {ENDS},
            workload: [(at: 0s, node: 0, do: Place(number: 1)), (at: 0s, node: 0, do: Abandon)],
            interleaving: (steps: ["request 0: Place", "drop 0->{}: Ship"])"#,
            nodes - 1
        ));
        let failure = &Failure::from_run(&run::run(&failing, RunOptions::default()))[0];
        let text = shrink(&failing, failure, ShrinkOptions::default(), &never_cancel).text();
        assert!(text.contains("attempts: 1"), "{text}");
        let fixed = parse(&text.replace("attempts: 1", "attempts: 9"));
        assert_eq!(report(&fixed).verdict, Verdict::Pass, "{text}");
    }
}

#[test]
#[ignore = "slow: ten default searches"]
fn a_minimized_failure_of_the_dispatcher_has_a_short_report_and_passes_once_fixed() {
    let mut failures = 0;
    for (bug, seed) in ["ForgetsPromise", "RetrySkipsCommit"]
        .into_iter()
        .flat_map(|bug| (1..=5).map(move |seed| (bug, seed)))
    {
        let output = tempfile::tempdir().unwrap();
        let check = Check::new::<Dispatch>(DISPATCH).seed(seed).output(output.path());
        for minimized in &check.set("protocol.bug", bug).run().unwrap().searches[0].minimized {
            failures += 1;
            let text = report(&parse(&minimized.scenario)).to_string();
            assert!(text.lines().count() <= 80, "{text}");
            let fixed = parse(&minimized.scenario.replace(&format!("(bug: {bug})"), ""));
            assert_ne!(report(&fixed).verdict, Verdict::Fail, "{}", minimized.scenario);
        }
    }
    assert!(failures >= 8, "{failures}");
}
