//! The result files of a sharded search, which `stormglass merge` combines.

use std::fs;
use std::path::Path;

use engine::trace::MODEL_VERSION;
use frontend::console::Console;
use frontend::error::Error;
use frontend::plan::PlannedRun;
use run::Shard;
use run::storage::is_unreadable_format;

use super::args::CheckArgs;
use crate::saved::search::{SCHEMA, SearchResults};

/// Returns a checksum of everything that the shards of one search have in common.
pub(super) fn search_id(planned: &[&PlannedRun], args: &CheckArgs, shard: Shard) -> String {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(format!("{SCHEMA} {MODEL_VERSION}").as_bytes());
    for PlannedRun { scenario, .. } in planned {
        hasher.update(
            format!("{}{:?}", scenario.identity(), args.faults().settings(scenario)).as_bytes(),
        );
    }
    let seed = args.overriding.seed.map(|seed| seed.value);
    let options =
        (seed, &args.seeds, args.long, args.vary_settings, args.max_inconclusive, shard.count);
    hasher.update(format!("{options:?}").as_bytes());
    format!("{:08x}", hasher.finalize())
}

/// Saves the results of a shard for `stormglass merge`.
pub(super) fn save_shard(
    out: Console,
    results: &SearchResults,
    runs_dir: &Path,
    shard: Shard,
) -> Result<(), Error> {
    let dir = results.directory(runs_dir);
    let path = dir.join(format!("check-{}-of-{}.json", shard.index, shard.count));
    let earlier = fs::read(&path).and_then(|bytes| SearchResults::parse(&bytes));
    if let Err(error) = &earlier
        && is_unreadable_format(error)
    {
        return Err(Error::io(format!("{}: {error}", path.display())));
    }
    if earlier.is_ok_and(|earlier| is_more_complete(&earlier, results)) {
        out.note(format_args!("note: kept the complete results in {}", path.display()));
        return Ok(());
    }
    path.write(results.to_json()).map_err(Error::io)?;
    out.note(format_args!("note: saved shard {shard} for `merge` as {}", path.display()));
    Ok(())
}

/// Returns whether a repetition of a shard was interrupted before it found anything new.
fn is_more_complete(earlier: &SearchResults, repetition: &SearchResults) -> bool {
    let failures = |results: &SearchResults| -> usize {
        results.scenarios.iter().map(|scenario| scenario.failures.len()).sum()
    };
    earlier.build == repetition.build
        && earlier.completed_shards.len() > repetition.completed_shards.len()
        && failures(earlier) >= failures(repetition)
}

#[cfg(test)]
mod tests {
    use frontend::exit::Exit;

    use super::*;

    #[test]
    fn only_a_complete_shard_of_the_same_build_is_kept() {
        let shard = |build: &str, completed_shards: &[u32]| SearchResults {
            schema: SCHEMA.to_owned(),
            id: String::new(),
            model_version: MODEL_VERSION,
            build: build.to_owned(),
            seed: None,
            shard: Some(1),
            shards: 2,
            completed_shards: completed_shards.to_vec(),
            verdict: Exit::Success,
            error: None,
            scenarios: Vec::new(),
        };
        assert!(is_more_complete(&shard("a", &[1]), &shard("a", &[])));
        assert!(!is_more_complete(&shard("a", &[1]), &shard("a", &[1])));
        assert!(!is_more_complete(&shard("a", &[]), &shard("a", &[])));
        assert!(!is_more_complete(&shard("a", &[1]), &shard("b", &[])));
    }
}
