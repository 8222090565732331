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

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
#[marks(retransmitted = "a node retransmitted a message")]
pub struct Options {
    /// Retransmission timeout.
    #[setting(default = "20ms", positive)]
    timeout: SimDuration,
    /// Drop copies of delivered messages.
    #[setting(default = true)]
    deduplicate: bool,
}

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Acked {
    next_number: u64,
    /// The payloads that have not been acknowledged, by receiver and number.
    unacked: BTreeMap<(NodeId, u64), Text>,
    /// The delivered messages, by sender and number.
    delivered: BTreeSet<(NodeId, u64)>,
}

#[defaults]
impl Node for Acked {
    const INFO: ProtocolInfo = ProtocolInfo::new("Acked", "multicast with acknowledgments");
    type Message = Message;
    type Links = FairLoss;
    type Port = MulticastPort<Text, BestEffort>;
    type Timer = Retransmit;
    type Settings = Options;

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Acked::default()
    }

    fn on_request(&mut self, Multicast(text): Multicast<Text>, cx: &Context<Self>) {
        if self.unacked.is_empty() {
            cx.arm(Retransmit, cx.settings().timeout);
        }
        let number = self.next_number;
        self.next_number += 1;
        for node in (0..cx.nodes()).map(NodeId) {
            self.unacked.insert((node, number), text.clone());
        }
        cx.send(Group::All, Message::Data(number, text));
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Data(number, payload) => {
                // Acknowledge every copy, because an earlier acknowledgment may have been lost.
                cx.send(from, Message::Ack(number));
                if self.delivered.insert((from, number)) || !cx.settings().deduplicate {
                    cx.indicate(Deliver { origin: from, payload });
                }
            }
            Message::Ack(number) => {
                self.unacked.remove(&(from, number));
            }
        }
    }

    fn on_timer(&mut self, Retransmit: Retransmit, cx: &Context<Self>) {
        for (&(node, number), text) in &self.unacked {
            cx.mark("retransmitted");
            cx.send(node, Message::Data(number, text.clone()));
        }
        if !self.unacked.is_empty() {
            cx.arm(Retransmit, cx.settings().timeout);
        }
    }
}

/// Returns a registry with this protocol and the built-in protocols.
pub fn registry() -> Registry {
    Registry::new().with::<Acked>().and(stormglass::builtin_registry())
}
