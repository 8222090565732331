use std::collections::BTreeSet;

use stormglass::multicast::{Deliver, Multicast, MulticastPort, Reliable};
use stormglass::prelude::*;

/// The message that nodes send to each other.
#[payload]
pub struct Message {
    origin: NodeId,
    text: Text,
}

/// The state of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Process {
    delivered: BTreeSet<Message>,
}

impl Protocol for Process {
    type Offers = MulticastPort<Text, Reliable>;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let message = match event {
            Event::Boot(_) => return,
            Event::Request(Multicast(text)) => Message { origin: fx.me(), text },
            Event::Indication(Arrival { msg, .. }) => msg,
        };
        if self.delivered.insert(message.clone()) {
            fx.send(Group::Others, message.clone());
            fx.indicate(Deliver { origin: message.origin, payload: message.text });
        }
    }
}

/// The protocol in scenarios. Its fields would be its settings.
#[derive(Clone, Debug, Settings)]
pub struct Relay {}

impl ProtocolSpec for Relay {
    const INFO: ProtocolInfo = ProtocolInfo {
        messages: MessageComplexity::Approximate("n*(n-1)"),
        ..ProtocolInfo::new("Relay", "reliable multicast by relaying each new message")
    };
    type Port = MulticastPort<Text, Reliable>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process::default()
    }
}

#[cfg(doctest)]
mod examples {
    include!(concat!(env!("OUT_DIR"), "/examples.rs"));
}
