use stormglass::prelude::*;
use stormglass::multicast::{BestEffort, Multicast, Deliver, MulticastPort};

struct Message(Text);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process;

impl Protocol for Process {
    type Offers = MulticastPort<Text, BestEffort>;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

fn main() {
    let _ = |Multicast(text): Multicast<Text>| Deliver { origin: NodeId(0), payload: text };
}
