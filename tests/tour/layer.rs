use std::collections::BTreeSet;

use stormglass::multicast::{BestEffort, BestEffortMulticast, Deliver, Multicast, MulticastPort};
use stormglass::prelude::*;

/// Makes a best-effort multicast reliable, by relaying each new message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Relaying {
    delivered: BTreeSet<Deliver<Text>>,
}

impl Protocol for Relaying {
    type Offers = MulticastPort<Text, Reliable>;
    type Needs = MulticastPort<Deliver<Text>, BestEffort>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let message = match event {
            Event::Boot(_) => return,
            Event::Request(Multicast(payload)) => Deliver { origin: fx.me(), payload },
            Event::Indication(relayed) => relayed.payload,
        };
        if self.delivered.insert(message.clone()) {
            fx.request(Multicast(message.clone()));
            fx.indicate(message);
        }
    }
}

/// The stack in scenarios. Its fields would be its settings.
#[derive(Clone, Debug, Settings)]
pub struct Layered {}

impl ProtocolSpec for Layered {
    const INFO: ProtocolInfo = ProtocolInfo::new("Layered", "reliable multicast in two layers");
    type Port = MulticastPort<Text, Reliable>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Relaying::default().over(BestEffortMulticast::new())
    }
}
