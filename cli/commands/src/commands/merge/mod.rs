//! `stormglass merge`: combines the shards of a sweep or of a search.

mod search;

use std::path::{Path, PathBuf};

use clap::Args;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::program_name;
use run::storage::OutputPath;
use sweep::{BuildSelection, RunRow, ShardError};

use crate::errors::{have_same_programs, shard_error};
use crate::output::ci::CiArgs;
use crate::saved::shards::{read_shards, write_and_print_results};

/// Arguments of `stormglass merge`.
#[derive(Clone, Debug, Args)]
pub struct MergeArgs {
    /// The shard files of one sweep or search, or directories that contain them (searched
    /// recursively)
    #[arg(required = true, value_name = "SHARD|DIR")]
    pub shards: Vec<PathBuf>,
    /// Print the ids of the missing runs, for `sweep --only`, or the missing shards of a search
    #[arg(long)]
    pub missing: bool,
    /// Accept shards from different builds of the program
    #[arg(long)]
    pub mixed_builds: bool,
    /// Print one JSON document
    #[arg(long, conflicts_with = "missing")]
    pub json: bool,
    /// Reports for CI
    #[command(flatten)]
    pub ci: CiArgs,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

impl MergeArgs {
    /// Returns whether the user accepts the shards of several builds, each given with its files.
    fn accepts(&self, builds: &[(String, Vec<String>)]) -> bool {
        self.mixed_builds && have_same_programs(builds)
    }
}

/// Merges the shards.
pub fn merge(out: Console, args: &MergeArgs) -> Result<Exit, Error> {
    let (searches, shards): (Vec<_>, Vec<_>) =
        read_shards(&args.shards)?.into_iter().partition(|(_, bytes)| search::is_shard(bytes));
    match (searches.first(), shards.first()) {
        (Some(_), None) => return search::merge(out, args, &searches),
        (Some((search, _)), Some((sweep, _))) => {
            return Err(Error::usage(format!(
                "{search} belongs to a search, and {sweep} to a sweep; pass the directory of only \
                 one"
            )));
        }
        (None, Some(_)) if args.ci.junit.is_some() || args.ci.annotate => {
            return Err(Error::usage(
                "`--junit` and `--annotate` apply only to the shards of `check`",
            ));
        }
        (None, _) => (),
    }
    let merged = match sweep::merge(&shards, BuildSelection::Same) {
        Err(ShardError::BuildMismatch(builds)) if args.accepts(&builds) => {
            sweep::merge(&shards, BuildSelection::Mixed)
        }
        merged => merged,
    };
    let Some(merged) = merged.map_err(shard_error)? else {
        let message =
            "no shard files found (`sweep --shard i/n` and `check --shard i/n` write them)";
        return Err(Error::new(Exit::NothingToRun, message));
    };
    if merged.missing.is_empty() {
        if args.missing {
            return Ok(Exit::Success);
        }
        let dir = OutputPath::named(&args.runs_dir).join(sweep::directory(&merged.description));
        let reproduce = |row: &RunRow| format!("{} sweep FILE --run {}", program_name(), row.id());
        let result =
            write_and_print_results(out, &dir, &args.runs_dir, &merged, 0, args.json, &reproduce);
        let exit = result.unwrap_or_else(|error| out.report(error));
        let shard_paths = shards.iter().filter_map(|(name, _)| Path::new(name).parent());
        let mut shard_paths: Vec<PathBuf> = shard_paths.map(Path::to_owned).collect();
        shard_paths.dedup();
        if let Err(error) = sweep::copy_examples(&dir, &shard_paths, &merged.rows) {
            out.note(format_args!("note: cannot save the example runs: {error}"));
        }
        return Ok(exit);
    }
    if args.missing {
        for id in &merged.missing {
            out.print(format_args!("{id}\n"));
        }
        return Ok(Exit::Inconclusive);
    }
    let message = format!(
        "{} of {} runs are missing (--missing lists them, for `stormglass sweep FILE --only LIST`)",
        merged.missing.len(),
        merged.description.runs
    );
    Err(Error::new(Exit::Inconclusive, message))
}
