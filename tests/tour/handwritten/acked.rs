use std::collections::{BTreeMap, BTreeSet};

use stormglass::multicast::{BestEffort, Deliver, Multicast, MulticastPort};
use stormglass::prelude::*;

/// A message. The sender numbers its multicasts consecutively.
#[payload]
pub enum Message {
    Data(u64, Text),
    Ack(u64),
}

/// The retransmission timer.
#[payload(Copy)]
pub struct Retransmit;

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process {
    settings: Acked,
    next_number: u64,
    /// The payloads that have not been acknowledged, by receiver and number.
    unacked: BTreeMap<(NodeId, u64), Text>,
    /// The delivered messages, by sender and number.
    delivered: BTreeSet<(NodeId, u64)>,
}

impl Protocol for Process {
    type Offers = MulticastPort<Text, BestEffort>;
    type Needs = Link<Message, FairLoss>;
    type Timer = Retransmit;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(text)) => {
                if self.unacked.is_empty() {
                    fx.arm(Retransmit, self.settings.timeout);
                }
                let number = self.next_number;
                self.next_number += 1;
                for node in (0..fx.nodes()).map(NodeId) {
                    self.unacked.insert((node, number), text.clone());
                }
                fx.send(Group::All, Message::Data(number, text));
            }
            Event::Indication(Arrival { from, msg, .. }) => match msg {
                Message::Data(number, payload) => {
                    // Acknowledge every copy, because an earlier acknowledgment may have been lost.
                    fx.send(from, Message::Ack(number));
                    if self.delivered.insert((from, number)) || !self.settings.deduplicate {
                        let origin = from;
                        fx.indicate(Deliver { origin, payload });
                    }
                }
                Message::Ack(number) => {
                    self.unacked.remove(&(from, number));
                }
            },
            Event::Timer(Retransmit) => {
                for (&(node, number), text) in &self.unacked {
                    fx.mark("retransmitted");
                    fx.send(node, Message::Data(number, text.clone()));
                }
                if !self.unacked.is_empty() {
                    fx.arm(Retransmit, self.settings.timeout);
                }
            }
        }
    }
}

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
#[marks(retransmitted = "a node retransmitted a message")]
pub struct Acked {
    /// Retransmission timeout.
    #[setting(default = "20ms", positive)]
    timeout: SimDuration,
    /// Drop copies of delivered messages.
    #[setting(default = true)]
    deduplicate: bool,
}

impl ProtocolSpec for Acked {
    const INFO: ProtocolInfo = ProtocolInfo::new("Acked", "multicast with acknowledgments");
    type Port = MulticastPort<Text, BestEffort>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            settings: self,
            next_number: 0,
            unacked: BTreeMap::new(),
            delivered: BTreeSet::new(),
        }
    }
}

/// Returns a registry with this protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new().with::<Acked>().and(stormglass::builtin_registry())
}
