//! Law 3: a plotted point has the value that `run --measure` gives with the same parameters and
//! seed. The seeds of a sweep count from the scenario's seed.

use std::fs;

use serde_json::Value;

use super::project::{FILE, Project};
use super::{Outcome, Tier, check_law};

/// The plotted cost, and two metrics that reveal nearly any difference between two runs.
const METRICS: [&str; 3] = ["messages_per_request", "events", "virtual_time_ns"];

fn holds(tier: Tier) {
    check_law(tier, |input, project| {
        if !input.has_nodes() {
            return Ok(Outcome::Exempt);
        }
        let first_seed = project.report(&[])?["seed"].as_u64().ok_or("the run has no seed")?;
        project.execute(&["sweep", FILE, "-s", "n=5,7", "--seeds", "2", "--runs-dir", "sweeps"]);
        let rows = read_rows(project).ok_or("the sweep has no results")?;
        assert_eq!(rows.len(), 4, "{project}");
        for (row, (nodes, replicate)) in rows.iter().zip([(5, 0), (5, 1), (7, 0), (7, 1)]) {
            let nodes = input.nodes_option(nodes);
            let seed = format!("--seed={}", first_seed + replicate);
            let report = project.report(&[&nodes, &seed, "--measure", METRICS[0]])?;
            for metric in METRICS {
                let plotted = row[metric].as_f64();
                let measured = report["metrics"][metric].as_f64();
                if plotted != measured {
                    return Err(format!("{metric} is {plotted:?} instead of {measured:?}"));
                }
            }
        }
        Ok(Outcome::Held)
    });
}

/// Returns the runs of the only sweep.
fn read_rows(project: &Project) -> Option<Vec<Value>> {
    let subdirectory = |path| {
        let entries = fs::read_dir(path).ok()?.flatten();
        entries.filter(|it| it.file_type().is_ok_and(|it| it.is_dir())).map(|it| it.path()).next()
    };
    let directory = subdirectory(subdirectory(project.path("sweeps"))?)?;
    let text = fs::read_to_string(directory.join("runs.jsonl")).ok()?;
    text.lines().map(|line| serde_json::from_str(line).ok()).collect()
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
