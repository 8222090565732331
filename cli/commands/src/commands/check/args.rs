//! The command-line arguments of a search.

use std::path::PathBuf;

use clap::Args;
use frontend::overrides::OverrideArgs;
use kernel::time::SimDuration;
use search::{FaultFamily, RandomFaults, SearchPlan, SearchSeeds};

use crate::args::{parse_duration, parse_integer, parse_positive};
use crate::output::ci::CiArgs;

/// Arguments of `stormglass check`.
#[derive(Clone, Debug, Args)]
pub struct CheckArgs {
    /// Scenario files or directories
    #[arg(required_unless_present = "shrink", value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overriding: OverrideArgs,
    /// Search each value of a parameter or a field, and end with a table: `-s
    /// protocol.node=first.py,second.py`
    #[arg(short = 's', long, value_name = "PATH=VALUES")]
    pub vary: Vec<String>,
    /// Instead of searching, shrink the failure of a saved run [default: latest]
    #[arg(long, value_name = "RUN", num_args = 0..=1, default_missing_value = "latest")]
    #[arg(conflicts_with_all = ["files", "OverrideArgs", "vary", "seeds", "long", "max_inconclusive", "keep_going", "only", "chaos"])]
    #[arg(conflicts_with_all = ["faulty", "vary_settings", "check_determinism", "shard", "jobs", "verbose", "json", "CiArgs"])]
    pub shrink: Option<String>,
    /// Number of runs per scenario, or their seeds: `--seeds 1001..=5000`, `--seeds 1,5,9` [default:
    /// as many as take about ten seconds of one core, or longer with Python and programs]
    #[arg(long, value_name = "SEEDS", value_parser = parse_seeds)]
    pub seeds: Option<SearchSeeds>,
    /// Time budget for the whole command, instead of a number of runs: `--for 60s`. Implies
    /// `--keep-going`
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration, conflicts_with = "seeds")]
    pub long: Option<SimDuration>,
    /// Exit with code 3 if more than this percentage of the runs are inconclusive. With random
    /// faults, a run with nothing to check does not count
    #[arg(long, value_name = "PERCENT", default_value_t = SearchPlan::MAX_INCONCLUSIVE, value_parser = clap::value_parser!(u64).range(0..=100))]
    pub max_inconclusive: u64,
    /// Continue after a failure, whether new or saved, and list the distinct failures
    #[arg(long)]
    pub keep_going: bool,
    /// Repeat only the Nth run of the search, check every assertion, and print the full report
    #[arg(long = "run", value_name = "N", value_parser = parse_integer::<u64>, conflicts_with_all = ["seeds", "long", "keep_going", "shard", "junit"])]
    pub only: Option<u64>,
    /// Fault families to inject, or `none` to vary only the seed: crashes, restarts, partitions,
    /// pauses, delays, targeted-delays, losses, clocks, disks, byzantine, workloads [default: the
    /// scenario's `chaos`, or all within the protocol's fault model]
    #[arg(long, value_name = "FAMILIES", value_parser = parse_fault_families)]
    pub chaos: Option<FaultFamilies>,
    /// Exceed the protocol's fault model: make up to N nodes Byzantine or omit messages, wipe their
    /// disks or partition them permanently
    #[arg(long, value_name = "N", value_parser = parse_integer::<u32>)]
    pub faulty: Option<u32>,
    /// Randomize the protocol settings that the scenario leaves unset, and add random operations to
    /// the workload
    #[arg(long)]
    pub vary_settings: bool,
    /// Execute every run twice and compare the results, instead of only the first run
    #[arg(long)]
    pub check_determinism: bool,
    /// Run one shard of the search: `3/8`, or `auto` to detect it from Slurm, HyperQueue,
    /// Kubernetes, PBS, Grid Engine or MPI. Implies `--keep-going`
    #[arg(long, value_name = "I/N|auto")]
    pub shard: Option<String>,
    /// Total number of shards, if the scheduler does not provide it
    #[arg(long, value_name = "N", requires = "shard", value_parser = parse_integer::<u32>)]
    pub shards: Option<u32>,
    /// Number of parallel jobs [default: number of CPUs]
    #[arg(short, long, value_name = "N", value_parser = parse_positive)]
    pub jobs: Option<usize>,
    /// Also print the coverage, and suggest a further search
    #[arg(short, long)]
    pub verbose: bool,
    /// Print one JSON document
    #[arg(long, conflicts_with = "only")]
    pub json: bool,
    /// Reports for CI
    #[command(flatten)]
    pub ci: CiArgs,
    /// Directory for minimized scenarios [default: the directory of the scenario]
    #[arg(short = 'o', long = "output", value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
}

fn parse_seeds(text: &str) -> Result<SearchSeeds, String> {
    format::check_seed_separators(text)?;
    text.parse()
}

impl CheckArgs {
    /// Returns the selection of random faults.
    pub(super) fn faults(&self) -> RandomFaults {
        RandomFaults {
            families: self.chaos.clone().map(|it| it.0),
            max_faulty: self.faulty,
            varies_settings: self.vary_settings,
        }
    }

    /// Returns whether a search continues after a failure. A time limit is meant to be used up, and
    /// the shards of a search must not depend on each other's results.
    pub(super) const fn keeps_going(&self) -> bool {
        self.keep_going || self.long.is_some() || self.shard.is_some()
    }

    /// Returns the arguments that repeat this selection of random faults.
    pub(super) fn fault_arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if let Some(FaultFamilies(families)) = &self.chaos {
            let names = Vec::from_iter(families.iter().map(|it| it.name()));
            let list = if names.is_empty() { "none".to_owned() } else { names.join(",") };
            arguments.extend(["--chaos".to_owned(), list]);
        }
        if let Some(faulty) = self.faulty {
            arguments.extend(["--faulty".to_owned(), faulty.to_string()]);
        }
        if self.vary_settings {
            arguments.push("--vary-settings".to_owned());
        }
        arguments
    }
}

/// The fault families that `--chaos` selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultFamilies(pub Vec<FaultFamily>);

fn parse_fault_families(text: &str) -> Result<FaultFamilies, String> {
    if text == "none" {
        return Ok(FaultFamilies(Vec::new()));
    }
    let parse_family = |name: &str| {
        let found =
            FaultFamily::ALL.iter().find(|(known, _)| known.eq_ignore_ascii_case(name.trim()));
        let names = FaultFamily::ALL.map(|(name, _)| name).join(", ");
        found.map(|(_, family)| *family).ok_or_else(|| {
            format!("unknown fault family `{name}`: expected `none` alone, or some of {names}")
        })
    };
    let all: Result<Vec<FaultFamily>, String> = text.split(',').map(parse_family).collect();
    all.map(FaultFamilies)
}
