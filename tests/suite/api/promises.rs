//! A protocol can state promises of the system, of its state, of its messages and of its clocks.

use std::fs;
use std::path::PathBuf;

use builtin::builtin_registry;
use kernel::invariant::{Invariant, NodeView};
use run::{Run, RunOptions, Verdict};
use stormglass::prelude::*;
use stormglass::testing::{Bounds, Check};
use tempfile::TempDir;

use super::examples::dispatch::Dispatch;
use super::examples::service;
use crate::verdicts::generator::generate_rumors;
use crate::verdicts::rumors::Rumors;

pub const DISPATCH: &str = "../../examples/dispatch/scenarios/dispatch.ron";

fn run(registry: &Registry, fields: &str) -> Run {
    let scenario = run::testing::parse(registry, &format!(r#"(name: "s", {fields})"#));
    run::run(&scenario, RunOptions::default())
}

pub fn file(fields: &str) -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("s.ron");
    fs::write(&path, format!(r#"(name: "s", {fields})"#)).unwrap();
    (directory, path)
}

#[test]
fn a_job_must_end_although_its_client_has_crashed() {
    let verdict = |faults: &str| {
        let fields = format!(
            r#"nodes: 7, protocol: Dispatch, faults: [{faults}], stop: (at: 5s),
            workload: [(at: 1s, node: "client", do: Submit)],
            expect: ["eventually job_ends within 2s"]"#
        );
        run(&Registry::new().with::<Dispatch>(), &fields).verdict
    };
    let clients = r#"Crash(node: "client", at: 1500ms)"#;
    assert_eq!(verdict(clients), Verdict::Pass);
    assert_eq!(verdict(&format!(r#"{clients}, Crash(node: "worker", at: 1ms)"#)), Verdict::Fail);
}

fn the_dispatcher_passes_its_search(runs: u64) {
    Check::new::<Dispatch>(DISPATCH).seeds(runs).assert_passes();
}

in_both_tiers!(the_dispatcher_passes_its_search, 30, 2_000);

#[test]
#[ignore = "slow: five default searches"]
fn the_invariant_on_leases_finds_a_forgotten_promise() {
    let finds = |seed: &u64| {
        let output = tempfile::tempdir().unwrap();
        let check = Check::new::<Dispatch>(DISPATCH).seed(*seed).output(output.path());
        let report = check.set("protocol.bug", "ForgetsPromise").run().unwrap();
        report.failures.iter().any(|failure| failure.property == "one_lease")
    };
    assert!((1..=5).filter(finds).count() >= 4);
}

#[test]
fn asserting_a_promise_changes_no_fingerprint() {
    let registry = Registry::new().with::<Rumors>();
    for seed in 0..60 {
        let case = generate_rumors(seed);
        let text =
            case.text.replace("expect: [", r#"expect: ["always sent_once", "always clock_runs", "#);
        let mut scenario = run::testing::parse(&registry, &text);
        let asserted = run::run(&scenario, RunOptions::default());
        scenario.environment.expect.clear();
        let plain = run::run(&scenario, RunOptions::default());
        assert_eq!(asserted.fingerprint, plain.fingerprint, "{text}");
    }
}

#[test]
fn a_property_observes_each_send_of_a_node_that_is_not_byzantine() {
    let verdict = |second: u32, faults: &str| {
        let fields = format!(
            r#"nodes: 3, protocol: Rumors, faults: [{faults}], expect: ["always sent_once"],
            workload: [
                (at: 1ms, node: All, do: Spread(rumor: 1)),
                (at: 2ms, node: 1, do: Spread(rumor: {second})),
            ]"#
        );
        run(&Registry::new().with::<Rumors>(), &fields).verdict
    };
    assert_eq!(verdict(2, ""), Verdict::Pass);
    assert_eq!(verdict(1, ""), Verdict::Fail);
    assert_eq!(verdict(1, "Byzantine(node: 1, behavior: Own)"), Verdict::Pass);
    assert_eq!(verdict(1, "Byzantine(node: 2, behavior: Own)"), Verdict::Fail);
}

#[test]
fn an_exploration_decides_states_and_sends_and_skips_clocks() {
    let explore = |rumors: [u32; 2], assertion: &str| {
        let [first, second] =
            rumors.map(|rumor| format!("(at: 1ms, node: 0, do: Spread(rumor: {rumor}))"));
        let (directory, path) = file(&format!(
            r#"nodes: 2, protocol: Rumors, workload: [{first}, {second}], expect: ["{assertion}"]"#
        ));
        let bounds =
            Bounds { crashes: 0, losses: 0, duplicates: 0, timers: 8, ..Bounds::default() };
        Check::new::<Rumors>(path).output(directory.path()).exhaustive(bounds).run()
    };
    let verdict = |rumors, assertion| explore(rumors, assertion).unwrap().verdict;
    for (assertion, wrong) in
        [("eventually rested within 1s", [1, 3]), ("always sent_once", [1, 1])]
    {
        assert_eq!(verdict([1, 2], assertion), Verdict::Pass, "{assertion}");
        assert_eq!(verdict(wrong, assertion), Verdict::Fail, "{assertion}");
    }
    let report = explore([1, 2], r#"always sent_once", "always clock_runs"#).unwrap();
    assert!(report.text.contains("not a proof; skipped 1 assertion"), "{report}");
    assert!(report.text.contains("only a simulation has the clocks"), "{report}");
}

#[test]
fn a_repeated_request_has_a_unique_argument() {
    let fields = r#"nodes: 2, protocol: Protocol0,
        workload: [(every: 1ms, count: 3, node: 1, do: Append(line: "a"))]"#;
    let scenario = run::testing::parse(&service::registry(), &format!(r#"(name: "s", {fields})"#));
    let requests = run::record_history(&scenario).0.into_iter().filter_map(|entry| {
        let run::EncodedObservation::Requested(_, bytes) = entry.observation else { return None };
        Some(bytes)
    });
    assert_eq!(std::collections::BTreeSet::from_iter(requests).len(), 3);
}

#[test]
fn mutual_exclusion_accepts_closed_loops() {
    let fields = r#"nodes: 3, protocol: RicartAgrawala(hold_time: 2ms),
        workload: [(node: All, clients: 3, count: 4, do: Enter)],
        expect: ["always mutual_exclusion", "requests == 12"]"#;
    assert_eq!(run(builtin_registry(), fields).verdict, Verdict::Pass);
}

/// A layer that greets its peers when it starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Greeter {
    greetings: u32,
}

impl Protocol for Greeter {
    type Offers = Interface<Never, Never>;
    type Needs = Link<u32, FairLoss>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => fx.send(Group::Others, fx.me().0),
            _ => self.greetings += 1,
        }
    }

    fn invariants() -> Vec<Invariant> {
        let is_early = |views: &[NodeView<'_, Self>]| match views[0].monotonic().as_nanos() {
            ..=5_000_000 => Ok(()),
            _ => Err("an event came late".to_owned()),
        };
        vec![
            Invariant::eventually("greeted", "Two nodes have greeted.", |layer: &Self, _| {
                layer.greetings >= 2
            }),
            Invariant::sends::<Self, _, _>(
                "small",
                "Numbers are small.",
                (),
                |(), _, _, number, check| {
                    check.assert(*number < 3, "a number is large");
                },
            ),
            Invariant::global("early", "All events come early.", is_early).timed(),
        ]
    }
}

#[derive(Clone, Debug, Settings)]
struct Greeting {}

impl ProtocolSpec for Greeting {
    const INFO: ProtocolInfo = ProtocolInfo::new("Greeting", "one layer that greets");
    type Port = Interface<Never, Never>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Greeter::default()
    }
}

#[test]
fn a_layer_states_the_same_promises() {
    for (assertion, wrong) in [
        ("eventually greeted within 1s", "nodes: 2"),
        ("always small", "nodes: 4"),
        ("always early", "nodes: 3, network: (latency: 6ms)"),
    ] {
        let check = |fields: &str| {
            let (directory, path) =
                file(&format!(r#"{fields}, protocol: Greeting, expect: ["{assertion}"]"#));
            (directory, Check::new::<Greeting>(path).seeds(1).without_random_faults())
        };
        let (_directory, right) = check("nodes: 3");
        right.assert_passes();
        let (_directory, wrong) = check(wrong);
        assert_eq!(wrong.assert_fails().verdict, Verdict::Fail);
    }
}
