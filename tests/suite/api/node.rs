//! A `Node` runs as its handwritten `Protocol` does, and works with every tool.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::{Run, RunOptions, Verdict};
use stormglass::prelude::*;
use stormglass::testing::{Bounds, Check, TestHarness, assert_compatible, harness, simulate};
use tempfile::TempDir;

use super::examples::service::{self, Protocol0 as Journal};
use super::examples::{acked, election, handwritten, layer, relay};

fn run(registry: &Registry, fields: &str) -> Run {
    let scenario = run::testing::parse(registry, &format!(r#"(name: "s", {fields})"#));
    run::run(&scenario, RunOptions::default())
}

fn file(fields: &str) -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("s.ron");
    fs::write(&path, format!(r#"(name: "s", {fields})"#)).unwrap();
    (directory, path)
}

#[test]
fn a_node_has_the_fingerprints_of_its_handwritten_protocol() {
    let forms = [
        (
            "Relay",
            r#"Multicast("a")"#,
            Registry::new().with::<relay::Relay>(),
            Registry::new().with::<handwritten::relay::Relay>(),
        ),
        ("Acked", r#"Multicast("a")"#, acked::registry(), handwritten::acked::registry()),
        (
            "Protocol0",
            r#"Append(line: "a")"#,
            service::registry(),
            Registry::new().with::<handwritten::service::Journal>(),
        ),
    ];
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    let mut fingerprints = BTreeSet::new();
    for seed in 0..30 {
        let nodes = rng.random_range(2..6);
        let node = rng.random_range(0..nodes);
        let count = rng.random_range(1..5);
        let faults = [
            format!("Crash(node: {node}, when: AfterSends({count}), for: 30ms)"),
            format!("Crash(node: {node}, when: AfterEffects({count}), for: 1ms)"),
            format!("Pause(node: {node}, at: {count}ms, for: 70ms)"),
            format!("Leave(node: {node}, at: {count}ms)"),
        ];
        let fault = faults.choose(rng).unwrap();
        for (name, operation, adapted, handwritten) in &forms {
            let fields = format!(
                "seed: {seed}, nodes: {nodes}, protocol: {name}, faults: [{fault}], stop: (at: 1s),
                network: (latency: Uniform(1ms, 9ms), loss: 0.2),
                workload: [(every: 3ms, count: {count}, node: All, do: {operation})]"
            );
            let fingerprint = run(adapted, &fields).fingerprint;
            assert_eq!(fingerprint, run(handwritten, &fields).fingerprint, "{fields}");
            fingerprints.insert(fingerprint);
        }
    }
    assert_eq!(fingerprints.len(), 90);
}

#[test]
fn the_examples_of_the_guide_pass_their_searches() {
    let (_directory, ring) =
        file(r#"nodes: 4, protocol: Ring, expect: ["always highest_wins", "sends <= 3*n"]"#);
    Check::new::<election::Ring>(&ring).seeds(50).without_random_faults().assert_passes();
    Check::new::<election::Ring>(&ring).exhaustive(Bounds::default()).assert_passes();
    let (_directory, stack) = file(
        r#"nodes: 3, protocol: Layered, workload: [(at: 1ms, node: 0, do: Multicast("a"))],
        expect: ["eventually agreement within 1s", "always no_duplication"]"#,
    );
    Check::new::<layer::Layered>(&stack).seeds(100).assert_passes();
}

const JOURNAL: &str = "../../cli/commands/template/ports/service/crate0.ron";

#[test]
fn a_search_and_an_exploration_find_the_bug_of_a_node() {
    let (_directory, path) = file(
        r#"nodes: 2, protocol: Protocol0, workload: [(at: 1ms, node: 1, do: Append(line: "a"))],
        expect: ["always at_most_once", "eventually termination within 10s"]"#,
    );
    let check = |deduplicate| Check::new::<Journal>(&path).set("protocol.deduplicate", deduplicate);
    check(true).seeds(300).assert_passes();
    check(false).seeds(300).assert_fails();
    check(false).exhaustive(Bounds { timers: 1, ..Bounds::default() }).assert_fails();
}

#[test]
fn a_test_controls_a_node_and_keeps_its_encodings() {
    let directory = tempfile::tempdir().unwrap();
    simulate::<Journal>(JOURNAL, 1..=3, |sim| {
        let within = SimDuration::from_secs(10);
        let position = sim.wait_for_output(within, |_, output| Some(output.output().0));
        assert!(position < 3);
    });
    let samples = directory.path().join("samples.ron");
    assert!(std::panic::catch_unwind(|| assert_compatible::<Journal>(JOURNAL, &samples)).is_err());
    fs::rename(samples.with_added_extension("new"), &samples).unwrap();
    assert_compatible::<Journal>(JOURNAL, &samples);
}

#[test]
fn an_upgrade_changes_the_settings_of_a_node() {
    let verdict = |upgrade: &str| {
        let fields = format!(
            r#"nodes: 2, protocol: Protocol0(timeout: 1ms), network: (latency: 5ms),
            workload: [(at: 1s, node: 1, do: Append(line: "a"))], expect: ["always at_most_once"],
            faults: [Upgrade(node: "server", at: 10ms, set: {{{upgrade}}})]"#
        );
        run(&service::registry(), &fields).verdict
    };
    assert_eq!(verdict(r#""protocol.timeout": "2ms""#), Verdict::Pass);
    assert_eq!(verdict(r#""protocol.deduplicate": false"#), Verdict::Fail);
}

#[test]
fn a_cluster_must_fit_the_roles() {
    let (_directory, path) = file("nodes: 1, protocol: Protocol0");
    let error = Check::new::<Journal>(path).run().unwrap_err().to_string();
    assert!(error.contains("at least 2 nodes (1 `server`, 1 `client`)"), "{error}");
}

#[derive(Clone, Debug, Settings)]
struct Claims {
    /// Whether every crashed node restarts.
    #[setting(default = true)]
    restarts: bool,
    /// The number of tickets of a node.
    #[setting(default = 2, positive)]
    tickets: u32,
}

/// Counts in memory, so it repeats its numbers after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter<G>(u32, std::marker::PhantomData<G>);

#[defaults]
impl<G> Node for Counter<G>
where
    G: Guarantee,
{
    const INFO: ProtocolInfo = ProtocolInfo::new("Counter", "");
    type Message = u32;
    type Links = G;
    type Port = Interface<Never, u32>;
    type Timer = u8;
    type Settings = Claims;

    fn start(_disk: (), cx: &Context<Self>) -> Self {
        cx.arm(0, Duration::from_millis(10));
        Counter(0, std::marker::PhantomData)
    }

    fn on_timer(&mut self, _: u8, cx: &Context<Self>) {
        self.0 += 1;
        cx.notify(self.0);
        cx.send(cx.peers(), self.0);
        if self.0 < cx.settings().tickets {
            cx.arm_at(0, cx.monotonic() + Duration::from_millis(10));
        }
    }

    fn on_message(&mut self, _: NodeId, _: u32, _: &Context<Self>) {}

    fn fault_assumptions(claims: &Claims, _: u32) -> FaultAssumptions {
        if claims.restarts { FaultTolerance::ALL_RESTART } else { FaultTolerance::NO_CRASH }.into()
    }

    fn invariants(invariants: &mut Invariants<Self>) {
        invariants.always("someone_is_up", "", |all| {
            let is_down = all.states().count() == 0 && all.settings().tickets == 7;
            if is_down { Err(format!("{} disks are idle", all.disks().count())) } else { Ok(()) }
        });
        invariants.step("constant", "", |node| node.0, |before, node| *before == node.0);
    }

    fn properties(_: &Claims, properties: &mut Properties<Self::Port>) {
        properties.safety("distinct", "", BTreeSet::new(), |seen, event, check| {
            if let Indicated(node, output) = event {
                check.assert(seen.insert((node, *output.output())), "a number is repeated");
            }
        });
    }
}

#[test]
fn a_claim_of_restarts_is_searched_without_a_disk() {
    let (_directory, path) = file(r#"nodes: 2, protocol: Counter, expect: ["always distinct"]"#);
    for check in [
        Check::new::<Counter<FairLoss>>,
        Check::new::<Counter<Reliable>>,
        Check::new::<Counter<Authenticated>>,
    ] {
        check(&path).seeds(200).assert_fails();
        check(&path).seeds(200).set("protocol.restarts", false).assert_passes();
    }
}

#[test]
fn invariants_see_steps_and_a_cluster_that_is_down() {
    let registry = Registry::new().with::<Counter<FairLoss>>();
    let verdict = |fields: &str| run(&registry, &format!("nodes: 1, {fields}")).verdict;
    let crash = r#"protocol: Counter(tickets: 7), expect: ["always someone_is_up"]"#;
    assert_eq!(verdict(crash), Verdict::Pass);
    assert_eq!(verdict(&format!("{crash}, faults: [Crash(node: 0, at: 15ms)]")), Verdict::Fail);
    assert_eq!(verdict(r#"protocol: Counter, expect: ["always constant"]"#), Verdict::Fail);
}

#[test]
fn a_harness_exposes_the_state_and_the_sends_of_a_node() {
    let options = service::Options::defaults(3);
    assert_eq!((options.timeout, options.deduplicate), (SimDuration::from_millis(50), true));
    let mut client = harness::<Journal>(options);
    let request = service::Request::Append { line: "a".into() };
    client.as_node(NodeId(2), 3).boot().request(request.clone());
    let [(to, service::Message::Call { key, .. })] = client.sends()[..] else { panic!() };
    assert_eq!(to, Group::One(NodeId(0)));
    let position = service::Position(4);
    client.message(NodeId(0), service::Message::Reply { key, position });
    assert_eq!(client.outputs(), [Response(request, position)]);
    assert_eq!(client.state(), &Journal::Client { pending: [].into() });
    assert_eq!(client.effects().len(), 2);
}

#[test]
fn the_getters_of_a_layer_nest_in_its_effects() {
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Nesting;

    impl Protocol for Nesting {
        type Offers = Silent;
        type Needs = Net<NodeId>;
        type Timer = u8;
        type Disk = ();

        fn on(&mut self, _: Event<Self>, fx: &mut impl Effects<Self>) {
            fx.send(NodeId(fx.nodes() - 1), fx.me());
            fx.arm_at(0, fx.monotonic() + SimDuration::from_secs(3) / 3);
        }
    }
    let send = Effect::Request(Transmit { to: NodeId(2).into(), msg: NodeId(0) });
    let effects = TestHarness::new(Nesting).advance(SimDuration::from_secs(5)).boot().effects();
    assert_eq!(effects, [send, Effect::Arm(0, SimDuration::from_secs(1))]);
}
