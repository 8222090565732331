//! The command-line arguments of a search.

use std::path::PathBuf;

use clap::Args;
use format::{ChaosSettings, Scenario, check_range_notation, parse_range};
use kernel::time::SimDuration;
use search::{FaultFamily, SearchSeeds};

use crate::args::{OverrideArgs, parse_duration, parse_integer, parse_positive};
use crate::output::ci::CiArgs;

/// Arguments of `stormglass check`.
#[derive(Clone, Debug, Default, Args)]
pub struct CheckArgs {
    /// Scenario files or directories
    #[arg(required_unless_present = "shrink", value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overriding: OverrideArgs,
    /// Instead of searching, shrink the failure of a saved run [default: latest]
    #[arg(long, value_name = "RUN", num_args = 0..=1, default_missing_value = "latest")]
    #[arg(conflicts_with_all = ["files", "OverrideArgs", "seeds", "long", "max_inconclusive", "first", "only", "chaos"])]
    #[arg(conflicts_with_all = ["faulty", "vary_settings", "check_determinism", "shard", "jobs", "json", "CiArgs"])]
    pub shrink: Option<String>,
    /// Number of runs per scenario, or a range of seeds such as `1001..=5000`
    #[arg(long, value_name = "N", default_value = "1000", value_parser = parse_seeds)]
    pub seeds: SearchSeeds,
    /// Time budget for the whole command, instead of a number of runs: `--for 60s`
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration, conflicts_with = "seeds")]
    pub long: Option<SimDuration>,
    /// Exit with code 3 if more than this percentage of the runs are inconclusive
    #[arg(long, value_name = "PERCENT", default_value_t = CheckArgs::MAX_INCONCLUSIVE, value_parser = clap::value_parser!(u64).range(0..=100))]
    pub max_inconclusive: u64,
    /// Stop each search at the first failure
    #[arg(long = "fail-fast")]
    pub first: bool,
    /// Repeat the search with N sets of seeds, and report the median number of runs to the first
    /// failure. Requires `--fail-fast`.
    #[arg(long, value_name = "N", requires = "first", value_parser = parse_positive)]
    pub searches: Option<usize>,
    /// Repeat only the Nth run of the search, check every assertion, and print the full report
    #[arg(long = "run", value_name = "N", value_parser = parse_integer::<u64>, conflicts_with_all = ["seeds", "long", "first", "shard", "junit"])]
    pub only: Option<u64>,
    /// Inject random faults within the protocol's fault model. Overrides `Chaos(..)` in the
    /// scenario. [possible values: all, crashes, restarts, partitions, pauses, delays,
    /// targeted-delays, losses, clocks, disks, byzantine]
    #[arg(long, value_name = "FAMILIES", num_args = 0..=1, default_missing_value = "all", value_parser = parse_fault_families)]
    pub chaos: Option<FaultFamilies>,
    /// Exceed the protocol's fault model: make up to N nodes Byzantine or omit messages, wipe their
    /// disks or partition them permanently
    #[arg(long, value_name = "N", value_parser = parse_integer::<u32>)]
    pub faulty: Option<u32>,
    /// Randomize the protocol settings that the scenario leaves unset, and add random operations to
    /// the workload. Implies `--chaos`.
    #[arg(long)]
    pub vary_settings: bool,
    /// Execute every run twice and compare the results, instead of only the first run
    #[arg(long)]
    pub check_determinism: bool,
    /// Run one shard of the search: `3/8`, or `auto` to detect it from Slurm, HyperQueue,
    /// Kubernetes, PBS, Grid Engine or MPI
    #[arg(long, value_name = "I/N|auto")]
    pub shard: Option<String>,
    /// Total number of shards, if the scheduler does not provide it
    #[arg(long, value_name = "N", requires = "shard", value_parser = parse_integer::<u32>)]
    pub shards: Option<u32>,
    /// Number of parallel jobs [default: number of CPUs]
    #[arg(short, long, value_name = "N", value_parser = parse_positive)]
    pub jobs: Option<usize>,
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
    /// Whether to inject faults of all families unless the scenario or `--chaos` selects some
    #[arg(skip)]
    pub implies_chaos: bool,
    /// Whether the search is meant to fail, so that it neither runs nor adds to the saved failures
    #[arg(skip)]
    pub expects_failure: bool,
}

impl CheckArgs {
    /// The default of `--max-inconclusive`.
    pub const MAX_INCONCLUSIVE: u64 = 25;

    /// Returns the fault injection settings, if any. The command line overrides the file.
    pub(super) fn chaos_settings(&self, scenario: &Scenario) -> Option<ChaosSettings> {
        let file_settings = scenario.chaos();
        let families = match (&self.chaos, file_settings) {
            (Some(FaultFamilies(families)), _) | (None, Some(ChaosSettings { families, .. })) => {
                families.clone()
            }
            (None, None) if self.faulty.is_some() || self.vary_settings || self.implies_chaos => {
                FaultFamily::ALL.map(|(_, family)| family).to_vec()
            }
            (None, None) => return None,
        };
        let max_faulty = self.faulty.or(file_settings.and_then(|chaos| chaos.max_faulty));
        let is_explicit = match &self.chaos {
            Some(_) => families.len() < FaultFamily::ALL.len(),
            None => file_settings.is_some_and(|chaos| chaos.is_explicit),
        };
        Some(ChaosSettings { families, max_faulty, is_explicit })
    }
}

/// The fault families that `--chaos` selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultFamilies(pub Vec<FaultFamily>);

fn parse_fault_families(text: &str) -> Result<FaultFamilies, String> {
    if text == "all" {
        return Ok(FaultFamilies(FaultFamily::ALL.map(|(_, family)| family).to_vec()));
    }
    let parse_family = |name: &str| {
        let found =
            FaultFamily::ALL.iter().find(|(known, _)| known.eq_ignore_ascii_case(name.trim()));
        let names = FaultFamily::ALL.map(|(name, _)| name).join(", ");
        found.map(|(_, family)| *family).ok_or_else(|| {
            let is_file = name.ends_with(".ron");
            let hint = if is_file { "; put the file before `--chaos`" } else { "" };
            format!("unknown fault family `{name}`: expected all, or some of {names}{hint}")
        })
    };
    let all: Result<Vec<FaultFamily>, String> = text.split(',').map(parse_family).collect();
    all.map(FaultFamilies)
}

fn parse_seeds(text: &str) -> Result<SearchSeeds, String> {
    check_range_notation(text)?;
    let (first, last) = match parse_range(text) {
        Some(bounds) => bounds,
        None => (1, parse_integer(text)?),
    };
    match first > 0 && first <= last {
        true => Ok(SearchSeeds::unsharded(first, last)),
        false => Err("expected a count such as 1000, or a range such as 1001..=5000".to_owned()),
    }
}
