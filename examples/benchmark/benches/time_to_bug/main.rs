//! Prints the CPU time that a default search and stateright's simulation take to find five bugs in
//! one implementation of Paxos.

#[expect(dead_code, reason = "the other benchmarks print the name of a case")]
#[path = "../common/mod.rs"]
mod common;
mod ours;
mod paxos;
mod peer;

use clap::Parser;
use cpu_time::ProcessTime;
use paxos::Bug;
use peer::Simulation;

#[derive(Parser)]
struct Arguments {
    /// The first seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of seeds
    #[arg(long, default_value_t = 20)]
    seeds: u64,
    /// The length of stateright's runs
    #[arg(long, default_value_t = 40)]
    depth: usize,
    /// The number of steps after which stateright gives up
    #[arg(long, default_value_t = 1_000_000)]
    steps: usize,
    /// Cargo passes this option to every benchmark.
    #[arg(long = "bench", hide = true)]
    _is_benchmark: bool,
}

/// Returns the CPU time of a search in milliseconds, which is infinite if it finds nothing.
fn measure(finds: impl FnOnce() -> bool) -> f64 {
    let start = ProcessTime::now();
    if finds() { start.elapsed().as_secs_f64() * 1e3 } else { f64::INFINITY }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2].midpoint(values[(values.len() - 1) / 2])
}

fn geometric_mean(values: &[f64]) -> f64 {
    values.iter().product::<f64>().powf(1.0 / values.len() as f64)
}

fn main() {
    let Arguments { seed, seeds, depth, steps, .. } = Arguments::parse();
    let mut our_medians = Vec::new();
    let mut peer_medians = Vec::new();
    println!("| Bug | Stormglass (ms) | stateright (ms) |");
    println!("| --- | --: | --: |");
    for bug in Bug::ALL {
        // Crashes slow stateright down, so it gets them only for the bug that needs one.
        let simulation = Simulation { depth, crashes: (bug == Bug::ForgetPromise).into(), steps };
        let mut our_times = Vec::new();
        let mut peer_times = Vec::new();
        for seed in seed..seed + seeds {
            our_times.push(measure(|| ours::finds(Some(bug), seed)));
            peer_times.push(measure(|| simulation.finds(Some(bug), seed)));
        }
        let our_median = median(our_times);
        let peer_median = median(peer_times);
        println!("| `{bug:?}` | {our_median:.1} | {peer_median:.1} |");
        our_medians.push(our_median);
        peer_medians.push(peer_median);
    }
    let ours = geometric_mean(&our_medians);
    let peer = geometric_mean(&peer_medians);
    println!("| Geometric mean | {ours:.1} | {peer:.1} |");
}
