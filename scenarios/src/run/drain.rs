//! Decides the metric assertions that depend on unfinished operations, by letting those operations finish.
//!
//! The run is repeated up to the end of the assertion's time window. It then continues without new requests or new
//! faults. The original run and its fingerprint are not affected.

use std::collections::BTreeMap;

use engine::sim::{Action, Setup, StopReason, Trigger};
use kernel::summary::pluralize;
use kernel::time::{SimDuration, SimTime};

use super::assertions::check_drained;
use super::cluster::{build_cluster, keys_from_seed};
use super::plan::LatencyMode;
use super::simulate::{isolated, simulate};
use super::time_series::MetricSampler;
use super::{AssertionResult, TimeSeries};
use crate::format::{AssertionKind, Scenario};
use crate::metrics::Metrics;

/// The shortest time that operations get to finish. In a longer run, they get the length of the run.
const DRAIN_MIN: SimDuration = SimDuration::from_secs(1);

/// Updates the results that unfinished operations left undecided. `adjust` modifies the setup as in the original run.
pub(super) fn decide(
    scenario: &Scenario,
    results: &mut [AssertionResult],
    adjust: &(dyn Fn(&mut Setup) + Sync),
) {
    let mut runs = BTreeMap::new();
    let assertions = scenario
        .expect
        .iter()
        .filter(|it| it.is_enabled())
        .zip(results);
    for (assertion, result) in assertions.filter(|(_, result)| result.unfinished > 0) {
        let AssertionKind::Metric { window, .. } = assertion.kind else {
            continue;
        };
        let [from, until] = window.bounds();
        let end = until.map_or(scenario.stop.at, |it| it.min(scenario.stop.at));
        let series = runs
            .entry(end)
            .or_insert_with(|| drain(scenario, end, adjust));
        let metrics = series
            .as_ref()
            .map(|it| it.between(from.map(|at| SimTime::ZERO.after(at)), None));
        if let Some(mut decided) = metrics.and_then(|it| check_drained(assertion, &it)) {
            decided.detail += &format!(
                ", after waiting for {}",
                pluralize(result.unfinished, "unfinished operation")
            );
            *result = decided;
        }
    }
}

/// Returns the metrics of a run whose workload ends at `end`, or `None` if it reaches a limit or panics.
fn drain(
    scenario: &Scenario,
    end: SimDuration,
    adjust: &(dyn Fn(&mut Setup) + Sync),
) -> Option<TimeSeries> {
    isolated(scenario, || {
        let mut experiment = build_cluster(
            scenario,
            LatencyMode::Configured,
            keys_from_seed(scenario.seed),
        );
        let setup = &mut experiment.setup;
        adjust(setup);
        // A node with a later `Join` is absent until then, so that fault must stay.
        setup.faults.retain(|it| {
            !matches!(it.trigger, Trigger::At(at) if at >= end)
                || matches!(it.action, Action::Join(_))
        });
        setup.limits.max_time = end.saturating_add(scenario.stop.at.max(DRAIN_MIN));
        setup.limits.max_events = scenario.stop.events;
        experiment.monitor_config.properties.clear();
        experiment.jobs.retain(|it| it.job.at <= end);
        for repeat in experiment
            .jobs
            .iter_mut()
            .filter_map(|it| it.job.repeat.as_mut())
        {
            repeat.until = repeat
                .until
                .min(end.saturating_add(SimDuration::from_nanos(1)));
        }
        let mut engine = scenario.protocol.spec.build_engine(experiment);
        let result = simulate(
            &mut engine,
            scenario,
            None,
            None,
            MetricSampler::new(scenario, false),
        );
        let metrics = Metrics::from_outcome(
            &result.outcome,
            scenario.nodes,
            None,
            scenario.port_metrics(),
        );
        matches!(
            result.outcome.stop_reason,
            StopReason::Quiescent | StopReason::Time
        )
        .then(|| result.sampler.finish(scenario, metrics))
    })
}
