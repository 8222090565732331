//! Ordered multicast: each mutant violates its property, each ordering holds for any delays, and each is violated at
//! the expected rate without its ordering layer.

use protocols::link::{AssumedLink, IdentityLink};
use protocols::multicast::property::{Promises, checker};
use protocols::multicast::{
    AnyMulticast, Basic, BestEffort, Broadcast, CausalOrder, Deliver, FifoOrder, Multicast,
    MulticastKind, Reliable, TotalOrder,
};
use protocols::order::{
    CausalPast, CausalWaiting, FifoBySequence, FixedSequencer, Isis, LamportOrder, SequencerVariant,
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::CheckResult;
use sim_core::kernel::random::Delay;
use sim_core::sim::{Setup, Sim};

const ORDERS: [&str; 3] = ["fifo_order", "causal_order", "total_order"];

const MS: SimDuration = SimDuration::from_millis(1);

/// Returns the orderings that a run violates. `casts` lists the time, sender and payload of each multicast.
fn violated<P, G>(
    setup: Setup,
    casts: &[(SimDuration, u32, u32)],
    program: impl Fn(NodeId) -> P,
) -> Vec<&'static str>
where
    P: Node<Offers = Multicast<u32, G>>,
    G: Promises,
{
    let nodes = setup.network.overlay.nodes();
    let mut sim = Sim::new(setup, program);
    for (at, node, payload) in casts {
        sim.request(*at, NodeId(*node), Broadcast(*payload));
    }
    for name in ORDERS {
        let property = checker::<u32, G>(name, nodes).expect("it is a property of the port");
        sim.watch(property, SimDuration::ZERO);
    }
    let verdicts = sim.run().verdicts;
    let violated = ORDERS
        .into_iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(name, _)| name).collect()
}

/// A bug injected by a layer above a correct multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Node 2 swaps two concurrent messages from different senders.
    SwapsCasters,
    /// Every node swaps two messages from the same sender.
    SwapsCasts,
    /// Node 2 delivers the reply but not the question.
    LosesACause,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    held: Option<Deliver<u32>>,
}

impl Protocol for Mutant {
    type Offers = Multicast<u32, TotalOrder>;
    type Needs = Multicast<u32, TotalOrder>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(cast) => fx.request(cast),
            Event::Indication(said) => match (self.bug, said.payload) {
                (Bug::SwapsCasters, 1) if fx.me() == NodeId(2) => self.held = Some(said),
                (Bug::SwapsCasts, 3) => self.held = Some(said),
                (Bug::LosesACause, 5) if fx.me() == NodeId(2) => (),
                _ => {
                    fx.indicate(said);
                    self.held
                        .take()
                        .into_iter()
                        .for_each(|held| fx.indicate(held));
                }
            },
            Event::Timer(never) => match never {},
        }
    }
}

/// The workload has concurrent multicasts by nodes 0 and 1, two multicasts by node 0, and a question from node 0 that
/// node 1 answers.
fn caught(bug: Bug) -> Vec<&'static str> {
    let mut setup = Setup::new(4, 1);
    setup.network.default_channel.latency = Delay::Fixed(MS).sampler().expect("a law of delay");
    let casts = [
        (1, 0, 1),
        (1, 1, 2),
        (100, 0, 3),
        (101, 0, 4),
        (200, 0, 5),
        (300, 1, 6),
    ];
    let casts = casts.map(|(at, node, payload)| (SimDuration::from_millis(at), node, payload));
    violated(setup, &casts, |_| {
        Mutant { bug, held: None }.over(sequencer(SequencerVariant::Ub))
    })
}

#[test]
fn each_mutant_is_caught_by_exactly_its_order() {
    assert_eq!(caught(Bug::None), [""; 0]);
    assert_eq!(caught(Bug::SwapsCasters), ["total_order"]);
    assert_eq!(caught(Bug::LosesACause), ["causal_order"]);
    // Multicasts by one process are causally related, so a FIFO violation is also a causal order violation.
    assert_eq!(caught(Bug::SwapsCasts), ["fifo_order", "causal_order"]);
}

const NODES: u32 = 4;

/// Every node multicasts ten times at random, and delays vary by a factor of ten.
fn at_random<P, G>(seed: u64, fifo: bool, program: impl Fn() -> P) -> Vec<&'static str>
where
    P: Node<Offers = Multicast<u32, G>>,
    G: Promises,
{
    let latency = Delay::Uniform {
        min: MS,
        max: MS.saturating_mul(10),
    };
    let mut setup = Setup::new(NODES, seed);
    setup.network.default_channel.latency = latency.sampler().expect("a law of delay");
    setup.network.default_channel.fifo = fifo;
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut casts = Vec::new();
    for node in 0..NODES {
        for payload in 0..10 {
            let at = SimDuration::from_micros(random.random_range(0..100_000));
            casts.push((at, node, payload));
        }
    }
    casts.sort();
    // Payloads are numbered in send order, which makes them unique.
    for (payload, cast) in (0..).zip(&mut casts) {
        cast.2 = payload;
    }
    violated(setup, &casts, |_| program())
}

fn basic() -> impl Node<Offers = Multicast<u32, BestEffort>> {
    Basic::<u32, Perfect>::new().over(AssumedLink::new())
}

fn fifo(over: MulticastKind) -> impl Node<Offers = Multicast<u32, FifoOrder>> {
    FifoBySequence::<u32, Reliable>::new()
        .over(AnyMulticast::new(over))
        .over(AssumedLink::new())
}

fn waiting(over: MulticastKind) -> impl Node<Offers = Multicast<u32, CausalOrder>> {
    CausalWaiting::<u32, Reliable>::new()
        .over(AnyMulticast::new(over))
        .over(AssumedLink::new())
}

fn past(over: MulticastKind) -> impl Node<Offers = Multicast<u32, CausalOrder>> {
    CausalPast::<u32, Reliable>::new()
        .over(AnyMulticast::new(over))
        .over(AssumedLink::new())
}

fn sequencer(form: SequencerVariant) -> impl Node<Offers = Multicast<u32, TotalOrder>> {
    let below = IdentityLink::new().beside(AnyMulticast::new(MulticastKind::BestEffort));
    FixedSequencer::<u32, BestEffort>::new(form, NodeId(0))
        .over(below)
        .over(AssumedLink::new())
}

fn isis() -> impl Node<Offers = Multicast<u32, TotalOrder>> {
    let below = IdentityLink::new().beside(AnyMulticast::new(MulticastKind::BestEffort));
    Isis::<u32, BestEffort>::new()
        .over(below)
        .over(AssumedLink::new())
}

fn lamport() -> impl Node<Offers = Multicast<u32, TotalOrder>> {
    LamportOrder::<u32>::new().over(AssumedLink::new())
}

const SEEDS: u64 = 200;

/// Returns the number of runs that violate an ordering.
fn times(order: &str, run: impl Fn(u64) -> Vec<&'static str>) -> usize {
    (0..SEEDS)
        .filter(|seed| run(*seed).contains(&order))
        .count()
}

#[test]
fn each_ordering_holds_for_any_delays() {
    use MulticastKind::{BestEffort, Eager, MajorityAck};
    for over in [BestEffort, Eager, MajorityAck] {
        assert_eq!(
            times("fifo_order", |seed| at_random(seed, false, || fifo(over))),
            0
        );
        for order in ["fifo_order", "causal_order"] {
            assert_eq!(
                times(order, |seed| at_random(seed, false, || waiting(over))),
                0
            );
            assert_eq!(
                times(order, |seed| at_random(seed, false, || past(over))),
                0
            );
        }
    }
    for form in [
        SequencerVariant::Ub,
        SequencerVariant::Bb,
        SequencerVariant::Uub,
    ] {
        let violated = times("total_order", |seed| {
            at_random(seed, false, || sequencer(form))
        });
        assert_eq!(violated, 0, "{form:?}");
    }
    assert_eq!(times("total_order", |seed| at_random(seed, false, isis)), 0);
    for order in ORDERS {
        assert_eq!(
            times(order, |seed| at_random(seed, true, lamport)),
            0,
            "{order}"
        );
    }
}

/// Without its ordering layer, each ordering is violated in a large fraction of runs.
#[test]
fn each_ordering_is_violated_without_its_layer() {
    let best_effort = MulticastKind::BestEffort;
    let many = 100..=200;
    assert!(many.contains(&times("fifo_order", |seed| at_random(seed, false, basic))));
    assert!(many.contains(&times("causal_order", |seed| at_random(
        seed,
        false,
        || fifo(best_effort)
    ))));
    assert!(
        many.contains(&times("total_order", |seed| at_random(seed, false, || {
            waiting(best_effort)
        })))
    );
    assert!(many.contains(&times("total_order", |seed| at_random(
        seed, false, lamport
    ))));
}

/// Every property of an ordered multicast has a checker.
#[test]
fn every_guaranteed_property_has_a_checker() {
    fn all<G: Promises>() {
        for about in G::PROMISED {
            assert!(checker::<u32, G>(about.name, 3).is_some(), "{}", about.name);
        }
    }
    all::<FifoOrder>();
    all::<CausalOrder>();
    all::<TotalOrder>();
}
