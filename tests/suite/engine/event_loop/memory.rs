//! Tests for the memory limit.

use serde::{Deserialize, Serialize};

use engine::sim::{Setup, Sim, StopReason};
use kernel::prelude::*;

/// A protocol that stores one integer per node at boot and one more per message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct GrowingState(Vec<u64>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Again;

impl std::fmt::Display for Again {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Again")
    }
}

impl Protocol for GrowingState {
    type Offers = Silent;
    type Needs = Net<Again>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => self.0 = vec![0; fx.nodes() as usize],
            Event::Indication(_) => self.0.push(1),
        }
        if fx.me() == NodeId(0) {
            fx.send(NodeId(0), Again);
        }
    }
}

fn run(nodes: u32, memory: u64) -> (StopReason, u64, u64) {
    let mut setup = Setup::new(nodes, 1);
    setup.limits.max_memory = memory;
    setup.limits.max_events = 2_000_000;
    setup.limits.max_time = SimDuration::MAX;
    let outcome = Sim::new(setup, |_| GrowingState::default()).run();
    (outcome.stop_reason, outcome.events, outcome.state_bytes)
}

/// 5,000 nodes with 5,000 integers each need 200 MB. The run must stop long before that much memory
/// is allocated.
#[test]
fn initial_state_counts_toward_memory_limit() {
    let (stop_reason, events, state) = run(5_000, 10_000_000);
    assert_eq!((stop_reason, events), (StopReason::Memory, 1));
    assert!((200_000_000..210_000_000).contains(&state), "{state}");
    let (stop_reason, events, _) = run(5_000, 1_000);
    assert_eq!((stop_reason, events), (StopReason::Memory, 0), "no node should have booted");
}

/// The measurements happen at the same events under every limit. A sweep relies on this when it
/// gives a run a part of the limit.
#[test]
fn a_limit_only_decides_which_measurement_stops_the_run() {
    let mut stops: Vec<u64> = (6..=20).map(|steps| run(1, steps * 25_000).1).collect();
    stops.dedup();
    assert!(stops.len() > 3, "{stops:?}");
    assert!(stops.windows(2).all(|pair| pair[1] == pair[0] + pair[0] / 4), "{stops:?}");
}

#[test]
fn state_growth_counts_toward_memory_limit() {
    let (stop_reason, events, _) = run(1, 1_000_000);
    assert_eq!(stop_reason, StopReason::Memory);
    assert!(events < 1_000_000, "{events}");
    assert_eq!(run(1, 1 << 30).0, StopReason::Events);
}
