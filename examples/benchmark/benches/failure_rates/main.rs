//! Prints how often a default search finds each known bug.

#![expect(clippy::disallowed_types, reason = "the benchmark measures real time")]

mod cases;
#[path = "../common/mod.rs"]
mod common;
mod measure;

use std::time::Duration;

use clap::Parser;
use measure::Rate;

#[derive(Parser)]
struct Arguments {
    /// The bugs to search for [default: all]
    names: Vec<String>,
    /// The set of runs, as with `check --seed`
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The time for each bug
    #[arg(long, default_value_t = 8)]
    seconds: u64,
    /// Cargo passes this option to every benchmark.
    #[arg(long = "bench", hide = true)]
    _is_benchmark: bool,
}

fn main() {
    let arguments = Arguments::parse();
    let registry = benchmark::registry().and(stormglass::builtin_registry());
    let time = Duration::from_secs(arguments.seconds);
    println!("| Bug | {} |", Rate::COLUMNS);
    println!("| --- | --: | --: | --: | --: | --: |");
    for case in cases::all() {
        if arguments.names.is_empty() || arguments.names.contains(&case.name) {
            let rate = case.with_plan(&registry, arguments.seed, |plan| Rate::measure(plan, time));
            println!("| `{}` | {rate} |", case.name);
        }
    }
}
