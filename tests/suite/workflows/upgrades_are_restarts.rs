//! An upgrade to equal settings and without a drain has the outputs and the verdict of an equally
//! long `Kill`, or of a `Crash` if the protocol has no `Kill`.

use super::project::Project;
use super::{Outcome, Tier, check_inputs};

fn holds(tier: Tier) {
    let templates = Vec::from_iter(tier.inputs().iter().filter(|it| it.edits.is_empty()).cloned());
    check_inputs(&templates, |input, project| {
        let stop = if input.entry.info.supports_fault("Kill") { "Kill" } else { "Crash" };
        let cases = [
            ("Upgrade(0, at: 2ms, for: 30ms)", format!("{stop}(0, at: 2ms, for: 30ms)")),
            ("Upgrade(1, when: AfterSends(1))", format!("{stop}(1, when: AfterSends(1), for: 1s)")),
            ("Upgrade(1, at: 700ms, for: 2s)", format!("{stop}(1, at: 700ms, for: 2s)")),
        ];
        for (upgrade, restart) in cases {
            let actual = behavior(project, upgrade)?;
            let expected = behavior(project, &restart)?;
            if actual != expected {
                return Err(format!("{upgrade} gives {actual:#?} instead of {expected:#?}"));
            }
        }
        Ok(Outcome::Held)
    });
}

/// Returns the verdicts and the outputs of a run with one fault.
fn behavior(project: &mut Project, fault: &str) -> Result<Vec<String>, String> {
    let report = project.report(&[&format!("--set=faults=[{fault}]")])?;
    let assertions = report["properties"].as_array().into_iter().flatten();
    let verdicts = assertions.chain([&report]).map(|it| it["verdict"].to_string());
    let trace = project.pass(&["trace", "latest"])?;
    let outputs = trace.lines().filter(|it| it.split_whitespace().nth(2) == Some("output"));
    Ok(verdicts.chain(outputs.map(str::to_owned)).collect())
}

in_both_tiers!(holds, super::Tier::Regular, super::Tier::Slow);
