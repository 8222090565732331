//! Tests ordered multicast. Each mutant violates its property, and each ordering holds for any
//! delays. If the ordering layer is removed, the ordering is violated at the expected rate.

use engine::sim::{Setup, Sim};
use kernel::prelude::*;
use kernel::property::CheckResult;
use kernel::random::Delay;
use links::{AssumedLink, IdentityLink};
use multicast::order::{
    CausalMulticast, CausalPastMulticast, FifoMulticast, IsisMulticast, LamportMulticast,
    SequencerMulticast, SequencerVariant,
};
use multicast::property::{Guarantees, checker};
use multicast::{
    AnyMulticast, BestEffort, BestEffortMulticast, CausalOrder, Deliver, FifoOrder, Multicast,
    MulticastKind, MulticastPort, Reliable, TotalOrder,
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const ORDERS: [&str; 3] = ["fifo_order", "causal_order", "total_order"];

const MS: SimDuration = SimDuration::from_millis(1);

/// Returns the orderings that a run violates. `multicasts` lists the time, sender and payload of
/// each multicast.
fn violated_orderings<P, G>(
    setup: Setup,
    multicasts: &[(SimDuration, u32, u32)],
    program: impl Fn(NodeId) -> P,
) -> Vec<&'static str>
where
    P: NetworkStack<Offers = MulticastPort<u32, G>>,
    G: Guarantees,
{
    let nodes = setup.network.overlay.nodes();
    let mut sim = Sim::new(setup, program);
    for (at, node, payload) in multicasts {
        sim.request(*at, NodeId(*node), Multicast(*payload));
    }
    for name in ORDERS {
        let property =
            checker::<u32, G>(name, nodes).expect("the ordering property should have a checker");
        sim.watch(property, SimDuration::ZERO);
    }
    let verdicts = sim.run().verdicts;
    let violated = ORDERS
        .into_iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(name, _)| name).collect()
}

/// A bug injected by a layer that wraps a correct multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Node 2 swaps two concurrent messages from different senders.
    SwapsDifferentSenders,
    /// Every node swaps two messages from the same sender.
    SwapsSameSender,
    /// Node 2 delivers the reply but not the question.
    DropsCause,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    held: Option<Deliver<u32>>,
}

impl Protocol for Mutant {
    type Offers = MulticastPort<u32, TotalOrder>;
    type Needs = MulticastPort<u32, TotalOrder>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(multicast) => fx.request(multicast),
            Event::Indication(delivery) => match (self.bug, delivery.payload) {
                (Bug::SwapsDifferentSenders, 1) if fx.me() == NodeId(2) => {
                    self.held = Some(delivery)
                }
                (Bug::SwapsSameSender, 3) => self.held = Some(delivery),
                (Bug::DropsCause, 5) if fx.me() == NodeId(2) => (),
                _ => {
                    fx.indicate(delivery);
                    self.held.take().into_iter().for_each(|held| fx.indicate(held));
                }
            },
        }
    }
}

/// Returns the orderings that a mutant violates. The workload has concurrent multicasts by nodes 0
/// and 1, two multicasts by node 0, and a question from node 0 that node 1 answers.
fn violations_for_bug(bug: Bug) -> Vec<&'static str> {
    let mut setup = Setup::new(4, 1);
    setup.network.default_channel.latency =
        Delay::Fixed(MS).sampler().expect("the delay distribution should be valid");
    let multicasts = [(1, 0, 1), (1, 1, 2), (100, 0, 3), (101, 0, 4), (200, 0, 5), (300, 1, 6)];
    let multicasts =
        multicasts.map(|(at, node, payload)| (SimDuration::from_millis(at), node, payload));
    violated_orderings(setup, &multicasts, |_| {
        Mutant { bug, held: None }.over(sequencer(SequencerVariant::Ub))
    })
}

#[test]
fn each_mutant_is_caught_by_exactly_its_order() {
    assert_eq!(violations_for_bug(Bug::None), [""; 0]);
    assert_eq!(violations_for_bug(Bug::SwapsDifferentSenders), ["total_order"]);
    assert_eq!(violations_for_bug(Bug::DropsCause), ["causal_order"]);
    // Multicasts by one process are causally related, so a FIFO violation is also a causal order
    // violation.
    assert_eq!(violations_for_bug(Bug::SwapsSameSender), ["fifo_order", "causal_order"]);
}

const NODES: u32 = 4;

/// Returns the orderings violated when every node multicasts ten times at random and delays vary by
/// a factor of ten.
fn run_random_workload<P, G>(seed: u64, fifo: bool, program: impl Fn() -> P) -> Vec<&'static str>
where
    P: NetworkStack<Offers = MulticastPort<u32, G>>,
    G: Guarantees,
{
    let latency = Delay::Uniform { min: MS, max: MS.saturating_mul(10) };
    let mut setup = Setup::new(NODES, seed);
    setup.network.default_channel.latency =
        latency.sampler().expect("the delay distribution should be valid");
    setup.network.default_channel.fifo = fifo;
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut multicasts = Vec::new();
    for node in 0..NODES {
        for payload in 0..10 {
            let at = SimDuration::from_micros(rng.random_range(0..100_000));
            multicasts.push((at, node, payload));
        }
    }
    multicasts.sort();
    // Payloads are numbered in send order, which makes them unique.
    for (payload, multicast) in (0..).zip(&mut multicasts) {
        multicast.2 = payload;
    }
    violated_orderings(setup, &multicasts, |_| program())
}

fn basic() -> impl NetworkStack<Offers = MulticastPort<u32, BestEffort>> {
    BestEffortMulticast::<u32, Reliable>::new().over(AssumedLink::new())
}

fn fifo(underlying: MulticastKind) -> impl NetworkStack<Offers = MulticastPort<u32, FifoOrder>> {
    FifoMulticast::<u32, Reliable>::new()
        .over(AnyMulticast::new(underlying))
        .over(AssumedLink::new())
}

fn causal_waiting(
    underlying: MulticastKind,
) -> impl NetworkStack<Offers = MulticastPort<u32, CausalOrder>> {
    CausalMulticast::<u32, Reliable>::new()
        .over(AnyMulticast::new(underlying))
        .over(AssumedLink::new())
}

fn causal_past(
    underlying: MulticastKind,
) -> impl NetworkStack<Offers = MulticastPort<u32, CausalOrder>> {
    CausalPastMulticast::<u32, Reliable>::new()
        .over(AnyMulticast::new(underlying))
        .over(AssumedLink::new())
}

fn sequencer(
    variant: SequencerVariant,
) -> impl NetworkStack<Offers = MulticastPort<u32, TotalOrder>> {
    let below = IdentityLink::new().beside(AnyMulticast::new(MulticastKind::BestEffort));
    SequencerMulticast::<u32, BestEffort>::new(variant, NodeId(0))
        .over(below)
        .over(AssumedLink::new())
}

fn isis() -> impl NetworkStack<Offers = MulticastPort<u32, TotalOrder>> {
    let below = IdentityLink::new().beside(AnyMulticast::new(MulticastKind::BestEffort));
    IsisMulticast::<u32, BestEffort>::new().over(below).over(AssumedLink::new())
}

fn lamport() -> impl NetworkStack<Offers = MulticastPort<u32, TotalOrder>> {
    LamportMulticast::<u32>::new().over(AssumedLink::new())
}

const SEEDS: u64 = 200;

/// Returns how many runs violate the ordering named `order`.
fn count_violations(seeds: u64, order: &str, run: impl Fn(u64) -> Vec<&'static str>) -> usize {
    (0..seeds).filter(|seed| run(*seed).contains(&order)).count()
}

fn each_ordering_holds_for_any_delays(seeds: u64) {
    use MulticastKind::{BestEffort, Eager, MajorityAck};
    for underlying in [BestEffort, Eager, MajorityAck] {
        assert_eq!(
            count_violations(seeds, "fifo_order", |seed| run_random_workload(
                seed,
                false,
                || fifo(underlying)
            )),
            0
        );
        for order in ["fifo_order", "causal_order"] {
            assert_eq!(
                count_violations(seeds, order, |seed| run_random_workload(seed, false, || {
                    causal_waiting(underlying)
                })),
                0
            );
            assert_eq!(
                count_violations(seeds, order, |seed| run_random_workload(seed, false, || {
                    causal_past(underlying)
                })),
                0
            );
        }
    }
    for variant in [SequencerVariant::Ub, SequencerVariant::Bb, SequencerVariant::Uub] {
        let violation_count = count_violations(seeds, "total_order", |seed| {
            run_random_workload(seed, false, || sequencer(variant))
        });
        assert_eq!(violation_count, 0, "{variant:?}");
    }
    assert_eq!(
        count_violations(seeds, "total_order", |seed| run_random_workload(seed, false, isis)),
        0
    );
    for order in ORDERS {
        assert_eq!(
            count_violations(seeds, order, |seed| run_random_workload(seed, true, lamport)),
            0,
            "{order}"
        );
    }
}

in_both_tiers!(each_ordering_holds_for_any_delays, 10, super::SEEDS);

/// Without its ordering layer, each ordering is violated in a large fraction of runs.
#[test]
fn each_ordering_is_violated_without_its_layer() {
    let best_effort = MulticastKind::BestEffort;
    let expected_range = 100..=200;
    assert!(expected_range.contains(&count_violations(SEEDS, "fifo_order", |seed| {
        run_random_workload(seed, false, basic)
    })));
    assert!(expected_range.contains(&count_violations(SEEDS, "causal_order", |seed| {
        run_random_workload(seed, false, || fifo(best_effort))
    })));
    assert!(expected_range.contains(&count_violations(SEEDS, "total_order", |seed| {
        run_random_workload(seed, false, || causal_waiting(best_effort))
    })));
    assert!(expected_range.contains(&count_violations(SEEDS, "total_order", |seed| {
        run_random_workload(seed, false, lamport)
    })));
}

/// Every property of an ordered multicast has a checker.
#[test]
fn every_guaranteed_property_has_a_checker() {
    fn assert_checkers_exist<G: Guarantees>() {
        for info in G::GUARANTEED {
            assert!(checker::<u32, G>(info.name, 3).is_some(), "{}", info.name);
        }
    }
    assert_checkers_exist::<FifoOrder>();
    assert_checkers_exist::<CausalOrder>();
    assert_checkers_exist::<TotalOrder>();
}
