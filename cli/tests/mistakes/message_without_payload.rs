use stormglass::prelude::*;
use stormglass::spec::multicast::{BestEffort, Broadcast, Deliver, Multicast};

struct Message(Text);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process;

impl Protocol for Process {
    type Offers = Multicast<Text, BestEffort>;
    type Needs = Link<Message, Perfect>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

fn main() {
    let _ = |Broadcast(text): Broadcast<Text>| Deliver { origin: NodeId(0), payload: text };
}
