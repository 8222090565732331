use stormglass::prelude::*;

#[payload]
enum Alarm {
    Ring,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process;

impl Protocol for Process {
    type Offers = Silent;
    type Needs = Link<Text, Reliable>;
    type Timer = Alarm;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

fn main() {}
