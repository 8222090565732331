//! Flooding uniform consensus, stacked on best-effort multicast and a perfect failure detector
//! (Cachin, Guerraoui and Rodrigues, Algorithm 5.3).

use std::collections::{BTreeMap, BTreeSet};

use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::detectors::{Accurate, Detector, DetectorEvent, PerfectDetector};
use stormglass::multicast::{BestEffort, BestEffortMulticast, Deliver, Multicast, MulticastPort};
use stormglass::prelude::*;

/// Returns a registry with this crate's protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new()
        .with::<Protocol0>()
        .and(stormglass::builtin_registry())
}

/// The values that a node knows at the start of a round.
#[payload]
pub struct Proposal {
    round: u32,
    values: BTreeSet<Text>,
}

/// The consensus layer of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Flooding {
    last_round: u32,
    /// The current round, or 0 before the node knows a value.
    round: u32,
    values: BTreeSet<Text>,
    /// The values that each node has sent in each round.
    received: BTreeMap<(u32, NodeId), BTreeSet<Text>>,
    crashed: BTreeSet<NodeId>,
}

impl Protocol for Flooding {
    type Offers = Consensus<Text, Uniform>;
    type Needs = EitherPort<MulticastPort<Proposal, BestEffort>, Detector<Accurate>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(Propose(value)) => self.join(BTreeSet::from([value]), fx),
            Event::Indication(Either::Left(Deliver { origin, payload })) => {
                self.join(payload.values.clone(), fx);
                self.received
                    .insert((payload.round, origin), payload.values);
            }
            Event::Indication(Either::Right(DetectorEvent::Suspect(node))) => {
                self.crashed.insert(node);
            }
            _ => (),
        }
        self.finish_rounds(fx);
    }
}

impl Flooding {
    /// Starts the first round with `values`, unless it has already started.
    fn join(&mut self, values: BTreeSet<Text>, fx: &mut impl Effects<Self>) {
        if self.round == 0 {
            self.values = values;
            self.next_round(fx);
        }
    }

    /// Multicasts the known values, or decides the smallest one after the last round.
    fn next_round(&mut self, fx: &mut impl Effects<Self>) {
        self.round += 1;
        let round = self.round;
        let values = self.values.clone();
        if round <= self.last_round {
            fx.request(Either::Left(Multicast(Proposal { round, values })));
        } else if let Some(value) = values.into_iter().next() {
            fx.indicate(Decide(value));
        }
    }

    /// Finishes each round in which every node has either sent its values or crashed.
    fn finish_rounds(&mut self, fx: &mut impl Effects<Self>) {
        while (1..=self.last_round).contains(&self.round) {
            let mut values = BTreeSet::new();
            for node in (0..fx.nodes()).map(NodeId) {
                match self.received.get(&(self.round, node)) {
                    Some(received) => values.extend(received.iter().cloned()),
                    None if self.crashed.contains(&node) => (),
                    None => return,
                }
            }
            self.values.extend(values);
            self.next_round(fx);
        }
    }
}

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
#[marks(stormglass::detectors::PROCESS_DETECTED)]
pub struct Protocol0 {
    /// Number of rounds. With as many rounds as nodes, the protocol tolerates any number of
    /// crashes.
    #[setting(default = 3, range = 1..=100)]
    rounds: u32,
    /// Period of the failure detector. It must exceed a round trip.
    #[setting(default = "100ms", positive)]
    detect_every: SimDuration,
}

impl ProtocolSpec for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo {
        is_synchronous: true,
        ..ProtocolInfo::new("Protocol0", "Flooding uniform consensus")
    };
    type Port = Consensus<Text, Uniform>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let consensus = Flooding {
            last_round: self.rounds,
            ..Flooding::default()
        };
        let detector = PerfectDetector::new(self.detect_every);
        consensus.over(BestEffortMulticast::new().beside(detector))
    }
}
