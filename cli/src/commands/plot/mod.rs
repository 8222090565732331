//! `stormglass plot`: charts of sweep results and runs.

mod over_time;
mod services;

use std::path::PathBuf;

use clap::Args;
use scenarios::registry::Registry;
use sim_core::kernel::time::SimDuration;
use viz::results::{ChartSpec, Results, ResultsError};
use viz::runs::{self, LabeledTrace};
use viz::{Chart, Scale};

use crate::error::Error;
use crate::exit::Exit;
use crate::output::chart::{PNG_SCALE, is_png, theme, write_chart};
use crate::output::console::Console;
use crate::output::write::write_file;
use crate::saved::results::{column_name, combined_chart, read_results, results_error, x_column};
use crate::saved::trace::load_trace;

/// Arguments of `stormglass plot`.
#[derive(Clone, Debug, Args)]
pub struct PlotArgs {
    /// Sweep directories or `latest`. Several sweeps share the same axes. `--spread`, `--latency`, `--over-time` and
    /// `--services` take run directories instead of sweep directories.
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<PathBuf>,
    /// Parameter or metric on the x-axis [default: the only varied parameter, or `n`]
    #[arg(short, value_name = "COLUMN")]
    pub x: Option<String>,
    /// Metric on the y-axis
    #[arg(short, value_name = "METRIC", default_value = "messages")]
    pub y: String,
    /// Plot one series per value of this column: a parameter name, `variant` or `protocol`
    #[arg(long, value_name = "COLUMN")]
    pub by: Option<String>,
    /// Use logarithmic axes
    #[arg(long)]
    pub log: bool,
    /// Use a logarithmic x-axis
    #[arg(long, conflicts_with = "log")]
    pub log_x: bool,
    /// Use a logarithmic y-axis
    #[arg(long, conflicts_with = "log")]
    pub log_y: bool,
    /// Fit a power law
    #[arg(long)]
    pub fit: bool,
    /// Plot the cumulative distribution of the metric over runs
    #[arg(long, conflicts_with_all = ["fit", "heat"])]
    pub cdf: bool,
    /// Plot a heat map with this parameter on the y-axis
    #[arg(long, value_name = "COLUMN", conflicts_with = "fit")]
    pub heat: Option<String>,
    /// Plot the infection curve of a run: how many nodes have delivered the message at each point in time
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y"])]
    pub spread: bool,
    /// Plot the distribution of delivery latency in a run
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread"])]
    pub latency: bool,
    /// Plot a metric of a run against virtual time, such as `throughput` or `p99(call_latency)`. Can be repeated.
    #[arg(long, value_name = "METRIC", conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread", "latency"])]
    pub over_time: Vec<String>,
    /// Draw the service graph of a run, with the load, latency and errors on each edge
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread", "latency", "over_time"])]
    pub services: bool,
    /// Start of the time window for `--services` [default: the start of the run]
    #[arg(long, value_name = "TIME", requires = "services")]
    pub from: Option<SimDuration>,
    /// End of the time window for `--services` [default: the end of the run]
    #[arg(long, value_name = "TIME", requires = "services")]
    pub until: Option<SimDuration>,
    /// Measure time in rounds of this length: `--spread --round 100ms`
    #[arg(long, value_name = "TIME", requires = "spread")]
    pub round: Option<SimDuration>,
    /// Use a dark theme
    #[arg(long)]
    pub dark: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Output file, `.svg` or `.png`
    #[arg(short, long, value_name = "FILE", default_value = "plot.svg")]
    pub output: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Draws one chart.
pub fn plot(out: Console, registry: &Registry, args: &PlotArgs) -> Result<Exit, Error> {
    if args.services {
        let [run] = args.results.as_slice() else {
            return Err(Error::usage("`--services` draws a single run"));
        };
        let window = [args.from, args.until];
        let graph = services::build_graph(registry, &args.runs, &run.to_string_lossy(), window)?;
        out.print(services::format_graph(&graph));
        let bytes = match is_png(&args.output) {
            true => graph.png(theme(args.dark), PNG_SCALE),
            false => graph.svg(theme(args.dark)).into_bytes(),
        };
        write_file(out, &args.output, &bytes, args.force)?;
        return Ok(Exit::Success);
    }
    let chart = if !args.over_time.is_empty() {
        let runs = args
            .results
            .iter()
            .map(|run| run.to_string_lossy().into_owned());
        let runs: Vec<String> = runs.collect();
        over_time::build_chart(registry, &args.runs, &runs, &args.over_time)?
    } else if args.spread || args.latency {
        build_trace_chart(out, args)?
    } else {
        read_results(out, &args.results, &args.runs)
            .and_then(|results| build_chart(registry, &results, args))
            .map_err(|error| results_error(registry, error))?
    };
    write_chart(out, &chart, args.dark, &args.output, args.force)?;
    Ok(Exit::Success)
}

/// Builds a chart from the traces of runs.
fn build_trace_chart(out: Console, args: &PlotArgs) -> Result<Chart, Error> {
    let mut traces = Vec::new();
    for run in &args.results {
        let (header, trace, _) = load_trace(out, &args.runs, &run.to_string_lossy())?;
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
        runs::latency_chart(&labeled_traces).ok_or_else(|| Error::usage(message))
    }
}

fn build_chart(
    registry: &Registry,
    results: &[Results],
    args: &PlotArgs,
) -> Result<Chart, ResultsError> {
    let by = args.by.as_deref();
    let (x, y) = (
        &column_name(registry, x_column(results, args.x.as_deref())),
        &column_name(registry, &args.y),
    );
    if results.len() > 1 && (args.cdf || args.heat.is_some()) {
        return Err(ResultsError::MultipleSweeps);
    }
    if let ([single], true) = (results, args.cdf) {
        return single.distribution(y, by);
    }
    let scale = |log: bool| if log { Scale::Log } else { Scale::Linear };
    if let ([single], Some(heat)) = (results, &args.heat) {
        return single.heat_map(x, heat, y, scale(args.log));
    }
    let spec = ChartSpec {
        by,
        fit: args.fit,
        x_scale: scale(args.log || args.log_x),
        y_scale: scale(args.log || args.log_y),
        ..ChartSpec::new(x, y)
    };
    combined_chart(results, &spec)
}
