//! Breaks down a metric that violates its bound into its components.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use engine::sim::RecordedSample;
use format::{MetricExpr, Statistic};
use kernel::id::NodeId;
use kernel::summary::pluralize;
use kernel::time::format_instant;
use registry::metrics::{MetricKind, MetricValue};

use crate::metrics::Metrics;

/// Breaks down a count by message kind. If the metric has no counts per kind, breaks it down by
/// pair of nodes.
pub(super) fn break_down_count(metrics: &Metrics, metric: &str) -> Option<String> {
    by_message_kind(metrics, metric).or_else(|| by_node_pair(metrics, metric))
}

/// Lists the nonzero counts in the breakdown that a port declares for `metric`.
pub(super) fn break_down_shortfall(metrics: &Metrics, metric: &str) -> Option<String> {
    let part = |name: &&str| {
        let count = metrics.get(name).filter(|it| *it != MetricValue::Integer(0))?;
        Some(format!("{name} {count}"))
    };
    let metric = metrics.port_metrics.iter().find(|it| it.name == metric)?;
    let parts: Vec<String> = metric.breakdown.iter().filter_map(part).collect();
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// Describes the values behind the statistic of recorded samples, or behind the mean of a gauge.
pub(super) fn describe_samples(metrics: &Metrics, expr: &MetricExpr) -> Option<String> {
    let name = expr.metric.name;
    if expr.metric.kind == MetricKind::Gauge && expr.statistic == Some(Statistic::Mean) {
        return Some(format!(
            "`{name}` is a gauge, so its mean is per unit of time; `sample` gives a mean per event"
        ));
    }
    let samples = metrics.samples.get(name)?;
    let describe = |RecordedSample { value, node, at }| {
        format!("{} ({} at {})", MetricValue::Real(value), node.named(), format_instant(at))
    };
    let count = pluralize(samples.count, "sample");
    Some(if samples.min.value == samples.max.value {
        format!("{count} of {}", describe(samples.min))
    } else {
        format!("{count} from {} to {}", describe(samples.min), describe(samples.max))
    })
}

/// Maximum number of message kinds that are listed individually.
const KINDS_MAX: usize = 8;

/// Maximum number of nodes that are listed individually.
const NODES_MAX: usize = 4;

/// Breaks down a message count by message kind, most frequent first.
fn by_message_kind(metrics: &Metrics, metric: &str) -> Option<String> {
    let all = metrics.counters.kinds.iter().map(|(kind, _)| kind);
    let count = |kind| Some((kind, metrics.value_for_kind(metric, kind)?));
    let mut all: Vec<(&str, MetricValue)> = all.filter_map(count).collect();
    all.retain(|(_, count)| *count != MetricValue::Integer(0));
    all.sort_by(|(_, a), (_, b)| b.to_f64().total_cmp(&a.to_f64()));
    let mut parts: Vec<String> =
        all.iter().take(KINDS_MAX).map(|(kind, count)| format!("{kind} {count}")).collect();
    if all.len() > KINDS_MAX {
        parts.push(format!("{} more kinds", all.len() - KINDS_MAX));
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// Breaks down a count by acting node and target node, highest total first:
/// `by node 2: 3 for node 0, 1 for node 1`.
fn by_node_pair(metrics: &Metrics, metric: &str) -> Option<String> {
    let (_, pairs) = metrics.pair_counts().find(|(name, _)| *name == metric)?;
    let mut by_actor: BTreeMap<NodeId, Vec<(NodeId, u64)>> = BTreeMap::new();
    for ((actor, target), count) in pairs {
        by_actor.entry(*actor).or_default().push((*target, *count));
    }
    let mut by_actor: Vec<_> = by_actor.into_iter().collect();
    by_actor
        .sort_by_key(|(_, targets)| Reverse(targets.iter().map(|(_, count)| count).sum::<u64>()));
    let parts = by_actor.iter().take(NODES_MAX).map(|(actor, targets)| {
        let targets =
            targets.iter().map(|(target, count)| format!("{count} for {}", target.named()));
        format!("by {}: {}", actor.named(), targets.collect::<Vec<_>>().join(", "))
    });
    let mut parts: Vec<String> = parts.collect();
    if by_actor.len() > NODES_MAX {
        parts.push(format!("{} more nodes", by_actor.len() - NODES_MAX));
    }
    (!parts.is_empty()).then(|| parts.join("; "))
}
