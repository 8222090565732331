//! Merges the shards of `stormglass check`. The result does not depend on the order of the shards.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use engine::trace::ModelChange;
use format::stored;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::minimize::{failure_path, failures_dir, write_failure};
use frontend::search_report::{Detail, wrap_note};
use run::storage::OutputPath;
use search::{Gap, SearchResult};
use sweep::ShardError;

use super::MergeArgs;
use crate::errors::shard_error;
use crate::saved::search::{ScenarioResult, SearchResults};

/// Maximum number of missing shards that a message lists.
const MAX_LISTED: usize = 20;

/// Returns whether a file contains the results of `check`. A truncated file counts too.
pub(super) fn is_shard(bytes: &[u8]) -> bool {
    String::from_utf8_lossy(&bytes[..bytes.len().min(100)]).contains("\"stormglass.check/")
}

/// Merges shard files, each given with its name, and reports the result.
pub(super) fn merge(
    out: Console,
    args: &MergeArgs,
    files: &[(String, Vec<u8>)],
) -> Result<Exit, Error> {
    let shards = parse(files, args)?;
    let completed: BTreeSet<u32> =
        shards.iter().flat_map(|shard| shard.completed_shards.clone()).collect();
    let mut merged = shards[0].clone();
    let missing = (1..=merged.shards).filter(|index| !completed.contains(index));
    if args.missing {
        let mut exit = Exit::Success;
        for index in missing {
            out.print(format_args!("{index}\n"));
            exit = Exit::Inconclusive;
        }
        return Ok(exit);
    }
    let gap = match merged.shards
        - u32::try_from(completed.range(1..=merged.shards).count()).unwrap_or(merged.shards)
    {
        0 => None,
        missing => Some(Gap::MissingShards { missing, total: merged.shards }),
    };
    let listed = Vec::from_iter(missing.take(MAX_LISTED).map(|index| index.to_string()));
    let dir = merged.directory(&args.runs_dir);
    for (index, result) in merged.scenarios.iter_mut().enumerate() {
        let parts: Vec<&ScenarioResult> =
            shards.iter().map(|shard| &shard.scenarios[index]).collect();
        *result = merge_scenario(&parts, gap.clone());
        save_failures(&dir, &mut result.search, merged.model_version)?;
        result.summarize();
        if result.verdict != Exit::Success {
            result.next = None;
        }
        result.report = format_report(out.without_color(), result);
    }
    merged.shard = None;
    merged.completed_shards = completed.into_iter().collect();
    merged.verdict =
        merged.scenarios.iter().map(|result| result.verdict).fold(Exit::Success, Exit::worst);
    if args.json {
        out.print(merged.to_json());
    } else {
        let reports = merged.scenarios.iter().map(|result| format_report(out, result));
        out.print(Vec::from_iter(reports).join("\n"));
        let total = merged.scenarios.len();
        let results = merged.scenarios.iter();
        let passed = results.filter(|result| result.verdict == Exit::Success).count();
        if total > 1 {
            out.print(format_args!(
                "\n{}   {passed} of {total} scenarios passed\n",
                verdict_label(merged.verdict)
            ));
        }
    }
    if let Some(Gap::MissingShards { missing, total }) = gap {
        let others = if missing as usize > listed.len() { ", ..." } else { "" };
        out.eprintln(wrap_note(&format!(
            "warning: run `--shard I/{total}` for these missing shards: {}{others}",
            listed.join(", ")
        )));
    }
    if let Some(change) = ModelChange::since(Some(merged.model_version)) {
        out.note(wrap_note(&format!(
            "note: {change} since this search, so a repetition of its runs may differ"
        )));
    }
    args.ci.publish(out, &merged.test_cases())?;
    Ok(merged.verdict)
}

/// Parses the shards, checks that they belong to one search, and keeps one result per shard.
fn parse(files: &[(String, Vec<u8>)], args: &MergeArgs) -> Result<Vec<SearchResults>, Error> {
    let mut shards = Vec::new();
    let mut builds: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, bytes) in files {
        let invalid = |error: &dyn std::fmt::Display| {
            Error::usage(format!(
                "{name}: invalid shard file ({error}); delete it and rerun the shard"
            ))
        };
        let shard = SearchResults::parse(bytes).map_err(|error| match error.kind() {
            io::ErrorKind::Other => Error::usage(format!("{name}: {error}")),
            _ => invalid(&error),
        })?;
        if shard.shard.is_none() {
            return Err(invalid(&"expected one shard, not merged results"));
        }
        let first: &SearchResults = shards.first().unwrap_or(&shard);
        if first.model_version != shard.model_version {
            return Err(Error::usage(format!(
                "{} and {name} cannot be merged: model versions {} and {}",
                files[0].0, first.model_version, shard.model_version
            )));
        }
        if (&first.id, first.shards, first.scenarios.len())
            != (&shard.id, shard.shards, shard.scenarios.len())
        {
            return Err(Error::usage(format!(
                "{} and {name} belong to different searches, or to different versions of their \
                 files; pass the directory of only one",
                files[0].0
            )));
        }
        builds.entry(shard.build.clone()).or_default().push(name.clone());
        shards.push(shard);
    }
    let builds = Vec::from_iter(builds);
    if builds.len() > 1 && !args.accepts(&builds) {
        return Err(shard_error(ShardError::BuildMismatch(builds)));
    }
    // A scheduler may run a shard twice. With a time limit, the results differ, so keep the one
    // with the most failures.
    shards.sort_by_cached_key(|shard| {
        let failures: usize = shard
            .scenarios
            .iter()
            .map(|it| {
                let known = it.search.known_failures.iter();
                it.failures.len() + known.filter(|it| !it.status.is_resolved()).count()
            })
            .sum();
        (shard.shard, Reverse(failures), shard.completed_shards.is_empty(), shard.to_json())
    });
    shards.dedup_by_key(|shard| shard.shard);
    Ok(shards)
}

fn merge_scenario(parts: &[&ScenarioResult], gap: Option<Gap>) -> ScenarioResult {
    // A shard that did not start its search knows nothing about the plan.
    let first = parts.iter().position(|it| it.search.report.runs > 0).unwrap_or_default();
    let mut merged = parts[first].clone();
    for (_, part) in parts.iter().enumerate().filter(|(index, _)| *index != first) {
        merged.search.merge(&part.search);
        merged.error_exit = merged.error_exit.worst(part.error_exit);
        merged.error = merged.error.or(part.error.clone());
        merged.next = merged.next.or(part.next.clone());
    }
    merged.search.gap = gap;
    merged
}

/// Keeps the smallest scenario of each failure, and saves it below `dir`, because the shards may
/// have saved theirs on other machines.
fn save_failures(
    dir: &OutputPath,
    result: &mut SearchResult,
    model_version: u32,
) -> Result<(), Error> {
    let dir = failures_dir(dir, &result.name);
    result.minimized =
        result.failures().iter().filter_map(|it| result.example(it)).cloned().collect();
    for minimized in &mut result.minimized {
        let original = minimized.original.as_deref();
        let path = failure_path(&dir, &minimized.failure.property, |_, it| {
            it.lines().eq(stored::migrate(minimized.scenario.clone()).lines())
        });
        write_failure(&path, &minimized.scenario, original, model_version).map_err(Error::io)?;
        minimized.file = Some(path.display().to_string());
    }
    Ok(())
}

fn format_report(out: Console, result: &ScenarioResult) -> String {
    match &result.error {
        Some(message) if result.failures.is_empty() => format!("{message}\n"),
        _ => result.render(out, Detail::default()),
    }
}

const fn verdict_label(verdict: Exit) -> &'static str {
    match verdict {
        Exit::Success => "PASS",
        Exit::Inconclusive => "INCONCLUSIVE",
        _ => "FAIL",
    }
}
