//! Law 10: a cost is never negative. Once the work has ended, a later `stop.at` does not change it
//! by more than its noise.

use super::inputs::template;
use super::project::Project;
use super::{Input, Outcome, Tier, check_inputs, check_law};

/// The two values of `stop.at`, in seconds.
const STOP_TIMES: [u32; 2] = [12, 30];
const SEEDS: u32 = 3;

/// Returns the lowest and the highest cost of the seeds, or `None` if a run has no cost per request.
fn cost_range(project: &mut Project, stop: u32) -> Result<Option<[f64; 2]>, String> {
    let mut costs = Vec::new();
    for seed in 1..=SEEDS {
        let options = [&format!("--set=stop.at={stop}s"), &format!("--seed={seed}")];
        let report = project.report(&[options[0], options[1], "--measure=messages_per_request"])?;
        costs.push(report["metrics"]["messages_per_request"].as_f64());
    }
    if let Some(cost) = costs.iter().flatten().find(|it| **it < 0.0) {
        return Err(format!("the cost is {cost}"));
    }
    let Some(mut costs) = costs.into_iter().collect::<Option<Vec<f64>>>() else { return Ok(None) };
    costs.sort_by(f64::total_cmp);
    Ok(Some([costs[0], costs[costs.len() - 1]]))
}

fn law(_: &Input, project: &mut Project) -> Result<Outcome, String> {
    let [short, long] = STOP_TIMES.map(|stop| cost_range(project, stop));
    let (Some([short_low, short_high]), Some([long_low, long_high])) = (short?, long?) else {
        return Ok(Outcome::Exempt);
    };
    // Three seeds can underestimate the noise.
    let noise = (short_high - short_low).max(0.1 * short_high);
    if long_low > short_high + noise || long_high < short_low - noise {
        return Err(format!(
            "a later `stop.at` changes the cost from {short_low}..{short_high} to \
             {long_low}..{long_high}"
        ));
    }
    Ok(Outcome::Held)
}

fn holds(tier: Tier) {
    check_law(tier, law);
}

/// Most protocols go idle, so a small sample would contain none of these.
#[test]
fn holds_for_periodic_protocols() {
    check_inputs(&["AntiEntropy", "IpMulticast", "Crdt", "TokenRing"].map(template), law);
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);

/// The relays after a crash follow the last result, but they are no endless traffic.
#[test]
fn a_late_burst_counts_for_any_stop_time() {
    let mut project = template("LazyMulticast").project();
    for stop in [2_000, 2_500, 3_500, 5_000, 6_000, 9_000] {
        let stop = format!("--set=stop.at={stop}ms");
        let crash = "--set=faults=[Crash(node: 0, at: 100ms)]";
        let report = project.report(&[&stop, crash, "--measure=messages_per_request"]).unwrap();
        assert_eq!(report["metrics"]["messages_per_request"].as_f64(), Some(20.0), "{project}");
    }
}
