//! Law 8: UDP agrees with simulation on every verdict that does not depend on timing, and returns
//! when the work is done.
//!
//! A host can delay any step, so the law covers the safety properties that assume no bound on
//! delays, and the liveness properties without their deadlines. A protocol that never goes idle is
//! stopped early, and may leave an assertion undecided.

use serde_json::Value;

use super::project::{FILE, Project};
use super::{Input, Outcome, Tier, check_concurrently};

/// The longest run that a test waits for.
const DURATION_MAX_NS: u64 = 2_000_000_000;
/// The number of concurrent runs, which mostly wait.
const JOBS: usize = 6;

fn holds(tier: Tier) {
    check_concurrently(tier.inputs(), JOBS, |input, project| {
        let simulated = project.report(&[])?;
        let assertions =
            Vec::from_iter(assertions(&simulated).filter_map(|it| without_timing(input, it)));
        if assertions.is_empty()
            || input.scenario().is_some_and(|it| it.timing_assumption().is_some())
        {
            return Ok(Outcome::Exempt);
        }
        let is_short = simulated["metrics"]["virtual_time_ns"].as_u64() < Some(DURATION_MAX_NS);
        let goes_idle = is_short && simulated["stop_reason"] == "quiescent";
        let stop = if goes_idle {
            "--set=stop.at=1h".to_owned()
        } else {
            format!("--set=stop.at={DURATION_MAX_NS}ns")
        };
        let expect = format!("--set=expect={assertions:?}");
        compare(project, &[&stop, &expect], goes_idle)?;
        if input.edits.is_empty() {
            compare(project, &[&stop, &expect, "--processes"], goes_idle)?;
        }
        Ok(Outcome::Held)
    });
}

fn assertions(run: &Value) -> impl Iterator<Item = &Value> {
    run["properties"].as_array().into_iter().flatten()
}

/// Returns an assertion with a deadline that no test reaches, unless it depends on timing otherwise.
fn without_timing(input: &Input, assertion: &Value) -> Option<String> {
    let name = assertion["name"].as_str()?;
    if input.entry.property(name)?.is_timed || input.entry.info.fault_free_only.contains(&name) {
        return None;
    }
    let text = assertion["expect"].as_str()?;
    match text.split_once(" within ") {
        Some((claim, _)) => Some(format!("{claim} within 1h")),
        None => text.contains("always ").then(|| text.to_owned()),
    }
}

fn compare(project: &mut Project, options: &[&str], goes_idle: bool) -> Result<(), String> {
    let simulated = project.report(&options[..2])?;
    let real = project.json(&[&["udp", "run", FILE], options].concat())?["runs"][0].take();
    if goes_idle && real["stop_reason"] != "quiescent" {
        return Err(format!("the run ends with {}", real["stop_reason"]));
    }
    if assertions(&real).count() != assertions(&simulated).count() {
        return Err("the run lacks results".to_owned());
    }
    for (real, simulated) in assertions(&real).zip(assertions(&simulated)) {
        // A crash at a fixed time can come before or after a trigger, and so waive all obligations.
        let is_satisfied =
            |it: &Value| it["verdict"] == "held" || it["verdict"] == "does_not_apply";
        let is_violated = |it: &Value| it["verdict"] == "violated";
        if is_violated(real) != is_violated(simulated)
            || goes_idle && is_satisfied(real) != is_satisfied(simulated)
        {
            return Err(format!(
                "{} is {}, but {} in the simulation",
                real["expect"], real["verdict"], simulated["verdict"]
            ));
        }
    }
    Ok(())
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
