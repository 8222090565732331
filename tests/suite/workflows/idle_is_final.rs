//! Law 9: if a run ends idle, a later `stop.at` changes no output, metric or verdict.
//!
//! Each input gets faults that start or end between the two stop times.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::project::Project;
use super::{Outcome, Tier, check_law};

/// The two values of `stop.at`, in seconds.
const STOP_TIMES: [u32; 2] = [8, 20];

/// Returns the options for one fault that is still due at the first stop time.
fn late_fault(rng: &mut ChaCha8Rng) -> Vec<String> {
    let node = rng.random_range(0..3);
    let early = rng.random_range(0..4);
    let late = rng.random_range(STOP_TIMES[0] + 1..STOP_TIMES[1]);
    let faults = [
        format!("Crash(node: {node}, at: {early}ms, for: {late}s)"),
        format!("Crash(node: {node}, at: {late}s, for: 10ms)"),
        format!("Crash(node: {node}, at: 3s, every: {late}s, for: 10ms)"),
        format!("Join(node: {node}, at: {late}s)"),
        format!("Churn(node: {node}, session_length: Fixed({late}s), downtime: Fixed(10ms))"),
        format!("Isolate(node: {node}, at: {early}ms, for: {late}s)"),
        format!("Isolate(node: {node}, at: {early}ms, every: 30s, for: {late}s)"),
        format!("Isolate(node: {node}, at: {early}ms, every: 1s, for: 10ms)"),
        format!("Pause(node: {node}, at: 3s, every: 1s, for: 10ms)"),
    ];
    let fault = faults.choose(rng).expect("there should be faults");
    let mut options = vec![format!("--set=faults=[{fault}]")];
    // Only assumed links hold messages.
    options.extend(rng.random_bool(0.5).then(|| "--set=links=Assumed(Fifo)".to_owned()));
    options
}

/// Returns the report of a run that stops at `stop` seconds.
fn report(project: &mut Project, options: &[String], stop: u32) -> Result<Value, String> {
    let stop = format!("--set=stop.at={stop}s");
    project.report(&Vec::from_iter(options.iter().chain([&stop]).map(String::as_str)))
}

fn holds(tier: Tier) {
    check_law(tier, |input, project| {
        let seed = kernel::canonical::digest(input.to_string().as_str()).hash;
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut outcome = Outcome::Exempt;
        for _ in 0..6 {
            let options = late_fault(rng);
            // The fault or the links may not suit the input.
            let Ok(short) = report(project, &options, STOP_TIMES[0]) else { continue };
            if short["stop_reason"] != "quiescent" {
                continue;
            }
            let long = report(project, &options, STOP_TIMES[1])?;
            // The fingerprint covers the outputs.
            let fields = ["fingerprint", "metrics", "properties", "verdict"];
            if let Some(field) = fields.iter().find(|it| short[it] != long[it]) {
                return Err(format!("a later `stop.at` changes the {field} of an idle run"));
            }
            outcome = Outcome::Held;
        }
        Ok(outcome)
    });
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
