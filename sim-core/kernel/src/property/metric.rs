//! Metrics and their measured values.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{RunEnd, Totals};
use crate::histogram::Histogram;
use crate::id::NodeId;
use crate::time::{SimDuration, SimTime};

/// The definition of a metric that is measured at a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// The name used in assertions, such as `residue`.
    pub name: &'static str,
    /// The type of value that the metric has in one run.
    pub kind: MetricKind,
    /// The unit of the values.
    pub unit: MetricUnit,
    /// The meaning of the metric over a time window.
    pub windowing: Windowing,
    /// A short description.
    pub description: &'static str,
    /// The counts that explain a low value, such as the failures by cause for a success ratio.
    pub breakdown: &'static [&'static str],
    /// Set if the metric counts pending operations. Holds the metric that counts the completed
    /// ones. A recovery assertion treats a period with pending operations and no completion as an
    /// outage.
    pub completions: Option<&'static str>,
    /// The singular name of the measured operations in reports, such as `call`.
    pub operation: &'static str,
    /// Whether the metric depends only on the results of the workload's
    /// [`Operations`](super::Operations). It is then final once the workload has ended and none is
    /// open, even if the protocol never becomes idle.
    pub depends_only_on_results: bool,
    /// Set if the metric divides the messages of the protocol by a count of the port.
    pub messages_per: Option<MessagesPer>,
}

/// The definition of a metric that divides the messages of a protocol, including those that a node
/// sends to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessagesPer {
    /// The metric that is the divisor.
    pub divisor: &'static str,
    /// The mark that accompanies each message that does not count.
    pub except_mark: &'static str,
}

impl Metric {
    /// Defines a metric with one number per run: a count or a ratio. The name of a mean states what
    /// it is per, as in `attempts_per_call`.
    #[must_use]
    pub const fn number(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Number, description)
    }

    /// Defines a metric with one value between 0 and 1 per run. Charts show it as a percentage.
    #[must_use]
    pub const fn fraction(name: &'static str, description: &'static str) -> Metric {
        Metric::number(name, description).with_unit(MetricUnit::Fraction)
    }

    /// Defines a rate, which [`Rate::per_second`](super::Rate::per_second) measures.
    #[must_use]
    pub const fn per_second(name: &'static str, description: &'static str) -> Metric {
        Metric::number(name, description).with_unit(MetricUnit::PerSecond)
    }

    /// Defines a metric with many duration samples per run, such as a latency. As numbers, they are
    /// nanoseconds.
    #[must_use]
    pub const fn durations(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Durations, description).with_unit(MetricUnit::Time)
    }

    /// Defines a gauge, which a protocol sets with
    /// [`gauge`](crate::node::Context::gauge).
    #[must_use]
    pub const fn gauge(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Gauge, description)
    }

    /// Defines a distribution of numbers, which a protocol records with
    /// [`sample`](crate::node::Context::sample).
    #[must_use]
    pub const fn samples(name: &'static str, description: &'static str) -> Metric {
        Metric::new(name, MetricKind::Samples, description)
    }

    const fn new(name: &'static str, kind: MetricKind, description: &'static str) -> Metric {
        Metric {
            name,
            kind,
            unit: MetricUnit::Number,
            windowing: Windowing::Delta,
            description,
            breakdown: &[],
            completions: None,
            operation: "operation",
            depends_only_on_results: false,
            messages_per: None,
        }
    }

    /// Sets [`Metric::breakdown`].
    #[must_use]
    pub const fn with_breakdown(self, breakdown: &'static [&'static str]) -> Metric {
        Metric { breakdown, ..self }
    }

    /// Sets [`Metric::completions`].
    #[must_use]
    pub const fn with_completions(self, metric: &'static str) -> Metric {
        Metric { completions: Some(metric), ..self }
    }

    /// Sets [`Metric::operation`].
    #[must_use]
    pub const fn with_operation(self, operation: &'static str) -> Metric {
        Metric { operation, ..self }
    }

    /// Sets [`Metric::depends_only_on_results`].
    #[must_use]
    pub const fn of_results(self) -> Metric {
        Metric { depends_only_on_results: true, ..self }
    }

    /// Sets [`Metric::messages_per`].
    #[must_use]
    pub const fn of_messages(self, definition: MessagesPer) -> Metric {
        Metric { messages_per: Some(definition), ..self }
    }

    /// Returns a copy with a different unit.
    #[must_use]
    pub const fn with_unit(self, unit: MetricUnit) -> Metric {
        Metric { unit, ..self }
    }

    /// Returns a copy with a different meaning over time windows.
    #[must_use]
    pub const fn with_windowing(self, windowing: Windowing) -> Metric {
        Metric { windowing, ..self }
    }
}

/// The unit of a metric. It determines how the values are displayed, and what an assertion can
/// compare them with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetricUnit {
    /// A count, or a quotient of two counts.
    #[serde(rename = "number")]
    Number,
    /// A number between 0 and 1.
    #[serde(rename = "fraction")]
    Fraction,
    /// A count per second of virtual time.
    #[serde(rename = "1/s")]
    PerSecond,
    /// A duration in nanoseconds.
    #[serde(rename = "ns")]
    Time,
    /// A size in bytes.
    #[serde(rename = "bytes")]
    Size,
}

/// The way a metric is evaluated over a time window, as in `success_ratio after 20s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Windowing {
    /// The metric counts only the events within the window, or the
    /// [`Operations`](super::Operations) that started in it.
    Delta,
    /// The metric takes its value at the end of the window.
    LastValue,
    /// The metric is defined only for a whole run.
    WholeRun,
}

/// The type of value that a metric has in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A single number: any [`MeasuredValue`] except [`MeasuredValue::Durations`].
    Number,
    /// A histogram of durations ([`MeasuredValue::Durations`]). Assertions select a statistic, as
    /// in `p99(delivery_latency)`.
    Durations,
    /// A value that changes over time. Assertions select its `min`, `mean` or `max`.
    Gauge,
    /// A distribution of numbers that nodes record. Assertions select a statistic, as in
    /// `p99(hops)`.
    Samples,
}

/// The measured value of one metric.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Measurement {
    /// The name of the metric, such as `residue`.
    pub name: &'static str,
    /// The measured value.
    pub value: MeasuredValue,
    /// The interval at whose ends the nodes report this metric, if they do. The bounds of a time
    /// window must then be multiples of it, and a report at a bound belongs to the earlier window.
    pub period: Option<SimDuration>,
}

/// The raw data of a measurement.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum MeasuredValue {
    /// A count.
    Count(u64),
    /// A count for each ordered pair of nodes, such as the false suspicions of one node by another.
    CountPerPair(BTreeMap<(NodeId, NodeId), u64>),
    /// A ratio of two counts.
    Ratio {
        /// The numerator.
        numerator: u64,
        /// The denominator, which is never zero.
        denominator: u64,
    },
    /// A histogram of durations.
    Durations(Histogram),
    /// The totals of [`Operations`](super::Operations), each with the start of its window. They
    /// accompany the metric's value.
    Windows(Vec<(SimTime, Totals)>),
    /// The value of a [`Rate`](super::Rate) while the workload ran. It accompanies the metric's value
    /// since the start of the run, and replaces it unless a time window is stated.
    Rate(WorkloadRate),
}

/// The value of a rate in the window of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WorkloadRate {
    /// The start and the end of the window.
    pub window: [SimTime; 2],
    /// The numerator and the denominator, which is never zero.
    pub ratio: (u64, u64),
    /// The ratio after the window, if the workload stalls there. `None` if it is undefined.
    pub while_stalled: Option<(u64, u64)>,
    /// Whether only a further request could change the value.
    pub is_final: bool,
}

impl Measurement {
    /// Returns a count.
    #[must_use]
    pub const fn count(name: &'static str, count: u64) -> Measurement {
        let value = MeasuredValue::Count(count);
        Measurement { name, value, period: None }
    }

    /// Returns a ratio, or `None` if the denominator is zero.
    #[must_use]
    pub fn ratio(name: &'static str, numerator: u64, denominator: u64) -> Option<Measurement> {
        let value = MeasuredValue::Ratio { numerator, denominator };
        (denominator > 0).then_some(Measurement { name, value, period: None })
    }

    /// Returns the average rate per second over the whole run, or `None` if the run took no time or
    /// the count is too large. Use a [`Rate`](super::Rate) for the rate of a workload.
    #[must_use]
    pub fn per_second(name: &'static str, count: u64, end: &RunEnd) -> Option<Measurement> {
        let numerator = count.checked_mul(SimDuration::from_secs(1).as_nanos())?;
        Measurement::ratio(name, numerator, end.at.as_nanos())
    }
}
