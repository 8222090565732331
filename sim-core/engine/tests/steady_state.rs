//! Checks that the simulator does not allocate in steady state, when the number of messages in
//! flight is constant.

use std::alloc::System;
use std::fmt;

use engine::sim::{Setup, Sim};
use kernel::prelude::*;
use kernel::random::Delay;
use serde::{Deserialize, Serialize};
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const NODES: u32 = 1_000;

/// A protocol that sends one message at boot and forwards each received message to a random node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Forwarder;

/// The number of times that a message has been forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Hops(u32);

impl fmt::Display for Hops {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Hops{{{}}}", self.0)
    }
}

impl Protocol for Forwarder {
    type Offers = Silent;
    type Needs = Net<Hops>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let hops = match event {
            Event::Boot(_) => 0,
            Event::Indication(Arrival { msg, .. }) => msg.0 + 1,
        };
        let to = fx.pick("next", NODES);
        fx.send(NodeId(to), Hops(hops));
    }
}

/// Returns the number of allocations in a run of `events` events. Takes the minimum of several
/// runs, because the test runner also allocates occasionally.
fn min_allocations(events: u64) -> usize {
    (0..5).map(|_| count_allocations(events)).min().unwrap_or_default()
}

/// Counts the allocations of the whole OS process during one run.
fn count_allocations(events: u64) -> usize {
    let mut setup = Setup::new(NODES, 1);
    let delay =
        Delay::Exponential { mean: SimDuration::from_millis(5), min: SimDuration::ZERO, max: None };
    setup.network.default_channel.latency =
        delay.sampler().expect("the delay distribution should be valid");
    setup.limits.max_events = events;
    let mut sim = Sim::new(setup, |_| Forwarder);
    let region = Region::new(ALLOCATOR);
    assert_eq!(sim.run().events, events);
    let change = region.change();
    change.allocations + change.reallocations
}

#[test]
fn allocations_do_not_grow_with_run_length() {
    assert_eq!(min_allocations(2_000_000), min_allocations(200_000));
}
