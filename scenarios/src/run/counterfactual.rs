//! Removes faults from an explanation if the same violation occurs without them.

use std::collections::BTreeSet;

use engine::sim::SimOutcome;
use kernel::property;

use super::assertions::{AssertionResult, ExplanationStep};
use super::plan::LatencyMode;
use super::simulate::rerun;
use crate::format::Scenario;

/// Maximum number of events that the reruns for one explanation may simulate in total.
const MAX_EVENTS: u64 = 2_000_000;

/// Reruns the scenario once for each fault that the explanation cites, with that fault disabled. If the same violation
/// still occurs, the fault is removed from the explanation.
///
/// These faults are removed only if the violation also occurs when all of them are disabled together. So if either of
/// two faults is sufficient to cause the violation, the explanation keeps both.
pub(super) fn clear_unrelated_faults(
    scenario: &Scenario,
    outcome: &SimOutcome,
    result: &mut AssertionResult,
) {
    let Some(violation) = &result.violation else {
        return;
    };
    let id = |fault: &u32| format!("faults[{fault}]");
    let cites = |step: &ExplanationStep, fault: &u32| step.cause == Some(id(fault));
    let all = (0..).take(scenario.faults.len());
    let cited: Vec<u32> = all
        .filter(|fault| result.explanation.iter().any(|it| cites(it, fault)))
        .collect();
    if outcome.events.saturating_mul(cited.len() as u64 + 1) > MAX_EVENTS {
        return;
    }
    let recurs_without = |faults: &BTreeSet<u32>| {
        // Disable `faults`, and also the faults that never fired in the original run. If those stayed enabled, one of
        // them could fire in the rerun and cause the same violation.
        let fired = |fault: u32| {
            outcome
                .faults
                .get(fault as usize)
                .is_none_or(|it| it.fired > 0)
        };
        let repeated = rerun(scenario, None, LatencyMode::Configured, |setup| {
            setup
                .faults
                .retain(|fault| fired(fault.number) && !faults.contains(&fault.number));
            setup.limits.max_events = setup.limits.max_events.min(2 * outcome.events + 1_000);
        });
        let mut verdicts = outcome.verdicts.iter().zip(&repeated.verdicts);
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
        .retain(|step| !unrelated.iter().any(|fault| cites(step, fault)));
    let ids: Vec<String> = unrelated.iter().map(id).collect();
    result.explanation.push(ExplanationStep {
        event: 0,
        text: format!("the same violation occurs without {}", ids.join(", ")),
        cause: None,
        span: None,
    });
}
