//! A reliable link over a fair-loss link: the sender retransmits each message until it is
//! acknowledged.

use std::collections::{BTreeMap, BTreeSet};

use stormglass::links::PointToPoint;
use stormglass::prelude::*;

/// Returns a registry with this crate's protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new()
        .with::<Protocol0>()
        .and(stormglass::builtin_registry())
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    timeout: SimDuration,
    next_sequence: u64,
    unacknowledged: BTreeMap<u64, (NodeId, Text)>,
    delivered: BTreeSet<(NodeId, u64)>,
}

/// The messages that nodes send to each other.
#[payload]
pub enum Message {
    Data(u64, Text),
    Ack(u64),
}

/// The retransmission timer of the message with this sequence number.
#[payload(Copy)]
struct Retransmit(u64);

impl Process {
    fn transmit(&self, sequence: u64, fx: &mut impl Effects<Self>) {
        if let Some((to, text)) = self.unacknowledged.get(&sequence) {
            fx.send(*to, Message::Data(sequence, text.clone()));
            fx.arm(Retransmit(sequence), self.timeout);
        }
    }
}

impl Protocol for Process {
    type Offers = PointToPoint<Reliable>;
    type Needs = Link<Message, FairLoss>;
    type Timer = Retransmit;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Transmit { to, msg }) => {
                // A workload sends either to one node or to all.
                let receivers = match to {
                    Group::One(node) => node.0..node.0 + 1,
                    _ => 0..fx.nodes(),
                };
                for to in receivers.map(NodeId) {
                    self.unacknowledged
                        .insert(self.next_sequence, (to, msg.clone()));
                    self.transmit(self.next_sequence, fx);
                    self.next_sequence += 1;
                }
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Data(sequence, msg) => {
                    fx.send(from, Message::Ack(sequence));
                    if self.delivered.insert((from, sequence)) {
                        fx.indicate(Arrival { from, msg });
                    }
                }
                Message::Ack(sequence) => {
                    self.unacknowledged.remove(&sequence);
                }
            },
            Event::Timer(Retransmit(sequence)) => self.transmit(sequence, fx),
        }
    }
}

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Protocol0 {
    /// Retransmission timeout.
    #[setting(default = "20ms", positive)]
    timeout: SimDuration,
}

impl ProtocolSpec for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "Reliable link with retransmission");
    type Port = PointToPoint<Reliable>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            timeout: self.timeout,
            next_sequence: 0,
            unacknowledged: BTreeMap::new(),
            delivered: BTreeSet::new(),
        }
    }
}
