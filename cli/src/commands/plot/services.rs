//! `stormglass plot --services`: draws the service graph of a run, with the load, latency and errors on each edge.
//!
//! The run is re-executed, so the metrics need not be chosen in advance.

use std::path::Path;

use scenarios::format::{Overrides, Scenario, Statistic, TimeWindow, TraceLevel, read};
use scenarios::metrics::{MetricValue, Metrics};
use scenarios::registry::Registry;
use scenarios::run::{self, Run, RunOptions};
use scenarios::storage::run_directory;
use sim_core::kernel::summary::pluralize;
use sim_core::kernel::time::SimDuration;
use viz::service_graph::{Label, ServiceGraph};

use crate::error::Error;
use crate::files;
use crate::saved::time_series::check_reproduced;

const EDGE_METRICS: [&str; 5] = [
    "calls",
    "success_ratio",
    "attempts",
    "call_latency",
    "pool_wait",
];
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

/// Builds the graph for the part of a run between `from` and `until`.
pub fn build_graph(
    registry: &Registry,
    root: &Path,
    run: &str,
    [from, until]: [Option<SimDuration>; 2],
) -> Result<ServiceGraph, Error> {
    let (window, phrase) = match (from, until) {
        (None, None) => (TimeWindow::WholeRun, String::new()),
        (Some(from), None) => (TimeWindow::After(from), format!("after {from}")),
        (None, Some(until)) => (TimeWindow::Before(until), format!("before {until}")),
        (Some(from), Some(until)) if from < until => (
            TimeWindow::Between(from, until),
            format!("between {from} and {until}"),
        ),
        _ => return Err(Error::usage("`--from` must be earlier than `--until`")),
    };
    let (text, path) =
        run_directory::read(root, run, run_directory::RESOLVED).map_err(Error::read)?;
    let mut sources = files::library_sources(registry);
    let source = sources.add(path.display().to_string(), text);
    // An assertion makes the run take snapshots at the boundaries of the window.
    let overrides = Overrides {
        expects: vec![sources.add("window", format!("events {phrase} >= 0"))],
        ..Overrides::default()
    };
    let scenario = read(&sources, source, &overrides, registry.entries()).scenario;
    let mut scenario = scenario.ok_or_else(|| files::unreadable_scenario(&path))?;
    let mut edges = scenario.protocol.metric_labels("calls");
    edges.retain(|label| label.contains("->"));
    if edges.is_empty() {
        return Err(Error::usage(
            "`--services` needs a run of a scenario with `services`",
        ));
    }
    let names: Vec<String> = scenario
        .protocol
        .node_groups()
        .into_iter()
        .map(|(name, _)| name)
        .collect();
    let outcome = measure(&mut scenario, &edges, &names);
    check_reproduced(root, run, &outcome)?;
    let metrics = outcome.time_series.window(window);
    let metrics = (metrics.filter(|metrics| metrics.virtual_time_ns > 0))
        .ok_or_else(|| Error::usage(format!("the run has no time {phrase}")))?;
    let called = edges
        .iter()
        .filter_map(|edge| Some((edge.split_once("->")?, edge_label(&metrics, edge)?)));
    let called: Vec<((&str, &str), Label)> = called.collect();
    let is_shown = |name: &&String| {
        value(&metrics, "replicas", name).is_some()
            || called.iter().any(|((caller, _), _)| caller == name)
    };
    let shown: Vec<&String> = names.iter().filter(is_shown).collect();
    let index = |name: &str| shown.iter().position(|it| *it == name);
    Ok(ServiceGraph {
        title: format!("Services of {} {phrase}", scenario.name)
            .trim_end()
            .to_owned(),
        subtitle: format!(
            "seed {}; latency of successful calls; orange: at least 1% errors or 90% utilization",
            scenario.seed
        ),
        services: shown
            .iter()
            .map(|name| service_label(&metrics, name))
            .collect(),
        edges: (called.into_iter())
            .filter_map(|((caller, callee), label)| Some((index(caller)?, index(callee)?, label)))
            .collect(),
    })
}

/// Formats the graph as text, with one line per service and per edge.
pub fn format_graph(graph: &ServiceGraph) -> String {
    let name = |index: usize| &graph.services[index].lines[0];
    let services = graph.services.iter().filter(|it| it.lines.len() > 1);
    let services = services.map(|it| (it.lines[0].clone(), &it.lines[1..]));
    let edges = graph.edges.iter();
    let edges = edges
        .map(|(from, to, label)| (format!("{} → {}", name(*from), name(*to)), &label.lines[..]));
    let rows: Vec<(String, &[String])> = edges.chain(services).collect();
    let width = rows
        .iter()
        .map(|(name, _)| name.chars().count())
        .max()
        .unwrap_or(0);
    let line = |(name, values): &(String, &[String])| {
        format!("  {name:<width$}   {}\n", values.join(", "))
    };
    rows.iter().map(line).collect()
}

/// Runs the scenario with the metrics of its edges, its services and their nodes.
fn measure(scenario: &mut Scenario, edges: &[String], services: &[String]) -> Run {
    let mut nodes = scenario.protocol.metric_labels("utilization");
    nodes.retain(|label| label.contains('.'));
    if nodes.len() <= NODES_MAX {
        let names = nodes
            .iter()
            .flat_map(|node| UTILIZATIONS.map(|(metric, _)| format!("{metric}({node})")));
        scenario.measure.extend(names);
    }
    for (labels, metrics) in [(edges, &EDGE_METRICS[..]), (services, &SERVICE_METRICS[..])] {
        let names = labels.iter().flat_map(|label| {
            metrics
                .iter()
                .map(move |metric| format!("{metric}({label})"))
        });
        scenario.measure.extend(names);
    }
    scenario.trace = TraceLevel::Off;
    let options = RunOptions {
        skip_explanations: true,
        ..RunOptions::default()
    };
    run::run(scenario, options)
}

fn value(metrics: &Metrics, metric: &str, label: &str) -> Option<f64> {
    metrics
        .get(&format!("{metric}({label})"))
        .map(MetricValue::to_f64)
}

/// Returns the label of an edge, or `None` if it had no calls.
fn edge_label(metrics: &Metrics, edge: &str) -> Option<Label> {
    let errors = 1.0 - value(metrics, "success_ratio", edge)?;
    let seconds = MetricValue::Integer(metrics.virtual_time_ns).to_f64() / 1e9;
    let percentile = |metric: &str, permille| match metrics.statistic(
        &format!("{metric}({edge})"),
        Statistic::Percentile(permille),
    )? {
        MetricValue::Integer(ns @ 1..) => Some(SimDuration::from_nanos(ns).rounded()),
        _ => None,
    };
    let latency = percentile("call_latency", 500).zip(percentile("call_latency", 990));
    let attempts = value(metrics, "attempts", edge).filter(|attempts| *attempts >= 1.005);
    let lines = [
        Some(format!(
            "{} calls/s",
            rounded(value(metrics, "calls", edge)? / seconds)
        )),
        latency.map(|(p50, p99)| format!("p50 {p50}, p99 {p99}")),
        Some(format!("{}% errors", rounded(100.0 * errors))),
        attempts.map(|attempts| format!("{attempts:.2} attempts per call")),
        percentile("pool_wait", 990).map(|wait| format!("p99 pool wait {wait}")),
    ];
    Some(Label {
        lines: lines.into_iter().flatten().collect(),
        is_unhealthy: errors >= ERRORS_MAX,
    })
}

fn service_label(metrics: &Metrics, service: &str) -> Label {
    let mut label = Label {
        lines: vec![service.to_owned()],
        is_unhealthy: false,
    };
    if let Some(MetricValue::Integer(replicas)) = metrics.get(&format!("replicas({service})")) {
        label.lines.push(pluralize(replicas, "node"));
    }
    for (metric, text) in UTILIZATIONS {
        let Some(mean) = value(metrics, metric, service) else {
            continue;
        };
        let nodes = (0..NODES_MAX)
            .filter_map(|index| value(metrics, metric, &format!("{service}.{index}")));
        let max = nodes.fold(mean, f64::max);
        let imbalance = match max - mean >= IMBALANCE_MAX {
            true => format!(" (max {}%)", rounded(100.0 * max)),
            false => String::new(),
        };
        label
            .lines
            .push(format!("{text} {}%{imbalance}", rounded(100.0 * mean)));
        label.is_unhealthy |= max >= UTILIZATION_MAX;
    }
    let hits = value(metrics, "hit_ratio", service);
    label
        .lines
        .extend(hits.map(|ratio| format!("hits {}%", rounded(100.0 * ratio))));
    label
}

/// Formats a number with at least two significant digits.
fn rounded(number: f64) -> String {
    let decimals = [9.95, 0.995, 0.0995, 0.00995]
        .iter()
        .take_while(|limit| number < **limit)
        .count();
    format!("{number:.*}", if number == 0.0 { 0 } else { decimals })
}
