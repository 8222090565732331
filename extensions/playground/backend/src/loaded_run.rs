//! Prepares a run for the trace viewer.

use format::{AssertionKind, Scenario};
use kernel::id::NodeId;
use kernel::time::SimTime;
use run::report::RunReport;
use run::{Playback, StatusChange, partition_layouts};
use viz::view::{AssertionStatusChange, MetricSeries, ViewerPartition, ViewerRun};

use crate::time_series::time_series;

const EDGES_MAX: usize = 20_000;

/// A run that has been loaded for the viewer.
pub struct LoadedRun {
    /// The report.
    pub report: RunReport,
    /// The events, with states if the run was re-executed.
    pub playback: Playback,
    /// Whether re-execution reproduced the run.
    pub is_reproduced: bool,
    /// The scenario, if this program can read it.
    pub scenario: Option<Scenario>,
    /// The time to show first.
    pub opens_at: Option<SimTime>,
}

impl LoadedRun {
    /// Returns the time series of the metrics in `requested` and in the assertions. If re-execution
    /// did not reproduce the run, there are no series, and requesting one is an error.
    pub fn time_series(&self, requested: &[String]) -> Result<Vec<MetricSeries>, String> {
        match &self.scenario {
            Some(scenario) if self.is_reproduced => {
                time_series(scenario, requested, &self.playback)
            }
            _ if requested.is_empty() => Ok(Vec::new()),
            _ => {
                let message = "cannot plot metrics: the run is too long, or this program does not \
                    reproduce it";
                Err(message.to_owned())
            }
        }
    }

    /// Returns the input of the viewer, with these time series.
    pub fn viewer_data(&self, series: &[MetricSeries]) -> ViewerRun<'_> {
        let Playback { trace, statuses, states, .. } = &self.playback;
        let status_change = |status_change: &'_ StatusChange| AssertionStatusChange {
            event: status_change.event,
            assertion: status_change.assertion.clone(),
            status: status_change.status.as_str(),
        };
        let layouts = self.scenario.as_ref().map(partition_layouts).unwrap_or_default();
        let partition = |partition: &'_ run::PartitionLayout| ViewerPartition {
            fault: partition.fault,
            groups: partition.groups.clone(),
            one_way: partition.one_way,
        };
        ViewerRun {
            result: serde_json::to_value(&self.report)
                .expect("a report should have only string keys"),
            names: self.scenario.as_ref().and_then(node_names).unwrap_or_default(),
            link_traffic: &self.playback.link_traffic,
            frame_contents: &self.playback.frame_contents,
            trace,
            status_changes: statuses.iter().map(status_change).collect(),
            states,
            states_end: self.playback.states_end,
            partitions: layouts.iter().map(partition).collect(),
            edges: self.scenario.as_ref().and_then(edges),
            metrics: series.to_vec(),
            summaries: &self.playback.summaries,
            spans: &self.playback.spans,
            window: self.playback.window,
            opens_at: self.opens_at,
            diverges_at: None,
        }
    }
}

/// Returns the name of each node, unless the nodes have only numbers.
fn node_names(scenario: &Scenario) -> Option<Vec<String>> {
    let names = Vec::from_iter((0..scenario.nodes).map(|it| scenario.names.name_of(it)));
    names.iter().any(Option::is_some).then(|| {
        let or_number =
            |(node, name): (u32, Option<String>)| name.unwrap_or_else(|| NodeId(node).to_string());
        (0..).zip(names).map(or_number).collect()
    })
}

/// Returns the edges of the topology, unless it is complete or too dense to draw.
fn edges(scenario: &Scenario) -> Option<Vec<(NodeId, NodeId)>> {
    if scenario.overlay.is_complete() {
        return None;
    }
    let edges = Vec::from_iter(scenario.overlay.edges().take(EDGES_MAX + 1));
    (edges.len() <= EDGES_MAX).then_some(edges)
}

/// Returns the time of the explained failure. For a missing result, it is the start of the wait,
/// and for a metric without a slowest sample, the start of its window.
#[must_use]
pub fn failure_time(scenario: &Scenario, report: &RunReport) -> Option<SimTime> {
    if let Some(panic) = &report.panic {
        return Some(SimTime::from_nanos(panic.at_ns));
    }
    let explanation = report.explanation.as_ref()?;
    if let Some(event) = explanation.critical_event {
        return Some(SimTime::from_nanos(event.at_ns));
    }
    let index = explanation.assertion?;
    let assertion = scenario.expect.iter().filter(|it| it.is_enabled()).nth(index)?;
    match (&report.assertions.get(index)?.violation, &assertion.kind) {
        (Some(violation), _) => {
            let late = violation.wait.as_ref().and_then(|it| it.met_ns);
            let at = late.filter(|it| *it <= report.metrics.virtual_time_ns);
            Some(SimTime::from_nanos(at.unwrap_or(violation.since_ns)))
        }
        (None, AssertionKind::Metric { expr, .. }) => {
            Some(SimTime::ZERO.after(expr.window.bounds()[0]?))
        }
        (None, _) => None,
    }
}
