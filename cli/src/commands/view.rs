//! `stormglass view`: writes the HTML trace viewer for a run.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use scenarios::format::{Overrides, Scenario, TraceLevel as Level, read};
use scenarios::registry::Registry;
use scenarios::run::{
    self, Playback, RunOptions, StateChange, StatusChange, partition_layouts, playback,
};
use scenarios::storage::json;
use scenarios::storage::run_directory;
use serde_json::Value;
use sim_core::trace::{first_difference, format_fingerprint};
use viz::view::{
    AssertionStatusChange, MetricSeries, StateSnapshot, ViewerPartition, ViewerRun, render_html,
};

use crate::commands::over_time::time_series;
use crate::commands::trace::load_trace;
use crate::error::Error;
use crate::exit::Exit;
use crate::files;
use crate::output::console::Console;
use crate::output::write::write_file;
use crate::plan::{program_name, shell_quote};

/// Arguments of `stormglass view`.
#[derive(Clone, Debug, Args)]
pub struct ViewArgs {
    /// Run directories, bundles, or `latest`; two runs are shown side by side
    #[arg(default_value = "latest")]
    pub run: Vec<String>,
    /// Metrics to plot over time in the viewer, such as `throughput` or `p99(call_latency)`
    #[arg(long, value_name = "METRIC")]
    pub over_time: Vec<String>,
    /// Output file [default: `view.html` in the run directory]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Open the viewer in a browser
    #[arg(long)]
    pub open: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// A run is re-executed only if it has at most this many events. Longer runs are shown as recorded.
const MAX_REEXECUTED_EVENTS: u64 = 1_000_000;

/// In the viewers for a sweep report, runs with more events than this have no node states or assertion statuses.
const MAX_DETAILED_EVENTS: u64 = 1_000;

/// Writes the viewer for one or more runs.
pub fn view(out: Console, registry: &Registry, args: &ViewArgs) -> Result<Exit, Error> {
    let (mut loaded, mut dirs) = (Vec::new(), Vec::new());
    for run in &args.run {
        let (mut loaded_run, dir) = load_run(out, registry, &args.runs, run)?;
        let series = loaded_run.time_series(&args.over_time)?;
        loaded.push((loaded_run, series));
        dirs.push(dir);
    }
    let mut viewer_data: Vec<ViewerRun<'_>> = loaded
        .iter()
        .map(|(loaded_run, series)| loaded_run.viewer_data(series))
        .collect();
    if let [loaded_run, other_run] = viewer_data.as_mut_slice()
        && let Some([first, second]) = first_difference(loaded_run.trace, other_run.trace)
    {
        (loaded_run.diverges_at, other_run.diverges_at) =
            (first.map(|event| event.id), second.map(|event| event.id));
    }
    let default_path = default_output(&dirs);
    let output = args.output.as_ref().unwrap_or(&default_path);
    let html = render_html(&viewer_data);
    write_file(out, output, html.as_bytes(), args.force)?;
    if args.open {
        open_in_browser(output)?;
    }
    Ok(Exit::Success)
}

/// Returns the default output path, in the directory of the first run.
fn default_output(dirs: &[PathBuf]) -> PathBuf {
    let Some((first, others)) = dirs.split_first() else {
        return PathBuf::new();
    };
    let suffix = others.iter().filter_map(|dir| dir.file_name());
    let suffix: String = suffix
        .map(|name| format!("-with-{}", name.to_string_lossy()))
        .collect();
    first.join(format!("view{suffix}.html"))
}

/// A run that has been loaded for the viewer.
pub struct LoadedRun {
    /// The content of `result.json`.
    pub result: Value,
    /// The events, with states if the run was re-executed.
    pub playback: Playback,
    /// Whether re-execution reproduced the run.
    pub is_reproduced: bool,
    /// The scenario, if this program can read it.
    scenario: Option<Scenario>,
}

impl LoadedRun {
    /// Returns the time series of the metrics in `requested` and in the assertions. If re-execution did not reproduce
    /// the run, there are no series, and requesting one is an error.
    fn time_series(&mut self, requested: &[String]) -> Result<Vec<MetricSeries>, Error> {
        match &mut self.scenario {
            Some(scenario) if self.is_reproduced => time_series(scenario, requested),
            _ if requested.is_empty() => Ok(Vec::new()),
            _ => {
                let message = "cannot plot metrics: the run is too long, or this program does not reproduce it";
                Err(Error::usage(message))
            }
        }
    }

    fn viewer_data(&self, series: &[MetricSeries]) -> ViewerRun<'_> {
        let Playback {
            trace,
            statuses,
            states,
            ..
        } = &self.playback;
        let status_change = |status_change: &'_ StatusChange| AssertionStatusChange {
            event: status_change.event,
            assertion: status_change.assertion.clone(),
            status: status_change.status.as_str(),
        };
        let state = |change: &'_ StateChange| StateSnapshot {
            event: change.event,
            node: change.node,
            text: change.text.clone(),
        };
        let layouts = self
            .scenario
            .as_ref()
            .map(partition_layouts)
            .unwrap_or_default();
        let partition = |partition: &'_ run::PartitionLayout| ViewerPartition {
            fault: partition.fault,
            groups: partition.groups.clone(),
            one_way: partition.one_way,
        };
        ViewerRun {
            result: &self.result,
            trace,
            status_changes: statuses.iter().map(status_change).collect(),
            states: states.iter().map(state).collect(),
            partitions: layouts.iter().map(partition).collect(),
            metrics: series.to_vec(),
            diverges_at: None,
        }
    }
}

/// Loads a run and re-executes it to add timers, states and assertion statuses. Also returns the run's directory.
pub fn load_run(
    out: Console,
    registry: &Registry,
    root: &Path,
    run: &str,
) -> Result<(LoadedRun, PathBuf), Error> {
    let (text, path) =
        run_directory::read(root, run, run_directory::RESULT).map_err(Error::read)?;
    let result: Value = serde_json::from_str(&text).map_err(|error| Error::file(&path, error))?;
    let dir = containing_run_dir(root, &path);
    let scenario = load_resolved_scenario(registry, &dir.join(run_directory::RESOLVED));
    let reexecution = scenario
        .as_ref()
        .and_then(|scenario| reexecute(scenario, &result));
    let is_reproduced = reexecution.is_some();
    if result["verdict"] == "nondeterministic" {
        out.eprintln(format_args!(
            "warning: this run is nondeterministic, and is shown as recorded\n{}",
            crate::output::run_report::NONDETERMINISM_CAUSES
        ));
    }
    let mut playback = match reexecution {
        Some(playback) => playback,
        None => Playback {
            trace: load_trace(out, root, run)?.1,
            fingerprint: 0,
            statuses: Vec::new(),
            states: Vec::new(),
        },
    };
    playback.trace.roles = roles(scenario.as_ref());
    let loaded = LoadedRun {
        result,
        playback,
        is_reproduced,
        scenario,
    };
    Ok((loaded, dir))
}

/// Returns the viewer for a saved run.
pub fn render_saved_run(
    out: Console,
    registry: &Registry,
    root: &Path,
    run: &str,
) -> Result<String, Error> {
    let (mut loaded, _) = load_run(out, registry, root, run)?;
    let series = loaded.time_series(&[])?;
    Ok(render_html(&[loaded.viewer_data(&series)]))
}

/// Runs a scenario file and returns its viewer, or `None` if the file is invalid.
pub fn render_scenario(registry: &Registry, path: &Path) -> Option<String> {
    let text = files::read_scenario(registry, path).ok()?;
    let mut sources = files::library_sources(registry);
    let file = sources.add(path.display().to_string(), text);
    let mut scenario = read(&sources, file, &Overrides::default(), registry.entries()).scenario?;
    scenario.trace = Level::Full;
    let mut run = run::run(&scenario, RunOptions::default());
    let mut playback = if run.metrics.events <= MAX_DETAILED_EVENTS {
        playback(&scenario).filter(|playback| playback.fingerprint == run.fingerprint)?
    } else {
        Playback {
            trace: run.trace.take()?,
            fingerprint: run.fingerprint,
            statuses: Vec::new(),
            states: Vec::new(),
        }
    };
    playback.trace.roles = scenario.roles();
    let reproduce_command = format!(
        "{} run {}",
        program_name(),
        shell_quote(&path.to_string_lossy())
    );
    let mut loaded = LoadedRun {
        result: json::run_to_json(&sources, &scenario, &run, &reproduce_command),
        playback,
        is_reproduced: true,
        scenario: Some(scenario),
    };
    let series = loaded.time_series(&[]).ok()?;
    Some(render_html(&[loaded.viewer_data(&series)]))
}

/// Returns the run directory that contains `file`, resolving a symlink such as `latest`.
pub fn containing_run_dir(root: &Path, file: &Path) -> PathBuf {
    let dir = file.parent().unwrap_or(root);
    fs::read_link(dir).map_or_else(|_| dir.to_owned(), |target| root.join(target))
}

/// Re-executes a run. Returns `None` if the run is too long or its fingerprint differs.
fn reexecute(scenario: &Scenario, result: &Value) -> Option<Playback> {
    if result["metrics"]["events"].as_u64()? > MAX_REEXECUTED_EVENTS {
        return None;
    }
    let playback = playback(scenario)?;
    (result["fingerprint"] == format_fingerprint(playback.fingerprint)).then_some(playback)
}

/// Reads the resolved scenario of a run directory. Returns `None` if the file is missing or this build cannot parse it.
pub fn load_resolved_scenario(registry: &Registry, path: &Path) -> Option<Scenario> {
    let text = files::read_scenario(registry, path).ok()?;
    let mut sources = files::library_sources(registry);
    let file = sources.add(path.display().to_string(), text);
    read(&sources, file, &Overrides::default(), registry.entries()).scenario
}

/// Returns the role of each node.
pub fn roles(scenario: Option<&Scenario>) -> Vec<String> {
    scenario.map(Scenario::roles).unwrap_or_default()
}

/// Opens a file in the default browser.
fn open_in_browser(page: &Path) -> Result<(), Error> {
    let program = match std::env::consts::OS {
        "macos" => "open",
        "windows" => "explorer",
        _ => "xdg-open",
    };
    let mut command = Command::new(program);
    command
        .arg(page)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    match command.status() {
        // The Windows opener always returns a nonzero status.
        Ok(status) if status.success() || program == "explorer" => Ok(()),
        _ => Err(Error::io(format!(
            "`{program}` could not open {}",
            page.display()
        ))),
    }
}
