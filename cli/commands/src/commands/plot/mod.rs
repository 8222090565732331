//! `stormglass plot`: charts of sweep results and runs.

mod graph;
mod over_time;

use std::path::{Path, PathBuf};

use clap::Args;
use format::{TraceLevel, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::plan::require_program;
use kernel::time::SimDuration;
use registry::Registry;
use run::RunOptions;
use run::storage::{OutputPath, run_directory};
use viz::Chart;
use viz::labeled_graph::Diagram;
use viz::runs::{self, LabeledTrace};

use crate::args::chart::ChartArgs;
use crate::args::parse_image_path;
use crate::output::chart::{PNG_SCALE, is_png, theme, write_charts};
use crate::output::write::write_file;
use crate::saved::directory::load_scenario;
use crate::saved::report::check_reproduced;
use crate::saved::results::read_results;
use crate::saved::trace::load_trace;

/// Arguments of `stormglass plot`.
#[derive(Clone, Debug, Args)]
pub struct PlotArgs {
    /// Scenarios to sweep, sweep directories or `latest`. Several sweeps share the same axes.
    /// `--spread`, `--latency`, `--over-time` and `--graph` take scenarios or run directories.
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<String>,
    /// Options for the chart of a sweep
    #[command(flatten)]
    pub chart: ChartArgs,
    /// Plot the infection curve of a run: how many nodes have delivered the message at each point
    /// in time
    #[arg(long, group = "of_run", conflicts_with = "ChartArgs")]
    pub spread: bool,
    /// Plot the distribution of delivery latency in a run
    #[arg(long, group = "of_run", conflicts_with = "ChartArgs")]
    pub latency: bool,
    /// Plot a metric of a run against virtual time, such as `throughput` or `p99(call_latency)`.
    /// Can be repeated.
    #[arg(long, value_name = "METRIC", group = "of_run", conflicts_with = "ChartArgs")]
    pub over_time: Vec<String>,
    /// Draw the service graph of a run, with the load, latency and errors on each edge
    #[arg(long, group = "of_run", conflicts_with = "ChartArgs")]
    pub graph: bool,
    /// Start of the time window for `--graph` [default: the start of the run]
    #[arg(long, value_name = "TIME", requires = "graph")]
    pub from: Option<SimDuration>,
    /// End of the time window for `--graph` [default: the end of the run]
    #[arg(long, value_name = "TIME", requires = "graph")]
    pub until: Option<SimDuration>,
    /// Measure time in rounds of this length: `--spread --round 100ms`
    #[arg(long, value_name = "TIME", requires = "spread")]
    pub round: Option<SimDuration>,
    /// Title of the chart [default: the scenario and the axes]
    #[arg(long, value_name = "TEXT")]
    pub title: Option<String>,
    /// Omit the fitted curves and the footnotes, but not the marks of incomplete values
    #[arg(long, conflicts_with = "graph")]
    pub plain: bool,
    /// Use a dark theme
    #[arg(long)]
    pub dark: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Output file, `.svg` or `.png` [default: plot.svg]
    #[arg(short, long, value_name = "FILE", value_parser = parse_image_path)]
    pub output: Option<PathBuf>,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

impl PlotArgs {
    /// Returns whether the arguments are sweeps, and not runs.
    pub const fn plots_sweeps(&self) -> bool {
        !(self.spread || self.latency || self.graph) && self.over_time.is_empty()
    }
}

/// Draws one chart.
pub fn plot(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &PlotArgs,
) -> Result<Exit, Error> {
    let output = OutputPath::named_or(args.output.as_deref(), "plot.svg");
    if args.graph {
        let [run] = args.results.as_slice() else {
            return Err(Error::usage("`--graph` draws a single run"));
        };
        let window = [args.from, args.until];
        let mut graph = graph::build_graph(registry, received, &args.runs, run, window)?;
        if let Some(title) = &args.title {
            graph.title.clone_from(title);
        }
        out.print(graph::format_graph(&graph));
        let bytes = if is_png(&output) {
            Diagram(&graph).png(theme(args.dark), PNG_SCALE)
        } else {
            Diagram(&graph).svg(theme(args.dark)).into_bytes()
        };
        write_file(out, &output, &bytes, args.force)?;
        return Ok(Exit::Success);
    }
    let mut charts = if !args.over_time.is_empty() {
        vec![over_time::build_chart(
            registry,
            received,
            &args.runs,
            &args.results,
            &args.over_time,
        )?]
    } else if args.spread || args.latency {
        vec![build_trace_chart(out, registry, received, args)?]
    } else {
        args.chart.charts(&read_results(out, &args.runs, &args.results)?)?
    };
    if let Some(title) = &args.title {
        set_title(&mut charts, title);
    }
    if args.plain {
        for note in charts.iter_mut().flat_map(Chart::make_plain) {
            out.note(format_args!("note: {note}"));
        }
    }
    write_charts(out, &charts, args.dark, &output, args.force)?;
    Ok(Exit::Success)
}

/// Sets the title of a figure. If it has several panels, their titles move to their subtitles.
fn set_title(panels: &mut [Chart], title: &str) {
    if panels.len() > 1 {
        for panel in &mut *panels {
            panel.subtitle = format!("{}; {}", std::mem::take(&mut panel.title), panel.subtitle);
        }
    }
    if let Some(first) = panels.first_mut() {
        title.clone_into(&mut first.title);
    }
}

/// Builds a chart from the traces of runs.
fn build_trace_chart(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &PlotArgs,
) -> Result<Chart, Error> {
    let mut traces = Vec::new();
    for run in &args.results {
        let (header, trace, _) = load_trace(out, &args.runs, run)?;
        traces.push((header, trace));
    }
    let mut labeled_traces: Vec<LabeledTrace<'_>> = Vec::new();
    for (header, trace) in &traces {
        let name = format!("{} {}", header.name, header.params);
        labeled_traces.push((name.trim().to_owned(), trace));
    }
    if args.spread {
        runs::dissemination_chart(&labeled_traces, args.round.map(SimDuration::as_nanos))
            .ok_or_else(|| Error::usage("no delivery was recorded in these runs"))
    } else {
        let message =
            "cannot plot latency: no request in these runs led to a delivery on another node";
        let count = |run: &String| missing_deliveries(registry, received, &args.runs, run);
        let missing = Vec::from_iter(args.results.iter().map(count));
        runs::latency_chart(&labeled_traces, &missing).ok_or_else(|| Error::usage(message))
    }
}

/// Repeats a run, and counts the deliveries that its latency omits. Returns `None` if the run cannot
/// be repeated.
fn missing_deliveries(
    registry: &Registry,
    received: Trust,
    root: &Path,
    run: &str,
) -> Option<usize> {
    let (_, path) = run_directory::read(root, run, run_directory::RESOLVED).ok()?;
    let (_, mut scenario) = load_scenario(registry, received, &path).ok()?;
    let Ok(latency) = scenario.parse_metric("max(delivery_latency)") else { return Some(0) };
    require_program(&scenario).ok()?;
    scenario.measure = vec![latency.clone()];
    scenario.trace = TraceLevel::Off;
    let repeated = run::evaluate(&scenario, RunOptions::default());
    check_reproduced(root, run, &repeated).ok()?;
    usize::try_from(repeated.measure(&scenario, &latency).omitted).ok()
}
