//! The assertions that the engine checks during a run.

use engine::sim::ViolationLimit;
use format::{AssertionKind, Scenario, confidentiality};
use kernel::time::SimDuration;

/// Returns the assertions that need a property checker during the run, as (index, property name,
/// deadline).
pub fn property_assertions(
    scenario: &Scenario,
) -> impl Iterator<Item = (usize, &str, SimDuration)> {
    let properties = scenario.protocol.entry.properties.clone();
    let is_property = move |name: &str| properties.iter().any(|info| info.name == name);
    let requested =
        scenario.expect.iter().enumerate().filter(|(_, assertion)| assertion.is_enabled());
    requested.filter_map(move |(index, assertion)| match &assertion.kind {
        AssertionKind::Always { property } if confidentiality::is_named(scenario, property) => None,
        AssertionKind::Always { property } => Some((index, property.as_str(), SimDuration::ZERO)),
        AssertionKind::Eventually { property, within } => Some((index, property.as_str(), *within)),
        // A forbidden output is a safety property.
        AssertionKind::Outputs(expected) if expected.times == Some(0) => {
            Some((index, assertion.kind.subject(), SimDuration::ZERO))
        }
        AssertionKind::Outputs(expected) => {
            Some((index, assertion.kind.subject(), expected.within.unwrap_or(SimDuration::MAX)))
        }
        // A `sometimes` goal is either a mark or a property that must be exercised.
        AssertionKind::Sometimes { goal } if is_property(goal) => {
            Some((index, goal.as_str(), SimDuration::MAX))
        }
        AssertionKind::Sometimes { .. }
        | AssertionKind::Metric { .. }
        | AssertionKind::Recovery { .. } => None,
    })
}

/// Returns the position and the name of each checker whose violation fails the run.
pub(crate) fn decisive_checkers(scenario: &Scenario) -> impl Iterator<Item = (usize, &str)> {
    property_assertions(scenario).enumerate().filter_map(|(position, (index, name, _))| {
        let is_goal = matches!(scenario.expect[index].kind, AssertionKind::Sometimes { .. });
        let is_expected = scenario.expect_violation.iter().any(|it| it == name);
        (!is_goal && !is_expected).then_some((position, name))
    })
}

pub(super) fn violation_limit(scenario: &Scenario) -> Option<ViolationLimit> {
    let events = scenario.stop.events_after_violation?;
    let checkers = decisive_checkers(scenario).map(|(position, _)| position).collect();
    Some(ViolationLimit { checkers, events })
}
