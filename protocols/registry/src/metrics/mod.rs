//! The names and descriptions of metrics.

mod builtin;
mod open_operations;
mod started_operations;
mod value;

use kernel::property::{self, Metric, MetricUnit, Windowing};

pub use builtin::{
    BACKGROUND_SENDS, BUILTIN_METRICS, BYTES_PER_REQUEST, BuiltinMetric, Coverage, EngineTotals,
    LINK_OVERHEAD, MESSAGES_PER_REQUEST, MESSAGES_PER_SECOND, SPLIT_METRICS, TrafficSplit,
    WORKLOAD_SENDS, WorkloadShare,
};
pub use open_operations::OPEN_OPERATIONS;
pub(crate) use open_operations::{OpenRequests, OpenResults};
pub(crate) use started_operations::StartedOperations;
pub use started_operations::{IGNORED_REQUESTS, STARTED_OPERATIONS};
pub use value::MetricValue;

/// Metadata for a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricInfo {
    /// The name used in assertions.
    pub name: &'static str,
    /// The unit of the metric's values.
    pub unit: MetricUnit,
    /// Whether the metric is a scalar, a distribution or a gauge.
    pub kind: MetricKind,
    /// How the metric is evaluated when an assertion restricts it to a time window.
    pub windowing: Windowing,
    /// Whether the metric is a sum over messages that assertions can filter by kind, as in
    /// `messages(Ack)`.
    pub is_filterable_by_kind: bool,
    /// Whether the values can be negative.
    pub is_signed: bool,
    /// A short description of the metric.
    pub description: &'static str,
}

/// The kind of data that a run produces for a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A single value per run.
    Scalar,
    /// Many samples per run. Assertions must apply a statistic, as in `p99(delivery_latency)`.
    Distribution,
    /// A value that changes over time. Assertions must apply `min`, `mean` or `max`.
    Gauge,
}

/// An alias for the indication count, available on ports whose only indication is message delivery.
pub(crate) const DELIVERIES: Metric =
    Metric::number("deliveries", "messages delivered at the top-level port");

/// The size of a node's state. Measuring it is expensive, so it is sampled periodically and only on
/// request.
pub const MEMORY: MetricInfo = MetricInfo {
    name: "memory",
    unit: MetricUnit::Size,
    kind: MetricKind::Gauge,
    windowing: Windowing::LastValue,
    is_filterable_by_kind: false,
    is_signed: false,
    description: "size of a node's state, including its disk, as counted by `stop.memory`",
};

/// Returns whether `name` is a built-in metric, which is available with every protocol.
pub fn is_builtin(name: &str) -> bool {
    [MEMORY.name, MARK_COUNT.name].contains(&name)
        || BUILTIN_METRICS.iter().any(|entry| entry.name == name)
}

/// Returns the metrics available to assertions: the common ones, and those of the port or protocol.
pub fn available_metrics(protocol_metrics: Vec<Metric>) -> impl Iterator<Item = MetricInfo> {
    let builtin = BUILTIN_METRICS.iter().map(|metric| MetricInfo {
        name: metric.name,
        unit: metric.unit,
        kind: MetricKind::Scalar,
        windowing: metric.windowing,
        is_filterable_by_kind: metric.extract_for_kind.is_some(),
        is_signed: metric.is_signed,
        description: metric.description,
    });
    let measured = protocol_metrics.into_iter().map(MetricInfo::from);
    builtin.chain([MEMORY]).chain(measured)
}

impl From<Metric> for MetricInfo {
    fn from(metric: Metric) -> MetricInfo {
        let kind = match metric.kind {
            property::MetricKind::Number => MetricKind::Scalar,
            property::MetricKind::Durations | property::MetricKind::Samples => {
                MetricKind::Distribution
            }
            property::MetricKind::Gauge => MetricKind::Gauge,
        };
        MetricInfo {
            name: metric.name,
            unit: metric.unit,
            kind,
            windowing: metric.windowing,
            is_filterable_by_kind: false,
            is_signed: metric.kind == property::MetricKind::Samples,
            description: metric.description,
        }
    }
}

/// The number of times that a mark was emitted. The label is the name of the mark, as in
/// `count(election)`.
pub const MARK_COUNT: Metric = Metric::number("count", "number of times that a mark was emitted");

/// Returns the mark that a metric such as `count(election)` counts.
pub fn counted_mark(name: &str) -> Option<&str> {
    let (base, label) = split_label(name);
    if base == MARK_COUNT.name { label } else { None }
}

/// Splits the name of a metric into its base name and its label, which is `None` for a plain name.
#[must_use]
pub fn split_label(name: &str) -> (&str, Option<&str>) {
    match name.strip_suffix(')').and_then(|rest| rest.split_once('(')) {
        Some((base, label)) => (base, Some(label)),
        None => (name, None),
    }
}

/// Returns whether the retransmissions of the links can change the metric `name`.
#[must_use]
pub fn counts_retransmissions(name: &str) -> bool {
    BUILTIN_METRICS.iter().any(|it| it.name == name && it.counts_retransmissions)
        || matches!(counted_mark(name), Some("link_retransmitted" | "tcp_retransmitted"))
}
