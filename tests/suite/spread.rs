//! Gossip dissemination metrics: each mutant changes its own metric and no other.

use protocols::gossip::{Data, Fanout, Push};
use protocols::link::AssumedLink;
use protocols::multicast::property::Dissemination;
use protocols::multicast::{Broadcast, Multicast, Probabilistic};
use scenarios::metrics::{MetricValue, Metrics};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::sim::{Fault, Setup, Sim, Trigger};

const NODES: u32 = 5;
const PERIOD: SimDuration = SimDuration::from_millis(100);

/// A bug in a gossip protocol that sends to all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Node 2 never delivers.
    KeepsBack,
    /// Node 2 delivers everything twice.
    DeliversTwice,
    /// Node 2 also delivers a message that was never broadcast.
    Invents,
    /// Node 2 delivers three rounds late.
    Late,
    /// Every node sends every copy twice.
    SendsTwice,
}

/// The layer above the gossip protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Above(Bug);

/// The delayed delivery. There is only one broadcast.
const LATE: u8 = 7;

impl Protocol for Above {
    type Offers = Multicast<u8, Probabilistic>;
    type Needs = Multicast<u8, Probabilistic>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let late = protocols::multicast::Deliver {
            origin: NodeId(0),
            payload: LATE,
        };
        match event {
            Event::Boot(_) => (),
            Event::Request(cast) => fx.request(cast),
            Event::Indication(said) if fx.me() == NodeId(2) => match self.0 {
                Bug::KeepsBack => (),
                Bug::Late => fx.arm('x', PERIOD.saturating_mul(3)),
                Bug::DeliversTwice => {
                    fx.indicate(said.clone());
                    fx.indicate(said);
                }
                Bug::Invents => {
                    fx.indicate(said.clone());
                    fx.indicate(protocols::multicast::Deliver {
                        payload: 99,
                        ..said
                    });
                }
                Bug::None | Bug::SendsTwice => fx.indicate(said),
            },
            Event::Indication(said) => fx.indicate(said),
            Event::Timer(_) => fx.indicate(late),
        }
    }
}

/// The layer below the gossip protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Below(Bug);

impl Protocol for Below {
    type Offers = Link<Data<u8>, FairLoss>;
    type Needs = Link<Data<u8>, FairLoss>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(transmit) => {
                if self.0 == Bug::SendsTwice {
                    fx.request(transmit.clone());
                }
                fx.request(transmit);
            }
            Event::Indication(arrival) => fx.indicate(arrival),
            Event::Timer(never) => match never {},
        }
    }
}

/// Delivery ratio, residue, traffic and rounds.
fn figures(bug: Bug, casts: u32, fault: Option<Fault>) -> [Option<MetricValue>; 4] {
    let mut setup = Setup::new(NODES, 1);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::from_millis(10))
        .sampler()
        .expect("a law");
    setup.counted_faults = 1;
    setup.faults.extend(fault);
    let program = |_| {
        Above(bug)
            .over(Push::new(Fanout::Fixed(NODES - 1)))
            .over(Below(bug))
            .over(AssumedLink::new())
    };
    let mut sim = Sim::new(setup, program);
    for place in 0..casts {
        let at = SimDuration::from_millis(95 + u64::from(place));
        sim.request(
            at,
            NodeId(0),
            Broadcast(LATE + u8::try_from(place).expect("few")),
        );
    }
    sim.watch(
        Box::new(Dissemination::new(NODES, Some(PERIOD))),
        SimDuration::MAX,
    );
    let metrics = Metrics::of(
        &sim.run(),
        NODES,
        None,
        Dissemination::<u8>::METRICS.to_vec(),
    );
    ["delivery_ratio", "residue", "traffic", "rounds"].map(|name| metrics.get(name))
}

fn of(part: u64, whole: u64) -> Option<MetricValue> {
    Some(MetricValue::Ratio(part, whole))
}

#[test]
fn each_mutant_changes_only_its_metric() {
    // The sender broadcasts and delivers in round 0, and the others deliver in round 1. Each of five nodes sends four
    // copies.
    let (all, none, copies, rounds) = (of(5, 5), of(0, 5), of(20, 5), Some(MetricValue::Whole(1)));
    let whole = [all, none, copies, rounds];
    assert_eq!(figures(Bug::None, 1, None), whole);
    assert_eq!(
        figures(Bug::KeepsBack, 1, None),
        [of(4, 5), of(1, 5), copies, rounds]
    );
    assert_eq!(figures(Bug::DeliversTwice, 1, None), whole);
    assert_eq!(figures(Bug::Invents, 1, None), whole);
    assert_eq!(
        figures(Bug::Late, 1, None),
        [all, none, copies, Some(MetricValue::Whole(4))]
    );
    assert_eq!(
        figures(Bug::SendsTwice, 1, None),
        [all, none, of(40, 5), rounds]
    );
}

#[test]
fn metrics_exclude_crashed_nodes_and_count_each_broadcast() {
    let crash = Fault::crash(0, NodeId(3), Trigger::Start);
    let [ratio, residue, ..] = figures(Bug::None, 1, Some(crash.clone()));
    assert_eq!([ratio, residue], [of(4, 4), of(0, 4)]);
    let [ratio, residue, ..] = figures(Bug::KeepsBack, 2, Some(crash));
    assert_eq!([ratio, residue], [of(6, 8), of(2, 8)]);
}

#[test]
fn run_without_broadcasts_has_no_metrics() {
    assert_eq!(figures(Bug::None, 0, None), [None; 4]);
}
