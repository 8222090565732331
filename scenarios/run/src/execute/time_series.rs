//! Metric snapshots taken during a run.
//!
//! Some snapshots are taken at times that assertions specify, as in `success_ratio after 20s`.
//! Others are taken at a regular interval, for charts and for measuring recovery from faults. The
//! length of a run is not known in advance, so the interval starts short and doubles whenever there
//! are too many snapshots. This limits a run of any length to a few hundred snapshots.

use engine::sim::{AnyEngine, MetricsSnapshot};
use format::{AssertionKind, Scenario, TimeWindow};
use kernel::time::{SimDuration, SimTime};
use registry::metrics::MEMORY;

use crate::metrics::{Metrics, Tables};

/// The initial interval between periodic snapshots.
const INITIAL_INTERVAL: SimDuration = SimDuration::from_micros(100);
/// Maximum number of periodic snapshots before they are downsampled.
const SNAPSHOTS_MAX: usize = 400;

/// A sampler that takes metric snapshots during a run.
#[derive(Debug, Default)]
pub(super) struct MetricSampler {
    /// The times at which assertions require a snapshot, in ascending order.
    required_times: Vec<SimTime>,
    /// The interval between periodic snapshots, if they are enabled.
    interval: Option<SimDuration>,
    snapshots: Vec<Sample>,
}

#[derive(Debug)]
struct Sample {
    reading: MetricsSnapshot,
    /// Whether an assertion requires a snapshot at exactly this time.
    is_required: bool,
}

impl MetricSampler {
    /// Creates a sampler for the snapshots that the assertions require. If `periodic` is set,
    /// periodic snapshots are taken even if no assertion requires them.
    pub(super) fn new(scenario: &Scenario, periodic: bool) -> MetricSampler {
        let enabled = scenario.expect.iter().filter(|one| one.is_enabled());
        // Memory usage is measured only when a snapshot is taken.
        let mut required_times = Vec::new();
        let mut is_periodic = periodic || scenario.uses_metric(MEMORY.name);
        for assertion in enabled {
            match &assertion.kind {
                AssertionKind::Metric { window, .. } => {
                    let ends = window.bounds();
                    required_times
                        .extend(ends.into_iter().flatten().map(|at| SimTime::ZERO.after(at)));
                }
                AssertionKind::Recovery { .. } => is_periodic = true,
                _ => (),
            }
        }
        required_times.sort();
        required_times.dedup();
        MetricSampler {
            required_times,
            interval: is_periodic.then_some(INITIAL_INTERVAL),
            snapshots: Vec::new(),
        }
    }

    /// Advances the engine, and takes the snapshots that are due, until the event `event`. Returns
    /// `false` if the run stops first.
    pub(super) fn run_to(&mut self, engine: &mut AnyEngine<'_>, event: u64) -> bool {
        while let Some((at, is_required)) = self.next_snapshot_time() {
            let is_running = engine.run_to_either(event, at);
            if !is_running || engine.position().event >= event {
                return is_running;
            }
            self.snapshots.push(Sample { reading: engine.snapshot(at), is_required });
            self.downsample();
        }
        engine.run_to(event)
    }

    /// Starts the time windows of the assertions.
    pub(super) fn start_windows(&self, engine: &mut AnyEngine<'_>) {
        self.required_times.iter().for_each(|at| engine.start_window(*at));
    }

    /// Returns the time of the next snapshot, and whether an assertion requires it.
    fn next_snapshot_time(&self) -> Option<(SimTime, bool)> {
        let last = self.snapshots.last().map(|snapshot| snapshot.reading.at);
        let is_future = |at: &&SimTime| last.is_none_or(|last| **at > last);
        let required = self.required_times.iter().find(is_future).copied();
        let periodic_samples = self.interval.map(|interval| {
            let steps = last.map_or(0, |last| last.as_nanos() / interval.as_nanos());
            SimTime::ZERO.after(interval.saturating_mul(steps + 1))
        });
        let at = required.into_iter().chain(periodic_samples).min()?;
        Some((at, required == Some(at)))
    }

    /// If there are too many snapshots, doubles the interval and drops the periodic snapshots whose
    /// time is not a multiple of the new interval.
    fn downsample(&mut self) {
        let periodic_samples =
            self.snapshots.iter().filter(|snapshot| !snapshot.is_required).count();
        let Some(interval) = self.interval else {
            return;
        };
        if periodic_samples <= SNAPSHOTS_MAX {
            return;
        }
        let interval = interval.saturating_mul(2);
        self.interval = Some(interval);
        let mut kept: Vec<Sample> = Vec::with_capacity(self.snapshots.len());
        for mut snapshot in self.snapshots.drain(..) {
            if let Some(dropped) = kept.pop_if(|last| {
                !last.is_required && !last.reading.at.as_nanos().is_multiple_of(interval.as_nanos())
            }) {
                merge_gauges(&mut snapshot.reading.gauges, dropped.reading.gauges);
            }
            kept.push(snapshot);
        }
        self.snapshots = kept;
    }

    /// Builds the time series from the snapshots, the final metrics of the run and its operations.
    pub(super) fn finish(self, scenario: &Scenario, end: Metrics, tables: Tables) -> TimeSeries {
        let metrics = |snapshot: Sample| {
            let port_metrics = end.port_metrics.clone();
            let moment = snapshot.reading.at;
            let values = Metrics::from_snapshot(snapshot.reading, scenario.nodes, port_metrics);
            (moment, values)
        };
        let mut snapshots: Vec<_> = self.snapshots.into_iter().map(metrics).collect();
        snapshots.push((SimTime::from_nanos(end.virtual_time_ns), end));
        TimeSeries { snapshots, tables }
    }
}

type Gauges = Vec<(&'static str, engine::sim::GaugeStats)>;

/// Merges the gauge statistics of the preceding window into those of the following window.
fn merge_gauges(gauges: &mut Gauges, before: Gauges) {
    for (name, mut gauge) in before {
        match gauges.iter_mut().find(|(known, _)| *known == name) {
            Some((_, next)) => {
                gauge.merge_next(next);
                *next = gauge;
            }
            None => gauges.push((name, gauge)),
        }
    }
}

/// The metrics of a run at a sequence of times, the last of which is the end of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimeSeries {
    snapshots: Vec<(SimTime, Metrics)>,
    /// The operations that started during the run.
    tables: Tables,
}

impl TimeSeries {
    /// Returns the time at which the run ended.
    #[must_use]
    pub fn end(&self) -> SimTime {
        self.snapshots.last().map_or(SimTime::ZERO, |it| it.0)
    }

    /// Returns the metrics of the whole run.
    pub(crate) fn total(&self) -> Metrics {
        self.with_operations(None, None)
    }

    fn with_operations(&self, from: Option<SimTime>, to: Option<SimTime>) -> Metrics {
        let starts = from.unwrap_or(SimTime::ZERO)..to.unwrap_or(SimTime::from_nanos(u64::MAX));
        self.between(from, to).with_operations(&self.tables, starts)
    }

    /// Returns the metrics of a time window. Ratios and latencies cover the operations that started
    /// in it. Any part of the window after the end of the run counts as empty.
    ///
    /// Returns `None` if no snapshot was taken at a boundary of the window, as in a real-time run.
    #[must_use]
    pub fn window(&self, window: TimeWindow) -> Option<Metrics> {
        let [from, to] = window.bounds().map(|at| Some(SimTime::ZERO.after(at?)));
        let (end, _) = self.snapshots.last()?;
        let has_snapshot =
            |at: SimTime| at >= *end || self.snapshots.iter().any(|(taken_at, _)| *taken_at == at);
        let has_snapshots = from.into_iter().chain(to).all(has_snapshot);
        has_snapshots.then(|| self.with_operations(from, to))
    }

    fn between(&self, from: Option<SimTime>, to: Option<SimTime>) -> Metrics {
        let last = self.snapshots.len() - 1;
        let index = |at: SimTime| {
            let found = self.snapshots.iter().position(|(taken_at, _)| *taken_at >= at);
            found.unwrap_or(last)
        };
        let from = from.map(index);
        let to = to.map_or(last, index);
        let mut values = self.snapshots[to].1.clone();
        let first = from.map_or(0, |from| from + 1);
        for (_, earlier) in self.snapshots[first.min(to)..to].iter().rev() {
            merge_gauges(&mut values.gauges, earlier.gauges.clone());
        }
        match from {
            // The run ended before the window began, so no gauge changed.
            Some(from) if from >= to => {
                values.gauges.clear();
                values.since(&self.snapshots[from].1)
            }
            Some(from) => values.since(&self.snapshots[from].1),
            None => values,
        }
    }

    /// Divides the time after `since` into consecutive windows, and returns the end time and the
    /// metrics of each window.
    ///
    /// An operation counts in the window in which it ended, so that an outage is visible. Every
    /// window except the last is at least `length` long.
    pub fn windows(&self, since: SimTime, length: SimDuration) -> Vec<(SimTime, Metrics)> {
        let mut begin = since;
        let mut all = Vec::new();
        for (index, (at, _)) in self.snapshots.iter().enumerate() {
            let is_last = index + 1 == self.snapshots.len();
            if *at > begin && (is_last || at.since(begin) >= length) {
                let from = (begin > SimTime::ZERO).then_some(begin);
                all.push((*at, self.between(from, Some(*at))));
                begin = *at;
            }
        }
        all
    }
}
