//! `stormglass view`: writes an HTML page for a run, for sweeps or for a directory of runs.

mod job;
mod live;
mod report;
mod run_index;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use engine::trace::first_difference;
use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use kernel::time::SimDuration;
use registry::Registry;
use run::storage::OutputPath;
use viz::view::{ViewerRun, render_html};

use crate::args::chart::parse_metric;
use crate::args::parse_duration;
use crate::output::write::{check_overwrite, write_file};
use crate::saved::results::{output_dir, results_dir};
use crate::saved::viewer::{Part, load_run};

/// Arguments of `stormglass view`.
#[derive(Clone, Debug, Args)]
pub struct ViewArgs {
    /// Scenarios to run, saved runs, bundles, sweeps, a directory of runs, or `latest`. Two runs
    /// are shown side by side, and sweeps share their axes.
    #[arg(default_value = "latest")]
    pub run: Vec<String>,
    /// Serve the playground on this machine. It reruns SCENARIO whenever that file changes.
    #[arg(long, value_name = "SCENARIO", conflicts_with_all = ["run", "over_time", "at", "output", "force", "y"])]
    pub live: Option<Option<PathBuf>>,
    /// Handle one request of the playground from standard input
    #[arg(long, hide = true, requires = "live")]
    pub job: bool,
    /// Metrics to plot over time in the viewer, such as `throughput` or `p99(call_latency)`
    #[arg(long, value_name = "METRIC")]
    pub over_time: Vec<String>,
    /// Open the run at this time. Of a long run, the page holds the events around it [default: the
    /// failure]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub at: Option<SimDuration>,
    /// Output file [default: `view.html` in the directory of the first argument]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Open the page in a browser
    #[arg(long)]
    pub open: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
    /// Metric to plot for a sweep. Repeat it for several charts. [default: the protocol's cost]
    #[arg(short, value_name = "METRIC", value_parser = parse_metric)]
    pub y: Vec<String>,
}

/// Writes the page.
pub fn view(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ViewArgs,
) -> Result<Exit, Error> {
    match &args.live {
        Some(file) if args.job => return job::execute(out, registry, received, file.as_deref()),
        Some(file) => return live::serve(out, registry, received, file.as_deref(), args.open),
        None => (),
    }
    let dirs: Vec<PathBuf> = args.run.iter().map(|it| results_dir(&args.runs, it)).collect();
    let has_sweep = dirs.iter().any(|dir| dir.join("sweep.json").is_file());
    let is_index = matches!(&dirs[..], [dir] if run_index::is_runs_directory(dir));
    if !has_sweep && !args.y.is_empty() {
        return Err(Error::usage(
            "`-y` applies to sweeps; to plot a metric of a run, use `--over-time METRIC`",
        ));
    }
    if args.at.is_some() && (has_sweep || is_index || dirs.len() > 1) {
        return Err(Error::usage("`--at` applies to a single run"));
    }
    let (html, output) = if has_sweep || is_index {
        if !args.over_time.is_empty() {
            return Err(Error::usage(
                "`--over-time` applies to a run; to plot a metric of a sweep, use `-y METRIC`",
            ));
        }
        let output = output_path(args, &dirs);
        check_overwrite(&output, args.force)?;
        let html = if has_sweep {
            report::render_sweeps(out, registry, received, args, &output)?
        } else {
            report::render_runs(out, registry, received, &dirs[0], &output)?
        };
        (html, output)
    } else {
        render_traces(out, registry, received, args)?
    };
    write_file(out, &output, html.as_bytes(), args.force)?;
    if args.open {
        open_in_browser(&output)?;
    }
    Ok(Exit::Success)
}

/// Returns the trace viewer for one or more runs, and its path.
fn render_traces(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ViewArgs,
) -> Result<(String, OutputPath), Error> {
    if args.run.len() > 2 {
        return Err(Error::usage(format!(
            "the viewer compares two runs, but {} were given; pass their directory to list them all",
            args.run.len()
        )));
    }
    let mut loaded = Vec::new();
    let mut dirs = Vec::new();
    let part = match args.run.len() {
        1 => args.at.map_or(Part::Failure, Part::Around),
        _ => Part::Recorded,
    };
    for run in &args.run {
        let (loaded_run, dir) =
            load_run(out, registry, received, &args.runs, run, part, &args.over_time)?;
        let series = loaded_run.time_series(&args.over_time).map_err(Error::usage)?;
        loaded.push((loaded_run, series));
        dirs.push(dir);
    }
    let mut viewer_data: Vec<ViewerRun<'_>> =
        loaded.iter().map(|(loaded_run, series)| loaded_run.viewer_data(series)).collect();
    if let [loaded_run, other_run] = viewer_data.as_mut_slice()
        && let Some([first, second]) = first_difference(loaded_run.trace, other_run.trace)
    {
        loaded_run.diverges_at = first.map(|event| event.id);
        other_run.diverges_at = second.map(|event| event.id);
    }
    let output = output_path(args, &dirs);
    Ok((render_html(&viewer_data), output))
}

/// Returns the path of the page. By default, it is in the first of the arguments' directories,
/// `dirs`.
fn output_path(args: &ViewArgs, dirs: &[PathBuf]) -> OutputPath {
    let (None, [name, ..], [first, others @ ..]) = (&args.output, &args.run[..], dirs) else {
        return OutputPath::named_or(args.output.as_deref(), "view.html");
    };
    let suffix = others.iter().filter_map(|dir| dir.file_name());
    let suffix: String = suffix.map(|name| format!("-with-{}", name.to_string_lossy())).collect();
    output_dir(&args.runs, name, first).join(format!("view{suffix}.html"))
}

/// Opens a file in the default browser.
fn open_in_browser(page: &Path) -> Result<(), Error> {
    let program = match std::env::consts::OS {
        "macos" => "open",
        "windows" => "explorer",
        _ => "xdg-open",
    };
    let mut command = Command::new(program);
    command.arg(page).stdout(Stdio::null()).stderr(Stdio::null());
    match command.status() {
        // The Windows opener always returns a nonzero status.
        Ok(status) if status.success() || program == "explorer" => Ok(()),
        _ => Err(Error::io(format!("`{program}` could not open {}", page.display()))),
    }
}
