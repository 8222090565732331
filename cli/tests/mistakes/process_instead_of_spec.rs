use stormglass::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Process;

impl Protocol for Process {
    type Offers = Silent;
    type Needs = Link<Text, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

fn main() {
    let _ = Registry::new().with::<Process>();
}
