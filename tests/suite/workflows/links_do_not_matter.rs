//! Law 2: default and assumed links give the same verdicts and the same cost per request.

use serde_json::Value;

use super::inputs::Edit;
use super::{Outcome, Tier, check_law};

fn holds(tier: Tier) {
    check_law(tier, |input, project| {
        let guarantee = input.entry.required_links.name();
        let can_assume = ["Reliable", "Fifo", "Authenticated"].contains(&guarantee);
        // An assumed link needs a network without loss.
        if !can_assume || input.edits.contains(&Edit::Loss) {
            return Ok(Outcome::Exempt);
        }
        let options = ["--measure", "messages_per_request"];
        let links = format!("--set=links=Assumed({guarantee})");
        let simulated = project.report(&options)?;
        let assumed = project.report(&[&options[..], &[&links]].concat())?;
        // A crashed sender does not retransmit, whereas an assumed link may still deliver.
        let is_positive = |metric: &str| simulated["metrics"][metric].as_u64() > Some(0);
        if input.has_crash() && is_positive("partitioned") {
            return Ok(Outcome::Exempt);
        }
        let answer = |report: &Value| {
            let results = report["properties"].as_array().into_iter().flatten();
            // Both pass. They differ only in whether the result or a crash came first.
            let verdicts =
                results.map(|it| it["verdict"].to_string().replace("does_not_apply", "held"));
            // The two links draw different latencies, on which background traffic depends.
            let cost = report["metrics"]["messages_per_request"].as_f64();
            (Vec::from_iter(verdicts), if is_positive("background_sends") { None } else { cost })
        };
        if answer(&simulated) != answer(&assumed) {
            return Err(format!("{:?} differs from {:?}", answer(&simulated), answer(&assumed)));
        }
        Ok(Outcome::Held)
    });
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
