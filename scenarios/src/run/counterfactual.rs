//! Removes faults from an explanation if the same violation occurs without them.

use std::collections::BTreeSet;

use sim_core::kernel::property;
use sim_core::sim::SimOutcome;

use super::assertions::{AssertionResult, Reason};
use super::cluster::{LatencyMode, build_cluster, keys_from_seed};
use super::simulate::simulate;
use super::time_series::MetricSampler;
use crate::format::Scenario;

/// Maximum total number of events in the repeated runs of one explanation.
const MAX_EVENTS: u64 = 2_000_000;

/// Reruns the scenario without each fault that the explanation cites, and removes the unrelated faults from the
/// explanation.
///
/// A fault is removed only if the violation also occurs without all removed faults together. If each of two faults is
/// sufficient to cause the violation, the explanation therefore keeps both.
pub(super) fn clear_unrelated_faults(
    scenario: &Scenario,
    outcome: &SimOutcome,
    result: &mut AssertionResult,
) {
    let Some(violation) = &result.violation else {
        return;
    };
    let id = |fault: &u32| format!("faults[{fault}]");
    let cites = |reason: &Reason, fault: &u32| reason.cause == Some(id(fault));
    let all = (0..).take(scenario.faults.len());
    let cited: Vec<u32> = all
        .filter(|fault| result.explanation.iter().any(|it| cites(it, fault)))
        .collect();
    if outcome.events.saturating_mul(cited.len() as u64 + 1) > MAX_EVENTS {
        return;
    }
    let recurs_without = |faults: &BTreeSet<u32>| {
        let mut experiment = build_cluster(
            scenario,
            LatencyMode::Configured,
            keys_from_seed(scenario.seed),
        );
        let setup = &mut experiment.setup;
        // A fault that never fired must not take the place of a removed one.
        let fired = |fault: u32| {
            outcome
                .faults
                .get(fault as usize)
                .is_none_or(|it| it.fired > 0)
        };
        setup
            .faults
            .retain(|fault| fired(fault.number) && !faults.contains(&fault.number));
        setup.limits.max_events = setup.limits.max_events.min(2 * outcome.events + 1_000);
        let mut engine = scenario.protocol.build_engine(experiment);
        let repeated = simulate(&mut engine, scenario, None, None, MetricSampler::default());
        let mut verdicts = outcome.verdicts.iter().zip(&repeated.outcome.verdicts);
        verdicts.any(
            |(original, repeated)| match (&original.result, &repeated.result) {
                (
                    property::CheckResult::Violated(original),
                    property::CheckResult::Violated(repeated),
                ) => {
                    original == violation
                        && (&repeated.message, repeated.since.at)
                            == (&original.message, original.since.at)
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
    result
        .explanation
        .retain(|reason| !unrelated.iter().any(|fault| cites(reason, fault)));
    let ids: Vec<String> = unrelated.iter().map(id).collect();
    result.explanation.push(Reason {
        event: 0,
        text: format!("the same violation occurs without {}", ids.join(", ")),
        cause: None,
        span: None,
    });
}
