//! The result files of a sharded search, which `stormglass merge` combines.

use std::path::Path;

use frontend::console::Console;
use frontend::error::Error;
use frontend::plan::PlannedRun;
use run::Shard;

use super::args::CheckArgs;
use crate::saved::search::SearchResults;

/// Returns a checksum of everything that the shards of one search have in common.
pub(super) fn search_id(planned: &[PlannedRun], args: &CheckArgs, shard: Shard) -> String {
    let mut hasher = crc32fast::Hasher::new();
    for PlannedRun { scenario, .. } in planned {
        hasher.update(
            format!("{}{:?}", scenario.resolved_text(), args.faults().settings(scenario))
                .as_bytes(),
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
    path.write(results.to_json()).map_err(Error::io)?;
    out.note(format_args!("note: saved shard {shard} for `merge` as {}", path.display()));
    Ok(())
}
