//! Removes faults from an explanation if the same violation occurs without them.

use std::collections::BTreeSet;

use sim_core::kernel::property;
use sim_core::sim::Outcome;

use super::cluster::{Latency, cluster, keys_of_seed};
use super::judge::{Finding, Reason};
use super::over_time::FigureReader;
use super::simulate::simulate;
use crate::format::Scenario;

/// Maximum total number of events in the repeated runs of one explanation.
const MAX_EVENTS: u64 = 2_000_000;

/// Runs the scenario again without each fault that the explanation of `finding` cites.
///
/// A fault is cleared only if the violation also occurs without all cleared faults together. Of two faults
/// that would each cause it, the explanation therefore keeps both.
pub(super) fn clear_unrelated_faults(
    scenario: &Scenario,
    outcome: &Outcome,
    finding: &mut Finding,
) {
    let Some(violation) = &finding.violation else {
        return;
    };
    let id = |fault: &u32| format!("faults[{fault}]");
    let cites = |reason: &Reason, fault: &u32| reason.cause == Some(id(fault));
    let all = (0..).take(scenario.faults.len());
    let cited: Vec<u32> = all
        .filter(|fault| finding.why.iter().any(|it| cites(it, fault)))
        .collect();
    if outcome.events.saturating_mul(cited.len() as u64 + 1) > MAX_EVENTS {
        return;
    }
    let recurs_without = |faults: &BTreeSet<u32>| {
        let mut experiment = cluster(scenario, Latency::AsWritten, keys_of_seed(scenario.seed));
        let setup = &mut experiment.setup;
        setup.faults.retain(|fault| !faults.contains(&fault.number));
        setup.limits.events = setup.limits.events.min(2 * outcome.events + 1_000);
        let mut engine = scenario.protocol.stage(experiment);
        let repeated = simulate(&mut engine, scenario, None, None, FigureReader::default());
        let mut verdicts = outcome.verdicts.iter().zip(&repeated.outcome.verdicts);
        verdicts.any(
            |(original, repeated)| match (&original.finding, &repeated.finding) {
                (property::Finding::Violated(original), property::Finding::Violated(repeated)) => {
                    original == violation
                        && (&repeated.what, repeated.since.at)
                            == (&original.what, original.since.at)
                }
                _ => false,
            },
        )
    };
    let is_unrelated = |fault: &u32| recurs_without(&BTreeSet::from([*fault]));
    let unrelated: BTreeSet<u32> = cited.into_iter().filter(is_unrelated).collect();
    if unrelated.is_empty() || unrelated.len() > 1 && !recurs_without(&unrelated) {
        return;
    }
    finding
        .why
        .retain(|reason| !unrelated.iter().any(|fault| cites(reason, fault)));
    let ids: Vec<String> = unrelated.iter().map(id).collect();
    finding.why.push(Reason {
        event: 0,
        text: format!("the same violation occurs without {}", ids.join(", ")),
        cause: None,
        place: None,
    });
}
