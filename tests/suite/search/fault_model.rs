//! The faults of a search follow the claimed fault model, and never the behavior of the code under
//! test.

use std::collections::{BTreeMap, BTreeSet};

use builtin::builtin_registry;
use engine::trace::TraceEventKind;
use format::{FaultFamily, Scenario, Sources};
use multicast::{BestEffort, Deliver, Multicast, MulticastPort};
use run::testing::parse;
use run::{RunOptions, evaluate};
use search::{Chaos, Search, SearchSeeds};
use stormglass::prelude::*;

use crate::search::{never_cancel, scenario_loader};

fn default_chaos(scenario: &Scenario) -> Chaos {
    Chaos::for_families(scenario, &FaultFamily::ALL.map(|it| it.1), None)
}

fn families(fields: &str) -> Vec<FaultFamily> {
    default_chaos(&parse(builtin_registry(), &format!(r#"(name: "s", {fields})"#)))
        .families()
        .to_vec()
}

#[test]
fn quorum_size_does_not_select_the_faults() {
    for (protocol, nodes) in
        ["Bracha", "AuthenticatedEcho", "SignedEcho"].into_iter().zip([4, 5, 7])
    {
        let with = |quorum: &str| {
            families(&format!(
                r#"nodes: {nodes}, protocol: {protocol}(f: 1, {quorum}), links: Assumed(Authenticated), workload: [(at: "0s", node: 0, do: Multicast("x"))]"#
            ))
        };
        assert!(with("").contains(&FaultFamily::Byzantine));
        (1..=nodes).for_each(|quorum| {
            assert_eq!(with(&format!("quorum: {quorum}")), with(""), "{protocol} {quorum}")
        });
    }
}

#[test]
fn scenario_overrides_the_model_of_the_protocol() {
    for (protocol, model, family, is_injected) in [
        ("EagerMulticast", "", FaultFamily::Restarts, false),
        ("EagerMulticast", "fault_model: CrashRecovery", FaultFamily::Restarts, true),
        ("EagerMulticast", "fault_model: Byzantine", FaultFamily::Byzantine, true),
        ("Paxos", "", FaultFamily::Restarts, true),
        ("Paxos", "", FaultFamily::Byzantine, false),
        ("Paxos", "fault_model: CrashStop", FaultFamily::Restarts, false),
        ("Paxos", "fault_model: CrashStop(faulty: 0)", FaultFamily::Crashes, false),
        ("IsisMulticast", "fault_model: CrashStop(faulty: 1)", FaultFamily::Crashes, true),
    ] {
        let injected = families(&format!(
            "nodes: 4, protocol: {protocol}, links: Assumed(Authenticated), {model}"
        ));
        assert_eq!(injected.contains(&family), is_injected, "{protocol} {model}");
    }
}

/// Best-effort multicast. A restarted node has recovered after 25ms, and only then writes to disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
#[marks(recovered = "a node completed its recovery")]
struct SlowRecovery {
    /// Whether the node writes to disk.
    #[setting(default = true)]
    persists: bool,
}

#[payload(Copy)]
struct Recovery;

#[payload]
#[derive(Default)]
struct Flag(bool);

impl Disk for Flag {
    type Write = Flag;

    fn apply(&mut self, write: Flag) {
        *self = write;
    }
}

impl Protocol for SlowRecovery {
    type Offers = MulticastPort<Text, BestEffort>;
    type Needs = Link<Text, FairLoss>;
    type Timer = Recovery;
    type Disk = Flag;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) if boot.is_recovery() => {
                fx.arm(Recovery, SimDuration::from_millis(25))
            }
            Event::Boot(_) => (),
            Event::Request(Multicast(payload)) => fx.send(Group::All, payload),
            Event::Indication(Arrival { from, msg }) => {
                fx.indicate(Deliver { origin: from, payload: msg })
            }
            Event::Timer(Recovery) => {
                if self.persists {
                    fx.persist(Flag(true));
                }
                fx.mark("recovered");
            }
        }
    }
}

impl ProtocolSpec for SlowRecovery {
    const INFO: ProtocolInfo = ProtocolInfo::new("SlowRecovery", "a test protocol");
    type Port = MulticastPort<Text, BestEffort>;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        FaultAssumptions::from(FaultTolerance::majority(nodes)).faulty_until("recovered")
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self
    }
}

fn slow_recovery(registry: &Registry, fields: &str) -> Scenario {
    let workload = r#"workload: [(every: "10ms", count: 12, node: 0, do: Multicast("x"))]"#;
    parse(
        registry,
        &format!(r#"(name: "s", {workload}, expect: ["always no_creation"], {fields})"#),
    )
}

#[test]
fn a_missing_write_disables_no_fault() {
    let registry = Registry::new().with::<SlowRecovery>();
    let [correct, forgetful] = [true, false].map(|it| {
        default_chaos(&slow_recovery(
            &registry,
            &format!("nodes: 3, protocol: SlowRecovery(persists: {it})"),
        ))
    });
    assert!(
        correct.families().contains(&FaultFamily::Restarts)
            && correct.families().contains(&FaultFamily::Disks)
    );
    assert_eq!(correct.families(), forgetful.families());
    // Only a run with a restart writes.
    assert!(correct.writes_to_disk() && !forgetful.writes_to_disk());
}

/// Counts the nodes that are down or recovering in the trace of each run.
#[test]
fn recovering_nodes_count_as_faulty() {
    let registry = Registry::new().with::<SlowRecovery>();
    let sources = Sources::new();
    for (nodes, tolerated) in [(3, 1), (5, 2)] {
        let scenario = slow_recovery(&registry, &format!("nodes: {nodes}, protocol: SlowRecovery"));
        let chaos = default_chaos(&scenario);
        let search = Search {
            loader: scenario_loader(&sources, registry.entries()),
            scenario: &scenario,
            chaos: Some(&chaos),
        };
        let mut fingerprints = BTreeMap::new();
        let mut most = 0;
        search.run(&SearchSeeds::unsharded(1, 60), 1, &never_cancel, &mut |trial| {
            fingerprints.insert(trial.seed, trial.fingerprint);
            never_cancel()
        });
        for (seed, fingerprint) in fingerprints {
            let run = evaluate(
                &search.scenario(seed).unwrap(),
                RunOptions { record: true, ..RunOptions::default() },
            );
            assert_eq!((run.fingerprint, run.too_many_faulty), (fingerprint, None), "seed {seed}");
            let mut faulty = BTreeSet::new();
            for event in run.trace.unwrap().events {
                match event.kind {
                    TraceEventKind::Crash(_) => _ = faulty.insert(event.node),
                    TraceEventKind::Mark(_) => _ = faulty.remove(&event.node),
                    _ => (),
                }
                most = most.max(faulty.len());
            }
        }
        assert_eq!(most, tolerated);
    }
    let faulty = |second: &str| {
        let faults = format!(
            r#"faults: [Crash(node: 1, at: "10ms", for: "1ms"), Crash(node: 2, at: "{second}", for: "1ms")]"#
        );
        evaluate(
            &slow_recovery(&registry, &format!("nodes: 3, protocol: SlowRecovery, {faults}")),
            RunOptions::default(),
        )
        .too_many_faulty
        .map(|it| it.faulty)
    };
    assert_eq!([faulty("30ms"), faulty("40ms")], [Some(2), None]);
}

/// Returns the scenarios of the first runs of a default search.
fn searched(text: &str, count: u64) -> Vec<Scenario> {
    let sources = Sources::new();
    let scenario = parse(builtin_registry(), text);
    let chaos = default_chaos(&scenario);
    let loader = scenario_loader(&sources, builtin_registry().entries());
    let search = Search { loader, scenario: &scenario, chaos: Some(&chaos) };
    (1..=count).filter_map(|seed| search.scenario(seed)).collect()
}

#[test]
fn any_faulty_node_of_the_scenario_uses_up_the_budget() {
    for fault in [
        r#"Crash(Marked("leader_elected"), at: 1s)"#,
        r#"Isolate(Marked("leader_elected"), at: 1s)"#,
        "Leave(2, at: 1s)",
        "Partition([[0, 1], [2]], at: 1s)",
        "OneWay(from: 2, to: All, at: 1s)",
        "Degrade(from: 2, loss: 1, at: 1s)",
    ] {
        let text =
            format!(r#"(name: "s", nodes: 3, protocol: Raft, faults: [{fault}], stop: (at: 2s))"#);
        for scenario in searched(&text, 60) {
            let run = evaluate(&scenario, RunOptions::default());
            assert!(run.unavailable_nodes.len() <= 1, "{}", scenario.text());
        }
    }
}

#[test]
fn a_search_keeps_the_network_of_the_scenario() {
    let text = r#"(name: "s", nodes: 3, protocol: PushGossip, stop: (at: 2s),
        network: (latency: Uniform(1ms, 2s), late: ["0->1 Data #1 by 5ms"]),
        timing: PartiallySynchronous(gst: 1s, bound: 10ms),
        workload: [(at: 1ms, node: 0, do: Multicast("a"))])"#;
    let base = parse(builtin_registry(), text);
    for scenario in searched(text, 200) {
        assert_eq!(scenario.timing, base.timing);
        assert_eq!(scenario.network.default_channel, base.network.default_channel);
        assert_eq!(scenario.network.delayed_messages[0], base.network.delayed_messages[0]);
        let degradations = scenario.faults.iter().filter(|it| it.kind.name() == "Degrade");
        assert!(degradations.into_iter().all(|it| it.fixed_end().is_some()));
    }
}

#[test]
fn no_random_fault_starts_before_after() {
    for (protocol, operation) in [
        ("Raft", r#"Append("a")"#),
        ("Bracha", r#"Multicast("a")"#),
        ("EagerMulticast", r#"Multicast("a")"#),
        ("QuorumRegister", r#"Write("a")"#),
    ] {
        let text = format!(
            r#"(name: "s", nodes: 4, protocol: {protocol}, chaos: (after: 700ms), stop: (at: 2s),
            expect: ["eventually quiescent within 9s"],
            workload: [(every: 200ms, until: 1500ms, node: 0, do: {operation})])"#
        );
        let scenarios = searched(&text, 150);
        assert_eq!(scenarios.len(), 150, "{text}");
        assert!(scenarios.iter().filter(|it| !it.faults.is_empty()).count() > 100, "{text}");
        for scenario in scenarios {
            let mut starts = scenario.faults.iter().map(|it| it.earliest_start().as_nanos());
            assert!(starts.all(|it| it >= 700_000_000), "{}", scenario.text());
            assert!(scenario.interleaving.is_none(), "{}", scenario.text());
            assert!(scenario.network.delayed_messages.is_empty(), "{}", scenario.text());
        }
    }
}

#[test]
fn attackers_use_every_behavior() {
    let text = r#"(name: "s", nodes: 4, protocol: Bracha, expect: ["always consistency"],
        workload: [(at: 1ms, node: 0, do: Multicast("a"))])"#;
    let texts = Vec::from_iter(searched(text, 600).iter().map(Scenario::text));
    let count = |words: &[&str]| {
        texts.iter().filter(|text| words.iter().all(|it| text.contains(it))).count()
    };
    for behavior in ["Silent", "Equivocate", "Mutate", "Replay", "Delay(by", "Flood"] {
        assert!(count(&[behavior]) > 0, "{behavior}");
    }
    assert!(count(&["Equivocate", "Flood"]) > 0);
    assert!(count(&["Twins"]) > 300);
}

fn a_long_timeout_that_random_faults_caused_misses_no_deadline(runs: u64) {
    let sources = Sources::new();
    for (nodes, interval) in [(3, 50), (4, 20), (5, 10)] {
        let text = format!(
            r#"(name: "s", nodes: {nodes}, protocol: BestEffortMulticast,
            network: (latency: Uniform(1ms, 5ms)), expect: ["eventually validity within 1s"],
            workload: [(every: {interval}ms, count: 20, node: 0, do: Multicast("m"))])"#
        );
        let scenario = parse(builtin_registry(), &text);
        let chaos = default_chaos(&scenario);
        let loader = scenario_loader(&sources, builtin_registry().entries());
        let search = Search { loader, scenario: &scenario, chaos: Some(&chaos) };
        search.run(&SearchSeeds::unsharded(1, runs), 2, &never_cancel, &mut |trial| {
            assert_eq!(trial.failures, [], "seed {} of {text}", trial.seed);
            never_cancel()
        });
    }
}

in_both_tiers!(a_long_timeout_that_random_faults_caused_misses_no_deadline, 50, 15_000);

fn the_backoff_of_calls_misses_no_deadline(runs: u64) {
    let sources = Sources::new();
    for (count, deadline) in [(13, 20), (30, 1), (4, 5)] {
        let text = format!(
            r#"(name: "s", services: {{"api": (on: {{"get": [Cpu(1ms)]}})}},
            network: (latency: Uniform(1ms, 5ms)), expect: ["eventually quiescent within {deadline}s"],
            workload: [(every: 1ms, count: {count}, do: Call("api.get"))])"#
        );
        let scenario = parse(builtin_registry(), &text);
        let chaos = Chaos::for_families(&scenario, &[FaultFamily::Partitions], None);
        let loader = scenario_loader(&sources, builtin_registry().entries());
        let search = Search { loader, scenario: &scenario, chaos: Some(&chaos) };
        search.run(&SearchSeeds::unsharded(1, runs), 2, &never_cancel, &mut |trial| {
            assert_eq!(trial.failures, [], "seed {} of {text}", trial.seed);
            never_cancel()
        });
    }
}

in_both_tiers!(the_backoff_of_calls_misses_no_deadline, 100, 5_000);
