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
use crate::console::Console;
use crate::exit::Exit;
use crate::over_time;
use crate::plan;
use crate::trace::load_trace;
use crate::write::write_file;

/// Arguments of `stormglass plot`.
#[derive(Clone, Debug, Args)]
pub struct PlotArgs {
    /// Sweep directories, or `latest`; several are plotted on the same axes
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<PathBuf>,
    /// Parameter or metric on the x-axis [default: the only varied parameter, or `n`]
    #[arg(short, value_name = "COLUMN")]
    pub x: Option<String>,
    /// Metric on the y-axis
    #[arg(short, value_name = "METRIC", default_value = "messages")]
    pub y: String,
    /// Plot one series per value of a parameter, `variant` or `protocol`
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
    /// For runs: plot the number of nodes that have delivered over time (infection curve)
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y"])]
    pub spread: bool,
    /// For runs: plot the distribution of delivery latency
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread"])]
    pub latency: bool,
    /// For runs: plot a metric against virtual time, such as `throughput` or `p99(call_latency)`; can be repeated
    #[arg(long, value_name = "METRIC", conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread", "latency"])]
    pub over_time: Vec<String>,
    /// Measure time in rounds of this length: `--spread --round 100ms`
    #[arg(long, value_name = "TIME", requires = "spread")]
    pub round: Option<SimDuration>,
    /// Use a dark theme
    #[arg(long)]
    pub dark: bool,
    /// Directory of the run directories
    #[arg(long, value_name = "DIR", default_value = "runs")]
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
pub fn plot(out: Console, registry: &Registry, args: &PlotArgs) -> Exit {
    if !args.over_time.is_empty() {
        let runs = args
            .results
            .iter()
            .map(|run| run.to_string_lossy().into_owned());
        let runs: Vec<String> = runs.collect();
        return match over_time::chart(registry, &args.runs, &runs, &args.over_time) {
            Ok(chart) => write(out, &chart, args.dark, &args.output, args.force),
            Err((error, exit)) => {
                out.eprintln(format_args!("error: {error}"));
                exit
            }
        };
    }
    if args.spread || args.latency {
        return plot_runs(out, args);
    }
    let result =
        read(out, &args.results, &args.runs).and_then(|results| chart(registry, &results, args));
    let chart = match result {
        Ok(chart) => chart,
        Err(error) => return report_error(out, registry, &error),
    };
    write(out, &chart, args.dark, &args.output, args.force)
}

/// Writes a chart in the format that the file extension selects.
pub fn write(out: Console, chart: &Chart, dark: bool, path: &Path, force: bool) -> Exit {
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

/// Reads sweep results. Results of another build get a note but are plotted, which allows before-and-after comparisons.
pub fn read(out: Console, dirs: &[PathBuf], runs: &Path) -> Result<Vec<Results>, ResultsError> {
    let one = |dir: &PathBuf| {
        let results = if dir.as_os_str() == "latest" {
            Results::read(&scenarios::run_directory::latest(runs))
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
    dirs.iter().map(one).collect()
}

/// Maps a metric to its column: `p99(delivery_latency)` to `delivery_latency_ns_p99`, and a bare distribution to its
/// mean.
pub fn column(registry: &Registry, requested: &str) -> String {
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
fn plot_runs(out: Console, args: &PlotArgs) -> Exit {
    let mut traces = Vec::new();
    for run in &args.results {
        match load_trace(out, &args.runs, &run.to_string_lossy()) {
            Ok((header, trace, _)) => traces.push((header, trace)),
            Err((error, exit)) => {
                out.eprintln(format_args!("error: {error}"));
                return exit;
            }
        }
    }
    let mut named: Vec<LabeledTrace<'_>> = Vec::new();
    for (header, trace) in &traces {
        let name = format!("{} {}", header.name, header.params);
        named.push((name.trim().to_owned(), trace));
    }
    let chart = if args.spread {
        runs::spread(&named, args.round.map(SimDuration::as_nanos))
    } else {
        runs::latencies(&named)
    };
    match chart {
        Some(chart) => write(out, &chart, args.dark, &args.output, args.force),
        None => {
            out.eprintln(if args.spread {
                "error: no delivery was recorded in these runs"
            } else {
                "error: these runs recorded no remote delivery that was caused by a request"
            });
            Exit::Usage
        }
    }
}

/// Returns the requested x-axis, or the only parameter that all sweeps vary.
pub fn x_column<'a>(results: &'a [Results], requested: Option<&'a str>) -> &'a str {
    let mut only = results.iter().map(Results::only_axis);
    let first = only.next().flatten();
    let same = first.filter(|first| only.all(|other| other == Some(first)));
    requested.or(same).unwrap_or("n")
}

/// Combines the results of several sweeps.
pub fn combined_chart(results: &[Results], spec: &ChartSpec) -> Result<Chart, ResultsError> {
    match results {
        [one] => one.chart(spec),
        several => compare(several, spec),
    }
}

fn chart(registry: &Registry, results: &[Results], args: &PlotArgs) -> Result<Chart, ResultsError> {
    let by = args.by.as_deref();
    let (x, y) = (
        &column(registry, x_column(results, args.x.as_deref())),
        &column(registry, &args.y),
    );
    if results.len() > 1 && (args.cdf || args.heat.is_some()) {
        return Err(ResultsError::MultipleSweeps);
    }
    if let ([one], true) = (results, args.cdf) {
        return one.distribution(y, by);
    }
    let scale = |log: bool| if log { Scale::Log } else { Scale::Linear };
    if let ([one], Some(heat)) = (results, &args.heat) {
        return one.heat_map(x, heat, y, scale(args.log));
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

/// Reports why a chart cannot be drawn.
pub fn report_error(out: Console, registry: &Registry, error: &ResultsError) -> Exit {
    let program = plan::program();
    match error {
        ResultsError::File { path, .. } if path.parent().is_some_and(Path::is_file) => {
            let file = path.parent().unwrap_or(path).display();
            out.eprintln(format_args!(
                "error: {file} is a file; expected the result directory of `{program} sweep {file}`"
            ));
            return Exit::Usage;
        }
        ResultsError::NoColumn { requested, .. } => {
            if let Some(metric) = metric_of_column(registry, requested) {
                out.eprintln(format_args!(
                    "error: `{metric}` was not measured in this sweep; use `{program} sweep .. --measure {metric}`"
                ));
                return Exit::Usage;
            }
        }
        _ => (),
    }
    out.eprintln(format_args!("error: {error}"));
    match error {
        ResultsError::File { .. } => Exit::Io,
        _ => Exit::Usage,
    }
}

/// Returns the metric of a missing column. Some metrics are measured only on request.
fn metric_of_column(registry: &Registry, column: &str) -> Option<&'static str> {
    let metrics = registry.metrics().into_iter();
    let mut names = metrics.map(|info| info.name);
    names.find(|name| {
        let rest = column.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("_ns_"))
    })
}
