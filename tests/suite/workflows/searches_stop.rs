//! A search stops at its first failure, reports it once, and is skipped while it remains. The first
//! failure is the one with the lowest run number, for any number of jobs.

use serde_json::Value;

use super::inputs::{Input, planted_bugs};
use super::project::FILE;
use super::{Outcome, Tier, check_inputs};

const VERDICTS: [&str; 5] = ["PASS", "FAIL", "INCONCLUSIVE", "PANICKED", "ERROR"];

fn holds(tier: Tier) {
    let seeds = if tier == Tier::Regular { "--seeds=30" } else { "--seeds=500" };
    check_inputs(&planted_bugs(tier), |input, project| {
        let command = ["check", FILE, input.bug.as_deref().unwrap_or_default(), seeds];
        // Some bugs are invalid without another setting.
        let Ok(document) = project.json(&[&command[..], &["--jobs=5"]].concat()) else {
            return Ok(Outcome::Exempt);
        };
        let result = &document["scenarios"][0];
        let Some(first) = result["first_failing_run"].as_u64() else { return Ok(Outcome::Exempt) };
        if executed_runs(result) != first || result["failed_runs"] != 1 {
            return Err(format!("the search continued after run {first}"));
        }
        is_reported_once(result["report"].as_str().unwrap_or_default())?;
        earlier_runs_pass(input, first)?;
        let again = project.json(&command)?["scenarios"][0].take();
        let names_option = again["report"].as_str().is_some_and(|it| it.contains("--keep-going"));
        if again["runs"] != 0 || again["verdict"] != result["verdict"] || !names_option {
            return Err(format!("the second search was not skipped: {}", again["report"]));
        }
        Ok(Outcome::Held)
    });
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);

fn executed_runs(result: &Value) -> u64 {
    ["runs", "skipped_runs"].iter().filter_map(|it| result[it].as_u64()).sum()
}

fn is_reported_once(report: &str) -> Result<(), String> {
    let verdicts = report.lines().filter(|line| VERDICTS.iter().any(|it| line.starts_with(it)));
    let mut paths = Vec::from_iter(report.split_whitespace().filter(|it| it.ends_with(".ron")));
    let count = paths.len();
    paths.sort();
    paths.dedup();
    if verdicts.count() != 1 || paths.len() != count {
        return Err(format!("the report repeats its verdict or a path:\n{report}"));
    }
    Ok(())
}

/// Checks that one job finds no failure before the run `first`.
fn earlier_runs_pass(input: &Input, first: u64) -> Result<(), String> {
    if first == 1 {
        return Ok(());
    }
    let seeds = format!("--seeds={}", first - 1);
    let command = ["check", FILE, input.bug.as_deref().unwrap_or_default(), &seeds, "--jobs=1"];
    match input.project().json(&command)?["scenarios"][0]["first_failing_run"].as_u64() {
        Some(run) => Err(format!("run {run} fails before run {first}")),
        None => Ok(()),
    }
}
