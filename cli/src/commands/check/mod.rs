//! `stormglass check`: searches for failures and shrinks them.

mod budget;
mod known_failures;
mod report;
mod runs_to_failure;
mod stats;
mod table;

use std::collections::BTreeSet;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use clap::Args;
use scenarios::format::{AssertionKind, ChaosSettings, Scenario, TraceLevel, parse_range};
use scenarios::registry::Registry;
use scenarios::run::{RunOptions, Verdict, run};
use scenarios::search::{
    Chaos, FaultFamily, MinimizedScenario, ScenarioLoader, Search, SearchSeeds,
};
use scenarios::storage::run_directory::write_atomically;
use scenarios::sweep::Shard;
use sim_core::kernel::time::SimDuration;

use crate::args::{
    OverrideArgs, SEARCH_SEEDS, parse_duration, parse_integer, parse_positive, resolve_shard,
};
use crate::build_id::build_id;
use crate::error::Error;
use crate::exit::Exit;
use crate::files;
use crate::interrupt;
use crate::output::ci::{CiArgs, Location};
use crate::output::console::{Console, Style};
use crate::output::progress::Progress;
use crate::output::run_report::NONDETERMINISM_CAUSES;
use crate::plan::{PlannedRun, plan_runs_in_ci, require_reproducible};
use crate::runner::minimize::{failures_dir, minimize, print_and_run, save_and_run};
use crate::runner::{RunnerArgs, run_all, run_without_saving};
use crate::saved::search::{FoundFailure, Minimized, SCHEMA, ScenarioResult, SearchResults};

use budget::Budget;
use stats::{FailureGroup, SearchStats, group_failures};
use table::format_summary_table;

/// Maximum number of distinct failures that are shrunk per scenario.
const MAX_FAILURES: usize = 8;
/// The distance between the seeds of the first runs of two consecutive values of `--seed`.
const RUNS_PER_SEARCH_SEED: u64 = 1_000_000_000;
/// An example scenario with event-triggered faults.
const TRIGGER_EXAMPLE: &str = "double-vote";

/// Arguments of `stormglass check`.
#[derive(Clone, Debug, Args)]
pub struct CheckArgs {
    /// Scenario files or directories
    #[arg(required = true, value_name = "PATH")]
    pub files: Vec<PathBuf>,
    /// Overrides
    #[command(flatten)]
    pub overriding: OverrideArgs,
    /// Number of runs per scenario, or a range of seeds such as `1001..5000`
    #[arg(long, value_name = "N", default_value = "1000", value_parser = parse_seeds)]
    pub seeds: SearchSeeds,
    /// Time budget for the whole command, instead of a number of runs: `--for 60s`
    #[arg(long = "for", value_name = "TIME", value_parser = parse_duration, conflicts_with = "seeds")]
    pub long: Option<SimDuration>,
    /// Exit with code 3 if more than this percentage of the runs are inconclusive
    #[arg(long, value_name = "PERCENT", default_value = "25", value_parser = clap::value_parser!(u64).range(0..=100))]
    pub max_inconclusive: u64,
    /// Stop each search at the first failure
    #[arg(long = "fail-fast")]
    pub first: bool,
    /// Repeat the search with N sets of seeds, and report the median number of runs to the first failure. Requires
    /// `--fail-fast`.
    #[arg(long, value_name = "N", requires = "first", value_parser = parse_positive)]
    pub searches: Option<usize>,
    /// Repeat only the Nth run of the search, check every assertion, and print the full report
    #[arg(long = "run", value_name = "N", value_parser = parse_integer::<u64>, conflicts_with_all = ["seeds", "long", "first", "shard", "junit"])]
    pub only: Option<u64>,
    /// Inject random faults within the protocol's fault model. Overrides `Chaos(..)` in the scenario. [possible values:
    /// all, crashes, restarts, partitions, pauses, delays, targeted-delays, losses, clocks, disks, byzantine]
    #[arg(long, value_name = "FAMILIES", num_args = 0..=1, default_missing_value = "all", value_parser = parse_fault_families)]
    pub chaos: Option<FaultFamilies>,
    /// Exceed the protocol's fault model: make up to N nodes Byzantine, wipe their disks or partition them permanently
    #[arg(long, value_name = "N", value_parser = parse_integer::<u32>)]
    pub faulty: Option<u32>,
    /// Randomize the protocol settings that the scenario leaves unset, and add random operations to the workload.
    /// Implies `--chaos`.
    #[arg(long)]
    pub vary_settings: bool,
    /// Run one shard of the search: `3/8`, or `auto` to detect it from Slurm, HyperQueue, Kubernetes, PBS, Grid Engine
    /// or MPI
    #[arg(long, value_name = "I/N|auto")]
    pub shard: Option<String>,
    /// Total number of shards, if the scheduler does not provide it
    #[arg(long, value_name = "N", requires = "shard", value_parser = parse_integer::<u32>)]
    pub shards: Option<u32>,
    /// Number of parallel jobs [default: number of CPUs]
    #[arg(short, long, value_name = "N", value_parser = parse_positive)]
    pub jobs: Option<usize>,
    /// Print one JSON document
    #[arg(long, conflicts_with = "only")]
    pub json: bool,
    /// Reports for CI
    #[command(flatten)]
    pub ci: CiArgs,
    /// Directory for minimized scenarios [default: the directory of the scenario]
    #[arg(short = 'o', long = "output", value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Whether to inject faults of all families unless the scenario or `--chaos` selects some
    #[arg(skip)]
    pub implies_chaos: bool,
    /// Whether the search is meant to fail, so that it neither runs nor adds to the saved failures
    #[arg(skip)]
    pub expects_failure: bool,
}

impl CheckArgs {
    /// Returns the fault injection settings, if any. The command line overrides the file.
    fn chaos_settings(&self, scenario: &Scenario) -> Option<ChaosSettings> {
        let file_settings = scenario.chaos();
        let families = match (&self.chaos, file_settings) {
            (Some(FaultFamilies(families)), _) | (None, Some(ChaosSettings { families, .. })) => {
                families.clone()
            }
            (None, None) if self.faulty.is_some() || self.vary_settings || self.implies_chaos => {
                FaultFamily::ALL.map(|(_, family)| family).to_vec()
            }
            (None, None) => return None,
        };
        let max_faulty = self
            .faulty
            .or(file_settings.and_then(|chaos| chaos.max_faulty));
        let is_explicit = match &self.chaos {
            Some(_) => families.len() < FaultFamily::ALL.len(),
            None => file_settings.is_some_and(|chaos| chaos.is_explicit),
        };
        Some(ChaosSettings {
            families,
            max_faulty,
            is_explicit,
        })
    }
}

/// The fault families that `--chaos` selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultFamilies(Vec<FaultFamily>);

fn parse_fault_families(text: &str) -> Result<FaultFamilies, String> {
    if text == "all" {
        return Ok(FaultFamilies(
            FaultFamily::ALL.map(|(_, family)| family).to_vec(),
        ));
    }
    let parse_family = |name: &str| {
        let found = FaultFamily::ALL
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name.trim()));
        let names = FaultFamily::ALL.map(|(name, _)| name).join(", ");
        found.map(|(_, family)| *family).ok_or_else(|| {
            let is_file = name.ends_with(".ron");
            let hint = if is_file {
                "; put the file before `--chaos`"
            } else {
                ""
            };
            format!("unknown fault family `{name}`: expected all, or some of {names}{hint}")
        })
    };
    let all: Result<Vec<FaultFamily>, String> = text.split(',').map(parse_family).collect();
    all.map(FaultFamilies)
}

fn parse_seeds(text: &str) -> Result<SearchSeeds, String> {
    let (first, last) = match parse_range(text) {
        Some(bounds) => bounds,
        None => (1, parse_integer(text)?),
    };
    match first > 0 && first <= last {
        true => Ok(SearchSeeds::unsharded(first, last)),
        false => Err("expected a count such as 1000, or a range such as 1001..5000".to_owned()),
    }
}

/// Runs the search for each scenario.
pub fn check(out: Console, registry: &Registry, args: &CheckArgs) -> Result<Exit, Error> {
    let (sources, planned) =
        plan_runs_in_ci(out, registry, &args.files, &args.overriding, &args.ci)?;
    if planned.is_empty() {
        return Err(files::nothing_to_check(&args.files));
    }
    let shard = resolve_shard(args.shard.as_deref(), args.shards)?;
    if let Some(seed) = args.overriding.seed.filter(|seed| seed.is_random) {
        if args.shard.is_some() {
            return Err(Error::usage(
                "all shards need the same seed; pass a number, such as the ID of the job, instead of `--seed random`",
            ));
        }
        out.eprintln(format_args!("random seed: --seed {}", seed.value));
    }
    if !out.is_captured() {
        interrupt::install_handler(false);
    }
    let is_saved = args.json || args.shard.is_some();
    // Hash the executable now, because it may be replaced during the search.
    let build = if is_saved { build_id(out) } else { "" };
    let mut deadline = args
        .long
        .and_then(|time| Instant::now().checked_add(Duration::from_nanos(time.as_nanos())));
    let mut scenarios = Vec::new();
    for (index, planned_run) in planned.iter().enumerate() {
        let mut result = ScenarioResult {
            name: planned_run.scenario.name.clone(),
            file: planned_run.file.clone(),
            max_inconclusive: args.max_inconclusive,
            ..ScenarioResult::default()
        };
        let remaining = planned.len() - index;
        let budget = deadline.map(|deadline| Budget::share(deadline, remaining));
        (result.verdict, result.report) = out.record(args.json, |out| {
            let scenario_check = ScenarioCheck {
                out,
                loader: ScenarioLoader {
                    sources: &sources,
                    path: &planned_run.file,
                    registry: registry.entries(),
                },
                planned_run,
                has_more_scenarios: remaining > 1,
                chaos: args.chaos_settings(&planned_run.scenario),
                budget,
                args,
                shard,
            };
            if interrupt::is_requested() {
                result.reason = Some("the search was interrupted".to_owned());
                return Exit::Interrupted;
            }
            scenario_check.check(&mut result).unwrap_or_else(|error| {
                result.reason = Some(error.message.clone());
                out.report(error)
            })
        });
        // Later scenarios do not pay for the grace period of this one.
        if let Some(budget) = budget.filter(|_| !result.failures.is_empty()) {
            deadline = deadline.map(|deadline| deadline + budget.overrun());
        }
        scenarios.push(result);
    }
    let is_interrupted = interrupt::is_requested();
    let worst_exit = match is_interrupted {
        true => Exit::Interrupted,
        false => scenarios
            .iter()
            .map(|result| result.verdict)
            .fold(Exit::Success, Exit::worst),
    };
    let results = SearchResults {
        schema: SCHEMA.to_owned(),
        id: search_id(&planned, args, shard),
        build: build.to_owned(),
        seed: args.overriding.seed.map(|seed| seed.value),
        shard: Some(shard.index),
        shards: shard.count,
        completed_shards: (!is_interrupted)
            .then_some(shard.index)
            .into_iter()
            .collect(),
        verdict: worst_exit,
        scenarios,
    };
    if args.json {
        out.print(results.to_json());
    } else if planned.len() > 1 && !is_interrupted {
        out.print(format_args!(
            "\n{}\n",
            format_summary_table(&results.scenarios)
        ));
    }
    if args.shard.is_some() {
        save_shard(out, &results, &args.runs, shard)?;
    }
    args.ci.publish(out, &results.test_cases())?;
    let has_injected_faults = planned
        .iter()
        .any(|planned_run| args.chaos_settings(&planned_run.scenario).is_some());
    let found_nothing = has_injected_faults && worst_exit == Exit::Success && args.only.is_none();
    if found_nothing && files::find_in_library(registry, Path::new(TRIGGER_EXAMPLE)).is_some() {
        out.note(format_args!(
            "note: random faults rarely hit a specific order of events; event-triggered faults can, as in `{TRIGGER_EXAMPLE}`"
        ));
    }
    Ok(worst_exit)
}

/// Returns a checksum of everything that the shards of one search have in common.
fn search_id(planned: &[PlannedRun], args: &CheckArgs, shard: Shard) -> String {
    let mut hasher = crc32fast::Hasher::new();
    for PlannedRun { scenario, .. } in planned {
        hasher.update(
            format!(
                "{}{:?}",
                scenario.resolved_text(),
                args.chaos_settings(scenario)
            )
            .as_bytes(),
        );
    }
    let seed = args.overriding.seed.map(|seed| seed.value);
    let options = (
        seed,
        args.seeds,
        args.long,
        args.vary_settings,
        args.first,
        args.max_inconclusive,
        shard.count,
    );
    hasher.update(format!("{options:?}").as_bytes());
    format!("{:08x}", hasher.finalize())
}

/// Saves the results of a shard for `stormglass merge`.
fn save_shard(
    out: Console,
    results: &SearchResults,
    runs_dir: &Path,
    shard: Shard,
) -> Result<(), Error> {
    let dir = results.directory(runs_dir);
    let path = dir.join(format!("check-{}-of-{}.json", shard.index, shard.count));
    fs::create_dir_all(&dir).map_err(|error| Error::file(&dir, error))?;
    write_atomically(&path, results.to_json().as_bytes()).map_err(Error::io)?;
    out.note(format_args!(
        "note: saved shard {shard} for `merge` as {}",
        path.display()
    ));
    Ok(())
}

/// The search for one scenario.
struct ScenarioCheck<'c> {
    out: Console,
    loader: ScenarioLoader<'c>,
    planned_run: &'c PlannedRun,
    /// Whether more scenarios follow.
    has_more_scenarios: bool,
    chaos: Option<ChaosSettings>,
    budget: Option<Budget>,
    args: &'c CheckArgs,
    shard: Shard,
}

impl ScenarioCheck<'_> {
    /// Runs the search, prints its report and records its results in `result`.
    fn check(&self, result: &mut ScenarioResult) -> Result<Exit, Error> {
        let (out, scenario) = (self.out, &self.planned_run.scenario);
        require_reproducible(scenario)?;
        let chaos = self.chaos.as_ref();
        let mut chaos = chaos.map(|chaos| Chaos::new(scenario, chaos));
        if self.args.vary_settings {
            chaos = chaos.map(Chaos::vary_settings);
            let (name, settings) = (&scenario.name, scenario.varied_settings().join(", "));
            out.note(match settings.as_str() {
                "" => format!("{name}: no settings to vary; a protocol declares them with `vary`, and those that the scenario sets stay fixed"),
                _ => format!("{name}: varying {settings}"),
            });
        }
        for (family, reason) in chaos.iter().flat_map(Chaos::skipped_families) {
            let family = match family {
                FaultFamily::Crashes => "permanent crashes",
                FaultFamily::TargetedDelays => "targeted delays",
                FaultFamily::Byzantine => "Byzantine faults",
                _ => family.name(),
            };
            out.note(format_args!("{}: no {family}: {reason}", scenario.name));
        }
        if chaos.as_ref().is_some_and(Chaos::is_empty) {
            let message = format!(
                "{}: none of the selected faults applies to this scenario",
                scenario.name
            );
            return Err(Error::new(Exit::NothingToRun, message));
        }
        let search = Search {
            loader: self.loader,
            scenario,
            chaos: chaos.as_ref(),
            requested: &self.args.overriding.expect,
        };
        if let Some(number) = self.args.only {
            return self.show_run(&search, number);
        }
        if !self.is_deterministic(&search) {
            result.reason = Some("two runs with the same seed differ".to_owned());
            return Ok(Exit::Nondeterminism);
        }
        self.note_skipped_assertions(&search);
        let mut dir = failures_dir(&self.planned_run.file, &scenario.name);
        result.known_failures = self.rerun_known_failures(&dir);
        if let Some(out) = &self.args.out {
            let output_dir = out.join(dir.file_name().unwrap_or_default());
            if output_dir.canonicalize().ok() != dir.canonicalize().ok() {
                result
                    .known_failures
                    .extend(self.rerun_known_failures(&output_dir));
            }
            dir = output_dir;
        }
        if interrupt::is_requested() {
            return Ok(result.known_failures_exit().worst(Exit::Inconclusive));
        }
        let stats = self.run_search(&search);
        (result.runs, result.inconclusive_runs) = (stats.runs, stats.inconclusive);
        result.has_assertions = scenario
            .expect
            .iter()
            .any(|assertion| search.checks(assertion));
        let goals = search.goals().into_iter().map(str::to_owned);
        result.unreached_goals = goals
            .filter(|goal| !stats.reached_goals.contains(goal))
            .collect();
        let failed_runs: BTreeSet<u64> = stats
            .failures
            .values()
            .flat_map(|found| found.runs.iter().copied())
            .collect();
        (result.first_failing_run, result.failed_runs) =
            (failed_runs.first().copied(), failed_runs.len());
        result.median_runs_to_failure =
            self.median_runs_to_failure(&search, result.first_failing_run);
        out.print(self.summary(&stats));
        if let Some(median) = &result.median_runs_to_failure {
            out.print(format_args!(
                "  runs until the first failure: {median} (median)\n"
            ));
        }
        if stats.failures.is_empty() {
            return Ok(self.report_no_failure(result));
        }
        let exit = self.report_failures(&search, stats, &dir, result);
        Ok(exit.worst(result.known_failures_exit()))
    }

    /// Executes the first run twice and returns whether the executions match. Prints an error if they differ.
    fn is_deterministic(&self, search: &Search<'_>) -> bool {
        let Some(mut scenario) = search.scenario(self.seed_of(self.args.seeds.first)) else {
            return true;
        };
        scenario.trace = TraceLevel::Off;
        let options = RunOptions {
            check_determinism: true,
            skip_explanations: true,
            ..RunOptions::default()
        };
        if run(&scenario, options).verdict != Verdict::Nondeterministic {
            return true;
        }
        self.out.print(format_args!(
            "{}   {}: two runs with the same seed differ, so failures could not be reproduced\n  {NONDETERMINISM_CAUSES}\n{}",
            self.out.style(Style::Failure, "NONDETERMINISM"),
            scenario.name,
            self.reproduce_line(self.args.seeds.first)
        ));
        false
    }

    /// Shrinks, saves and reports each distinct failure, the smallest first.
    fn report_failures(
        &self,
        search: &Search<'_>,
        stats: SearchStats,
        dir: &Path,
        result: &mut ScenarioResult,
    ) -> Exit {
        let (out, mut exit) = (self.out, Exit::Violated);
        let mut groups = group_failures(stats.failures);
        let all = groups.len().min(MAX_FAILURES);
        let omitted = groups.split_off(all);
        let groups = (1..=all).zip(groups);
        let mut groups: Vec<_> = groups
            .map(|(index, group)| (self.shrink(search, &group, index, all), group))
            .collect();
        groups.sort_by_key(|(shrunk, _)| {
            shrunk
                .as_ref()
                .map_or(u64::MAX, |minimized| minimized.deliveries)
        });
        for (index, (shrunk, mut group)) in (1..).zip(groups) {
            let Some(shrunk) = shrunk else {
                let (reported, reproduce) = (
                    group.occurrences.summary(stats.runs),
                    self.reproduce_line(group.occurrences.first_run()),
                );
                out.print(format_args!(
                    "\n{reported}: {}\n{reproduce}",
                    group.failure.property
                ));
                self.report_related_failures(&group, stats.runs);
                result.failures.push(self.found_failure(&group, None));
                continue;
            };
            group.set_main_failure(&shrunk.failure);
            let reported = group.occurrences.summary(stats.runs);
            let label = match shrunk.is_minimal {
                true => "minimized",
                false => "partly minimized",
            };
            out.print(format_args!("\n{reported}, {label}:\n"));
            let args = RunnerArgs {
                has_more_runs: self.has_more_scenarios || index < all,
                ..RunnerArgs::with_runs_dir(self.runs_dir())
            };
            let (run_exit, file) = match self.args.expects_failure {
                true => (print_and_run(out, self.loader, &shrunk), None),
                false => match save_and_run(out, self.loader, dir, &shrunk, &args) {
                    Ok((exit, file)) => (exit, Some(file)),
                    Err(error) => (out.report(error), None),
                },
            };
            exit = exit.worst(run_exit);
            self.report_related_failures(&group, stats.runs);
            let minimized = Minimized {
                file,
                messages: shrunk.deliveries,
                is_minimal: shrunk.is_minimal,
                scenario: shrunk.text(),
            };
            result
                .failures
                .push(self.found_failure(&group, Some(minimized)));
        }
        if !omitted.is_empty() {
            out.print(format_args!("\n{} more distinct failures\n", omitted.len()));
        }
        result
            .failures
            .extend(omitted.iter().map(|group| self.found_failure(group, None)));
        exit
    }

    fn found_failure(&self, group: &FailureGroup, minimized: Option<Minimized>) -> FoundFailure {
        let (name, first_run) = (&group.failure.property, group.occurrences.first_run());
        let mut assertions = self
            .planned_run
            .scenario
            .expect
            .iter()
            .filter(|it| it.is_enabled());
        let assertion = assertions.find(|assertion| match &assertion.kind {
            AssertionKind::Always { property } | AssertionKind::Eventually { property, .. } => {
                property == name
            }
            _ => assertion.text == *name,
        });
        FoundFailure {
            property: name.clone(),
            location: assertion.and_then(|it| Location::of(self.loader.sources, it.span)),
            runs: group.occurrences.runs.len(),
            first_run,
            reproduce: self.reproduce_command(first_run),
            minimized,
        }
    }

    /// Returns the seed of a run. Without `--seed`, it equals the number of the run.
    fn seed_of(&self, run: u64) -> u64 {
        let block = self
            .args
            .overriding
            .seed
            .map_or(0, |seed| seed.value % SEARCH_SEEDS);
        run.saturating_add(block * RUNS_PER_SEARCH_SEED)
    }

    /// Shrinks one group of failures. Returns `None` after Ctrl-C.
    fn shrink(
        &self,
        search: &Search<'_>,
        group: &FailureGroup,
        index: usize,
        all: usize,
    ) -> Option<MinimizedScenario> {
        if interrupt::is_requested() {
            return None;
        }
        let candidates = group.shrink_candidates().into_iter();
        let scenarios = candidates.filter_map(|(run, failure)| {
            Some((
                search.scenario_to_shrink(self.seed_of(run), failure)?,
                failure,
            ))
        });
        let scenarios: Vec<_> = scenarios.collect();
        let property = &group.failure.property;
        let message = match all {
            1 => format!("shrinking {property}"),
            _ => format!("shrinking {property} ({index} of {all})"),
        };
        let deadline = self.budget.map(Budget::shrink_deadline);
        minimize(
            self.loader,
            &scenarios,
            self.jobs(),
            deadline,
            self.out,
            &message,
        )
    }

    /// Repeats one run of the search, with a full report and a run directory.
    fn show_run(&self, search: &Search<'_>, number: u64) -> Result<Exit, Error> {
        let Some(scenario) = search.scenario(self.seed_of(number)) else {
            let message = format!("run {number} does not exist: its faults conflict");
            return Err(Error::usage(message));
        };
        let mut sources = self.loader.sources.clone();
        let (path, registry) = (self.loader.path, self.loader.registry);
        let Some(mut planned) =
            PlannedRun::from_text(&mut sources, path, scenario.resolved_text(), registry)
        else {
            let message = format!("cannot parse the scenario of run {number}");
            return Err(Error::new(Exit::Internal, message));
        };
        planned.reproduce_command = Some(self.reproduce_command(number));
        if self.out.is_captured() {
            return Ok(run_without_saving(self.out, &sources, &planned.scenario));
        }
        let args = RunnerArgs::with_runs_dir(self.runs_dir());
        Ok(run_all(
            self.out,
            &args,
            &OverrideArgs::default(),
            &sources,
            &[planned],
        ))
    }

    /// Returns the directory in which runs are saved.
    fn runs_dir(&self) -> &Path {
        &self.args.runs
    }

    fn jobs(&self) -> usize {
        self.args.jobs.unwrap_or_else(cpu_count)
    }

    fn run_search(&self, search: &Search<'_>) -> SearchStats {
        let (out, name) = (self.out, &self.planned_run.scenario.name);
        let runs = match self.args.long {
            Some(_) => SearchSeeds::unsharded(1, u64::MAX),
            None => self.args.seeds,
        };
        let runs = SearchSeeds {
            first: self.seed_of(runs.first),
            last: self.seed_of(runs.last),
            shard: self.shard,
        };
        let mut progress = match self.args.long {
            Some(_) => Progress::unbounded(out.is_quiet()),
            None => {
                let count = usize::try_from(runs.count()).unwrap_or(usize::MAX);
                Progress::new(count, out.is_quiet())
            }
        };
        progress.set_message(name);
        let mut stats = SearchStats::default();
        let mut reported = BTreeSet::new();
        let is_time_up = |has_failure| {
            self.budget
                .is_some_and(|budget| budget.is_exhausted(has_failure))
        };
        let should_continue = || match is_time_up(false) {
            true => ControlFlow::Break(()),
            false => interrupt::poll(),
        };
        let skipped = search.run(runs, self.jobs(), &should_continue, &mut |trial| {
            let run = trial.seed - self.seed_of(0);
            stats.runs += 1;
            stats.inconclusive += u64::from(trial.inconclusive.is_some());
            let inconclusive = trial.inconclusive.map(|reason| (run, reason));
            stats.first_inconclusive = stats.first_inconclusive.take().or(inconclusive);
            stats.marks.extend(trial.marks);
            stats.reached_goals.extend(trial.reached_goals);
            match &mut stats.unfired_faults {
                Some(unfired) => unfired.retain(|fault| trial.unfired_faults.contains(fault)),
                None => stats.unfired_faults = Some(trial.unfired_faults),
            }
            for (position, failure) in trial.failures.into_iter().enumerate() {
                if reported.insert(failure.property.clone()) {
                    let property = &failure.property;
                    progress.suspend(|| {
                        out.note(format_args!("{name}: run {run} violates {property}"))
                    });
                }
                let found = stats.failures.entry(failure).or_default();
                found.runs.push(run);
                found.preceding_failures += position;
                found.shortest_runs.push((trial.events_to_failure, run));
                found.shortest_runs.sort();
                found.shortest_runs.truncate(stats::MAX_SHRINK_CANDIDATES);
            }
            progress.increment();
            match !stats.failures.is_empty() && (self.args.first || is_time_up(true)) {
                true => ControlFlow::Break(()),
                false => should_continue(),
            }
        });
        stats.skipped = skipped;
        progress.finish();
        stats
    }
}

fn cpu_count() -> usize {
    available_parallelism().map_or(1, usize::from)
}
