//! The implementations that the benchmark compares.

use clap::ValueEnum;
use engine::sim::EventQueue;
use serde::Serialize;

use crate::bare::{self, Heap};
use crate::measure::Sample;
#[cfg(feature = "peers")]
use crate::peers;
use crate::stormglass;
use crate::wheel::Wheel;
use crate::workload::Load;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ValueEnum)]
pub enum Subject {
    Stormglass,
    /// Stormglass with property checkers enabled.
    Watched,
    /// A bare loop with a simple timing wheel.
    BareWheel,
    /// A bare loop with the Stormglass event queue.
    BareQueue,
    /// A bare loop with the standard library's binary heap.
    BareHeap,
    #[cfg(feature = "peers")]
    Simcore,
    #[cfg(feature = "peers")]
    Anysystem,
    #[cfg(feature = "peers")]
    Turmoil,
    #[cfg(all(feature = "peers", madsim))]
    Madsim,
}

impl Subject {
    pub const ALL: &[Subject] = &[
        Subject::Stormglass,
        Subject::Watched,
        Subject::BareWheel,
        Subject::BareQueue,
        Subject::BareHeap,
        #[cfg(feature = "peers")]
        Subject::Simcore,
        #[cfg(feature = "peers")]
        Subject::Anysystem,
        #[cfg(feature = "peers")]
        Subject::Turmoil,
        #[cfg(all(feature = "peers", madsim))]
        Subject::Madsim,
    ];

    /// The baseline loops. Ratios are relative to the faster one.
    pub const BARE: [Subject; 2] = [Subject::BareWheel, Subject::BareQueue];

    pub const fn name(self) -> &'static str {
        match self {
            Subject::Stormglass => "stormglass",
            Subject::Watched => "watched",
            Subject::BareWheel => "bare-wheel",
            Subject::BareQueue => "bare-queue",
            Subject::BareHeap => "bare-heap",
            #[cfg(feature = "peers")]
            Subject::Simcore => "simcore",
            #[cfg(feature = "peers")]
            Subject::Anysystem => "anysystem",
            #[cfg(feature = "peers")]
            Subject::Turmoil => "turmoil",
            #[cfg(all(feature = "peers", madsim))]
            Subject::Madsim => "madsim",
        }
    }

    /// Returns whether this subject can run `load` in reasonable time and memory (seconds and a few
    /// gigabytes).
    pub const fn supports(self, load: Load) -> bool {
        // Approximate size: deliveries in millions, pending entries in millions and nodes in
        // thousands.
        #[cfg_attr(not(feature = "peers"), expect(unused_variables))]
        let (deliveries, pending, nodes) = match load {
            Load::PingPong { deliveries } => (deliveries / 1_000_000, 0, 0),
            Load::Hold { in_flight, deliveries, .. } => {
                (deliveries / 1_000_000, in_flight / 1_000_000, 1)
            }
            Load::Eager { nodes } => (nodes as u64 * nodes as u64 / 1_000_000, 1, nodes / 1_000),
            Load::Gossip { nodes } => (3, 1, nodes / 1_000),
            // Only the subjects that name these workloads below implement them.
            Load::Log { .. } | Load::Calls { .. } | Load::Acked { .. } => (u64::MAX, 0, 0),
        };
        let is_acked = matches!(load, Load::Acked { .. });
        match self {
            Subject::BareWheel | Subject::BareQueue => !matches!(load, Load::Calls { .. }),
            Subject::Stormglass => pending < 10,
            // Only the multicast and gossip workloads run with property checkers.
            Subject::Watched => {
                is_acked || matches!(load, Load::Eager { nodes: ..10_000 } | Load::Gossip { .. })
            }
            Subject::BareHeap => deliveries < 20 || matches!(load, Load::Log { .. }),
            #[cfg(feature = "peers")]
            Subject::Simcore => deliveries < 20 || is_acked,
            #[cfg(feature = "peers")]
            Subject::Anysystem => deliveries < 3 && nodes < 100,
            #[cfg(feature = "peers")]
            Subject::Turmoil => matches!(load, Load::Calls { .. }),
            #[cfg(all(feature = "peers", madsim))]
            Subject::Madsim => matches!(load, Load::Calls { .. }),
        }
    }

    pub fn run(self, load: Load) -> Sample {
        match self {
            Subject::Stormglass => stormglass::run(load, false),
            Subject::Watched => stormglass::run(load, true),
            Subject::BareWheel => bare::run::<Wheel>(load),
            Subject::BareQueue => bare::run::<EventQueue>(load),
            Subject::BareHeap => bare::run::<Heap>(load),
            #[cfg(feature = "peers")]
            Subject::Simcore => match load {
                Load::Acked { nodes, runs } => crate::acked::simcore::run(nodes, runs),
                _ => peers::simcore::run(load),
            },
            #[cfg(feature = "peers")]
            Subject::Anysystem => peers::anysystem::run(load),
            #[cfg(feature = "peers")]
            Subject::Turmoil => peers::turmoil::run(load),
            #[cfg(all(feature = "peers", madsim))]
            Subject::Madsim => peers::madsim::run(load),
        }
    }
}
