//! Lets a port explain the violated bounds on its metrics. The run is repeated without a trace, so its length does
//! not matter.

use kernel::id::NodeId;
use kernel::port_spec::ViolatedBound;
use kernel::time::SimTime;

use super::cluster::{build_cluster, keys_from_seed};
use super::plan::LatencyMode;
use super::simulate::isolated;
use super::{AssertionResult, ExplanationStep, SharedHistory};
use crate::engine_builder::Experiment;
use crate::format::{Assertion, AssertionKind, Comparison, Scenario, TimeWindow};
use crate::metrics::split_label;

/// The number of parts in which the run is repeated. The observations of one part are in memory at a time.
const PARTS: u64 = 1000;

/// Replaces the explanation of each violated bound that the port can explain. `end` is the end of the run.
pub(super) fn explain(scenario: &Scenario, end: SimTime, results: &mut [AssertionResult]) {
    isolated(scenario, || {
        let assertions = scenario.expect.iter().filter(|it| it.is_enabled());
        let mut explainers: Vec<_> = assertions
            .zip(results)
            .filter(|(_, result)| result.is_violation())
            .filter_map(|(assertion, result)| {
                Some((
                    (scenario.protocol.entry.explainer)(&bound(assertion)?)?,
                    result,
                ))
            })
            .collect();
        if explainers.is_empty() {
            return;
        }
        let (history, keys) = (SharedHistory::default(), keys_from_seed(scenario.seed));
        let mut engine = scenario.protocol.spec.build_engine(Experiment {
            history: Some(history.clone()),
            ..build_cluster(scenario, LatencyMode::Configured, keys)
        });
        for part in 1..=PARTS {
            if part == PARTS {
                engine.run();
            } else {
                engine.run_until(SimTime::from_nanos(end.as_nanos() / PARTS * part));
            }
            for recorded in history.take() {
                explainers
                    .iter_mut()
                    .for_each(|(it, _)| it.observe(&recorded));
            }
        }
        let name = |NodeId(node)| {
            scenario
                .names
                .name_of(node)
                .unwrap_or_else(|| format!("node {node}"))
        };
        for (explainer, result) in explainers {
            if let Some((moment, lines)) = explainer.finish(&name) {
                let step = |text| ExplanationStep {
                    event: moment.event,
                    text,
                    cause: None,
                    span: None,
                };
                result.explanation = lines.into_iter().map(step).collect();
                result.slowest = None;
            }
        }
    });
}

fn bound(assertion: &Assertion) -> Option<ViolatedBound<'_>> {
    let (window, comparison) = match assertion.kind {
        AssertionKind::Metric {
            window, comparison, ..
        } => (window, comparison),
        AssertionKind::Recovery { comparison, .. } => (TimeWindow::WholeRun, comparison),
        _ => return None,
    };
    let (metric, label) = split_label(assertion.kind.metric()?);
    Some(ViolatedBound {
        metric,
        label,
        is_upper_bound: matches!(comparison, Comparison::Less | Comparison::AtMost),
        window: window.bounds(),
    })
}
