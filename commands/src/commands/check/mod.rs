//! `stormglass check`: searches for failures and shrinks them.

mod args;
mod budget;
mod failures;
mod known_failures;
mod next_step;
mod profiler;
mod report;
mod runs_to_failure;
mod shard;
mod shrink;
mod table;

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use format::{ChaosSettings, TraceLevel, Trust};
use registry::Registry;
use run::storage::OutputPath;
use run::{RunOptions, Shard, Verdict, evaluate};
use search::{Chaos, FaultFamily, ScenarioLoader, Search, SearchReport, SearchSeeds};

use crate::args::{OverrideArgs, SEARCH_SEEDS, resolve_shard};
use crate::build_id::build_id;
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::{Console, Style};
use crate::output::progress::Progress;
use crate::output::run_report::nondeterminism_causes;
use crate::plan::{PlannedRun, plan_runs_in_ci, require_reproducible};
use crate::runner::minimize::{failures_dir, scenario_dir};
use crate::runner::{RunnerArgs, run_all, run_without_saving};
use crate::saved::search::{SCHEMA, ScenarioResult, SearchResults};
use crate::{files, interrupt};
use budget::Budget;
use failures::Findings;
use profiler::Profiler;
use shard::{save_shard, search_id};
use table::format_summary_table;

pub use args::{CheckArgs, FaultFamilies};

/// The distance between the seeds of the first runs of two consecutive values of `--seed`.
const RUNS_PER_SEARCH_SEED: u64 = 1_000_000_000;

/// Runs the search for each scenario, or shrinks a saved run.
pub fn check(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &CheckArgs,
) -> Result<Exit, Error> {
    if let Some(run) = &args.shrink {
        return shrink::shrink(out, registry, received, run, args);
    }
    Ok(search(out, registry, received, args)?.verdict)
}

/// Runs the search for each scenario, prints the reports and returns the results.
pub fn search(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &CheckArgs,
) -> Result<SearchResults, Error> {
    let found = files::find_scenario_files(registry, received, Some(&args.runs), &args.files)?;
    let (sources, planned) = plan_runs_in_ci(out, registry, &found, &args.overriding, &args.ci)?;
    if planned.is_empty() {
        return Err(files::nothing_to_check(&args.files));
    }
    let shard = resolve_shard(args.shard.as_deref(), args.shards)?;
    if let Some(seed) = args.overriding.seed.filter(|seed| seed.is_random) {
        if args.shard.is_some() {
            return Err(Error::usage(
                "all shards need the same seed; pass a number, such as the ID of the job, instead \
                 of `--seed random`",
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
                loader: planned_run.loader(&sources, registry),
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
        if let Some(budget) = budget
            && !result.failures.is_empty()
        {
            deadline = deadline.map(|deadline| deadline + budget.overrun());
        }
        scenarios.push(result);
    }
    let is_interrupted = interrupt::is_requested();
    let worst_exit = match is_interrupted {
        true => Exit::Interrupted,
        false => scenarios.iter().map(|result| result.verdict).fold(Exit::Success, Exit::worst),
    };
    let results = SearchResults {
        schema: SCHEMA.to_owned(),
        id: search_id(&planned, args, shard),
        build: build.to_owned(),
        seed: args.overriding.seed.map(|seed| seed.value),
        shard: Some(shard.index),
        shards: shard.count,
        completed_shards: (!is_interrupted).then_some(shard.index).into_iter().collect(),
        verdict: worst_exit,
        scenarios,
    };
    if args.json {
        out.print(results.to_json());
    } else if planned.len() > 1 && !is_interrupted {
        out.print(format_args!("\n{}\n", format_summary_table(&results.scenarios)));
    }
    if args.shard.is_some() {
        save_shard(out, &results, &args.runs, shard)?;
    }
    args.ci.publish(out, &results.test_cases())?;
    Ok(results)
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
        let out = self.out;
        let scenario = &self.planned_run.scenario;
        require_reproducible(scenario)?;
        let chaos = self.chaos.as_ref();
        let mut chaos = chaos.map(|chaos| Chaos::new(scenario, chaos));
        if let Some(message) = chaos.as_mut().and_then(|it| it.hosting_error.take()) {
            return Err(Error::usage(format!("{}: {message}", scenario.name)));
        }
        if self.args.vary_settings {
            chaos = chaos.map(Chaos::vary_settings);
            let name = &scenario.name;
            let settings = search::varied_settings(scenario).join(", ");
            out.note(match settings.as_str() {
                "" => format!(
                    "{name}: no settings to vary; a protocol declares them with `vary`, and those \
                     that the scenario sets stay fixed"
                ),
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
            let message =
                format!("{}: none of the selected faults applies to this scenario", scenario.name);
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
        let mut dir = failures_dir(&scenario_dir(&self.planned_run.file), &scenario.name);
        result.known_failures = self.rerun_known_failures(&dir);
        if let Some(out) = &self.args.out {
            let output_dir = failures_dir(&OutputPath::named(out), &scenario.name);
            if output_dir.canonicalize().ok() != dir.canonicalize().ok() {
                result.known_failures.extend(self.rerun_known_failures(&output_dir));
            }
            dir = output_dir;
        }
        if interrupt::is_requested() {
            return Ok(result.known_failures_exit().worst(Exit::Inconclusive));
        }
        let mut findings = Findings::new(&search, &dir);
        result.search = self.run_search(&search, &mut findings);
        result.median_runs_to_failure =
            self.median_runs_to_failure(&search, result.search.first_failing_run);
        out.print(self.summary(&result.search));
        if let Some(median) = &result.median_runs_to_failure {
            out.print(format_args!("  runs until the first failure: {median} (median)\n"));
        }
        if result.search.failed_runs == 0 {
            return Ok(self.report_no_failure(&search, result));
        }
        Ok(self.report_failures(&findings, result).worst(result.known_failures_exit()))
    }

    /// Executes the first run twice and returns whether the executions match. Prints an error if
    /// they differ.
    fn is_deterministic(&self, search: &Search<'_>) -> bool {
        let Some(mut scenario) = search.scenario(self.seed_of(self.args.seeds.first)) else {
            return true;
        };
        scenario.trace = TraceLevel::Off;
        let options = RunOptions { check_determinism: true, ..RunOptions::default() };
        if evaluate(&scenario, options).verdict != Verdict::Nondeterministic {
            return true;
        }
        self.out.print(format_args!(
            "{}   {}: two runs with the same seed differ, so failures could not be reproduced\n  \
             {}\n{}",
            self.out.style(Style::Failure, "NONDETERMINISM"),
            scenario.name,
            nondeterminism_causes(&scenario),
            self.reproduce_line(self.args.seeds.first)
        ));
        false
    }

    /// Returns the seed of a run. Without `--seed`, it equals the number of the run.
    fn seed_of(&self, run: u64) -> u64 {
        let block = self.args.overriding.seed.map_or(0, |seed| seed.value % SEARCH_SEEDS);
        run.saturating_add(block * RUNS_PER_SEARCH_SEED)
    }

    /// Repeats one run of the search, with a full report and a run directory.
    fn show_run(&self, search: &Search<'_>, number: u64) -> Result<Exit, Error> {
        let Some(scenario) = search.scenario(self.seed_of(number)) else {
            let message = format!("run {number} does not exist: its faults conflict");
            return Err(Error::usage(message));
        };
        let mut sources = self.loader.sources.clone();
        let ScenarioLoader { path, trust, registry, .. } = self.loader;
        let Some(mut planned) =
            PlannedRun::from_text(&mut sources, path, scenario.resolved_text(), trust, registry)
        else {
            let message = format!("cannot parse the scenario of run {number}");
            return Err(Error::new(Exit::Internal, message));
        };
        planned.reproduce_command = Some(self.reproduce_command(number));
        if self.out.is_captured() {
            return Ok(run_without_saving(self.out, &sources, &planned.scenario));
        }
        let args = RunnerArgs::with_runs_dir(self.runs_dir());
        Ok(run_all(self.out, &args, &OverrideArgs::default(), &sources, &[planned]))
    }

    /// Returns the directory in which runs are saved.
    fn runs_dir(&self) -> &Path {
        &self.args.runs
    }

    fn jobs(&self) -> usize {
        self.args.jobs.unwrap_or_else(cpu_count)
    }

    /// Executes the runs and minimizes their failures. The first failure is minimized before the
    /// search continues.
    fn run_search(&self, search: &Search<'_>, findings: &mut Findings<'_>) -> SearchReport {
        let seeds = match self.args.long {
            Some(_) => SearchSeeds::unsharded(1, u64::MAX),
            None => self.args.seeds,
        };
        let seeds = SearchSeeds {
            first: self.seed_of(seeds.first),
            last: self.seed_of(seeds.last),
            shard: self.shard,
        };
        let mut stats = SearchReport::new(search);
        let mut profiler = Profiler::default();
        self.run_seeds(search, seeds, &mut stats, &mut profiler);
        let rest = if stats.failed_runs > 0 && !self.args.first {
            seeds.skip(stats.runs + stats.skipped_runs)
        } else {
            None
        };
        if let Some(rest) = rest {
            // Later runs with the same failure are not reclassified yet, because they may have
            // another bug.
            self.minimize_failures(findings, &mut stats.clone());
            self.run_seeds(search, rest, &mut stats, &mut profiler);
        }
        if let Some((property, percent)) = profiler.dominant_checker(search.scenario) {
            let name = &search.scenario.name;
            self.out.note(format_args!(
                "{name}: checking `{property}` took {percent}% of the search's time; a search \
                 without that assertion, or with fewer requests, makes more runs"
            ));
        }
        self.minimize_failures(findings, &mut stats);
        stats
    }

    /// Adds runs to `stats` until the seeds or the time end, or until the first failure of the
    /// search.
    fn run_seeds(
        &self,
        search: &Search<'_>,
        seeds: SearchSeeds,
        stats: &mut SearchReport,
        profiler: &mut Profiler,
    ) {
        let out = self.out;
        let name = &self.planned_run.scenario.name;
        let mut progress = match self.args.long {
            Some(_) => Progress::unbounded(out.is_quiet()),
            None => {
                Progress::new(usize::try_from(seeds.count()).unwrap_or(usize::MAX), out.is_quiet())
            }
        };
        progress.set_message(name);
        let had_failure = stats.failed_runs > 0;
        let has_result = AtomicBool::new(stats.runs > 0);
        let should_continue = || {
            let is_over = |it: Budget| {
                it.cancels_runs(has_result.load(Ordering::Relaxed))
                    || had_failure && it.is_exhausted(true)
            };
            if self.budget.is_some_and(is_over) {
                ControlFlow::Break(())
            } else {
                interrupt::poll()
            }
        };
        stats.skipped_runs += profiler.observe(|profile| {
            let options = RunOptions {
                check_determinism: self.args.check_determinism,
                profile: Some(profile),
                ..RunOptions::default()
            };
            search.run_with(&options, seeds, self.jobs(), &should_continue, &mut |trial| {
                has_result.store(true, Ordering::Relaxed);
                stats.add(trial.seed - self.seed_of(0), trial);
                progress.increment();
                if stats.failed_runs > 0 && !had_failure || stats.first_hosting_error.is_some() {
                    ControlFlow::Break(())
                } else {
                    should_continue()
                }
            })
        });
        progress.finish();
    }
}

pub fn cpu_count() -> usize {
    available_parallelism().map_or(1, usize::from)
}
