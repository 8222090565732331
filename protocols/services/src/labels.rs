//! The labels of a service graph's metrics, and the picture of the graph with its load, latency and
//! errors.

use alloc::borrow::ToOwned;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use kernel::property::Metric;
use kernel::protocol_spec::{Label, LabeledGraph, LabeledValues, MetricLabels};
use kernel::time::SimDuration;

use super::graph::SharedGraph;
use crate::property::{CALL_METRICS, METRICS};

const EDGE_METRICS: [&str; 4] = ["success_ratio", "attempts_per_call", "call_latency", "pool_wait"];
const SERVICE_METRICS: [&str; 4] = ["replicas", "utilization", "thread_utilization", "hit_ratio"];
const UTILIZATIONS: [(&str, &str); 2] = [("utilization", "CPU"), ("thread_utilization", "threads")];
/// The maximum number of nodes whose utilization is measured separately.
const NODES_MAX: usize = 200;
/// The difference between the busiest node and the mean from which both are shown.
const IMBALANCE_MAX: f64 = 0.05;
/// The error ratio from which an edge is highlighted.
const ERRORS_MAX: f64 = 0.01;
/// The utilization from which a service is highlighted.
const UTILIZATION_MAX: f64 = 0.9;

impl SharedGraph {
    /// Returns the caller, the callee and the label of each edge.
    fn labeled_edges(&self) -> impl Iterator<Item = (usize, usize, String)> {
        let name = |index: usize| self.services[index].name.as_str();
        self.services.iter().enumerate().flat_map(move |(caller, service)| {
            let callees = service.edges.iter().map(|(callee, _)| *callee);
            callees.map(move |it| (caller, it, format!("{}->{}", name(caller), name(it))))
        })
    }

    /// Returns the label of each node that serves calls.
    fn node_labels(&self) -> impl Iterator<Item = String> {
        let servers = self.services.iter().filter(|it| !it.is_client());
        servers
            .flat_map(|it| (0..it.nodes.len()).map(|index| format!("{}.{index}", it.name.as_str())))
    }
}

impl MetricLabels for SharedGraph {
    /// Returns services and endpoints, followed by edges for a metric of callers and nodes for a
    /// metric of servers.
    fn labels(&self, metric: &str) -> Vec<String> {
        let has = |metrics: &[Metric]| metrics.iter().any(|it| it.name == metric);
        let servers = self.services.iter().filter(|it| !it.is_client());
        let mut labels: Vec<String> = servers.map(|it| it.name.as_str().to_string()).collect();
        if has(CALL_METRICS)
            || matches!(metric, "served" | "shed_ratio" | "queue_time" | "stale_ratio")
        {
            labels.extend(self.endpoints.iter().map(|it| it.name.as_str().to_string()));
        }
        if has(CALL_METRICS) {
            labels.extend(self.labeled_edges().map(|(.., label)| label));
        } else {
            labels.extend(self.node_labels());
        }
        labels.retain(|_| has(METRICS));
        labels
    }

    fn graph_metrics(&self) -> Vec<(&'static str, String)> {
        let mut all = Vec::new();
        for (.., edge) in self.labeled_edges() {
            all.extend(EDGE_METRICS.map(|metric| (metric, edge.clone())));
        }
        for service in &self.services {
            all.extend(SERVICE_METRICS.map(|metric| (metric, service.name.as_str().to_owned())));
        }
        if self.node_labels().count() <= NODES_MAX {
            for node in self.node_labels() {
                all.extend(UTILIZATIONS.map(|(metric, _)| (metric, node.clone())));
            }
        }
        all
    }

    fn graph(&self, metrics: &dyn LabeledValues) -> LabeledGraph {
        let name = |index: usize| self.services[index].name.as_str();
        let called: Vec<_> = self
            .labeled_edges()
            .filter_map(|(from, to, edge)| Some((from, to, edge_label(metrics, &edge)?)))
            .collect();
        let is_shown = |service: &usize| {
            metrics.value("replicas", name(*service)).is_some()
                || called.iter().any(|(caller, ..)| caller == service)
        };
        let shown: Vec<usize> = (0..self.services.len()).filter(is_shown).collect();
        let index = |service| shown.binary_search(&service).ok();
        LabeledGraph {
            title: "Services".to_owned(),
            subtitle: "latency of successful calls; orange: at least 1% errors or 90% utilization"
                .to_owned(),
            vertices: shown.iter().map(|it| service_label(metrics, name(*it))).collect(),
            edges: called
                .into_iter()
                .filter_map(|(from, to, label)| Some((index(from)?, index(to)?, label)))
                .collect(),
        }
    }
}

/// Returns the label of an edge, or `None` if it had no calls.
fn edge_label(metrics: &dyn LabeledValues, edge: &str) -> Option<Label> {
    let errors = 1.0 - metrics.value("success_ratio", edge)?;
    let percentile = |metric, permille| {
        let time = metrics.percentile(metric, edge, permille)?;
        (time > SimDuration::ZERO).then(|| time.rounded())
    };
    let latency = percentile("call_latency", 500).zip(percentile("call_latency", 990));
    let attempts = metrics.value("attempts_per_call", edge).filter(|attempts| *attempts >= 1.005);
    let lines = [
        Some(format!(
            "{} calls/s",
            rounded(metrics.started("success_ratio", edge)? / metrics.seconds())
        )),
        latency.map(|(p50, p99)| format!("p50 {p50}, p99 {p99}")),
        Some(format!("{}% errors", rounded(100.0 * errors))),
        attempts.map(|attempts| format!("{attempts:.2} attempts per call")),
        percentile("pool_wait", 990).map(|wait| format!("p99 pool wait {wait}")),
    ];
    Some(Label { lines: lines.into_iter().flatten().collect(), is_unhealthy: errors >= ERRORS_MAX })
}

fn service_label(metrics: &dyn LabeledValues, service: &str) -> Label {
    let mut label = Label { lines: vec![service.to_owned()], is_unhealthy: false };
    if let Some(replicas) = metrics.value("replicas", service) {
        let noun = if replicas == 1.0 { "node" } else { "nodes" };
        label.lines.push(format!("{replicas} {noun}"));
    }
    for (metric, text) in UTILIZATIONS {
        let Some(mean) = metrics.value(metric, service) else {
            continue;
        };
        let nodes =
            (0..NODES_MAX).filter_map(|index| metrics.value(metric, &format!("{service}.{index}")));
        let max = nodes.fold(mean, f64::max);
        let imbalance = if max - mean >= IMBALANCE_MAX {
            format!(" (max {}%)", rounded(100.0 * max))
        } else {
            String::new()
        };
        label.lines.push(format!("{text} {}%{imbalance}", rounded(100.0 * mean)));
        label.is_unhealthy |= max >= UTILIZATION_MAX;
    }
    let hits = metrics.value("hit_ratio", service);
    label.lines.extend(hits.map(|ratio| format!("hits {}%", rounded(100.0 * ratio))));
    label
}

/// Formats a number with at least two significant digits.
fn rounded(number: f64) -> String {
    let decimals =
        [9.95, 0.995, 0.0995, 0.00995].iter().take_while(|limit| number < **limit).count();
    format!("{number:.*}", if number == 0.0 { 0 } else { decimals })
}
