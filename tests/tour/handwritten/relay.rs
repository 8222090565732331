//! The README's multicast without `Node`.

use std::collections::BTreeSet;

use stormglass::multicast::{Deliver, Multicast, MulticastPort};
use stormglass::prelude::*;

use super::super::relay::Message;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Process(BTreeSet<Message>);

impl Protocol for Process {
    type Offers = MulticastPort<Text, Reliable>;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let message = match event {
            Event::Boot(_) => return,
            Event::Request(Multicast(text)) => Message(fx.me(), text),
            Event::Indication(Arrival { msg, .. }) => msg,
        };
        if self.0.insert(message.clone()) {
            fx.send(Group::Others, message.clone());
            let Message(origin, payload) = message;
            fx.indicate(Deliver { origin, payload });
        }
    }
}

#[derive(Clone, Debug, Settings)]
pub struct Relay {}

impl ProtocolSpec for Relay {
    const INFO: ProtocolInfo = ProtocolInfo::new("Relay", "reliable multicast");
    type Port = MulticastPort<Text, Reliable>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process::default()
    }
}
