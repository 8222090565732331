//! Law 5: for one run, `run`, `check`, `sweep`, its chart, JSON and JUnit give the same verdict and
//! the same notes. `explore` proves nothing that a run within its bounds violates.
//!
//! The Python package tests the part of pytest. A sweep measures more than a run, so it can have
//! further notes about its metrics. Its only further warning is that such a metric is unfinished,
//! as the overhead of a link that retransmits forever is.

use std::collections::BTreeSet;

use serde_json::Value;

use super::project::{FILE, Project};
use super::{Outcome, Tier, check_law};

/// The templates pass without notes, so each input also gets these mistakes.
const MISTAKES: [&str; 4] = [
    "--set=seed=1",
    "--set=faults=[Crash(node: 0, when: AfterSends(1000000)), Isolate(node: 1, at: 0s, for: 15s)]",
    "--set=faults=[Crash(node: 0, at: 0s, for: 5ms), Partition(groups: [[0], [1]], at: 0s, for: 1s)]",
    "--set=faults=[Isolate(node: All, at: 0s)]",
];

fn holds(tier: Tier) {
    check_law(tier, |input, project| {
        let mistakes = if input.edits.is_empty() { &MISTAKES[..] } else { &MISTAKES[..1] };
        for mistake in mistakes {
            compare(project, mistake, input.has_nodes())?;
            // A later search would also run the saved failures.
            *project = input.project();
        }
        check_proof(project)?;
        Ok(Outcome::Held)
    });
}

fn compare(project: &mut Project, mistake: &str, has_nodes: bool) -> Result<(), String> {
    // The first run of a search has the seed 1, and no random faults.
    let run = project.report(&[mistake, "--seed=1", "--junit=run.xml"])?;
    let check = ["check", FILE, mistake, "--seeds=1", "--junit=check.xml"];
    let check = project.json(&check)?["scenarios"][0].take();
    expect_equal("the verdict of `check`", &check["verdict"], &run["verdict"])?;
    for (file, result) in [("run.xml", &run), ("check.xml", &check)] {
        let junit = project.read(file);
        expect_equal(file, junit.contains("<failure"), run["verdict"] == "fail")?;
        expect_equal(file, junit.contains("<error"), run["verdict"] == "inconclusive")?;
        expect_notes(file, &junit, result)?;
    }
    expect_equal("the notes of `check`", kinds(&check, None), kinds(&run, None))?;
    expect_notes("the report of `check`", text(&check["report"]), &check)?;
    if !has_nodes {
        return Ok(());
    }
    let nodes = format!("--vary=n={}", run["nodes"]);
    let sweep = project.json(&["sweep", FILE, mistake, &nodes, "--seed=1", "--seeds=1"])?;
    for (column, verdict) in [("passed", "pass"), ("failed", "fail")] {
        expect_equal(column, sweep["results"][0][column] == 1, run["verdict"] == verdict)?;
    }
    // A sweep does not end a run after a violation.
    if run["stop_reason"] == "violation" {
        return Ok(());
    }
    let warning = Some("warning");
    let expected = kinds(&run, warning);
    let mut of_sweep = kinds(&sweep, warning);
    if !expected.contains("unfinished_cost") && run["stop_reason"] == "time" {
        of_sweep.remove("unfinished_cost");
    }
    expect_equal("the warnings of `sweep`", &of_sweep, &expected)?;
    expect_notes("the report of `sweep`", text(&sweep["report"]), &check)?;
    if !expected.is_empty() {
        project.pass(&["plot", text(&sweep["saved"]), "-y=events", "--output=chart.svg"])?;
        let warnings = notes(&sweep).filter(|it| it["level"] == "warning").count();
        let shown = project.read("chart.svg").matches("Warning:").count();
        expect_equal("the chart's warnings", shown.min(warnings), warnings)?;
    }
    Ok(())
}

/// Searches for a violation of each assertion that `explore` proves in a small cluster with a crash.
fn check_proof(project: &mut Project) -> Result<(), String> {
    let model = ["--set=nodes=3", "--set=fault_model=CrashStop(faulty: 1)"];
    let (_, report) = project.execute(&[&["explore", FILE, "--states=3000"], &model[..]].concat());
    let proven = report.lines().filter(|it| it.contains("   proven"));
    let proven = Vec::from_iter(proven.filter_map(|it| it.split_whitespace().nth(2)));
    if proven.is_empty() {
        return Ok(());
    }
    let search = ["check", FILE, "--chaos=crashes", "--seeds=30", "--keep-going"];
    let result = project.json(&[&search[..], &model].concat())?;
    let failures = result["scenarios"][0]["failures"].as_array().ok_or("`check` has no result")?;
    match failures.iter().find(|it| proven.contains(&text(&it["property"]))) {
        Some(failure) => Err(format!("{} is proven, but violated", failure["property"])),
        None => Ok(()),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the value should be a string")
}

fn notes(result: &Value) -> impl Iterator<Item = &Value> {
    result["notes"].as_array().into_iter().flatten()
}

/// Returns the kinds of the notes that have a level, or of all notes.
fn kinds<'v>(result: &'v Value, level: Option<&str>) -> BTreeSet<&'v str> {
    let selected = notes(result).filter(|it| level.is_none_or(|level| it["level"] == level));
    selected.map(|it| text(&it["kind"])).collect()
}

fn expect_equal<T: PartialEq + std::fmt::Debug>(
    name: &str,
    actual: T,
    of_run: T,
) -> Result<(), String> {
    if actual == of_run { Ok(()) } else { Err(format!("{name}: {actual:?} instead of {of_run:?}")) }
}

/// Checks that an output has the text of each note of a result, however it is wrapped and escaped.
fn expect_notes(name: &str, output: &str, result: &Value) -> Result<(), String> {
    let letters = |text: &str| {
        let entities = ["&apos;", "&quot;", "&lt;", "&gt;"];
        let text = entities.iter().fold(text.to_owned(), |text, it| text.replace(it, ""));
        text.replace(|it: char| !it.is_alphanumeric(), "")
    };
    let output = letters(output);
    match notes(result).find(|it| !output.contains(&letters(text(&it["text"])))) {
        Some(note) => Err(format!("{name} lacks {note}")),
        None => Ok(()),
    }
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
