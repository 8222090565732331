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

/// The messages that nodes send to each other.
#[payload]
pub enum Message {
    Data(u64, Text),
    Ack(u64),
}

/// The retransmission timer of the message with this sequence number.
#[payload(Copy)]
pub struct Retransmit(u64);

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// Retransmission timeout.
    #[setting(default = "20ms", positive)]
    timeout: SimDuration,
}

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Protocol0 {
    next_sequence: u64,
    unacknowledged: BTreeMap<u64, (NodeId, Text)>,
    delivered: BTreeSet<(NodeId, u64)>,
}

#[defaults]
impl Node for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo::new("Protocol0", "Reliable link with retransmission");
    type Message = Message;
    type Links = FairLoss;
    type Port = PointToPoint<Reliable>;
    type Timer = Retransmit;
    type Settings = Options;

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Self::default()
    }

    fn on_request(&mut self, Transmit { to, msg }: Transmit<Text>, cx: &Context<Self>) {
        // A workload sends either to one node or to all.
        let receivers = match to {
            Group::One(node) => node.0..node.0 + 1,
            _ => 0..cx.nodes(),
        };
        for to in receivers.map(NodeId) {
            let sequence = self.next_sequence;
            self.next_sequence += 1;
            self.unacknowledged.insert(sequence, (to, msg.clone()));
            self.on_timer(Retransmit(sequence), cx);
        }
    }

    fn on_timer(&mut self, Retransmit(sequence): Retransmit, cx: &Context<Self>) {
        if let Some((to, text)) = self.unacknowledged.get(&sequence) {
            cx.send(to, Message::Data(sequence, text.clone()));
            cx.arm(Retransmit(sequence), cx.settings().timeout);
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Data(sequence, msg) => {
                cx.send(from, Message::Ack(sequence));
                if self.delivered.insert((from, sequence)) {
                    cx.indicate(Arrival { from, msg });
                }
            }
            Message::Ack(sequence) => {
                self.unacknowledged.remove(&sequence);
            }
        }
    }
}
