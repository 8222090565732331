//! Flooding uniform consensus, which uses a perfect failure detector (Cachin, Guerraoui and
//! Rodrigues, Algorithm 5.3).

use std::collections::{BTreeMap, BTreeSet};

use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::detectors::{Accurate, Detector, DetectorEvent, PerfectDetector};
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

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
#[marks(stormglass::detectors::PROCESS_DETECTED)]
pub struct Options {
    /// Number of rounds. With as many rounds as nodes, the protocol tolerates any number of
    /// crashes.
    #[setting(default = 3, range = 1..=100)]
    rounds: u32,
    /// Period of the failure detector. It must exceed a round trip.
    #[setting(default = "100ms", positive)]
    detect_every: SimDuration,
}

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Protocol0 {
    /// The current round, or 0 before the node knows a value.
    round: u32,
    values: BTreeSet<Text>,
    /// The values that each node has sent in each round.
    received: BTreeMap<(u32, NodeId), BTreeSet<Text>>,
    crashed: BTreeSet<NodeId>,
}

#[defaults]
impl Node for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo {
        is_synchronous: true,
        ..ProtocolInfo::new("Protocol0", "Flooding uniform consensus")
    };
    type Message = Proposal;
    type Links = Reliable;
    type Port = Consensus<Text, Uniform>;
    type Settings = Options;
    type Uses = Detector<Accurate>;

    fn layers(options: Options, _node: NodeId) -> impl Below<Self> {
        PerfectDetector::new(options.detect_every)
    }

    fn on_indication(&mut self, event: DetectorEvent, cx: &Context<Self>) {
        if let DetectorEvent::Suspect(node) = event {
            self.crashed.insert(node);
            self.finish_rounds(cx);
        }
    }

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Self::default()
    }

    fn on_request(&mut self, Propose(value): Propose<Text>, cx: &Context<Self>) {
        self.join(BTreeSet::from([value]), cx);
        self.finish_rounds(cx);
    }

    fn on_message(&mut self, from: NodeId, proposal: Proposal, cx: &Context<Self>) {
        self.join(proposal.values.clone(), cx);
        self.received
            .insert((proposal.round, from), proposal.values);
        self.finish_rounds(cx);
    }
}

impl Protocol0 {
    /// Starts the first round with `values`, unless it has already started.
    fn join(&mut self, values: BTreeSet<Text>, cx: &Context<Self>) {
        if self.round == 0 {
            self.values = values;
            self.next_round(cx);
        }
    }

    /// Multicasts the known values, or decides the smallest one after the last round.
    fn next_round(&mut self, cx: &Context<Self>) {
        self.round += 1;
        let round = self.round;
        let values = self.values.clone();
        if round <= cx.settings().rounds {
            cx.send(Group::All, Proposal { round, values });
        } else if let Some(value) = values.into_iter().next() {
            cx.indicate(Decide(value));
        }
    }

    /// Finishes each round in which every node has either sent its values or crashed.
    fn finish_rounds(&mut self, cx: &Context<Self>) {
        while (1..=cx.settings().rounds).contains(&self.round) {
            let mut values = BTreeSet::new();
            for node in (0..cx.nodes()).map(NodeId) {
                match self.received.get(&(self.round, node)) {
                    Some(received) => values.extend(received.iter().cloned()),
                    None if self.crashed.contains(&node) => (),
                    None => return,
                }
            }
            self.values.extend(values);
            self.next_round(cx);
        }
    }
}
