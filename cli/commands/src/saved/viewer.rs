//! Loads and re-executes a run for the trace viewer.

use std::path::{Path, PathBuf};

use engine::trace::format_fingerprint;
use format::{Scenario, Sources, TraceLevel as Level, Trust};
use frontend::console::Console;
use frontend::error::Error;
use frontend::plan::{consent_flag, require_program};
use frontend::shell::{program_name, shell_join};
use kernel::time::{SimDuration, SimTime};
use playground::time_series::measure_plotted;
use playground::{LoadedRun, failure_time};
use registry::Registry;
use run::report::RunReport;
use run::storage::bundle::is_bundle;
use run::storage::run_directory;
use run::{Playback, RunOptions, playback};
use viz::view::render_html;

use crate::saved::directory::{containing_run_dir, load_scenario, roles};
use crate::saved::trace::load_trace;

/// The viewer holds a whole run only if it has at most this many events.
const MAX_REEXECUTED_EVENTS: u64 = 1_000_000;

/// In the viewers for a sweep report, runs with more events than this have no node states or
/// assertion statuses.
const MAX_DETAILED_EVENTS: u64 = 1_000;

/// The number of consecutive events that the viewer holds of a longer run.
const EXCERPT_EVENTS: usize = 200_000;

/// The part of a long run to load.
#[derive(Clone, Copy)]
pub enum Part {
    /// The saved trace, which starts at the beginning of the run and is therefore comparable with
    /// others.
    Recorded,
    /// The events around the first failure.
    Failure,
    /// The events around a time.
    Around(SimDuration),
}

/// Loads a run and re-executes it to add timers, states and assertion statuses. Also returns the
/// run's directory.
pub fn load_run(
    out: Console,
    registry: &Registry,
    received: Trust,
    root: &Path,
    run: &str,
    part: Part,
    plotted: &[String],
) -> Result<(LoadedRun, PathBuf), Error> {
    let (stored, path) = run_directory::read_report(root, run).map_err(Error::read)?;
    let model_change = stored.model_change();
    let report = stored.report;
    let dir = containing_run_dir(root, &path);
    let scenario = load_scenario(registry, received, &dir.join(run_directory::RESOLVED));
    let (mut scenario, unreadable) =
        scenario.map_or_else(|error| (None, Some(error)), |(_, it)| (Some(it), None));
    let events = report.metrics.events;
    scenario.iter_mut().for_each(|it| measure_plotted(it, plotted, events));
    let refusal = scenario.as_ref().and_then(|it| require_program(it).err()).or(unreadable);
    // Unpacking a bundle has already reported this.
    if let Some(error) = refusal.as_ref()
        && !is_bundle(Path::new(run))
    {
        out.note(format_args!(
            "note: showing the run as recorded, without timers and assertion statuses: {}",
            error.reason()
        ));
    }
    let opens_at = match part {
        Part::Recorded => None,
        Part::Failure => scenario.as_ref().and_then(|it| failure_time(it, &report)),
        Part::Around(at) => Some(SimTime::ZERO.after(at)),
    };
    let end = report.metrics.virtual_time_ns;
    if let Part::Around(at) = part
        && at.as_nanos() > end
    {
        return Err(Error::usage(format!(
            "`--at {at}` is after the end of the run, which is at {}",
            SimDuration::from_nanos(end)
        )));
    }
    let center = (!matches!(part, Part::Recorded)).then(|| opens_at.unwrap_or(SimTime::ZERO));
    let reexecution = match &scenario {
        Some(scenario) if refusal.is_none() => reexecute(scenario, &report, center),
        _ => None,
    };
    let is_reproduced = reexecution.is_some();
    if let Some(change) = model_change
        && !is_reproduced
        && refusal.is_none()
        && report.udp.is_none()
    {
        out.note(format_args!("note: showing the run as recorded, because {change}"));
    }
    if let Some(divergence) = &report.divergence {
        out.eprintln(format_args!(
            "warning: this run is nondeterministic, and is shown as recorded\n{}",
            divergence.hint
        ));
    }
    let mut playback = match reexecution {
        Some(playback) => playback,
        None => {
            let tests_links =
                scenario.as_ref().is_some_and(|it| it.protocol.instrumentation.tests_links);
            Playback::as_recorded(load_trace(out, root, run)?.1, !tests_links)
        }
    };
    playback.trace.roles = roles(scenario.as_ref());
    let loaded = LoadedRun { report, playback, is_reproduced, scenario, opens_at };
    Ok((loaded, dir))
}

/// Returns the viewer for a saved run.
pub fn render_saved_run(
    out: Console,
    registry: &Registry,
    received: Trust,
    root: &Path,
    run: &str,
) -> Result<String, Error> {
    let (loaded, _) = load_run(out, registry, received, root, run, Part::Failure, &[])?;
    let series = loaded.time_series(&[]).map_err(Error::usage)?;
    Ok(render_html(&[loaded.viewer_data(&series)]))
}

/// Runs the scenario from the file at `path` and returns its viewer, or `None` if the run cannot be
/// repeated.
pub fn render_scenario(sources: &Sources, mut scenario: Scenario, path: &Path) -> Option<String> {
    scenario.trace = Level::Off;
    let run = run::run(&scenario, RunOptions::default());
    let events = run.metrics.events;
    measure_plotted(&mut scenario, &[], events);
    let mut playback = playback(&scenario, (events <= MAX_DETAILED_EVENTS).then_some(events))
        .filter(|playback| playback.fingerprint == run.fingerprint)?;
    playback.trace.roles = scenario.roles();
    let mut arguments = vec![path.to_string_lossy().into_owned()];
    arguments.extend(consent_flag(&scenario, path).map(str::to_owned));
    let reproduce = format!("{} run {}", program_name(), shell_join(&arguments));
    let loaded = LoadedRun {
        report: RunReport { reproduce, ..RunReport::new(sources, &scenario, &run) },
        playback,
        is_reproduced: true,
        scenario: Some(scenario),
        opens_at: None,
    };
    let series = loaded.time_series(&[]).ok()?;
    Some(render_html(&[loaded.viewer_data(&series)]))
}

/// Re-executes a run. Of a long run, returns the window around `center`. Returns `None` if the
/// fingerprint differs.
fn reexecute(scenario: &Scenario, report: &RunReport, center: Option<SimTime>) -> Option<Playback> {
    let events = report.metrics.events;
    let is_same = |it: &Playback| report.fingerprint == format_fingerprint(it.fingerprint);
    if events > MAX_REEXECUTED_EVENTS {
        if !scenario.protocol.nodes.is_reproducible() {
            return None;
        }
        let center = center?;
        return Some(run::excerpt(scenario, center, EXCERPT_EVENTS)).filter(is_same);
    }
    // Describing an opaque state runs third-party code, which may change the run.
    [Some(events), None].into_iter().find_map(|events| playback(scenario, events).filter(is_same))
}
