//! Eager multicast over links that acknowledge, retransmit and filter duplicates.
//!
//! The bare loops and simcore run the same [`node`]. A delivery is a message of the protocol with
//! its ack, and the time includes building the nodes.

pub mod bare;
mod node;
#[cfg(feature = "peers")]
pub mod simcore;
pub mod stormglass;

use crate::measure::{RunStats, Sample, measure};

/// Measures `runs` calls of `run`, which takes a seed and counts the frames as deliveries.
fn measure_runs(runs: u64, run: &mut dyn FnMut(u64) -> RunStats) -> Sample {
    let run_all = |()| {
        let mut total = RunStats::default();
        for seed in 1..=runs {
            let stats = run(seed);
            total.deliveries += stats.deliveries / 2;
            total.fingerprint = total.fingerprint.rotate_left(7) ^ stats.fingerprint;
        }
        total
    };
    measure(|| (), run_all)
}
