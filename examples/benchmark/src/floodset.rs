//! FloodSet (Lynch, Distributed Algorithms, section 6.2): consensus in f + 1 synchronous rounds.

use std::collections::BTreeSet;

use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    settings: FloodSet,
    round: u32,
    known: BTreeSet<Text>,
}

#[payload]
pub struct Known(BTreeSet<Text>);

#[payload(Copy)]
pub struct EndOfRound;

impl Protocol for Process {
    type Offers = Consensus<Text, Uniform>;
    type Needs = Link<Known, Reliable>;
    type Timer = EndOfRound;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => return,
            Event::Indication(Arrival { msg, .. }) => return self.known.extend(msg.0),
            Event::Request(Propose(value)) => drop(self.known.insert(value)),
            Event::Timer(EndOfRound) => (),
        }
        if self.round == self.settings.rounds {
            return fx.indicate(Decide(self.known.first().unwrap().clone()));
        }
        self.round += 1;
        fx.send(Group::Others, Known(self.known.clone()));
        fx.arm(EndOfRound, self.settings.round);
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
pub struct FloodSet {
    /// Number of rounds. Tolerating f crashes takes f + 1.
    #[setting(default = 3)]
    rounds: u32,
    /// Length of a round.
    #[setting(default = "10ms")]
    round: SimDuration,
}

impl ProtocolSpec for FloodSet {
    const INFO: ProtocolInfo = ProtocolInfo::new("FloodSet", "consensus in synchronous rounds");
    type Port = Consensus<Text, Uniform>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process { settings: self, round: 0, known: BTreeSet::new() }
    }
}
