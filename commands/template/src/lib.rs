//! Eager reliable multicast: a node that receives a message for the first time relays it to all other nodes.

use std::collections::BTreeSet;

use stormglass::multicast::{Deliver, Multicast, MulticastPort, Reliable};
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
    relays: bool,
    delivered: BTreeSet<Message>,
}

/// The message that nodes send to each other.
#[payload]
pub struct Message {
    origin: NodeId,
    text: Text,
}

impl Protocol for Process {
    type Offers = MulticastPort<Text, Reliable>;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let message = match event {
            Event::Boot(_) => return,
            Event::Request(Multicast(text)) => Message {
                origin: fx.me(),
                text,
            },
            Event::Indication(Arrival { msg, .. }) => msg,
            Event::Timer(never) => match never {},
        };
        if !self.delivered.insert(message.clone()) {
            return;
        }
        if self.relays || message.origin == fx.me() {
            fx.send(Group::Others, message.clone());
        }
        fx.indicate(Deliver {
            origin: message.origin,
            payload: message.text,
        });
    }
}

/// The protocol's settings in a scenario, as in `Protocol0(relay: false)`.
#[derive(Clone, Debug, Settings)]
pub struct Protocol0 {
    /// Relay messages from other nodes.
    #[setting(default = true)]
    relay: bool,
}

impl ProtocolSpec for Protocol0 {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Protocol0",
        description: "Reliable multicast by relaying each new message",
        messages: MessageComplexity::Approximate("n*(n-1)"),
        source: "",
        layers: &["Process"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Reliable>;
    type Message = Message;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process {
            relays: self.relay,
            delivered: BTreeSet::new(),
        }
    }
}
