//! `stormglass plot`: charts of sweep results and runs.

use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::format::MetricKind;
use scenarios::registry::Registry;
use sim_core::kernel::time::SimDuration;
use viz::results::{ChartSpec, Results, ResultsError, compare};
use viz::runs::{self, LabeledTrace};
use viz::{Chart, Scale, Theme};

use crate::build_id::build_id;
use crate::commands::over_time;
use crate::commands::trace::load_trace;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::output::write::write_file;
use crate::plan;

/// Arguments of `stormglass plot`.
#[derive(Clone, Debug, Args)]
pub struct PlotArgs {
    /// Sweep directories or `latest`. Several sweeps share the same axes. `--spread`, `--latency` and `--over-time`
    /// take run directories instead of sweep directories.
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

/// Pixels per chart unit in a PNG, for high-density screens and print.
pub const PNG_SCALE: u32 = 2;

/// Draws one chart.
pub fn plot(out: Console, registry: &Registry, args: &PlotArgs) -> Result<Exit, Error> {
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

/// Writes a chart in the format that the file extension selects.
pub fn write_chart(
    out: Console,
    chart: &Chart,
    dark: bool,
    path: &Path,
    force: bool,
) -> Result<(), Error> {
    let theme = theme(dark);
    let bytes = if is_png(path) {
        chart.png(theme, PNG_SCALE)
    } else {
        chart.svg(theme).into_bytes()
    };
    write_file(out, path, &bytes, force)
}

/// Returns the dark or light theme.
pub const fn theme(dark: bool) -> Theme {
    if dark { Theme::Dark } else { Theme::Light }
}

fn is_png(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "png")
}

/// Reads sweep results. Results from another build are accepted with a note, so that users can compare the results from
/// before and after a code change.
pub fn read_results(
    out: Console,
    dirs: &[PathBuf],
    runs: &Path,
) -> Result<Vec<Results>, ResultsError> {
    let read_sweep = |dir: &PathBuf| {
        let results = if dir.as_os_str() == "latest" {
            Results::read(&scenarios::storage::run_directory::latest(runs))
        } else {
            Results::read(dir)
        }?;
        if results.info.builds != [build_id(out)] {
            out.note(format_args!(
                "note: {} has results of another build (repeat the `stormglass sweep` command to update them)",
                dir.display()
            ));
        }
        Ok(results)
    };
    dirs.iter().map(read_sweep).collect()
}

/// Returns the column name for a metric, such as `delivery_latency_ns_p99` for `p99(delivery_latency)`. A distribution
/// without a statistic maps to its mean.
pub fn column_name(registry: &Registry, requested: &str) -> String {
    let is_distribution = |name: &str| {
        registry
            .metrics()
            .iter()
            .any(|info| info.kind == MetricKind::Distribution && info.name == name)
    };
    let requested = requested.trim();
    let call = requested
        .strip_suffix(')')
        .and_then(|rest| rest.split_once('('));
    match call {
        Some((statistic, name)) if is_distribution(name.trim()) => {
            format!("{}_ns_{}", name.trim(), statistic.trim())
        }
        None if is_distribution(requested) => format!("{requested}_ns_mean"),
        None if requested == "virtual_time" => "virtual_time_ns".to_owned(),
        _ => requested.to_owned(),
    }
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
        let message = "cannot plot latency: no request in these runs led to a delivery on another node";
        runs::latency_chart(&labeled_traces).ok_or_else(|| Error::usage(message))
    }
}

/// Returns the column for the x-axis: `requested` if it is set, or else the single parameter that all sweeps vary.
/// Falls back to `n`.
pub fn x_column<'a>(results: &'a [Results], requested: Option<&'a str>) -> &'a str {
    let mut axes = results.iter().map(Results::only_axis);
    let first = axes.next().flatten();
    let common_axis = first.filter(|first| axes.all(|other| other == Some(first)));
    requested.or(common_axis).unwrap_or("n")
}

/// Combines the results of several sweeps.
pub fn combined_chart(results: &[Results], spec: &ChartSpec) -> Result<Chart, ResultsError> {
    match results {
        [single] => single.chart(spec),
        multiple => compare(multiple, spec),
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

/// Returns the error for results that cannot be plotted, with a hint if the cause is a common mistake.
pub fn results_error(registry: &Registry, error: ResultsError) -> Error {
    let program = plan::program_name();
    match &error {
        ResultsError::File { path, .. } if path.parent().is_some_and(Path::is_file) => {
            let file = path.parent().unwrap_or(path).display();
            Error::usage(format!(
                "{file} is a file; expected the result directory of `{program} sweep {file}`"
            ))
        }
        ResultsError::File { .. } => Error::io(error),
        ResultsError::NoColumn { requested, .. } => match metric_of_column(registry, requested) {
            Some(metric) => Error::usage(format!(
                "`{metric}` was not measured in this sweep; use `{program} sweep .. --measure {metric}`"
            )),
            None => Error::usage(error),
        },
        _ => Error::usage(error),
    }
}

/// Returns the metric that would produce `column`, so that the error can suggest `--measure`.
fn metric_of_column(registry: &Registry, column: &str) -> Option<&'static str> {
    let metrics = registry.metrics().into_iter();
    let mut names = metrics.map(|info| info.name);
    names.find(|name| {
        let rest = column.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("_ns_"))
    })
}
