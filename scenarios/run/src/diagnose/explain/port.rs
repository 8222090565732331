//! Lets a port explain the violated bounds on its metrics. The run is repeated without a trace, so
//! its length does not matter.

use format::{Assertion, AssertionKind, Comparison, Scenario};
use kernel::port_spec::ViolatedBound;
use kernel::time::{Moment, SimTime};
use registry::metrics::split_label;

use crate::execute::{Variation, observe};
use crate::judge::{AssertionResult, counts_late_operations};

/// Returns the port's explanation of the enabled assertion at `index`, with the event that it is about.
pub(super) fn explain(
    scenario: &Scenario,
    index: usize,
    result: &AssertionResult,
) -> Option<(Moment, Vec<String>)> {
    let assertion = scenario.expect.iter().filter(|it| it.is_enabled()).nth(index);
    // An explainer cannot move to the thread of the execution.
    let explainer = || (scenario.protocol.entry.explainer)(&bound(assertion?, result)?);
    explainer()?;
    observe(scenario, &Variation::replay(scenario), |observations| {
        let mut explainer = explainer()?;
        observations.for_each(|it| explainer.observe(&it));
        explainer.finish(&|node| node.named().to_string())
    })
}

fn bound<'a>(assertion: &'a Assertion, result: &AssertionResult) -> Option<ViolatedBound<'a>> {
    let (expr, comparison, window) = match &assertion.kind {
        AssertionKind::Metric { expr, comparison, .. } => (expr, *comparison, expr.window.bounds()),
        AssertionKind::Recovery { expr, comparison, .. } => {
            (expr, *comparison, [Some(result.recovery_deadline?.since(SimTime::ZERO)), None])
        }
        _ => return None,
    };
    let (metric, label) = split_label(assertion.kind.metric()?);
    Some(ViolatedBound {
        metric,
        label,
        is_upper_bound: matches!(comparison, Comparison::Less | Comparison::AtMost),
        counts_failures: counts_late_operations(expr, comparison),
        window,
    })
}
