//! Law 4: if a run passes after continuing until time T, it violates no safety property with
//! `stop.at` at T.
//!
//! The templates are correct, so each input also asserts the safety properties of its port that it
//! does not guarantee. `verdicts::invariants` checks the law on the planted bugs.

use kernel::property::PropertyKind;
use serde_json::Value;

use super::{Outcome, Tier, check_law};

/// Times at which the requests of the templates are usually still open.
const STOP_TIMES: [&str; 3] = ["1500us", "20ms", "1001ms"];

fn holds(tier: Tier) {
    check_law(tier, |input, project| {
        let safety = input.entry.properties.iter().filter(|it| it.kind == PropertyKind::Safety);
        let assertions = Vec::from_iter(safety.map(|it| format!("--expect=always {}", it.name)));
        let mut report = |stop: &str| {
            let stop = format!("--set=stop.at={stop}");
            project.report(&Vec::from_iter(assertions.iter().chain([&stop]).map(String::as_str)))
        };
        let mut outcome = Outcome::Exempt;
        for stop in STOP_TIMES {
            // A stop time before the first request can make the scenario invalid.
            let Ok(short) = report(stop) else { continue };
            let Some(end) = short["continued_until_ns"].as_u64() else { continue };
            let long = report(&format!("{end}ns"))?;
            let found = violations(&short, end);
            if let Some(missed) = violations(&long, end).iter().find(|it| !found.contains(it)) {
                return Err(format!("the run that stops at {stop} misses {missed}"));
            }
            outcome = Outcome::Held;
        }
        Ok(outcome)
    });
}

/// Returns the safety assertions that a run has violated by the time `end`.
fn violations(report: &Value, end: u64) -> Vec<&Value> {
    let results = report["properties"].as_array().into_iter().flatten();
    let is_violated = |it: &&Value| {
        it["kind"] == "always" && it["violation"]["since_ns"].as_u64().is_some_and(|at| at <= end)
    };
    results.filter(is_violated).map(|it| &it["expect"]).collect()
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
