//! Runs the sweeps that `plot` and `view` need for their charts.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

use engine::trace::ModelChange;
use format::{AggregateSyntax, Scenario, Trust};
use frontend::console::{ColorChoice, Console};
use frontend::error::Error;
use frontend::files::ScenarioFile;
use frontend::overrides::OverrideArgs;
use frontend::plan;
use registry::Registry;
use registry::metrics::MetricKind;
use run::storage::{OutputPath, relocate};
use serde::{Deserialize, Serialize};
use viz::results::PASSED;

use super::{Sweep, SweepArgs, choose_seeds};
use crate::args::chart::ChartArgs;
use crate::saved::results::read_sweep_results;

/// The name of the [`SweepSource`] in the directory of a sweep.
const SOURCE_FILE: &str = "source.json";

/// The scenario and the options from which a sweep can be repeated with further metrics.
#[derive(Serialize, Deserialize)]
pub(super) struct SweepSource {
    /// The scenario's path, which locates the files that it refers to.
    path: String,
    /// The scenario as it was then, because the user may have edited the file.
    text: String,
    overrides: OverrideArgs,
    vary: Vec<String>,
    pub(super) seeds: Option<String>,
    measure: Vec<String>,
}

impl SweepSource {
    pub(super) fn new(args: &SweepArgs, path: &Path, text: String, measure: Vec<String>) -> Self {
        let path = match std::path::absolute(path) {
            Ok(absolute) if path.is_file() => absolute,
            _ => path.to_owned(),
        };
        SweepSource {
            path: path.display().to_string(),
            text,
            overrides: args.overrides.clone(),
            vary: args.sweep.clone(),
            seeds: args.seeds.clone(),
            measure,
        }
    }

    pub(super) fn save(&self, dir: &OutputPath) -> Result<(), Error> {
        let text = serde_json::to_string_pretty(self).map_err(Error::io)?;
        dir.join(SOURCE_FILE).write(text + "\n").map_err(Error::io)
    }

    fn read(dir: &Path) -> Option<SweepSource> {
        serde_json::from_slice(&fs::read(dir.join(SOURCE_FILE)).ok()?).ok()
    }
}

/// Returns the metric that each run must measure for a chart of `label`. The scenario decides
/// whether the statistic in `p99(NAME)` is one of each run, or one over the seeds.
pub(super) fn metric_of_runs<'a>(
    label: &str,
    scenario: impl Fn() -> Option<&'a Scenario>,
) -> String {
    let Some(AggregateSyntax { metric, is_ambiguous, .. }) = AggregateSyntax::parse(label) else {
        return label.to_owned();
    };
    let metric = metric.to_string();
    let is_scalar = |scenario: &Scenario| {
        scenario.parse_metric(&metric).is_ok_and(|it| it.metric.kind == MetricKind::Scalar)
    };
    let is_aggregate = !is_ambiguous || metric == PASSED || scenario().is_some_and(is_scalar);
    if is_aggregate { metric } else { label.to_owned() }
}

/// Runs the sweep of a scenario and its variants, and returns the directory of the results. If the
/// scenario varies nothing, the sweep varies the number of nodes.
pub fn sweep_for_chart(
    out: Console,
    registry: &Registry,
    received: Trust,
    runs_dir: &Path,
    file: &Path,
    chart: &ChartArgs,
) -> Result<PathBuf, Error> {
    let mut args = SweepArgs { runs_dir: runs_dir.to_owned(), ..SweepArgs::default() };
    args.overrides.all_variants = true;
    let (_, planned) = plan::plan_runs(
        Console::new(ColorChoice::Never, true),
        registry,
        &[ScenarioFile::named(registry, received, Some(runs_dir), file)?],
        &OverrideArgs::default(),
    )?;
    let scenario = &planned[0].scenario;
    let is_parameter = |name: &str| scenario.params.iter().any(|(param, _)| param == name);
    let axes = &scenario.sweep.axes;
    if axes.is_empty() {
        let name = if is_parameter("n") { "n" } else { "nodes" };
        let sizes = [1, 2, 4, 8].map(|factor| (scenario.nodes * factor).to_string());
        args.sweep.push(format!("{name}={}", sizes.join(",")));
    }
    let is_axis =
        |name: &str| matches!(name, "n" | "nodes") || axes.iter().any(|it| it.name == name);
    args.y.extend(chart.metrics(|it| is_parameter(it) || is_axis(it)).into_iter().cloned());
    let mut sweep = Sweep::new(out, registry, received, &args, file)?;
    choose_seeds(std::slice::from_mut(&mut sweep));
    sweep.run()?;
    Ok(sweep.dir.to_path_buf())
}

/// Repeats the sweep in `dir` if it has not measured a metric of the chart, and returns the
/// directory of the new results. The runs are the same, because measuring never changes a run.
pub fn measure_for_chart(
    out: Console,
    registry: &Registry,
    received: Trust,
    runs_dir: &Path,
    dir: &Path,
    chart: &ChartArgs,
) -> Result<Option<PathBuf>, Error> {
    // Drawing the chart reports results that are unreadable, or lack a metric and a source.
    let (Ok(results), Some(source)) = (read_sweep_results(dir), SweepSource::read(dir)) else {
        return Ok(None);
    };
    let plotted = chart.metrics(|name| results.has_parameter(name));
    let mut missing = Vec::from_iter(plotted.iter().map(|it| results.metric_of_runs(it)));
    missing.retain(|it| it != PASSED);
    // A metric can depend on the seed although the cost does not.
    let may_need_seeds = source.seeds.is_none() && results.info.seeds == 1;
    missing.retain(|it| !results.is_measured(it) || may_need_seeds && !results.is_reported(it));
    if missing.is_empty() {
        return Ok(None);
    }
    let names = Vec::from_iter(missing.iter().map(|name| format!("`{name}`"))).join(" and ");
    let is_measured = missing.iter().all(|it| results.is_measured(it));
    let cannot_measure = |reason: &dyn Display| {
        Error::usage(format!(
            "cannot measure {names}, because {reason} since this sweep; repeat the sweep with \
             `--measure`"
        ))
    };
    if let Some(change) = ModelChange::since(Some(results.info.model_version)) {
        return if is_measured { Ok(None) } else { Err(cannot_measure(&change)) };
    }
    let SweepSource { path, text, overrides, vary, seeds, mut measure } = source;
    measure.extend(missing);
    let runs_dir = runs_dir.to_owned();
    let args =
        SweepArgs { sweep: vary, seeds, measure, overrides, runs_dir, ..SweepArgs::default() };
    let path = relocate(Path::new(&path), &dir.join(SOURCE_FILE));
    let location = ScenarioFile { path, trust: received, bundle: None };
    let mut sweep = Sweep::from_text(out, registry, &args, &location.path, &location, text)?;
    choose_seeds(std::slice::from_mut(&mut sweep));
    let ids: BTreeSet<&str> = sweep.plan.runs.iter().map(|run| run.id.as_str()).collect();
    let is_longer = ids.len() > results.run_ids().len() && ids.is_superset(&results.run_ids());
    if !is_longer && is_measured {
        return Ok(None);
    }
    if !is_longer && ids != results.run_ids() {
        return Err(cannot_measure(&"the scenario's files or Stormglass have changed"));
    }
    out.note(format_args!("note: repeating the sweep to measure {names}"));
    sweep.run()?;
    Ok(Some(sweep.dir.to_path_buf()))
}
