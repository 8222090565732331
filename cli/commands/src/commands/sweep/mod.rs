//! `stormglass sweep`: runs a scenario over a parameter grid and aggregates the results.

mod comparison;
mod for_chart;
mod report;

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use clap::Args;
use format::{AggregateSyntax, Diagnostic, Overrides, Severity, Sources, Trust, read};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::{self, ScenarioFile};
use frontend::overrides::{OverrideArgs, Seed};
use frontend::progress::Progress;
use frontend::shell::{program_name, shell_join};
use frontend::{interrupt, plan};
use registry::Registry;
use run::Shard;
use run::storage::OutputPath;
use run::storage::Unfinished;
use sweep::{BuildSelection, CompletedRuns, MergedSweep, Plan, RunRow, ShardFile};
use viz::results::{PASSED, Results, comparisons};

use crate::args::chart::{ChartArgs, parse_metric};
use crate::args::{parse_image_path, parse_integer, parse_positive, resolve_shard};
use crate::errors::{results_error, shard_error};
use crate::output::chart::write_charts;
use crate::program_version::{Programs, have_same_named_files};
use crate::saved::results::read_sweep_results;
use crate::saved::shards::{read_shard_files, shard_paths};
use crate::signals;
use for_chart::{SweepSource, metric_of_runs};

pub use for_chart::{measure_for_chart, sweep_for_chart};

/// Arguments of `stormglass sweep`.
#[derive(Clone, Debug, Default, Args)]
#[command(after_help = "\
To compare best-effort multicast, eager multicast and gossip:
  stormglass sweep multicast-cost --all-variants --plot cost.svg

AXIS gives the values of a parameter, in one of these forms:
  -s n=4,8,16                  a list of numbers
  -s mode=ring,star            a list of names
  -s k=0..=7                   a range
  -s n=4,8,16..=1024           a progression with an upper limit (this one keeps doubling)
  -s 'loss=Lin(0.0, 0.2, 5)'   evenly spaced values
  -s 'n=Log(1, 1000, 7)'       logarithmically spaced values

If the scenario file already varies a parameter, `-s` replaces its values. Parameters set with `-p` stay fixed.
Sweeps are resumable: repeating the command reuses the completed runs, unless they came from another build. A finished sweep of a program or a Python class runs again.")]
pub struct SweepArgs {
    /// A scenario file, a built-in scenario, or `-` for standard input. Several scenarios are
    /// compared on the same seeds.
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Vary a parameter: `-s n=4,8,16..=64`
    #[arg(short, long = "vary", value_name = "NAME=AXIS")]
    pub sweep: Vec<String>,
    /// Number of runs per point, or a range of seeds such as `100..=119` [default: 5 if a
    /// plotted value depends on the seed, and otherwise 1]
    #[arg(long, value_name = "K")]
    pub seeds: Option<String>,
    /// Plot the results with the defaults of `stormglass plot`. FILE must be `.svg` or `.png`.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["list", "run", "only", "shard", "json"])]
    #[arg(value_parser = parse_image_path)]
    pub plot: Option<PathBuf>,
    /// Metric to measure and plot. Repeat it for several charts. [default: the protocol's cost]
    #[arg(short, value_name = "METRIC", value_parser = parse_metric)]
    pub y: Vec<String>,
    /// Overwrite a file that Stormglass did not create
    #[arg(long, requires = "plot")]
    pub force: bool,
    /// Measure this metric in addition to the default metrics: `--measure rounds`
    #[arg(long, value_name = "METRIC")]
    pub measure: Vec<String>,
    /// Overrides
    #[command(flatten)]
    pub overrides: OverrideArgs,
    /// Number of parallel jobs [default: number of CPUs]
    #[arg(short, long, value_name = "N", value_parser = parse_positive)]
    pub jobs: Option<usize>,
    /// List the id and parameters of each run without executing any
    #[arg(long, conflicts_with_all = ["run", "json"])]
    pub list: bool,
    /// Execute only the run with this id
    #[arg(long, value_name = "ID", conflicts_with = "only")]
    pub run: Option<String>,
    /// Execute only the runs listed in this file (`-` for standard input). Each line starts with a
    /// run id.
    #[arg(long, value_name = "FILE")]
    pub only: Option<PathBuf>,
    /// Run one shard: `3/8`, or `auto` to detect it from Slurm, HyperQueue, Kubernetes, PBS, Grid
    /// Engine or MPI
    #[arg(long, value_name = "I/N|auto")]
    pub shard: Option<String>,
    /// Total number of shards, if the scheduler does not provide it
    #[arg(long, value_name = "N", requires = "shard", value_parser = parse_integer::<u32>)]
    pub shards: Option<u32>,
    /// Print one JSON document
    #[arg(long)]
    pub json: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
    /// Succeed if there is nothing to run
    #[arg(long)]
    pub allow_empty: bool,
}

/// Runs the sweep of each scenario, or one shard of a sweep.
pub fn sweep(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &SweepArgs,
) -> Result<Exit, Error> {
    let is_comparison = args.files.len() > 1;
    let is_partial = args.list || args.run.is_some() || args.only.is_some() || args.shard.is_some();
    if is_comparison && (is_partial || args.json) {
        return Err(Error::usage(
            "--list, --run, --only, --shard and --json apply to one scenario; sweep each one \
             separately",
        ));
    }
    let mut args = args.clone();
    if is_comparison {
        // The files can have different base seeds.
        args.overrides.seed.get_or_insert(Seed { value: 1, is_random: false });
    }
    // Validate every file before the first run.
    let sweeps = args.files.iter().map(|file| Sweep::new(out, registry, received, &args, file));
    let mut sweeps: Vec<Sweep<'_>> = sweeps.collect::<Result<_, _>>()?;
    choose_seeds(&mut sweeps);
    let mut exit = Exit::Success;
    for sweep in &sweeps {
        exit = exit.worst(sweep.run()?);
        if is_comparison {
            out.print("\n");
        }
    }
    let may_aggregate =
        !is_partial && !args.json && args.y.iter().any(|it| AggregateSyntax::parse(it).is_some());
    if is_comparison || args.plot.is_some() || may_aggregate {
        let dirs: Vec<&Path> = sweeps.iter().map(|sweep| sweep.dir.as_ref()).collect();
        if let Err(error) = compare_and_plot(out, &args, &dirs) {
            exit = exit.worst(out.report(error));
        }
    }
    Ok(exit)
}

/// Gives several seeds to the sweeps that state none, if a plotted value of one depends on the seed.
fn choose_seeds(sweeps: &mut [Sweep<'_>]) {
    if !sweeps.iter().any(|it| sweep::is_noisy(&it.sources, &it.plan, it.registry.entries())) {
        return;
    }
    for sweep in sweeps {
        if let Some(plan) =
            sweep.plan.with_noisy_seeds(&mut sweep.sources, sweep.registry.entries())
        {
            sweep.dir = results_dir(sweep.args, &plan);
            sweep.source.seeds = Some(plan.description.seeds.to_string());
            sweep.plan = plan;
        }
    }
}

fn results_dir(args: &SweepArgs, plan: &Plan) -> OutputPath {
    OutputPath::named(&args.runs_dir).join(sweep::directory(&plan.description))
}

/// Prints the comparison of several completed sweeps and the statistics over seeds, and writes the
/// chart if there is to be one.
fn compare_and_plot(out: Console, args: &SweepArgs, dirs: &[&Path]) -> Result<(), Error> {
    let results: Vec<Results> =
        dirs.iter().map(|dir| read_sweep_results(dir)).collect::<Result<_, _>>()?;
    let chart = ChartArgs::of_metrics(&args.y);
    for spec in chart.specs() {
        // The table of a single sweep has only means.
        let is_aggregate = spec.y.is_some_and(|y| results[0].metric_of_runs(y) != y);
        if dirs.len() > 1 || is_aggregate {
            for panel in comparisons(&results, &spec).map_err(results_error)? {
                out.print(comparison::format_comparison(&panel));
            }
        }
    }
    if dirs.len() > 1 {
        let dirs: Vec<String> = dirs.iter().map(|dir| dir.display().to_string()).collect();
        out.print(format_args!("view       {} view {}\n", program_name(), shell_join(&dirs)));
    }
    match &args.plot {
        Some(file) => {
            write_charts(out, &chart.charts(&results)?, false, &OutputPath::named(file), args.force)
        }
        None => Ok(()),
    }
}

struct Sweep<'a> {
    out: Console,
    registry: &'a Registry,
    args: &'a SweepArgs,
    file: &'a Path,
    source: SweepSource,
    sources: Sources,
    plan: Plan,
    shard: Shard,
    dir: OutputPath,
    programs: Programs,
    /// The version of the code that produces the rows.
    build: String,
}

impl<'a> Sweep<'a> {
    /// Reads the file and plans the runs.
    fn new(
        out: Console,
        registry: &'a Registry,
        received: Trust,
        args: &'a SweepArgs,
        path: &'a Path,
    ) -> Result<Sweep<'a>, Error> {
        let location = ScenarioFile::named(registry, received, Some(&args.runs_dir), path)?;
        let text = files::read_scenario(registry, &location.path)?;
        Sweep::from_text(out, registry, args, path, &location, text)
    }

    /// Plans the runs of the scenario `text`. `path` is its name on the command line.
    fn from_text(
        out: Console,
        registry: &'a Registry,
        args: &'a SweepArgs,
        path: &'a Path,
        location: &ScenarioFile,
        text: String,
    ) -> Result<Sweep<'a>, Error> {
        let shard = resolve_shard(args.shard.as_deref(), args.shards)?;
        check_set_and_varied(args)?;
        let mut sources = format::library_sources(registry);
        let mut overrides = plan::register_overrides(&mut sources, &args.overrides);
        let file = sources.add_with_trust(
            location.path.display().to_string(),
            text.clone(),
            location.trust,
        );
        let axes = args.sweep.iter().map(|axis| sources.add("-s", axis.as_str()));
        overrides.axes = axes.collect();
        if let Some(seeds) = &args.seeds {
            overrides.sets.push(sources.add("--seeds", format!("sweep.seeds={seeds}")));
        }
        let scenario = LazyCell::new(|| {
            let mut sources = sources.clone();
            let variant =
                args.overrides.variant.as_ref().map(|it| sources.add("--variant", it.as_str()));
            read(&sources, file, &Overrides { variant, ..overrides.clone() }, registry.entries())
                .scenario
        });
        let plotted = args.y.iter().map(|it| metric_of_runs(it, || scenario.as_ref()));
        let plotted = plotted.filter(|it| it != PASSED);
        let measure: Vec<String> = args.measure.iter().cloned().chain(plotted).collect();
        overrides.measures = measure.iter().map(|it| sources.add("metric", it.as_str())).collect();
        let source = SweepSource::new(args, &location.path, text, measure);
        let mut variants = vec![args.overrides.variant.clone()];
        if args.overrides.all_variants {
            let read_result = read(&sources, file, &Overrides::default(), registry.entries());
            variants.extend(read_result.variants.into_iter().map(|variant| Some(variant.name)));
        }
        let planned = sweep::plan(&mut sources, file, &overrides, &variants, registry.entries());
        let report =
            |diagnostics: &[Diagnostic]| plan::print_diagnostics(out, &sources, diagnostics);
        let plan = match planned {
            Ok(plan) => plan,
            Err(diagnostics) => {
                let needs_consent = |variant: &Option<String>| {
                    let mut sources = sources.clone();
                    let variant = variant.as_ref().map(|it| sources.add("--variant", it.as_str()));
                    let overrides = Overrides { variant, ..overrides.clone() };
                    !read(&sources, file, &overrides, registry.entries()).unloaded_files.is_empty()
                };
                if variants.iter().any(needs_consent) {
                    return Err(plan::consent_required(path.display()));
                }
                report(&diagnostics);
                let errors =
                    diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error);
                return Err(plan::nothing_was_run(errors.count()));
            }
        };
        report(&plan.warnings);
        let programs = Programs::from_iter(&plan.programs);
        let first_runs = plan.runs.iter().filter(|run| run.replicate == 0);
        if location.trust == Trust::Received {
            for run in first_runs {
                let scenario =
                    plan.scenario(&sources, run, registry.entries()).map_err(Error::usage)?;
                plan::require_program(&scenario)?;
            }
        }
        let dir = results_dir(args, &plan);
        let build = programs.version(out);
        Ok(Sweep {
            out,
            registry,
            args,
            file: path,
            source,
            sources,
            plan,
            shard,
            dir,
            programs,
            build,
        })
    }

    /// Executes the selected runs that have no result yet. Returns all results and the number of
    /// reused runs.
    fn run_missing(&self, selected_indices: &[usize]) -> Result<(MergedSweep, usize), Error> {
        let (mut shard_file, mut completed) = self.open_shard_file(selected_indices)?;
        let id = |index: &usize| &self.plan.runs[*index].id;
        // A program can read files that no hash covers, so its sweep is only resumed.
        let is_finished =
            selected_indices.iter().all(|it| completed.current_build.contains(id(it)));
        let mut path = self.shard_path(selected_indices);
        let mut repetition = None;
        if is_finished && !self.programs.is_empty() {
            // The earlier results stay until the repetition is complete.
            path = self.dir.join(format!("repetition.{}.part", std::process::id()));
            repetition = Some(Unfinished::adopt(&path));
            shard_file = ShardFile::open(&path, &self.plan, &self.build).map_err(shard_error)?.0;
            completed = CompletedRuns::default();
        }
        let is_missing = |index: &usize| !completed.current_build.contains(id(index));
        let pending_indices: Vec<usize> =
            selected_indices.iter().copied().filter(is_missing).collect();
        let outdated =
            pending_indices.iter().filter(|index| completed.other_builds.contains(id(index)));
        match outdated.count() {
            0 => (),
            1 => self.out.note("note: repeating 1 run from another build"),
            count => self.out.note(format_args!("note: repeating {count} runs from another build")),
        }
        let rows = self.execute(&mut shard_file, &pending_indices);
        drop(shard_file);
        if !have_same_named_files(&self.programs.version(self.out), &self.build) {
            path.remove_file().map_err(Error::io)?;
            let message = "the nodes' program changed during the sweep; repeat the command";
            return Err(Error::new(Exit::Inconclusive, message));
        }
        let rows = rows?;
        if let Some(repetition) = repetition {
            self.remove_results(selected_indices)?;
            repetition.rename(&self.shard_path(selected_indices)).map_err(Error::io)?;
        }
        // If this process has just executed every run, use the rows in memory instead of reading
        // the shard files. Parsing a row takes as long as a short run.
        let merged = if rows.len() == self.plan.runs.len() {
            MergedSweep {
                description: self.plan.description.clone(),
                builds: vec![self.build.clone()],
                rows,
                missing: Vec::new(),
                excluded: completed.other_builds,
            }
        } else {
            self.merge_shards()?
        };
        Ok((merged, selected_indices.len() - pending_indices.len()))
    }

    /// Removes the shard files that this process replaces.
    fn remove_results(&self, selected_indices: &[usize]) -> Result<(), Error> {
        let paths = if self.is_whole_sweep() {
            let listed = shard_paths(&self.dir)?;
            listed.iter().filter_map(|it| it.file_name()).map(|it| self.dir.join(it)).collect()
        } else {
            vec![self.shard_path(selected_indices)]
        };
        paths.iter().try_for_each(|path| path.remove_file().map_err(Error::io))
    }

    /// Checks that no two points have the same id.
    fn check_unique_ids(&self) -> Result<(), Error> {
        let ids: BTreeSet<&str> = self.plan.runs.iter().map(|run| run.id.as_str()).collect();
        if ids.len() == self.plan.runs.len() {
            return Ok(());
        }
        let error = "two points of this sweep are the same scenario: their values or files are equal, or \
            --set also sets the swept parameter";
        Err(Error::usage(error))
    }

    fn run(&self) -> Result<Exit, Error> {
        let _orderly = signals::finish_work();
        self.check_unique_ids()?;
        let selected_indices = self.selected_indices()?;
        if self.args.list {
            self.list_runs(&selected_indices);
            return Ok(Exit::Success);
        }
        if selected_indices.is_empty() {
            return self.report_empty();
        }
        if !self.args.json {
            self.out.print(self.title());
        }
        if self.plan.description.runs == self.plan.description.variants.len() {
            let note = "note: nothing varies (add an axis with `-s n=4,8,16..=64`, or repeat each \
                point with `--seeds 20`)";
            self.out.note(note);
        }
        let (merged, reused) = self.run_missing(&selected_indices)?;
        self.source.save(&self.dir)?;
        Ok(self.report_results(&selected_indices, merged, reused))
    }

    /// Returns the indexes of the selected runs.
    fn selected_indices(&self) -> Result<Vec<usize>, Error> {
        let selected: Option<Vec<String>> = match (&self.args.run, &self.args.only) {
            (Some(id), _) => Some(vec![id.clone()]),
            (None, Some(file)) => {
                let text = files::read_scenario(self.registry, file)?;
                let ids = text.lines().filter_map(|line| line.split_whitespace().next());
                Some(ids.map(str::to_owned).collect())
            }
            (None, None) => None,
        };
        let runs = &self.plan.runs;
        if let Some(selected) = &selected {
            let is_unknown = |id: &&String| !runs.iter().any(|run| run.id == **id);
            if let Some(id) = selected.iter().find(is_unknown) {
                let error = format!("this sweep has no run {id} (use `--list` to list the runs)");
                return Err(Error::usage(error));
            }
        }
        let selected: Option<BTreeSet<String>> =
            selected.map(|selected| selected.into_iter().collect());
        let is_selected = |index: &usize| {
            selected.as_ref().is_none_or(|selected| selected.contains(&runs[*index].id))
                && self.shard.contains(*index)
        };
        Ok((0..runs.len()).filter(is_selected).collect())
    }

    /// Returns whether this process runs the whole sweep.
    fn is_whole_sweep(&self) -> bool {
        self.shard == Shard::default() && self.args.run.is_none() && self.args.only.is_none()
    }

    fn shard_path(&self, selected_indices: &[usize]) -> OutputPath {
        let Shard { index, count } = self.shard;
        let name = if self.args.run.is_some() || self.args.only.is_some() {
            // The file name is derived from the selected runs, so repeating the command resumes the
            // same file.
            let first = &self.plan.runs[selected_indices[0]].id;
            let last = &self.plan.runs[selected_indices[selected_indices.len() - 1]].id;
            format!("part-only-{first}-{last}-{}.jsonl", selected_indices.len())
        } else {
            format!("part-{index}-of-{count}.jsonl")
        };
        self.dir.join(name)
    }

    /// Opens this process's shard file. Also returns the runs that have already been completed.
    fn open_shard_file(
        &self,
        selected_indices: &[usize],
    ) -> Result<(ShardFile, CompletedRuns), Error> {
        let path = self.shard_path(selected_indices);
        let (shard_file, mut completed) =
            ShardFile::open(&path, &self.plan, &self.build).map_err(shard_error)?;
        if self.shard.count == 1 {
            let merged = self.merge_shards()?;
            completed.current_build.extend(merged.rows.iter().map(RunRow::id));
            completed.other_builds.extend(merged.excluded);
        }
        Ok((shard_file, completed))
    }

    /// Merges this build's results from all shard files in the directory.
    fn merge_shards(&self) -> Result<MergedSweep, Error> {
        let shards = read_shard_files(&self.dir)?;
        let merged =
            sweep::merge(&shards, BuildSelection::Only(&self.build)).map_err(shard_error)?;
        merged.ok_or_else(|| Error::io("the shard files of the sweep have disappeared"))
    }

    fn execute(
        &self,
        shard_file: &mut ShardFile,
        pending_indices: &[usize],
    ) -> Result<Vec<RunRow>, Error> {
        let jobs = self.args.jobs.unwrap_or_else(|| {
            std::thread::available_parallelism().map_or(1, std::num::NonZero::get)
        });
        let mut progress =
            Progress::new(pending_indices.len(), self.args.json || self.out.is_quiet());
        let mut failed_runs = 0;
        let mut rows = Vec::new();
        let mut failure = None;
        let mut on_row = |row: RunRow| {
            // The signal may have cut this run short.
            if interrupt::is_requested() {
                return ControlFlow::Break(());
            }
            let has_passed = row.json("verdict") == Some("\"pass\"");
            failed_runs += usize::from(!has_passed);
            if !has_passed || rows.is_empty() {
                progress.set_message(&format!("{failed_runs} not passed"));
            }
            progress.increment();
            if let Err(conflict) = shard_file.append(&row) {
                failure = Some(conflict);
                return ControlFlow::Break(());
            }
            rows.push(row);
            ControlFlow::Continue(())
        };
        let entries = self.registry.entries();
        let result = run::interruptible(interrupt::is_requested, || {
            sweep::execute(&self.sources, &self.plan, entries, pending_indices, jobs, &mut on_row)
        });
        progress.finish();
        let sync_result = shard_file.sync();
        result.map_err(|error| Error::unlabeled(Exit::Usage, error))?;
        if let Some(conflict) = failure.or(sync_result.err()) {
            return Err(shard_error(conflict));
        }
        if interrupt::is_requested() {
            let done = rows.len();
            let total = pending_indices.len();
            let message = format!(
                "interrupted: {done} of {total} runs were done; repeat the command to resume"
            );
            return Err(Error::unlabeled(Exit::Interrupted, message));
        }
        Ok(rows)
    }

    /// Saves example runs for reports. An error only prints a note, because the sweep is complete
    /// without the examples.
    fn save_examples(&self, rows: &[RunRow]) {
        let registry = self.registry.entries();
        let result = sweep::save_examples(&self.dir, &self.sources, &self.plan, registry, rows);
        if let Err(error) = result {
            self.out.note(format_args!("note: cannot save the example runs: {error}"));
        }
    }

    /// Returns the command that reproduces one run.
    fn reproduce_command(&self, row: &RunRow) -> String {
        let Some(run) = self.plan.runs.iter().find(|run| run.id == row.id()) else {
            return String::new();
        };
        let variant = &self.plan.description.variants[run.variant];
        let [params, sets] = self.plan.assignments(run);
        let mut override_args = self.args.overrides.clone();
        override_args.params.extend(params);
        override_args.set.extend(sets);
        let variant = (!variant.is_empty()).then_some(variant.as_str());
        let file = self.file.display().to_string();
        let arguments =
            plan::reproduce_arguments_for(&file, variant, Some(run.seed), &override_args);
        format!("{} run {}", program_name(), shell_join(&arguments))
    }
}

/// Rejects a parameter that is both set and varied.
fn check_set_and_varied(args: &SweepArgs) -> Result<(), Error> {
    if let Some(range) =
        args.overrides.params.iter().find(|it| it.contains("..") && !it.contains('/'))
    {
        return Err(Error::usage(format!(
            "`-p {range}` sets one value; to vary a parameter, write `-s n=1..=4` or `-s n=4,8,16`"
        )));
    }
    let name = |text: &str| text.split('=').next().unwrap_or_default().trim().to_owned();
    let varied: Vec<String> = args.sweep.iter().map(|axis| name(axis)).collect();
    let set_params = args.overrides.params.iter().map(|param| name(param));
    match set_params.into_iter().find(|name| varied.contains(name)) {
        Some(name) => {
            Err(Error::usage(format!("`{name}` is both set by -p and varied by -s; use only one")))
        }
        None => Ok(()),
    }
}
