//! `stormglass plot --graph`: draws the components of a protocol with their measurements in a run.
//!
//! The run is re-executed, so the metrics need not be chosen in advance.

use std::path::Path;

use format::{TimeWindow, TraceLevel, Trust};
use frontend::error::Error;
use frontend::plan::require_program;
use kernel::protocol_spec::LabeledGraph;
use kernel::time::SimDuration;
use registry::Registry;
use run::RunOptions;
use run::storage::run_directory;

use crate::saved::directory::load_scenario;
use crate::saved::report::check_reproduced;

/// Builds the graph for the part of a run between `from` and `until`.
pub fn build_graph(
    registry: &Registry,
    received: Trust,
    root: &Path,
    run: &str,
    [from, until]: [Option<SimDuration>; 2],
) -> Result<LabeledGraph, Error> {
    let (window, phrase) = match (from, until) {
        (None, None) => (TimeWindow::WholeRun, String::new()),
        (Some(from), None) => (TimeWindow::After(from), format!("after {from}")),
        (None, Some(until)) => (TimeWindow::Before(until), format!("before {until}")),
        (Some(from), Some(until)) if from < until => {
            (TimeWindow::Between(from, until), format!("between {from} and {until}"))
        }
        _ => return Err(Error::usage("`--from` must be earlier than `--until`")),
    };
    let (_, path) = run_directory::read(root, run, run_directory::RESOLVED).map_err(Error::read)?;
    let (_, mut scenario) = load_scenario(registry, received, &path)?;
    require_program(&scenario)?;
    let labels = scenario.protocol.instrumentation.labels.as_deref();
    let Some(labels) = labels.filter(|it| !it.graph_metrics().is_empty()) else {
        return Err(Error::usage(format!(
            "`--graph` needs a protocol that consists of components, but this run uses {}",
            scenario.protocol_name
        )));
    };
    for (metric, label) in labels.graph_metrics() {
        // Some parts lack some of the metrics, as a client has no replicas.
        if let Ok(expr) = scenario.parse_metric(&format!("{metric}({label})")) {
            scenario.measure.push(expr.in_window(window));
        }
    }
    scenario.trace = TraceLevel::Off;
    let options = RunOptions::default();
    let outcome = run::evaluate(&scenario, options);
    check_reproduced(root, run, &outcome)?;
    let metrics = outcome.time_series.window(window);
    let metrics = (metrics.filter(|metrics| metrics.virtual_time_ns > 0))
        .ok_or_else(|| Error::usage(format!("the run has no time {phrase}")))?;
    let mut graph = labels.graph(&metrics);
    graph.title = format!("{} of {} {phrase}", graph.title, scenario.name).trim_end().to_owned();
    graph.subtitle = format!("seed {}; {}", scenario.seed, graph.subtitle);
    Ok(graph)
}

/// Formats the graph as text, with one line per vertex and per edge.
pub fn format_graph(graph: &LabeledGraph) -> String {
    let name = |index: usize| &graph.vertices[index].lines[0];
    let vertices = graph.vertices.iter().filter(|it| it.lines.len() > 1);
    let vertices = vertices.map(|it| (it.lines[0].clone(), &it.lines[1..]));
    let edges = graph.edges.iter();
    let edges = edges
        .map(|(from, to, label)| (format!("{} → {}", name(*from), name(*to)), &label.lines[..]));
    let rows: Vec<(String, &[String])> = edges.chain(vertices).collect();
    let width = rows.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0);
    let line = |(name, values): &(String, &[String])| {
        format!("  {name:<width$}   {}\n", values.join(", "))
    };
    rows.iter().map(line).collect()
}
