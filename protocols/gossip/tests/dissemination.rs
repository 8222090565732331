//! Gossip dissemination metrics: each mutant changes its own metric and no other.

use engine::sim::{Fault, Setup, Sim, Trigger};
use engine::trace::FaultNumber;
use gossip::{Data, Fanout, PushGossip};
use kernel::prelude::*;
use kernel::random::Delay;
use links::AssumedLink;
use multicast::property::Dissemination;
use multicast::{Multicast, MulticastPort, Probabilistic};
use registry::metrics::MetricValue;
use run::metrics::Metrics;

const NODES: u32 = 5;
const PERIOD: SimDuration = SimDuration::from_millis(100);

/// A bug in a gossip protocol that sends to all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Node 2 never delivers.
    NeverDelivers,
    /// Node 2 delivers everything twice.
    DeliversTwice,
    /// Node 2 also delivers a message that was never multicast.
    CreatesMessage,
    /// Node 2 delivers three rounds late.
    DeliversLate,
    /// Every node sends every copy twice.
    SendsTwice,
}

/// The layer above the gossip protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct UpperMutant(Bug);

/// Payload of the first multicast, whose delivery [`Bug::DeliversLate`] delays.
const FIRST_PAYLOAD: u8 = 7;

impl Protocol for UpperMutant {
    type Offers = MulticastPort<u8, Probabilistic>;
    type Needs = MulticastPort<u8, Probabilistic>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let delayed_delivery = multicast::Deliver { origin: NodeId(0), payload: FIRST_PAYLOAD };
        match event {
            Event::Boot(_) => (),
            Event::Request(multicast) => fx.request(multicast),
            Event::Indication(delivery) if fx.me() == NodeId(2) => match self.0 {
                Bug::NeverDelivers => (),
                Bug::DeliversLate => fx.arm('x', PERIOD.saturating_mul(3)),
                Bug::DeliversTwice => {
                    fx.indicate(delivery.clone());
                    fx.indicate(delivery);
                }
                Bug::CreatesMessage => {
                    fx.indicate(delivery.clone());
                    fx.indicate(multicast::Deliver { payload: 99, ..delivery });
                }
                Bug::None | Bug::SendsTwice => fx.indicate(delivery),
            },
            Event::Indication(delivery) => fx.indicate(delivery),
            Event::Timer(_) => fx.indicate(delayed_delivery),
        }
    }
}

/// The layer below the gossip protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct LowerMutant(Bug);

impl Protocol for LowerMutant {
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
        }
    }
}

/// Runs the mutant and returns the delivery ratio, residue, traffic and number of rounds.
fn measure(bug: Bug, multicast_count: u32, fault: Option<Fault>) -> [Option<MetricValue>; 4] {
    let mut setup = Setup::new(NODES, 1);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::from_millis(10))
        .sampler()
        .expect("the delay distribution should be valid");
    setup.fault_count = 1;
    setup.faults.extend(fault);
    let program = |_| {
        UpperMutant(bug)
            .over(PushGossip::new(Fanout::Fixed(NODES - 1)))
            .over(LowerMutant(bug))
            .over(AssumedLink::new())
    };
    let mut sim = Sim::new(setup, program);
    for index in 0..multicast_count {
        let time = SimDuration::from_millis(95 + u64::from(index));
        sim.request(
            time,
            NodeId(0),
            Multicast(
                FIRST_PAYLOAD
                    + u8::try_from(index).expect("the multicast index should fit in a u8"),
            ),
        );
    }
    sim.watch(Box::new(Dissemination::new(NODES, Some(PERIOD))), SimDuration::MAX);
    let metrics =
        Metrics::from_outcome(&sim.run(), NODES, None, Dissemination::<u8>::METRICS.to_vec());
    ["delivery_ratio", "residue", "traffic_per_node", "rounds"].map(|name| metrics.get(name))
}

fn ratio_value(numerator: u64, denominator: u64) -> Option<MetricValue> {
    MetricValue::ratio(numerator, denominator)
}

#[test]
fn each_mutant_changes_only_its_metric() {
    // The sender multicasts and delivers in round 0, and the others deliver in round 1. Each of
    // five nodes sends four copies.
    let full_ratio = ratio_value(5, 5);
    let zero_residue = ratio_value(0, 5);
    let copies = ratio_value(20, 5);
    let rounds = Some(MetricValue::Integer(1));
    let baseline = [full_ratio, zero_residue, copies, rounds];
    assert_eq!(measure(Bug::None, 1, None), baseline);
    assert_eq!(
        measure(Bug::NeverDelivers, 1, None),
        [ratio_value(4, 5), ratio_value(1, 5), copies, rounds]
    );
    assert_eq!(measure(Bug::DeliversTwice, 1, None), baseline);
    assert_eq!(measure(Bug::CreatesMessage, 1, None), baseline);
    assert_eq!(
        measure(Bug::DeliversLate, 1, None),
        [full_ratio, zero_residue, copies, Some(MetricValue::Integer(4))]
    );
    assert_eq!(
        measure(Bug::SendsTwice, 1, None),
        [full_ratio, zero_residue, ratio_value(40, 5), rounds]
    );
}

#[test]
fn metrics_exclude_crashed_nodes_and_count_each_multicast() {
    let crash = Fault::crash(FaultNumber(0), NodeId(3), Trigger::Start);
    let [ratio, residue, ..] = measure(Bug::None, 1, Some(crash.clone()));
    assert_eq!([ratio, residue], [ratio_value(4, 4), ratio_value(0, 4)]);
    let [ratio, residue, ..] = measure(Bug::NeverDelivers, 2, Some(crash));
    assert_eq!([ratio, residue], [ratio_value(6, 8), ratio_value(2, 8)]);
}

#[test]
fn run_without_multicasts_has_no_metrics() {
    assert_eq!(measure(Bug::None, 0, None), [None; 4]);
}
