//! `stormglass plot`: the results of sweeps as pictures.

use std::path::{Path, PathBuf};

use clap::Args;
use scenarios::format::Samples;
use scenarios::registry::Registry;
use sim_core::kernel::time::Span;
use viz::results::{ChartSpec, Results, ResultsError, compare};
use viz::runs::{self, Named};
use viz::{Chart, Scale, Theme};

use crate::build::build;
use crate::exit::Exit;
use crate::out::Out;
use crate::over_time;
use crate::plan;
use crate::trace::whole;
use crate::write::write_file;

/// `stormglass plot`
#[derive(Clone, Debug, Args)]
pub struct PlotArgs {
    /// Folders that sweeps have written, or `latest`; several are drawn on the same axes
    #[arg(required = true, value_name = "RESULTS")]
    pub results: Vec<PathBuf>,
    /// What is varied: a parameter, or another metric; else the only parameter that was varied, or `n`
    #[arg(short, value_name = "COLUMN")]
    pub x: Option<String>,
    /// The metric
    #[arg(short, value_name = "METRIC", default_value = "messages")]
    pub y: String,
    /// What tells the lines apart: a parameter, `variant` or `protocol`
    #[arg(long, value_name = "COLUMN")]
    pub by: Option<String>,
    /// Logarithmic axes
    #[arg(long)]
    pub log: bool,
    /// A logarithmic horizontal axis only
    #[arg(long, conflicts_with = "log")]
    pub log_x: bool,
    /// A logarithmic vertical axis only
    #[arg(long, conflicts_with = "log")]
    pub log_y: bool,
    /// Fit a power of x
    #[arg(long)]
    pub fit: bool,
    /// How the metric is distributed over runs
    #[arg(long, conflicts_with_all = ["fit", "heat"])]
    pub cdf: bool,
    /// A map of two parameters, with this one upwards
    #[arg(long, value_name = "COLUMN", conflicts_with = "fit")]
    pub heat: Option<String>,
    /// Of runs, not sweeps: how many nodes have delivered by then (an infection curve)
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y"])]
    pub spread: bool,
    /// Of runs, not sweeps: how long deliveries took
    #[arg(long, conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread"])]
    pub latency: bool,
    /// Of runs, not sweeps: a metric against virtual time, `throughput` or `p99(call_latency)`; several are drawn together
    #[arg(long, value_name = "METRIC", conflicts_with_all = ["fit", "heat", "cdf", "by", "log", "log_x", "log_y", "spread", "latency"])]
    pub over_time: Vec<String>,
    /// Count time from zero in rounds as long as this: `--spread --round 100ms`
    #[arg(long, value_name = "TIME", requires = "spread")]
    pub round: Option<Span>,
    /// Light letters on dark ground
    #[arg(long)]
    pub dark: bool,
    /// Where `latest` is
    #[arg(long, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Where the picture goes: `.svg`, or `.png`
    #[arg(short, long, value_name = "FILE", default_value = "plot.svg")]
    pub output: PathBuf,
    /// Replace a file that is not from Stormglass
    #[arg(long)]
    pub force: bool,
}

/// Dots of a PNG for each of the picture's own: sharp on a dense screen and in print.
pub const PNG_SCALE: u32 = 2;

/// Draws one chart.
pub fn plot(out: Out, registry: &Registry, args: &PlotArgs) -> Exit {
    if !args.over_time.is_empty() {
        let runs = args
            .results
            .iter()
            .map(|run| run.to_string_lossy().into_owned());
        let runs: Vec<String> = runs.collect();
        return match over_time::chart(registry, &args.runs, &runs, &args.over_time) {
            Ok(chart) => write(out, &chart, args.dark, &args.output, args.force),
            Err((error, exit)) => {
                out.complain(format_args!("error: {error}"));
                exit
            }
        };
    }
    if args.spread || args.latency {
        return of_runs(out, args);
    }
    let drawn =
        read(out, &args.results, &args.runs).and_then(|results| chart(registry, &results, args));
    let chart = match drawn {
        Ok(chart) => chart,
        Err(error) => return refused(out, registry, &error),
    };
    write(out, &chart, args.dark, &args.output, args.force)
}

/// Writes a chart to a file, whose name says in which form.
pub fn write(out: Out, chart: &Chart, dark: bool, path: &Path, force: bool) -> Exit {
    let theme = theme(dark);
    let bytes = if is_png(path) {
        chart.png(theme, PNG_SCALE)
    } else {
        chart.svg(theme).into_bytes()
    };
    write_file(out, path, &bytes, force)
}

/// Dark or light.
pub const fn theme(dark: bool) -> Theme {
    if dark { Theme::Dark } else { Theme::Light }
}

fn is_png(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "png")
}

/// Reads results, and says which are not what this build has found. They are drawn all the same: a picture may compare
/// what was before a change with what is after it.
pub fn read(out: Out, folders: &[PathBuf], runs: &Path) -> Result<Vec<Results>, ResultsError> {
    let one = |folder: &PathBuf| {
        let results = if folder.as_os_str() == "latest" {
            Results::read(&scenarios::folder::latest(runs))
        } else {
            Results::read(folder)
        }?;
        if results.about.builds != [build(out)] {
            out.note(format_args!(
                "note: {} has results of another build (the same `stormglass sweep` runs them again)",
                folder.display()
            ));
        }
        Ok(results)
    };
    folders.iter().map(one).collect()
}

/// The column that is meant: `p99(delivery_latency)` and `delivery_latency`, its mean, are metrics of many samples a run,
/// whose columns are `delivery_latency_ns_p99` and so on.
pub fn column(registry: &Registry, asked: &str) -> String {
    let sampled = |name: &str| {
        registry
            .metrics()
            .iter()
            .any(|about| about.samples == Samples::Many && about.name == name)
    };
    let asked = asked.trim();
    let called = asked
        .strip_suffix(')')
        .and_then(|rest| rest.split_once('('));
    match called {
        Some((statistic, name)) if sampled(name.trim()) => {
            format!("{}_ns_{}", name.trim(), statistic.trim())
        }
        None if sampled(asked) => format!("{asked}_ns_mean"),
        None if asked == "virtual_time" => "virtual_time_ns".to_owned(),
        _ => asked.to_owned(),
    }
}

/// Draws what the traces of runs say.
fn of_runs(out: Out, args: &PlotArgs) -> Exit {
    let mut traces = Vec::new();
    for run in &args.results {
        match whole(out, &args.runs, &run.to_string_lossy()) {
            Ok((header, trace, _)) => traces.push((header, trace)),
            Err((error, exit)) => {
                out.complain(format_args!("error: {error}"));
                return exit;
            }
        }
    }
    let mut named: Vec<Named<'_>> = Vec::new();
    for (header, trace) in &traces {
        let name = format!("{} {}", header.name, header.params);
        named.push((name.trim().to_owned(), trace));
    }
    let chart = if args.spread {
        runs::spread(&named, args.round.map(Span::as_nanos))
    } else {
        runs::latencies(&named)
    };
    match chart {
        Some(chart) => write(out, &chart, args.dark, &args.output, args.force),
        None => {
            out.complain(if args.spread {
                "error: no delivery was recorded in these runs"
            } else {
                "error: no delivery at another node that goes back to a request was recorded in these runs"
            });
            Exit::Usage
        }
    }
}

/// What is asked for, or what was varied in all these sweeps and nothing else.
pub fn across<'a>(results: &'a [Results], asked: Option<&'a str>) -> &'a str {
    let mut only = results.iter().map(Results::only_axis);
    let first = only.next().flatten();
    let same = first.filter(|first| only.all(|other| other == Some(first)));
    asked.or(same).unwrap_or("n")
}

/// One sweep by itself; several beside each other, on the same axes.
pub fn together(results: &[Results], ask: &ChartSpec) -> Result<Chart, ResultsError> {
    match results {
        [one] => one.chart(ask),
        several => compare(several, ask),
    }
}

fn chart(registry: &Registry, results: &[Results], args: &PlotArgs) -> Result<Chart, ResultsError> {
    let by = args.by.as_deref();
    let (x, y) = (
        &column(registry, across(results, args.x.as_deref())),
        &column(registry, &args.y),
    );
    if results.len() > 1 && (args.cdf || args.heat.is_some()) {
        return Err(ResultsError::OneOnly);
    }
    if let ([one], true) = (results, args.cdf) {
        return one.distribution(y, by);
    }
    let scale = |log: bool| if log { Scale::Log } else { Scale::Linear };
    if let ([one], Some(heat)) = (results, &args.heat) {
        return one.heat(x, heat, y, scale(args.log));
    }
    let ask = ChartSpec {
        by,
        fit: args.fit,
        x_scale: scale(args.log || args.log_x),
        y_scale: scale(args.log || args.log_y),
        ..ChartSpec::new(x, y)
    };
    together(results, &ask)
}

/// Says why there is no picture.
pub fn refused(out: Out, registry: &Registry, error: &ResultsError) -> Exit {
    let program = plan::program();
    match error {
        ResultsError::File { path, .. } if path.parent().is_some_and(Path::is_file) => {
            let file = path.parent().unwrap_or(path).display();
            out.complain(format_args!(
                "error: {file} is a file, and the results of a sweep are a folder: `{program} sweep {file}` makes one"
            ));
            return Exit::Usage;
        }
        ResultsError::NoColumn { asked, .. } => {
            if let Some(metric) = unmeasured(registry, asked) {
                out.complain(format_args!(
                    "error: `{metric}` was not measured in this sweep: `{program} sweep .. --measure {metric}` does that"
                ));
                return Exit::Usage;
            }
        }
        _ => (),
    }
    out.complain(format_args!("error: {error}"));
    match error {
        ResultsError::File { .. } => Exit::Io,
        _ => Exit::Usage,
    }
}

/// The metric whose column this would be. Some are measured only where somebody asks for them.
fn unmeasured(registry: &Registry, column: &str) -> Option<&'static str> {
    let metrics = registry.metrics().into_iter();
    let mut names = metrics.map(|about| about.name);
    names.find(|name| {
        let rest = column.strip_prefix(name);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with("_ns_"))
    })
}
