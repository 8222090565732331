//! The metrics of a run.

mod counted;
mod value;

use std::collections::BTreeMap;

use sim_core::kernel::histogram::Histogram;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    self, CheckResult, MeasuredValue, Measurement, Metric, Moment, Windowing,
};
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::sim::{Counters, GaugeStats, MetricsSnapshot, SimOutcome};

use crate::format::{MetricExpr, MetricInfo, MetricKind, MetricUnit, Statistic};
use counted::COUNTED;
pub use value::MetricValue;

/// An alias for the indication count, available on ports whose only indication is message delivery.
pub(crate) const DELIVERIES: Metric =
    Metric::number("deliveries", "messages delivered at the top-level port");

/// The size of a node's state. Measuring it is expensive, so it is sampled periodically and only on request.
pub(crate) const MEMORY: MetricInfo = MetricInfo {
    name: "memory",
    unit: MetricUnit::Size,
    kind: MetricKind::Gauge,
    course: Windowing::LastValue,
    by_kind: false,
    description: "size of a node's state, including its disk, as counted by `stop.memory`",
};

/// Returns whether every run has a metric with this name.
pub(crate) fn is_counted(name: &str) -> bool {
    name == MEMORY.name || COUNTED.iter().any(|known| known.name == name)
}

/// Returns the reason why a run has no value for a metric.
pub(crate) fn absent(name: &str) -> &'static str {
    match name {
        "steps" => "not measured in a run of this size",
        "rounds" => {
            "nothing to measure: no message was delivered, or steps are not counted in a run of this size"
        }
        _ => "nothing to measure in this run",
    }
}

fn is_size(name: &str) -> bool {
    name.ends_with("bytes")
}

/// Returns the metrics available to assertions: the common ones, and those of the port or protocol.
pub fn all(of_protocol: Vec<Metric>) -> impl Iterator<Item = MetricInfo> {
    let counted = COUNTED.iter().map(|metric| MetricInfo {
        name: metric.name,
        unit: if is_size(metric.name) {
            MetricUnit::Size
        } else {
            metric.unit
        },
        kind: MetricKind::Scalar,
        course: metric.course,
        by_kind: metric.of_kind.is_some(),
        description: metric.what,
    });
    let measured = of_protocol.into_iter().map(|metric| {
        let (unit, kind) = match metric.kind {
            property::MetricKind::Number => (MetricUnit::Number, MetricKind::Scalar),
            property::MetricKind::Durations => (MetricUnit::Time, MetricKind::Distribution),
            property::MetricKind::Gauge if is_size(metric.name) => {
                (MetricUnit::Size, MetricKind::Gauge)
            }
            property::MetricKind::Gauge => (MetricUnit::Number, MetricKind::Gauge),
        };
        MetricInfo {
            name: metric.name,
            unit,
            kind,
            course: metric.windowing,
            by_kind: false,
            description: metric.description,
        }
    });
    counted.chain([MEMORY]).chain(measured)
}

/// Returns the standard summary statistics of a histogram by name, in nanoseconds. An empty histogram has no values.
#[must_use]
pub fn statistics(times: &Histogram) -> [(&'static str, Option<u64>); 7] {
    let of = |statistic| statistic_of(times, statistic).map(SimDuration::as_nanos);
    [
        ("count", Some(times.count())),
        ("mean", of(Statistic::Mean)),
        ("min", of(Statistic::Min)),
        ("max", of(Statistic::Max)),
        ("p50", of(Statistic::Percentile(500))),
        ("p90", of(Statistic::Percentile(900))),
        ("p99", of(Statistic::Percentile(990))),
    ]
}

fn statistic_of(times: &Histogram, statistic: Statistic) -> Option<SimDuration> {
    match statistic {
        Statistic::Mean => times.mean(),
        Statistic::Min => times.min(),
        Statistic::Max => times.max(),
        Statistic::Percentile(thousandths) => times.percentile(thousandths),
    }
}

/// The statistics available for a gauge.
pub(crate) const LEVEL_STATISTICS: [(&str, Statistic); 3] = [
    ("min", Statistic::Min),
    ("mean", Statistic::Mean),
    ("max", Statistic::Max),
];

fn of_level(level: &GaugeStats, statistic: Statistic) -> Option<MetricValue> {
    match statistic {
        Statistic::Min => (level.min <= level.max).then_some(level.min.into()),
        Statistic::Max => (level.min <= level.max).then_some(level.max.into()),
        Statistic::Mean => {
            // Shift both values by the same amount so that they fit.
            let bits = 128 - (level.area | level.time).leading_zeros();
            let beyond = bits.saturating_sub(64);
            let half = |number: u128| u64::try_from(number >> beyond).unwrap_or(u64::MAX);
            MetricValue::ratio(half(level.area), half(level.time))
        }
        Statistic::Percentile(_) => None,
    }
}

/// Subtracts `earlier`, leaving only later measurements.
fn subtract(quantity: &mut MeasuredValue, earlier: &MeasuredValue) {
    if let (
        MeasuredValue::RatioOverCorrect {
            cumulative: now, ..
        },
        MeasuredValue::RatioOverCorrect {
            cumulative: then, ..
        },
    ) = (&*quantity, earlier)
    {
        let denominator = now.1.saturating_sub(then.1);
        // A late result may belong to the earlier window, so cap the numerator.
        let numerator = now.0.saturating_sub(then.0).min(denominator);
        *quantity = MeasuredValue::Ratio {
            numerator,
            denominator,
        };
        return;
    }
    match (quantity, earlier) {
        (MeasuredValue::Count(count), MeasuredValue::Count(before)) => {
            *count = count.saturating_sub(*before)
        }
        (MeasuredValue::CountPerPair(pairs), MeasuredValue::CountPerPair(before)) => {
            for (pair, count) in before {
                *pairs.entry(*pair).or_default() -= count;
            }
            pairs.retain(|_, count| *count > 0);
        }
        (MeasuredValue::Durations(times), MeasuredValue::Durations(before)) => {
            *times = times.since(before)
        }
        (
            MeasuredValue::Ratio {
                numerator,
                denominator,
            },
            MeasuredValue::Ratio {
                numerator: part_before,
                denominator: whole_before,
            },
        ) => {
            *numerator = numerator.saturating_sub(*part_before);
            *denominator = denominator.saturating_sub(*whole_before);
        }
        _ => (),
    }
}

/// The metrics of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metrics {
    /// The engine's counters.
    pub counters: Counters,
    /// Latency of the last delivery in message delays. `None` if computing it needs extra work that was not requested
    /// or was too expensive.
    pub steps: Option<u32>,
    /// Number of events, as numbered in the trace.
    pub events: u64,
    /// Virtual time at the end of the run, in nanoseconds.
    pub virtual_time_ns: u64,
    /// Number of messages still in flight.
    pub in_flight: u64,
    /// Number of nodes.
    pub nodes: u32,
    /// The metrics available at the port.
    pub of_port: Vec<Metric>,
    /// The requested measurements from the port.
    pub measured: Vec<Measurement>,
    /// The gauges that nodes reported, if any gauge was requested.
    pub levels: Vec<(&'static str, GaugeStats)>,
}

impl Metrics {
    /// Returns the metrics of `outcome`, given the metrics available at its port.
    #[must_use]
    pub fn of(
        outcome: &SimOutcome,
        nodes: u32,
        steps: Option<u32>,
        of_port: Vec<Metric>,
    ) -> Metrics {
        let measured = outcome
            .verdicts
            .iter()
            .filter_map(|verdict| match &verdict.result {
                CheckResult::Measured(measures) => Some(measures.clone()),
                _ => None,
            });
        Metrics {
            nodes,
            of_port,
            measured: measured.flatten().collect(),
            counters: outcome.counters.clone(),
            steps,
            events: outcome.events,
            virtual_time_ns: outcome.at.as_nanos(),
            in_flight: outcome.in_flight,
            levels: outcome.gauges.clone(),
        }
    }

    /// Returns the metrics of a run in progress, from a snapshot.
    pub(crate) fn so_far(reading: MetricsSnapshot, nodes: u32, of_port: Vec<Metric>) -> Metrics {
        Metrics {
            counters: reading.counters,
            steps: None,
            events: reading.events,
            virtual_time_ns: reading.at.as_nanos(),
            in_flight: reading.in_flight,
            nodes,
            of_port,
            measured: reading.measures,
            levels: reading.gauges,
        }
    }

    /// Returns the metrics accumulated since the snapshot `earlier`; see [`Windowing`]. Gauges are unchanged.
    pub(crate) fn since(mut self, earlier: &Metrics) -> Metrics {
        self.counters.subtract(&earlier.counters);
        self.events -= earlier.events;
        self.virtual_time_ns -= earlier.virtual_time_ns;
        let is_flow = |name: &str| {
            let mut known = self.of_port.iter();
            known.any(|metric| metric.name == name && metric.windowing == Windowing::Delta)
        };
        for measure in &mut self.measured {
            let mut before = earlier.measured.iter();
            let before = before.find(|before| before.name == measure.name);
            if let Some(before) = before.filter(|_| is_flow(measure.name)) {
                subtract(&mut measure.value, &before.value);
            }
        }
        self
    }

    /// Returns the value of the port metric `name`.
    fn measured(&self, name: &str) -> Option<MetricValue> {
        let found = self.measured.iter().find(|measure| measure.name == name)?;
        match &found.value {
            MeasuredValue::Count(count) => Some((*count).into()),
            MeasuredValue::CountPerPair(pairs) => Some(pairs.values().sum::<u64>().into()),
            MeasuredValue::Ratio {
                numerator,
                denominator,
            }
            | MeasuredValue::RatioOverCorrect {
                numerator,
                denominator,
                ..
            } => MetricValue::ratio(*numerator, *denominator),
            MeasuredValue::Durations(_) => None,
        }
    }

    /// Returns the histograms of the requested sampled metrics, by JSON name.
    pub fn sampled(&self) -> impl Iterator<Item = (String, &Histogram)> {
        self.measured
            .iter()
            .filter_map(|measure| match &measure.value {
                MeasuredValue::Durations(times) => Some((format!("{}_ns", measure.name), times)),
                _ => None,
            })
    }

    /// Returns the metrics that are counted per pair of nodes.
    pub fn pairs(&self) -> impl Iterator<Item = (&'static str, &BTreeMap<(NodeId, NodeId), u64>)> {
        self.measured
            .iter()
            .filter_map(|measure| match &measure.value {
                MeasuredValue::CountPerPair(pairs) => Some((measure.name, pairs)),
                _ => None,
            })
    }

    /// Returns the start and end of a metric's longest sample.
    pub(crate) fn slowest(&self, name: &str) -> Option<(SimTime, Moment)> {
        match &self.measured.iter().find(|it| it.name == name)?.value {
            MeasuredValue::Durations(times) => times.slowest(),
            _ => None,
        }
    }

    /// Returns when a gauge started to rise and when it first reached its maximum.
    pub(crate) fn highest(&self, name: &str) -> Option<(SimTime, Moment)> {
        let (_, level) = self.levels.iter().find(|(known, _)| *known == name)?;
        level.peak
    }

    /// Returns a statistic of a metric's samples, or `None` if there are none. Durations are in nanoseconds.
    #[must_use]
    pub fn statistic(&self, name: &str, statistic: Statistic) -> Option<MetricValue> {
        if let Some((_, level)) = self.levels.iter().find(|(known, _)| *known == name) {
            return of_level(level, statistic);
        }
        let found = self.measured.iter().find(|measure| measure.name == name)?;
        let MeasuredValue::Durations(times) = &found.value else {
            return None;
        };
        statistic_of(times, statistic).map(|time| time.as_nanos().into())
    }

    /// Returns the value of the metric `name`, or `None` if it is unknown. Durations are in nanoseconds.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<MetricValue> {
        if let Some(known) = COUNTED.iter().find(|known| known.name == name) {
            return (known.read)(self);
        }
        self.measured(name).or_else(|| match name {
            "deliveries" => Some(self.counters.indications.into()),
            // For a protocol without explicit rounds, each communication step counts as a round, as in textbooks.
            "rounds" => self.steps.map(|steps| u64::from(steps).into()),
            "messages_per_entry" => match self.measured("entries")? {
                MetricValue::Whole(entries) => MetricValue::ratio(self.counters.messages, entries),
                MetricValue::Ratio(..) => None,
            },
            _ => None,
        })
    }

    /// Returns the value of the metric that an assertion refers to.
    #[must_use]
    pub fn figure(&self, term: &MetricExpr) -> Option<MetricValue> {
        match (term.statistic, &term.kind) {
            (Some(statistic), _) => self.statistic(&term.metric, statistic),
            (None, Some(kind)) => self.of_kind(&term.metric, kind),
            (None, None) => self.get(&term.metric),
        }
    }

    /// Returns the contribution of one message kind, if the metric is a sum over messages.
    #[must_use]
    pub fn of_kind(&self, name: &str, kind: &str) -> Option<MetricValue> {
        let known = COUNTED.iter().find(|known| known.name == name)?;
        Some(known.of_kind?(self.counters.kinds.get(kind)).into())
    }

    /// Returns all values by column name, in a fixed order: scalar metrics first, then the statistics of sampled
    /// metrics, such as `delivery_latency_ns.p99`.
    #[must_use]
    pub fn all(&self) -> Vec<(String, Option<MetricValue>)> {
        let single = self.single().into_iter();
        let single = single.map(|(name, figure)| (name.to_owned(), figure));
        let sampled = self.sampled().flat_map(|(name, times)| {
            statistics(times)
                .map(|(statistic, ns)| (format!("{name}.{statistic}"), ns.map(MetricValue::from)))
        });
        let levels = self.levels.iter().flat_map(|(name, level)| {
            LEVEL_STATISTICS.map(|(word, it)| (format!("{name}.{word}"), of_level(level, it)))
        });
        single.chain(sampled).chain(levels).collect()
    }

    /// Returns the scalar metrics by JSON name, in a fixed order. `None` is serialized as null.
    #[must_use]
    pub fn single(&self) -> Vec<(&'static str, Option<MetricValue>)> {
        let json = |name| match name {
            "virtual_time" => "virtual_time_ns",
            name => name,
        };
        let figures = COUNTED
            .iter()
            .map(|known| (json(known.name), (known.read)(self)));
        let numbers = self.of_port.iter();
        let numbers = numbers.filter(|metric| metric.kind == property::MetricKind::Number);
        figures
            .chain(numbers.map(|metric| (metric.name, self.get(metric.name))))
            .chain([("pending_max", Some(self.counters.pending_max.into()))])
            .collect()
    }
}
