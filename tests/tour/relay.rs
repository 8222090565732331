use std::collections::BTreeSet;

use stormglass::multicast::{Deliver, Multicast, MulticastPort};
use stormglass::prelude::*;

/// The origin of a multicast, and its text.
#[payload]
pub struct Message(pub NodeId, pub Text);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Relay(BTreeSet<Message>);

#[defaults]
impl Node for Relay {
    const INFO: ProtocolInfo = ProtocolInfo::new("Relay", "reliable multicast");
    type Message = Message;
    type Links = Reliable;
    type Port = MulticastPort<Text, Reliable>;

    fn start(_disk: (), _cx: &Context<Self>) -> Self {
        Relay(BTreeSet::new())
    }

    fn on_request(&mut self, Multicast(text): Multicast<Text>, cx: &Context<Self>) {
        self.on_message(cx.me(), Message(cx.me(), text), cx);
    }

    fn on_message(&mut self, _from: NodeId, message: Message, cx: &Context<Self>) {
        if self.0.insert(message.clone()) {
            cx.send(Group::Others, message.clone());
            let Message(origin, payload) = message;
            cx.indicate(Deliver { origin, payload });
        }
    }
}
