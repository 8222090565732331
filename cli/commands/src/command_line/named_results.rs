//! Produces the results that a command names but that do not exist yet.

use std::path::Path;

use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::files::ScenarioFile;
use registry::Registry;

use super::Command;
use crate::args::chart::ChartArgs;
use crate::commands;
use crate::commands::sweep::{measure_for_chart, sweep_for_chart};
use crate::saved::results::results_dir;

/// Runs the scenarios that a command names in place of results, and replaces each name with the
/// directory of its results. Also repeats the sweeps that lack a metric of the chart.
///
/// Returns the trust of the results. It is that of the scenarios, if the command names nothing else.
pub(super) fn run_named_scenarios(
    out: Console,
    registry: &Registry,
    received: Trust,
    command: &mut Command,
) -> Result<Trust, Error> {
    // The chart that a sweep must supply, and whether a scenario stands for its sweep.
    let (root, names, chart, is_sweep): (_, Vec<&mut String>, _, _) = match command {
        Command::Trace(args) => (&args.runs_dir, vec![&mut args.run], None, false),
        Command::Diff(args) => {
            (&args.runs_dir, vec![&mut args.first, &mut args.second], None, false)
        }
        Command::Export(args) => (&args.runs, vec![&mut args.run], None, false),
        Command::View(args) if args.live.is_none() => {
            let chart = ChartArgs::of_metrics(&args.y);
            (&args.runs, args.run.iter_mut().collect(), Some(chart), false)
        }
        Command::Plot(args) => {
            let is_sweep = args.plots_sweeps();
            (
                &args.runs,
                args.results.iter_mut().collect(),
                is_sweep.then(|| args.chart.clone()),
                is_sweep,
            )
        }
        _ => return Ok(received),
    };
    let is_own = |name: &&mut String| {
        frontend::files::is_scenario(registry, name)
            && ScenarioFile::named(registry, received, None, Path::new(name.as_str()))
                .is_ok_and(|it| it.trust == Trust::NamedByUser)
    };
    let trust =
        if !names.is_empty() && names.iter().all(is_own) { Trust::NamedByUser } else { received };
    // A sweep changes the meaning of `latest`.
    let dirs = names.iter().map(|name| results_dir(root, name));
    let dirs = Vec::from_iter(dirs.map(|it| dunce::canonicalize(&it).unwrap_or(it)));
    let mut names: Vec<_> = names.into_iter().zip(dirs).collect();
    let mut has_swept = false;
    for (name, dir) in &mut names {
        let file = Path::new(name.as_str());
        let results = match (frontend::files::is_scenario(registry, name), &chart) {
            (true, Some(chart)) if is_sweep => {
                Some(sweep_for_chart(out, registry, received, root, file, chart)?)
            }
            (true, _) => {
                Some(commands::run::run_for_inspection(out, registry, received, root, file)?)
            }
            (false, Some(chart)) => measure_for_chart(out, registry, received, root, dir, chart)?,
            (false, None) => None,
        };
        if let Some(results) = results {
            **name = results.display().to_string();
            has_swept |= chart.is_some();
        }
    }
    for (name, dir) in names.into_iter().filter(|(name, _)| has_swept && *name == "latest") {
        *name = dir.display().to_string();
    }
    Ok(trust)
}
