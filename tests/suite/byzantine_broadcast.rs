//! Byzantine broadcasts: their properties hold with N > 3f and can be violated without that bound.

use protocols::byzantine::{Byzantine, ByzantineBehavior};
use protocols::link::AssumedLink;
use protocols::multicast::property::{Promises, checker};
use protocols::multicast::{
    Amplification, AuthenticatedEcho, Broadcast, ByzantineReliable, Deliver, DoubleEcho, Multicast,
    Quorums, SignedEcho,
};
use protocols::signature::{SignatureKeys, SignatureScheme};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::CheckResult;
use sim_core::kernel::random::Delay;
use sim_core::kernel::text::Text;
use sim_core::sim::{Action, Fault, FaultDuration, Setup, Sim, SimOutcome, Trigger};

/// Seeds that each test runs.
const SEEDS: std::ops::Range<u64> = 0..200;

/// A cluster in which one adversary controls some processes. Node 0 broadcasts "yes".
#[derive(Clone, Copy)]
struct Cluster<'a> {
    nodes: u32,
    traitors: &'a [u32],
    behaviour: &'a ByzantineBehavior,
}

/// The result of a run.
struct Shown {
    /// Names of the violated properties.
    broken: Vec<&'static str>,
    outcome: SimOutcome,
}

impl Cluster<'_> {
    fn run<G, M, P>(self, seed: u64, protocol: impl Fn() -> P) -> Shown
    where
        G: Promises,
        M: Payload,
        P: Protocol<Offers = Multicast<Text, G>, Needs = Link<M, Authenticated>>,
    {
        let mut setup = Setup::new(self.nodes, seed);
        let delay = Delay::Uniform {
            min: SimDuration::from_millis(1),
            max: SimDuration::from_millis(20),
        };
        setup.network.default_channel.latency = delay.sampler().expect("a law of delay");
        let turns = (0..).zip(self.traitors).map(|(number, node)| Fault {
            number,
            trigger: Trigger::Start,
            action: Action::Byzantine {
                node: NodeId(*node),
                behavior: 0,
            },
            duration: FaultDuration::Forever,
        });
        setup.faults.extend(turns);
        setup.counted_faults = u32::try_from(self.traitors.len()).expect("few");
        let mut sim = Sim::new(setup, |node: NodeId| {
            let own = match self.traitors.contains(&node.0) {
                true => vec![self.behaviour.clone()],
                false => vec![],
            };
            Byzantine::new(protocol(), own).over(AssumedLink::<_, Authenticated>::new())
        });
        sim.request(
            SimDuration::from_millis(1),
            NodeId(0),
            Broadcast("yes".into()),
        );
        for about in G::PROMISED {
            let property = checker::<Text, G>(about.name, self.nodes).expect("it is promised");
            sim.watch(property, SimDuration::from_secs(1));
        }
        let outcome = sim.run();
        let verdicts = G::PROMISED.iter().zip(&outcome.verdicts);
        let broken = verdicts
            .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
            .map(|(about, _)| about.name)
            .collect();
        Shown { broken, outcome }
    }
}

/// Sends "no" to the nodes in `to` and "yes" to the others. An empty list selects the second half of the nodes.
fn equivocate(to: &[u32]) -> ByzantineBehavior {
    ByzantineBehavior::Equivocate {
        kinds: vec![],
        values: Some(["yes".into(), "no".into()]),
        to: to.iter().copied().map(NodeId).collect(),
    }
}

fn silent(to: &[u32]) -> ByzantineBehavior {
    ByzantineBehavior::Silent {
        kinds: vec![],
        to: to.iter().copied().map(NodeId).collect(),
    }
}

fn bracha(f: u32, quorum: Option<u32>) -> DoubleEcho<Text> {
    DoubleEcho::new(Quorums::new(Some(f), quorum), Amplification::On)
}

fn signed(f: u32, scheme: SignatureScheme) -> SignedEcho<Text> {
    let signatures = SignatureKeys::from_dealer_secret(scheme, [1; 32]);
    SignedEcho::new(Quorums::new(Some(f), None), signatures)
}

/// Consistency (and totality, for Bracha) holds for any delays with one Byzantine node among four, or two among seven.
#[test]
fn consistency_holds_with_fewer_than_a_third_byzantine() {
    let behaviours = [
        equivocate(&[]),
        equivocate(&[1]),
        equivocate(&[2, 3]),
        silent(&[1]),
        silent(&[1, 2]),
    ];
    let (mut all, mut none) = (0, 0);
    for (nodes, f, traitors) in [(4, 1, &[0][..]), (7, 2, &[0, 5])] {
        for behaviour in &behaviours {
            let cluster = Cluster {
                nodes,
                traitors,
                behaviour,
            };
            for seed in SEEDS {
                let case = format!("{behaviour:?} among {nodes}, seed {seed}");
                let echo = || AuthenticatedEcho::new(Quorums::new(Some(f), None));
                let runs = [
                    cluster.run(seed, || bracha(f, None)),
                    cluster.run(seed, echo),
                    cluster.run(seed, || signed(f, SignatureScheme::Symbolic)),
                ];
                for run in &runs {
                    assert_eq!(run.broken, [""; 0], "{case}");
                    assert!(run.outcome.marks.contains_key(behaviour.mark()), "{case}");
                }
                match runs[0].outcome.counters.indications {
                    0 => none += 1,
                    _ => all += 1,
                }
            }
        }
    }
    assert!(
        all >= 100 && none >= 100,
        "all delivered in {all} runs, and nobody in {none}: both are what totality is about"
    );
}

/// Returns the number of seeds that violate consistency, and asserts that no other property is violated.
fn share(nodes: u32, f: u32, quorum: Option<u32>, traitors: &[u32], to: &[u32]) -> usize {
    let cluster = Cluster {
        nodes,
        traitors,
        behaviour: &equivocate(to),
    };
    let breaks = |seed: &u64| {
        let broken = cluster.run(*seed, || bracha(f, quorum)).broken;
        assert!(
            broken.iter().all(|name| *name == "consistency"),
            "{broken:?} among {nodes}, seed {seed}"
        );
        !broken.is_empty()
    };
    SEEDS.filter(breaks).count()
}

/// With N = 3f, two quorums of size N−f can intersect in only a Byzantine node.
#[test]
fn small_quorums_let_equivocation_violate_consistency() {
    let [three, six] = [
        share(3, 1, Some(2), &[0], &[]),
        share(6, 2, Some(4), &[0, 5], &[3, 4]),
    ];
    assert!(three >= 100, "{three} of 200 seeds among three");
    assert!(six >= 100, "{six} of 200 seeds among six");
    // The same attacks fail with one more node.
    assert_eq!(share(4, 1, None, &[0], &[]), 0);
    assert_eq!(share(7, 2, None, &[0, 5], &[3, 4]), 0);
}

/// The published quorum sizes are safe with N = 3f, but a silent Byzantine node blocks progress.
#[test]
fn one_silent_node_of_three_blocks_progress() {
    let behaviour = &silent(&[]);
    for (nodes, broken, deliveries) in [(3, &["validity"][..], 0), (4, &[], 3)] {
        let cluster = Cluster {
            nodes,
            traitors: &[2],
            behaviour,
        };
        for seed in SEEDS {
            let echo = || AuthenticatedEcho::new(Quorums::new(Some(1), None));
            let runs = [
                cluster.run(seed, || bracha(1, None)),
                cluster.run(seed, echo),
                cluster.run(seed, || signed(1, SignatureScheme::Symbolic)),
            ];
            for run in runs {
                // The Byzantine node still receives messages, including its own, so it may deliver too.
                let delivered = run.outcome.counters.indications;
                assert!((deliveries..=deliveries + 1).contains(&delivered), "{seed}");
                assert_eq!(run.broken, broken, "among {nodes}, seed {seed}");
            }
        }
    }
}

/// Totality mutant: an excluded node receives READY messages but does not amplify them.
#[test]
fn without_amplification_exactly_totality_is_broken() {
    let cluster = Cluster {
        nodes: 4,
        traitors: &[0],
        behaviour: &silent(&[1]),
    };
    for seed in SEEDS {
        let with = |amplification| {
            cluster.run(seed, || {
                DoubleEcho::new(Quorums::new(Some(1), None), amplification)
            })
        };
        assert_eq!(with(Amplification::Off).broken, ["totality"], "{seed}");
        let kept = with(Amplification::On);
        assert_eq!(kept.broken, [""; 0], "{seed}");
        assert!(kept.outcome.marks.contains_key("ready_amplified"), "{seed}");
    }
}

/// A layer that adds to its first delivery a message that node 3 never broadcast.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Invents {
    done: bool,
}

impl Protocol for Invents {
    type Offers = Multicast<Text, ByzantineReliable>;
    type Needs = Multicast<Text, ByzantineReliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(cast) => fx.request(cast),
            Event::Indication(said) => {
                if !self.done {
                    self.done = true;
                    fx.indicate(Deliver {
                        origin: NodeId(3),
                        payload: "invented".into(),
                    });
                }
                fx.indicate(said);
            }
            Event::Timer(never) => match never {},
        }
    }
}

/// Integrity mutant. Nodes may deliver any payload from a Byzantine sender, provided that all deliver the same one.
#[test]
fn inventing_a_message_breaks_exactly_integrity() {
    // There is no node 9, so a Byzantine node that ignores only that node behaves correctly.
    for (traitors, ignored, broken) in [
        (&[][..], 9, &["integrity"][..]),
        (&[3], 9, &["integrity"]),
        (&[3], 1, &[]),
    ] {
        let behaviour = &silent(&[ignored]);
        let cluster = Cluster {
            nodes: 4,
            traitors,
            behaviour,
        };
        let shown = cluster.run(1, || Invents::default().over(bracha(1, None)));
        assert_eq!(shown.broken, broken);
    }
}

/// Failure-free costs match the literature: network messages, messages including self-sends, and communication steps.
#[test]
fn broadcast_cost_matches_literature() {
    let count = |shown: Shown| {
        let counters = shown.outcome.counters;
        (counters.messages, counters.messages_with_self)
    };
    let behaviour = &silent(&[]);
    for seed in SEEDS {
        for (nodes, f, echo_net, bracha_net) in [(4, 1, 15, 27), (7, 2, 48, 90)] {
            let cluster = Cluster {
                nodes,
                traitors: &[],
                behaviour,
            };
            let n = u64::from(nodes);
            let echo = || AuthenticatedEcho::new(Quorums::new(Some(f), None));
            let run = cluster.run(seed, echo);
            assert_eq!(count(run), (echo_net, n * n + n), "{seed}");
            let run = cluster.run(seed, || bracha(f, None));
            assert_eq!(count(run), (bracha_net, 2 * n * n + n), "{seed}");
            let run = cluster.run(seed, || signed(f, SignatureScheme::Symbolic));
            assert_eq!(count(run), (3 * (n - 1), 3 * n), "{seed}");
        }
    }
}

/// Symbolic and real signatures give the same run, except for byte counts.
#[test]
fn real_signatures_change_nothing_but_the_bytes() {
    let cluster = Cluster {
        nodes: 4,
        traitors: &[0],
        behaviour: &equivocate(&[3]),
    };
    for seed in 0..5 {
        let [symbolic, real] = [SignatureScheme::Symbolic, SignatureScheme::Ed25519]
            .map(|scheme| cluster.run(seed, || signed(1, scheme)));
        assert_eq!(symbolic.broken, [""; 0]);
        assert_eq!(real.broken, [""; 0]);
        let (one, other) = (symbolic.outcome, real.outcome);
        assert_eq!(one.counters.messages, other.counters.messages);
        assert_eq!(one.counters.indications, other.counters.indications);
        // Invalid are the signature of node 3, which signed "no", and, at node 3, the signatures for "yes" that arrive
        // with "no".
        assert_eq!(one.marks["signature_refused"].count, 2);
        assert_eq!(other.marks["signature_refused"].count, 2);
    }
}
