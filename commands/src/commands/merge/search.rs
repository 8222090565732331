//! Merges the shards of `stormglass check`. The result does not depend on the order of the shards.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use kernel::summary::pluralize;
use run::storage::OutputPath;
use search::{Failure, FailureGroup, Occurrences, SearchReport};
use serde::Deserialize;
use sweep::ShardError;

use super::MergeArgs;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::output::coverage::{few_runs, format_coverage};
use crate::runner::minimize::{failure_path, failures_dir};
use crate::saved::search::{FoundFailure, Minimized, SCHEMA, ScenarioResult, SearchResults};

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
    let shards = parse(files, args.mixed_builds)?;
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
    let missing = describe_missing(missing, merged.shards);
    let dir = merged.directory(&args.runs_dir);
    for (index, result) in merged.scenarios.iter_mut().enumerate() {
        let parts: Vec<&ScenarioResult> =
            shards.iter().map(|shard| &shard.scenarios[index]).collect();
        *result = merge_scenario(&parts, missing.as_deref());
        save_failures(&dir, result)?;
        result.report = format_report(result);
    }
    merged.shard = None;
    merged.completed_shards = completed.into_iter().collect();
    merged.verdict =
        merged.scenarios.iter().map(|result| result.verdict).fold(Exit::Success, Exit::worst);
    if args.json {
        out.print(merged.to_json());
    } else {
        merged.scenarios.iter().for_each(|result| out.print(&result.report));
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
    if let Some(missing) = missing {
        out.eprintln(format_args!(
            "warning: {missing}; rerun them with `--shard I/{}`",
            merged.shards
        ));
    }
    args.ci.publish(out, &merged.test_cases())?;
    Ok(merged.verdict)
}

/// Parses the shards, checks that they belong to one search, and keeps one result per shard.
fn parse(files: &[(String, Vec<u8>)], mixed_builds: bool) -> Result<Vec<SearchResults>, Error> {
    let mut shards = Vec::new();
    let mut builds: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, bytes) in files {
        let invalid = |error: &dyn std::fmt::Display| {
            Error::usage(format!(
                "{name}: invalid shard file ({error}); delete it and rerun the shard"
            ))
        };
        let shard = SearchResults::deserialize(&mut serde_json::Deserializer::from_slice(bytes))
            .map_err(|error| invalid(&error))?;
        if shard.schema != SCHEMA || shard.shard.is_none() {
            return Err(invalid(&format_args!("expected one shard in the schema {SCHEMA}")));
        }
        let first: &SearchResults = shards.first().unwrap_or(&shard);
        if (&first.id, first.shards, first.scenarios.len())
            != (&shard.id, shard.shards, shard.scenarios.len())
        {
            return Err(Error::usage(format!(
                "{} and {name} belong to different searches; pass the directory of only one",
                files[0].0
            )));
        }
        builds.entry(shard.build.clone()).or_default().push(name.clone());
        shards.push(shard);
    }
    if builds.len() > 1 && !mixed_builds {
        return Err(ShardError::BuildMismatch(builds.into_iter().collect()).into());
    }
    // A scheduler may run a shard twice. With a time limit, the results differ, so keep the one
    // with the most failures.
    shards.sort_by_cached_key(|shard| {
        let failures: usize = shard
            .scenarios
            .iter()
            .map(|it| it.failures.len() + it.remaining_failures().count())
            .sum();
        (shard.shard, Reverse(failures), shard.completed_shards.is_empty(), shard.to_json())
    });
    shards.dedup_by_key(|shard| shard.shard);
    Ok(shards)
}

/// Returns a message such as `2 of 8 shards are missing: 3, 7`, or `None` if no shard is missing.
fn describe_missing(mut missing: impl Iterator<Item = u32>, shards: u32) -> Option<String> {
    let listed: Vec<String> =
        missing.by_ref().take(MAX_LISTED).map(|index| index.to_string()).collect();
    let count = listed.len() + missing.count();
    let verb = if count == 1 { "is" } else { "are" };
    let ellipsis = if count > listed.len() { ", ..." } else { "" };
    (count > 0).then(|| {
        format!(
            "{count} of {shards} shards {verb} missing or incomplete: {}{ellipsis}",
            listed.join(", ")
        )
    })
}

fn merge_scenario(parts: &[&ScenarioResult], missing: Option<&str>) -> ScenarioResult {
    let mut search = SearchReport::default();
    parts.iter().for_each(|part| search.merge(&part.search));
    let groups = search.failure_groups();
    let related = groups.iter().flat_map(|it| &it.related_failures);
    let mut merged = ScenarioResult {
        name: parts[0].name.clone(),
        file: parts[0].file.clone(),
        max_inconclusive: parts[0].max_inconclusive,
        failures: groups
            .iter()
            .filter_map(|group| {
                let found = found_failure(parts, &group.failure, &group.occurrences)?;
                Some(FoundFailure { minimized: smallest_example(parts, group), ..found })
            })
            .collect(),
        related_failures: related.filter_map(|(it, runs)| found_failure(parts, it, runs)).collect(),
        search,
        ..ScenarioResult::default()
    };
    merged.failures.sort_by(|a, b| a.failure.cmp(&b.failure));
    for part in parts {
        for known in &part.known_failures {
            if !merged.known_failures.contains(known) {
                merged.known_failures.push(known.clone());
            }
        }
        // Whether the search is inconclusive depends on the runs of all shards together.
        if !matches!(part.verdict, Exit::Success | Exit::Inconclusive | Exit::Interrupted) {
            merged.verdict = merged.verdict.worst(part.verdict);
            merged.reason = merged.reason.or(part.reason.clone());
        }
    }
    if merged.verdict == Exit::Success {
        merged.reason = missing.map(str::to_owned).or_else(|| merged.inconclusive_reason());
        if merged.reason.is_some() {
            merged.verdict = Exit::Inconclusive;
        }
    }
    merged.verdict = merged.verdict.worst(merged.known_failures_exit());
    merged.next = if merged.verdict == Exit::Success { parts[0].next.clone() } else { None };
    merged
}

/// Returns a failure as the shard with its first run reported it, but with the runs of all shards.
fn found_failure(
    parts: &[&ScenarioResult],
    failure: &Failure,
    occurrences: &Occurrences,
) -> Option<FoundFailure> {
    let all = parts.iter().flat_map(|part| part.failures.iter().chain(&part.related_failures));
    let first = all.filter(|it| it.failure == *failure).min_by_key(|it| it.first_run)?;
    Some(FoundFailure { runs: occurrences.runs, minimized: None, ..first.clone() })
}

/// Returns the smallest scenario that any shard has for the group. Prefers the failures that all of
/// its runs had.
fn smallest_example(parts: &[&ScenarioResult], group: &FailureGroup) -> Option<Minimized> {
    let all = parts.iter().flat_map(|part| &part.failures).flat_map(|it| &it.minimized);
    let examples = all.filter_map(|it| {
        Some((it, group.failures().find(|(failure, _)| **failure == it.failure)?.1.runs))
    });
    let (smallest, _) =
        examples.min_by_key(|(it, runs)| (Reverse(*runs), it.messages, it.scenario.len()))?;
    Some(smallest.clone())
}

/// Saves the minimized scenarios below `dir`, because the shards may have saved them on other
/// machines.
fn save_failures(dir: &OutputPath, result: &mut ScenarioResult) -> Result<(), Error> {
    let dir = failures_dir(dir, &result.name);
    for failure in &mut result.failures {
        if let Some(minimized) = &mut failure.minimized {
            let path = failure_path(&dir, &minimized.failure.property, |it| {
                it.lines().eq(minimized.scenario.lines())
            });
            path.write(&minimized.scenario).map_err(Error::io)?;
            minimized.file = Some(path.display().to_string());
        }
    }
    Ok(())
}

fn format_report(result: &ScenarioResult) -> String {
    let name = &result.name;
    let SearchReport { runs, failed_runs, inconclusive_runs, .. } = &result.search;
    let mut text =
        format!("{name}   {runs} runs, {failed_runs} failed, {inconclusive_runs} inconclusive\n");
    if *failed_runs == 0 {
        text += &format_coverage(&result.search);
    }
    // Writing to a String cannot fail.
    for known in result.remaining_failures() {
        let _ = writeln!(text, "  known  {}   {}", known.file, known.status());
    }
    for failures in result.failures.chunk_by(|a, b| a.failure.property == b.failure.property) {
        let _ = writeln!(text, "  ✘ {}", failures[0].failure.property);
        for FoundFailure { runs, first_run, minimized, reproduce, .. } in failures {
            let runs = pluralize(*runs, "run");
            let _ = match minimized {
                Some(it) => writeln!(
                    text,
                    "      in {runs} (the first is run {first_run}), {}   {}",
                    pluralize(it.messages, "message"),
                    it.file.as_deref().unwrap_or_default()
                ),
                None => writeln!(text, "      in {runs}, not minimized   {reproduce}"),
            };
        }
    }
    let passed = (result.verdict == Exit::Success)
        .then(|| format!("no failure found{}", few_runs(&result.search)));
    let detail = passed.or(result.reason.clone()).map(|detail| format!("   {detail}"));
    let next = result.next.as_ref().map(ToString::to_string).unwrap_or_default();
    format!("{text}{}{}\n{next}", verdict_label(result.verdict), detail.unwrap_or_default())
}

const fn verdict_label(verdict: Exit) -> &'static str {
    match verdict {
        Exit::Success => "PASS",
        Exit::Inconclusive => "INCONCLUSIVE",
        _ => "FAIL",
    }
}
