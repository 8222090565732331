//! Byzantine multicasts: their properties hold with N > 3f and can be violated without that bound.

use base::quorums::Quorums;
use base::signature::{SignatureKeys, SignatureScheme};
use engine::sim::{
    Fault, FaultDuration, FaultEffect, Schedule, Setup, Sim, SimOutcome, Target, Trigger,
};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::CheckResult;
use kernel::random::Delay;
use kernel::text::Text;
use links::AssumedLink;
use links::byzantine::{Byzantine, ByzantineBehavior};
use multicast::property::{Guarantees, checker};
use multicast::{
    AuthenticatedEcho, Bracha, ByzantineReliable, Deliver, DoubleEchoBug, Multicast, MulticastPort,
    SignedEcho,
};

/// Seeds that each test runs.
const SEEDS: std::ops::Range<u64> = 0..200;

/// A cluster in which one adversary controls some processes. Node 0 multicasts "yes".
#[derive(Clone, Copy)]
struct Cluster<'a> {
    nodes: u32,
    byzantine_nodes: &'a [u32],
    behavior: &'a ByzantineBehavior,
}

/// The result of a run.
struct RunResult {
    /// Names of the violated properties.
    violations: Vec<&'static str>,
    outcome: SimOutcome,
}

impl Cluster<'_> {
    fn run<G, M, P>(self, seed: u64, protocol: impl Fn() -> P) -> RunResult
    where
        G: Guarantees,
        M: Payload,
        P: Protocol<Offers = MulticastPort<Text, G>, Needs = Link<M, Authenticated>>,
    {
        let mut setup = Setup::new(self.nodes, seed);
        let delay =
            Delay::Uniform { min: SimDuration::from_millis(1), max: SimDuration::from_millis(20) };
        setup.network.default_channel.latency =
            delay.sampler().expect("the delay distribution should be valid");
        let byzantine_faults = (0..).zip(self.byzantine_nodes).map(|(number, node)| Fault {
            number: FaultNumber(number),
            target: Target::Node(NodeId(*node)),
            effect: FaultEffect::Byzantine { behavior: 0 },
            schedule: Schedule::once(Trigger::Start, FaultDuration::Forever),
        });
        setup.faults.extend(byzantine_faults);
        setup.fault_count =
            u32::try_from(self.byzantine_nodes.len()).expect("the value should fit in a u32");
        let mut sim = Sim::new(setup, |node: NodeId| {
            let node_behaviors = if self.byzantine_nodes.contains(&node.0) {
                vec![self.behavior.clone()]
            } else {
                vec![]
            };
            Byzantine::new(&protocol, node_behaviors).over(AssumedLink::<_, Authenticated>::new())
        });
        sim.request(SimDuration::from_millis(1), NodeId(0), Multicast("yes".into()));
        for info in G::GUARANTEED {
            let property = checker::<Text, G>(info.name, self.nodes)
                .expect("every guaranteed property should have a checker");
            sim.watch(property, SimDuration::from_secs(1));
        }
        let outcome = sim.run();
        let verdicts = G::GUARANTEED.iter().zip(&outcome.verdicts);
        let violations = verdicts
            .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
            .map(|(info, _)| info.name)
            .collect();
        RunResult { violations, outcome }
    }
}

/// Returns a behavior that sends "no" to the nodes in `to` and "yes" to the others. If `to` is
/// empty, the second half of the nodes get "no".
fn equivocate(to: &[u32]) -> ByzantineBehavior {
    ByzantineBehavior::Equivocate {
        kinds: vec![],
        values: Some(["yes".into(), "no".into()]),
        to: to.iter().copied().map(NodeId).collect(),
    }
}

fn silent(to: &[u32]) -> ByzantineBehavior {
    ByzantineBehavior::Silent { kinds: vec![], to: to.iter().copied().map(NodeId).collect() }
}

fn bracha(f: u32, quorum: Option<u32>) -> Bracha<Text> {
    Bracha::new(Quorums::new(Some(f), quorum), None)
}

fn signed_echo(f: u32, scheme: SignatureScheme) -> SignedEcho<Text> {
    let signatures = SignatureKeys::from_dealer_secret(scheme, [1; 32]);
    SignedEcho::new(Quorums::new(Some(f), None), signatures)
}

/// Consistency (and totality, for Bracha) holds for any delays with one Byzantine node among four,
/// or two among seven.
fn consistency_holds_with_fewer_than_a_third_byzantine(seeds: u64) {
    let behaviors =
        [equivocate(&[]), equivocate(&[1]), equivocate(&[2, 3]), silent(&[1]), silent(&[1, 2])];
    let mut all_delivered = 0;
    let mut none_delivered = 0;
    for (nodes, f, byzantine_nodes) in [(4, 1, &[0][..]), (7, 2, &[0, 5])] {
        for behavior in &behaviors {
            let cluster = Cluster { nodes, byzantine_nodes, behavior };
            for seed in 0..seeds {
                let case = format!("{behavior:?}, {nodes} nodes, seed {seed}");
                let echo = || AuthenticatedEcho::new(Quorums::new(Some(f), None));
                let runs = [
                    cluster.run(seed, || bracha(f, None)),
                    cluster.run(seed, echo),
                    cluster.run(seed, || signed_echo(f, SignatureScheme::Symbolic)),
                ];
                for run in &runs {
                    assert_eq!(run.violations, [""; 0], "{case}");
                    assert!(
                        run.outcome.marks.contains_key(
                            behavior.mark().expect("the behavior should have a mark")
                        ),
                        "{case}"
                    );
                }
                match runs[0].outcome.counters.indications {
                    0 => none_delivered += 1,
                    _ => all_delivered += 1,
                }
            }
        }
    }
    let minimum = seeds / 2;
    assert!(
        all_delivered >= minimum && none_delivered >= minimum,
        "expected at least {minimum} runs of each outcome: all nodes delivered in {all_delivered} runs, \
         and none delivered in {none_delivered}"
    );
}

in_both_tiers!(consistency_holds_with_fewer_than_a_third_byzantine, 20, super::SEEDS.end);

/// Returns the number of seeds that violate consistency, and asserts that no other property is
/// violated.
fn count_inconsistent_runs(
    nodes: u32,
    f: u32,
    quorum: Option<u32>,
    byzantine_nodes: &[u32],
    to: &[u32],
) -> usize {
    let cluster = Cluster { nodes, byzantine_nodes, behavior: &equivocate(to) };
    let is_inconsistent = |seed: &u64| {
        let violations = cluster.run(*seed, || bracha(f, quorum)).violations;
        assert!(
            violations.iter().all(|name| *name == "consistency"),
            "unexpected violations {violations:?} with {nodes} nodes, seed {seed}"
        );
        !violations.is_empty()
    };
    SEEDS.filter(is_inconsistent).count()
}

/// With N = 3f, two quorums of size N−f can intersect in only a Byzantine node.
#[test]
fn small_quorums_let_equivocation_violate_consistency() {
    let [three, six] = [
        count_inconsistent_runs(3, 1, Some(2), &[0], &[]),
        count_inconsistent_runs(6, 2, Some(4), &[0, 5], &[3, 4]),
    ];
    assert!(three >= 100, "only {three} of 200 seeds violated consistency with three nodes");
    assert!(six >= 100, "only {six} of 200 seeds violated consistency with six nodes");
    // The same attacks fail with one more node.
    assert_eq!(count_inconsistent_runs(4, 1, None, &[0], &[]), 0);
    assert_eq!(count_inconsistent_runs(7, 2, None, &[0, 5], &[3, 4]), 0);
}

/// The published quorum sizes are safe with N = 3f, but a silent Byzantine node blocks progress.
#[test]
fn one_silent_node_of_three_blocks_progress() {
    let behavior = &silent(&[]);
    for (nodes, violations, deliveries) in [(3, &["validity"][..], 0), (4, &[], 3)] {
        let cluster = Cluster { nodes, byzantine_nodes: &[2], behavior };
        for seed in SEEDS {
            let echo = || AuthenticatedEcho::new(Quorums::new(Some(1), None));
            let runs = [
                cluster.run(seed, || bracha(1, None)),
                cluster.run(seed, echo),
                cluster.run(seed, || signed_echo(1, SignatureScheme::Symbolic)),
            ];
            for run in runs {
                // The Byzantine node still receives messages, including its own, so it may deliver
                // too.
                let delivered = run.outcome.counters.indications;
                assert!((deliveries..=deliveries + 1).contains(&delivered), "{seed}");
                assert_eq!(run.violations, violations, "{nodes} nodes, seed {seed}");
            }
        }
    }
}

/// The Byzantine sender sends nothing to node 1. Without amplification, node 1 receives READY
/// messages but never sends its own, which violates totality.
#[test]
fn missing_amplification_violates_only_totality() {
    let cluster = Cluster { nodes: 4, byzantine_nodes: &[0], behavior: &silent(&[1]) };
    for seed in SEEDS {
        let run_with = |bug| cluster.run(seed, || Bracha::new(Quorums::new(Some(1), None), bug));
        assert_eq!(
            run_with(Some(DoubleEchoBug::NeverAmplifies)).violations,
            ["totality"],
            "{seed}"
        );
        let amplified = run_with(None);
        assert_eq!(amplified.violations, [""; 0], "{seed}");
        assert!(amplified.outcome.marks.contains_key("ready_amplified"), "{seed}");
    }
}

/// A layer that delivers a fabricated message from node 3 before its first real delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct FabricatingLayer {
    done: bool,
}

impl Protocol for FabricatingLayer {
    type Offers = MulticastPort<Text, ByzantineReliable>;
    type Needs = MulticastPort<Text, ByzantineReliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => fx.request(request),
            Event::Indication(indication) => {
                if !self.done {
                    self.done = true;
                    fx.indicate(Deliver { origin: NodeId(3), payload: "invented".into() });
                }
                fx.indicate(indication);
            }
        }
    }
}

/// Integrity mutant. Nodes may deliver any payload from a Byzantine sender, provided that all
/// deliver the same one.
#[test]
fn fabricated_message_violates_only_integrity() {
    // There is no node 9, so a Byzantine node that withholds messages only from node 9 behaves
    // correctly.
    for (byzantine_nodes, ignored, violations) in
        [(&[][..], 9, &["integrity"][..]), (&[3], 9, &["integrity"]), (&[3], 1, &[])]
    {
        let behavior = &silent(&[ignored]);
        let cluster = Cluster { nodes: 4, byzantine_nodes, behavior };
        let result = cluster.run(1, || FabricatingLayer::default().over(bracha(1, None)));
        assert_eq!(result.violations, violations);
    }
}

/// Failure-free message counts match the literature, both with and without the messages that nodes
/// send to themselves.
#[test]
fn multicast_cost_matches_literature() {
    let count = |result: RunResult| {
        let counters = result.outcome.counters;
        (counters.messages, counters.messages_with_self)
    };
    let behavior = &silent(&[]);
    for seed in SEEDS {
        for (nodes, f, echo_remote, bracha_remote) in [(4, 1, 15, 27), (7, 2, 48, 90)] {
            let cluster = Cluster { nodes, byzantine_nodes: &[], behavior };
            let n = u64::from(nodes);
            let echo = || AuthenticatedEcho::new(Quorums::new(Some(f), None));
            let run = cluster.run(seed, echo);
            assert_eq!(count(run), (echo_remote, n * n + n), "{seed}");
            let run = cluster.run(seed, || bracha(f, None));
            assert_eq!(count(run), (bracha_remote, 2 * n * n + n), "{seed}");
            let run = cluster.run(seed, || signed_echo(f, SignatureScheme::Symbolic));
            assert_eq!(count(run), (3 * (n - 1), 3 * n), "{seed}");
        }
    }
}

/// Symbolic and real signatures give the same run, except for byte counts.
#[test]
fn real_signatures_change_only_byte_counts() {
    let cluster = Cluster { nodes: 4, byzantine_nodes: &[0], behavior: &equivocate(&[3]) };
    for seed in 0..5 {
        let [symbolic, real] = [SignatureScheme::Symbolic, SignatureScheme::Ed25519]
            .map(|scheme| cluster.run(seed, || signed_echo(1, scheme)));
        assert_eq!(symbolic.violations, [""; 0]);
        assert_eq!(real.violations, [""; 0]);
        let symbolic_outcome = symbolic.outcome;
        let real_outcome = real.outcome;
        assert_eq!(symbolic_outcome.counters.messages, real_outcome.counters.messages);
        assert_eq!(symbolic_outcome.counters.indications, real_outcome.counters.indications);
        // Two signature checks fail. The sender rejects the signature of node 3, which signed "no".
        // Node 3 rejects the signatures for "yes", which arrive with the payload "no".
        assert_eq!(symbolic_outcome.marks["signature_rejected"].count, 2);
        assert_eq!(real_outcome.marks["signature_rejected"].count, 2);
    }
}
