//! Converts the errors of sweeps into those of commands.

use frontend::error::Error;
use frontend::exit::Exit;
use sweep::ShardError;
use viz::results::ResultsError;

use crate::program_version::have_same_named_files;

/// Converts an error from reading the results of a sweep.
pub fn results_error(error: ResultsError) -> Error {
    match error {
        ResultsError::File { .. } => Error::io(error),
        _ => Error::usage(error),
    }
}

/// Converts an error from combining the shards of a sweep.
pub fn shard_error(error: ShardError) -> Error {
    match error {
        ShardError::Incompatible(text) => Error::usage(text),
        ShardError::BuildMismatch(builds) => Error::usage(mixed_builds_message(&builds)),
        ShardError::ConflictingResults(text) => Error::new(Exit::Nondeterminism, text),
        ShardError::Io(text) => Error::io(text),
    }
}

/// Maximum number of shards that are listed per build.
const MAX_LISTED: usize = 4;

/// Lists the shards of each build and suggests a fix.
fn mixed_builds_message(builds: &[(String, Vec<String>)]) -> String {
    let mut text = "these shards were made by different builds of the program\n".to_owned();
    for (build, shard_paths) in builds {
        text.push_str(&format!("  build {build}\n"));
        for file in shard_paths.iter().take(MAX_LISTED) {
            text.push_str(&format!("    {file}\n"));
        }
        if let omitted @ 1.. = shard_paths.len().saturating_sub(MAX_LISTED) {
            text.push_str(&format!("    and {omitted} more\n"));
        }
    }
    if have_same_programs(builds) {
        text + "rerun the shards with one build, pass only the shards of one build, or use \
            --mixed-builds to accept them"
    } else {
        text + "the nodes' program has changed between them; rerun the shards with one version"
    }
}

/// Returns whether `--mixed-builds` can accept the shards of these builds.
pub fn have_same_programs(builds: &[(String, Vec<String>)]) -> bool {
    builds.iter().all(|(build, _)| have_same_named_files(build, &builds[0].0))
}
