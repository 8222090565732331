//! The metrics of a run in its report.

use std::collections::BTreeMap;

use derive_more::Display;
use format::{Scenario, TimeWindow};
use kernel::id::NodeId;
use kernel::time::SimTime;
use registry::metrics::MetricValue;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::Run;
use crate::explanation::instant;
use crate::metrics::Summary;

/// The metrics of a whole run, by name. Durations are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MetricsReport {
    /// The time at which the run ended.
    pub virtual_time_ns: u64,
    /// The number of events.
    pub events: u64,
    /// The number of messages between different nodes.
    pub messages: u64,
    /// The other metrics, which depend on the port. Each is a number, an object of statistics or
    /// counts, or null if there was nothing to measure.
    #[serde(flatten)]
    pub others: Map<String, Value>,
}

impl MetricsReport {
    /// Collects the metrics of a run.
    #[must_use]
    pub fn new(run: &Run) -> MetricsReport {
        let mut others: Map<String, Value> = run
            .metrics
            .scalars()
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value.map_or(Value::Null, metric_to_json)))
            .chain(run.metrics.summaries().map(summary_to_json))
            .chain(run.metrics.pair_counts().map(pair_counts_to_json))
            .chain([("messages_by_kind".to_owned(), message_counts_to_json(run))])
            .collect();
        others
            .retain(|name, _| !["virtual_time_ns", "events", "messages"].contains(&name.as_str()));
        MetricsReport {
            virtual_time_ns: run.metrics.virtual_time_ns,
            events: run.metrics.events,
            messages: run.metrics.counters.messages,
            others,
        }
    }
}

/// The period in which the workload ran, as some of its rates measure it.
#[derive(Clone, Debug, Display, PartialEq, Eq, Serialize, Deserialize)]
#[display("{} measured from {} to {}", metrics.join(", "), instant(*from_ns), instant(*until_ns))]
pub struct RateWindow {
    /// The names of the rates.
    pub metrics: Vec<String>,
    /// The time of the first request.
    pub from_ns: u64,
    /// The time of the last request, or at which 95% of the operations had ended.
    pub until_ns: u64,
}

/// Groups the rates that the scenario uses by their windows.
pub(super) fn rate_windows(scenario: &Scenario, run: &Run) -> Vec<RateWindow> {
    let mut names: BTreeMap<[SimTime; 2], Vec<String>> = BTreeMap::new();
    for expr in scenario.used_metrics().filter(|expr| expr.window == TimeWindow::WholeRun) {
        if let Some(rate) = run.metrics.rate(expr.metric.name) {
            let metrics = names.entry(rate.window).or_default();
            if !metrics.iter().any(|name| name == expr.metric.name) {
                metrics.push(expr.metric.name.to_owned());
            }
        }
    }
    let window = |([from, until], metrics): ([SimTime; 2], _)| RateWindow {
        metrics,
        from_ns: from.as_nanos(),
        until_ns: until.as_nanos(),
    };
    names.into_iter().map(window).collect()
}

/// Something that happened to a message on the network.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each fate documents it")]
pub enum MessageFate {
    #[display("received")]
    Received,
    #[display("sent to a crashed node")]
    ToCrashed,
    #[display("lost in a crash")]
    FromCrashed,
    #[display("lost")]
    Lost,
    #[display("partitioned")]
    Partitioned,
    #[display("held")]
    Held,
    #[display("omitted")]
    Omitted,
    #[display("corrupted")]
    Corrupted,
    #[display("overflowed")]
    Overflowed,
    #[display("too large")]
    TooLarge,
    #[display("rejected as forged")]
    ForgeryRejected,
    #[display("duplicated")]
    Duplicated,
}

/// Returns the number of messages with each fate that occurred.
pub(super) fn message_fates(run: &Run) -> BTreeMap<MessageFate, u64> {
    let counters = &run.metrics.counters;
    let counts = [
        (MessageFate::Received, counters.received),
        (MessageFate::ToCrashed, counters.to_crashed),
        (MessageFate::FromCrashed, counters.from_crashed),
        (MessageFate::Lost, counters.lost),
        (MessageFate::Partitioned, counters.partitioned),
        (MessageFate::Held, counters.held),
        (MessageFate::Omitted, counters.omitted),
        (MessageFate::Corrupted, counters.corrupted),
        (MessageFate::Overflowed, counters.overflowed),
        (MessageFate::TooLarge, counters.too_large),
        (MessageFate::ForgeryRejected, counters.forgeries_rejected),
        (MessageFate::Duplicated, counters.duplicated),
    ];
    counts.into_iter().filter(|(_, count)| *count > 0).collect()
}

fn metric_to_json(value: MetricValue) -> Value {
    match value {
        MetricValue::Integer(count) => json!(count),
        MetricValue::Real(number) => json!(number),
    }
}

/// Returns the name of a sampled metric, and a JSON object with its sample count and statistics.
/// Durations are in nanoseconds.
fn summary_to_json((name, summary): (String, Summary)) -> (String, Value) {
    let statistics =
        summary.map(|(name, value)| (name.to_owned(), value.map_or(Value::Null, metric_to_json)));
    (name, Value::Object(Map::from_iter(statistics)))
}

/// Returns a metric's counts per pair of nodes: `"mistakes_by_node": { "2": { "0": 3 } }`.
fn pair_counts_to_json((name, pairs): (&str, &BTreeMap<(NodeId, NodeId), u64>)) -> (String, Value) {
    let mut by_node = Map::new();
    for ((node, peer), count) in pairs {
        by_node.entry(node.0.to_string()).or_insert_with(|| json!({}))[peer.0.to_string()] =
            json!(count);
    }
    (format!("{name}_by_node"), Value::Object(by_node))
}

/// Returns the message counts by kind.
fn message_counts_to_json(run: &Run) -> Value {
    let kinds = run.metrics.counters.kinds.iter();
    Value::Object(kinds.map(|(kind, count)| (kind.to_owned(), json!(count.to_others))).collect())
}
