use stormglass::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Tickets;

impl Port for Tickets {
    type Request = Never;
    type Indication = Text;
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process;

impl Protocol for Process {
    type Offers = Tickets;
    type Needs = Link<Text, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

#[derive(Clone, Debug, Settings)]
struct Dispenser;

impl ProtocolSpec for Dispenser {
    const INFO: ProtocolInfo = ProtocolInfo { name: "Dispenser", description: "", messages: MessageComplexity::Approximate(""), source: "", layers: &[], ..ProtocolInfo::DEFAULT };
    type Port = Tickets;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Process
    }
}

fn main() {
    let _ = Registry::new().with::<Dispenser>();
}
