//! An invariant that declares its inputs is violated at the same event as one that does not.

use engine::sim::{Fault, FaultDuration, FaultEffect, Setup, Sim, Trigger};
use engine::trace::FaultNumber;
use kernel::invariant::{Invariant, NodeView};
use kernel::prelude::*;
use kernel::random::{Delay, DrawKey, Purpose};
use stormglass::prelude::payload;

/// Passes a countdown on, and sometimes changes its value or its disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Wanderer(u32);

#[payload]
#[derive(Default)]
struct Stored(u32);

impl Disk for Stored {
    type Write = Stored;

    fn apply(&mut self, write: Stored) {
        *self = write;
    }
}

impl Port for Wanderer {
    type Request = u32;
    type Indication = Never;
}

impl Protocol for Wanderer {
    type Offers = Wanderer;
    type Needs = Net<u32>;
    type Timer = Never;
    type Disk = Stored;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let (Event::Request(hops @ 1..) | Event::Indication(Arrival { msg: hops @ 1.., .. })) =
            event
        else {
            return;
        };
        match fx.pick("change", 8) {
            0 => self.0 = fx.pick("value", 20),
            1 => {
                let value = fx.pick("value", 20);
                fx.persist(Stored(value));
            }
            _ => (),
        }
        let next = NodeId(fx.pick("next", 4));
        fx.send(next, hops - 1);
    }

    fn invariants() -> Vec<Invariant> {
        let pair = |a: &Self, b: &Self| require(a.0 + b.0 != 21);
        let sum = |nodes: &[NodeView<'_, Self>]| {
            let values = nodes.iter().map(|it| it.disk().0 + it.state().map_or(5, |it| it.0));
            require(values.sum::<u32>() % 19 != 7)
        };
        vec![
            Invariant::pairwise("pair", "", pair),
            Invariant::pairwise("declared_pair", "", pair).reading(|it: &Self, _| [it.0.into()]),
            Invariant::global("sum", "", sum),
            Invariant::global("declared_sum", "", sum)
                .reading(|it: &Self, disk| [it.0.into(), disk.0.into()]),
            Invariant::pairwise("understated", "", pair).reading(|_: &Self, _| []),
        ]
    }
}

fn require(condition: bool) -> Result<(), String> {
    if condition { Ok(()) } else { Err("forbidden".to_owned()) }
}

fn setup(seed: u64) -> Setup {
    let ms = SimDuration::from_millis;
    let mut setup = Setup::new(4, seed);
    let latency = Delay::Uniform { min: ms(1), max: ms(6) };
    setup.network.default_channel.latency = latency.sampler().expect("the delay should be valid");
    for index in 0..2 {
        let draws = DrawKey::new(seed, Purpose::Fault).at(index.into(), 0);
        let trigger = Trigger::At(ms(draws.below(0, 60)));
        let mut crash = Fault::crash(FaultNumber(index), NodeId(index), trigger);
        crash.schedule.duration = FaultDuration::For(ms(1 + draws.below(1, 9)));
        crash.effect = FaultEffect::Crash { disk_lost: index == 0, loses: Default::default() };
        setup.faults.push(crash);
    }
    setup.fault_count = 2;
    setup
}

fn simulation(invariants: &[&str]) -> Sim<'static, Wanderer> {
    let mut sim = Sim::new(setup(0), |_| Wanderer(0));
    assert!(invariants.iter().all(|name| sim.watch_invariant(name)));
    (0..4).for_each(|node| sim.request(SimDuration::ZERO, NodeId(node), 30));
    sim
}

#[test]
fn a_declaration_changes_no_verdict() {
    let mut sim = simulation(&["pair", "declared_pair", "sum", "declared_sum"]);
    let mut violations = 0;
    for seed in 0..1_000 {
        sim.reset(setup(seed));
        for pair in sim.run().verdicts.chunks(2) {
            assert_eq!(pair[0].result, pair[1].result, "seed {seed}");
            assert_eq!(pair[0].violated_at, pair[1].violated_at, "seed {seed}");
            violations += u32::from(pair[0].violated_at.is_some());
        }
    }
    assert!((200..1_800).contains(&violations), "{violations} violations");
}

#[test]
#[cfg(debug_assertions)]
#[should_panic = "`understated` reads more than it declares"]
fn a_debug_build_detects_an_incomplete_declaration() {
    let mut sim = simulation(&["understated"]);
    for seed in 0..100 {
        sim.reset(setup(seed));
        sim.run();
    }
}
