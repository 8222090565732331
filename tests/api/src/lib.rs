use std::collections::BTreeSet;

use stormglass::multicast::{Deliver, Multicast, MulticastPort};
use stormglass::prelude::*;

/// The message that nodes send to each other.
#[payload]
pub struct Message {
    origin: NodeId,
    text: Text,
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Relay {
    delivered: BTreeSet<Message>,
}

#[defaults]
impl Node for Relay {
    const INFO: ProtocolInfo = ProtocolInfo {
        messages: MessageComplexity::Approximate("n*(n-1)"),
        ..ProtocolInfo::new("Relay", "reliable multicast by relaying each new message")
    };
    type Message = Message;
    type Links = Reliable;
    type Port = MulticastPort<Text, Reliable>;

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Relay { delivered: BTreeSet::new() }
    }

    fn on_request(&mut self, Multicast(text): Multicast<Text>, cx: &Context<Self>) {
        self.on_message(cx.me(), Message { origin: cx.me(), text }, cx);
    }

    fn on_message(&mut self, _from: NodeId, message: Message, cx: &Context<Self>) {
        if self.delivered.insert(message.clone()) {
            cx.send(Group::Others, message.clone());
            cx.indicate(Deliver { origin: message.origin, payload: message.text });
        }
    }
}

#[cfg(doctest)]
mod examples {
    include!(concat!(env!("OUT_DIR"), "/examples.rs"));
}
