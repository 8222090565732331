//! Parameter sweeps: runs every point of a parameter grid with several seeds, on one core or across
//! many machines.
//!
//! ```text
//! file ──plan──▶ Plan: runs in order, each with its id ──execute──▶ rows ──ShardFile──▶ part-<i>-of-<n>.jsonl
//!                                                                                      │ merge
//!                           runs.jsonl, runs.csv, sweep.json ◀──write_results── all rows, in the order of the plan
//! ```
//!
//! **Invariant:** the merged output is byte-identical for any number of shards, any execution
//! order, and any sequence of kills and retries. This holds because every stage is a pure function
//! of its inputs. A run ID is a hash of everything the run depends on. A run's seed is derived from
//! the base seed, the point and the replicate number. Shard files are append-only, and all later
//! output is computed from their rows.
//!
//! Results also depend on the build of the executable. Run IDs do not include the build, so that
//! directory names survive a rebuild. Instead, each row in a shard file records the build that
//! produced it, and a resumed sweep reuses only rows from the current build.

mod assertions;
mod columns;
mod examples;
mod execute;
mod migrate;
mod omissions;
mod output;
mod packed_strings;
mod pilot;
mod plan;
mod points;
mod row;
mod series;
mod shard_file;
mod theory;
mod unmet;

pub use assertions::{SweepAssertionResult, SweepVerdict, evaluate_assertions};
pub use columns::Column;
pub use examples::{copy_examples, example_path, save_examples};
pub use execute::execute;
pub use omissions::Omissions;
pub use output::{SweepResults, format_results, migrate_results, point_summaries, write_results};
pub use pilot::is_noisy;
pub use plan::{Axis, NOISY_SEEDS, Plan, PlannedRun, SweepDescription, directory, plan};
pub use points::{SweepPoint, group_by_point};
pub use row::RunRow;
pub use series::{GrowthSummary, Series, group_by_series, growth};
pub use shard_file::{
    BuildSelection, CompletedRuns, MergedSweep, ShardContents, ShardError, ShardFile, merge, read,
};
pub use theory::Theory;
pub use unmet::{UnmetAssertion, VerdictCounts};
