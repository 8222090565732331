//! Prepares a run for the trace viewer.

use format::{AssertionKind, Scenario};
use kernel::time::SimTime;
use run::{Playback, StatusChange, partition_layouts};
use serde_json::Value;
use viz::view::{AssertionStatusChange, MetricSeries, ViewerPartition, ViewerRun};

use crate::time_series::time_series;

/// A run that has been loaded for the viewer.
pub struct LoadedRun {
    /// The content of `result.json`.
    pub result: Value,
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
            result: &self.result,
            trace,
            status_changes: statuses.iter().map(status_change).collect(),
            states,
            states_end: self.playback.states_end,
            partitions: layouts.iter().map(partition).collect(),
            metrics: series.to_vec(),
            summaries: &self.playback.summaries,
            spans: &self.playback.spans,
            window: self.playback.window,
            opens_at: self.opens_at,
            diverges_at: None,
        }
    }
}

/// Returns the time of the panic or of the first violated assertion, preferring an unexpected one.
/// For a metric, it is the start of its window.
#[must_use]
pub fn failure_time(scenario: &Scenario, result: &Value) -> Option<SimTime> {
    if result["panic"].is_object() {
        return result["metrics"]["virtual_time_ns"].as_u64().map(SimTime::from_nanos);
    }
    let assertions =
        scenario.expect.iter().filter(|it| it.is_enabled()).zip(result["properties"].as_array()?);
    let (assertion, saved) = assertions
        .filter(|(_, it)| it["verdict"] == "violated")
        .min_by_key(|(_, it)| it["as_expected"] == true)?;
    match (saved["violation"]["since_ns"].as_u64(), &assertion.kind) {
        (Some(at), _) => Some(SimTime::from_nanos(at)),
        (None, AssertionKind::Metric { window, .. }) => {
            Some(SimTime::ZERO.after(window.bounds()[0]?))
        }
        (None, _) => None,
    }
}
