//! `stormglass check`: searches for failures and shrinks them.

mod args;
mod handout;
mod next_step;
mod profiler;
mod shard;
mod shrink;
mod subjects;
mod table;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use engine::trace::MODEL_VERSION;
use format::{Sources, Trust};
use frontend::budget::{Budget, Deadline};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::minimize::FailureDirs;
use frontend::observer::SearchObserver;
use frontend::overrides::OverrideArgs;
use frontend::plan::Location;
use frontend::plan::{PlannedRun, selecting_arguments};
use frontend::search_report::{Detail, SearchArguments, format_nondeterminism, wrap_note};
use frontend::{files, interrupt};
use registry::Registry;
use run::Shard;
use run::storage::OutputPath;
use search::{
    CheckedAssertion, Gap, InconclusiveReason, MinimizedScenario, Search, SearchPlan, SearchResult,
    SearchSeeds, SearchVerdict, search,
};

use crate::args::resolve_shard;
use crate::program_version::{Programs, have_same_named_files};
use crate::runner::save_and_run;
use crate::runner::{RunnerArgs, run_all};
use crate::saved::search::{SCHEMA, ScenarioResult, SearchResults};
use crate::signals;
use profiler::Profiler;
use shard::{save_shard, search_id};
use subjects::{Point, Subject, Unloaded};
use table::{format_summary_table, format_verdict_table};

pub use args::CheckArgs;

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
    let found = files::find_scenario_files(registry, received, Some(&args.runs), &args.files)?;
    let subjects = subjects::load(out, registry, &found, args)?;
    if subjects.is_empty() {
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
    let _orderly = signals::finish_work();
    let checks = Vec::from_iter(subjects.iter().enumerate().map(|(index, subject)| {
        let Subject { point, scenario } = subject;
        let (sources, planned_run) = scenario.as_ref().map_err(|it| (it, point))?;
        let arguments = SearchArguments {
            scenario: selecting_arguments(planned_run, None, &point.overriding),
            faults: args.fault_arguments(),
        };
        let remaining = subjects.len() - index;
        Ok(ScenarioCheck {
            registry,
            sources,
            planned_run,
            point,
            remaining,
            arguments,
            args,
            shard,
        })
    }));
    if let Some(number) = args.only {
        let checks = checks.iter().take_while(|_| !interrupt::is_requested());
        let exits = checks.map(|check| match check {
            Ok(check) => check.show_run(out, number).unwrap_or_else(|it| out.report(it)),
            Err((unloaded, point)) => Unloaded::report(unloaded, out, point).verdict,
        });
        return Ok(exits.fold(Exit::Success, Exit::worst));
    }
    let planned = Vec::from_iter(checks.iter().flatten().map(|it| it.planned_run));
    let is_saved = args.json || args.shard.is_some();
    let programs =
        Programs::from_iter(planned.iter().flat_map(|it| it.scenario.protocol.programs()));
    // Hash the executable now, because it may be replaced during the search.
    let build = if is_saved { programs.version(out) } else { String::new() };
    let mut deadline = Deadline::after(args.long.map(|it| Duration::from_nanos(it.as_nanos())));
    let mut scenarios = Vec::new();
    for check in &checks {
        if !scenarios.is_empty() && !args.json && !interrupt::is_requested() {
            out.print("\n");
        }
        let check = match check {
            Ok(check) => check,
            Err((unloaded, point)) => {
                let (mut result, report) = out.record(args.json, |out| unloaded.report(out, point));
                result.report = report;
                // Another value of the same file shows where its failures are.
                if let Some(other) =
                    checks.iter().flatten().find(|other| other.planned_run.file == result.file)
                {
                    handout::save(
                        out,
                        args.json,
                        &other.failure_dirs(point).output,
                        "",
                        &mut result,
                    );
                }
                scenarios.push(result);
                continue;
            }
        };
        let budget = deadline.share(check.remaining);
        let (mut result, report) = out.record(args.json, |out| check.run(out, budget));
        result.report = report;
        if !args.vary.is_empty() && !interrupt::is_requested() {
            check.save_report(out, &mut result);
        }
        if !result.failures.is_empty() {
            deadline.excuse_overrun(budget);
        }
        scenarios.push(result);
        if !args.vary.is_empty() {
            registry.clean_up();
        }
    }
    let is_interrupted = interrupt::is_requested();
    let verdicts = scenarios.iter().map(|result| result.verdict).chain(interrupt::exit());
    let worst_exit = verdicts.fold(Exit::Success, Exit::worst);
    let results = SearchResults {
        schema: SCHEMA.to_owned(),
        id: search_id(&planned, args, shard),
        model_version: MODEL_VERSION,
        build,
        seed: args.overriding.seed.map(|seed| seed.value),
        shard: Some(shard.index),
        shards: shard.count,
        completed_shards: (!is_interrupted).then_some(shard.index).into_iter().collect(),
        verdict: worst_exit,
        error: None,
        scenarios,
    };
    if args.json {
        out.print(results.to_json());
    } else if !args.vary.is_empty() {
        out.print(format_args!("\n{}\n", format_verdict_table(&results.scenarios)));
    } else if planned.len() > 1 && !is_interrupted {
        out.print(format_args!("\n{}\n", format_summary_table(&results.scenarios)));
    }
    let published = args.ci.publish(out, &results.test_cases());
    if args.shard.is_some() {
        if !have_same_named_files(&programs.version(out), &results.build) {
            let message = "the nodes' program changed during the search, so the shard is not saved";
            return Err(Error::new(results.verdict.worst(Exit::Inconclusive), message));
        }
        save_shard(out, &results, &args.runs, shard)?;
    }
    published.map(|()| results.verdict)
}

/// The search for one scenario.
struct ScenarioCheck<'c> {
    registry: &'c Registry,
    sources: &'c Sources,
    planned_run: &'c PlannedRun,
    point: &'c Point,
    /// The number of scenarios that are left, including this one.
    remaining: usize,
    arguments: SearchArguments,
    args: &'c CheckArgs,
    shard: Shard,
}

impl ScenarioCheck<'_> {
    fn title(&self) -> String {
        self.point.title(&self.planned_run.scenario.name)
    }

    fn save_report(&self, out: Console, result: &mut ScenarioResult) {
        let loader = self.planned_run.loader(self.sources, self.registry);
        let search = Search { loader, scenario: &self.planned_run.scenario, chaos: None };
        let explained = handout::explain_failures(search, result);
        handout::save(
            out,
            self.args.json,
            &self.failure_dirs(self.point).output,
            &explained,
            result,
        );
    }

    fn failure_dirs(&self, point: &Point) -> FailureDirs {
        let name = point.file_name(&self.planned_run.scenario.name);
        FailureDirs::named(&name, self.planned_run, self.args.out.as_deref())
    }

    fn plan(&self) -> Result<SearchPlan<'_>, Error> {
        let args = self.args;
        let seed = args.overriding.seed;
        let mut plan =
            self.planned_run.search_plan(self.sources, self.registry, &args.faults(), seed)?;
        plan.keeps_going = args.keeps_going();
        plan.options.check_determinism = args.check_determinism;
        plan.seeds = match &args.seeds {
            Some(seeds) => seeds.clone(),
            None if args.long.is_some() || args.only.is_some() => {
                SearchSeeds::unsharded(1, u64::MAX)
            }
            None => plan.default_seeds(),
        };
        plan.seeds.shard = self.shard;
        plan.max_inconclusive = args.max_inconclusive;
        plan.jobs = args.jobs.unwrap_or(plan.jobs);
        plan.options.is_interrupted = Some(interrupt::is_requested);
        Ok(plan)
    }

    /// Repeats one run of the search, with a full report and a run directory.
    fn show_run(&self, out: Console, number: u64) -> Result<Exit, Error> {
        let plan = self.plan()?;
        let (sources, mut planned) = PlannedRun::from_search(&plan, number)?;
        let seed = plan.seed_of(number);
        for change in plan.source(seed).changes(seed) {
            out.print(format_args!("{}\n", wrap_note(&format!("note: {change}"))));
            change.note_in(&mut planned.scenario);
        }
        planned.reproduce_command =
            Some(self.arguments.check(plan.seed, &["--run", &number.to_string()]));
        let args = RunnerArgs {
            twice: self.args.check_determinism,
            is_typed_run: true,
            ..RunnerArgs::with_runs_dir(&self.args.runs)
        };
        Ok(run_all(out, &args, &OverrideArgs::default(), &sources, &[planned]))
    }

    /// Runs the search, and prints its report.
    fn run(&self, out: Console, budget: Option<Budget>) -> ScenarioResult {
        let mut result = ScenarioResult {
            file: self.planned_run.file.clone(),
            values: self.point.values.clone(),
            arguments: self.arguments.clone(),
            locations: self.locations(),
            ..ScenarioResult::default()
        };
        result.search.name = self.title();
        let plan = || run::interruptible(interrupt::is_requested, || self.plan());
        let has_started = !interrupt::is_requested();
        if has_started && !self.point.values.is_empty() {
            subjects::print_heading(out, &result.search.name);
        }
        let plan = has_started.then(plan);
        match plan.filter(|_| !interrupt::is_requested()) {
            None => {
                result.search.gap = Some(Gap::Interrupted);
                if has_started {
                    out.print(
                        result.render(out, Detail { has_named_files: true, is_verbose: false }),
                    );
                }
            }
            Some(Ok(plan)) => self.search(out, plan, budget, &mut result),
            Some(Err(error)) => {
                result.error = Some(error.message.clone());
                result.error_exit = out.report(error);
            }
        }
        result.summarize();
        result
    }

    fn search(
        &self,
        out: Console,
        mut plan: SearchPlan<'_>,
        budget: Option<Budget>,
        result: &mut ScenarioResult,
    ) {
        let scenario = &self.planned_run.scenario;
        self.note_varied_settings(out);
        let dirs = self.failure_dirs(self.point);
        let (saved_failures, errors) = dirs.read();
        plan.saved_failures = saved_failures;
        let exits = Mutex::new(Vec::from_iter(errors.into_iter().map(|it| out.report(it))));
        let on_found = |minimized: &MinimizedScenario| {
            let (exit, file) = self.show_failure(out, &dirs.output, minimized);
            exits.lock().unwrap_or_else(PoisonError::into_inner).push(exit);
            file
        };
        let mut profiler = Profiler::default();
        result.search = profiler.observe(|profile| {
            plan.options.profile = Some(profile);
            search(
                &plan,
                &SearchObserver::new(out, &plan, budget, self.args.seeds.is_none())
                    .on_found(&on_found)
                    .showing_runs(&dirs.output),
            )
        });
        result.search.name = self.title();
        let exits = exits.into_inner().unwrap_or_else(PoisonError::into_inner);
        result.error_exit = exits.into_iter().fold(Exit::Success, Exit::worst);
        // The samples of a search with a failure include its minimization.
        if let Some((property, percent)) = profiler.dominant_checker(scenario)
            && result.search.report.failed_runs == 0
        {
            out.note(wrap_note(&format!(
                "{}: checking `{property}` took {percent}% of the search's time; a search without \
                 that assertion, or with fewer requests, makes more runs",
                scenario.name
            )));
        }
        if let Some(run) = result.search.report.first_failing_run
            && !scenario.protocol.nodes.is_reproducible()
        {
            result.error_exit = result.error_exit.worst(self.show_repetition(out, &plan, run));
        }
        if result.search.verdict() == SearchVerdict::Pass {
            result.next = Some(self.next_step(&plan, &result.search));
        }
        out.print(
            result.render(out, Detail { has_named_files: true, is_verbose: self.args.verbose }),
        );
        out.print(format_nondeterminism(&result.search, scenario));
        note_options(out, &result.search);
    }

    /// Reports and saves another run with the seed of one that failed in real time, which cannot be
    /// minimized. Returns the status of saving it.
    fn show_repetition(&self, out: Console, plan: &SearchPlan<'_>, run: u64) -> Exit {
        let Ok((sources, planned)) = PlannedRun::from_search(plan, run) else {
            return Exit::Success;
        };
        let name = &planned.scenario.name;
        out.print(format_args!(
            "{name}   run {run} fails; in real time, this repetition may differ\n\n"
        ));
        let args = RunnerArgs {
            counterexample_files: Some(Vec::new()),
            has_more_runs: self.remaining > 1,
            ..RunnerArgs::with_runs_dir(&self.args.runs)
        };
        let exit = run_all(out, &args, &OverrideArgs::default(), &sources, &[planned]);
        out.print("\n");
        if exit == Exit::Io { exit } else { Exit::Success }
    }

    fn note_varied_settings(&self, out: Console) {
        if !self.args.vary_settings {
            return;
        }
        let scenario = &self.planned_run.scenario;
        let name = &scenario.name;
        out.note(wrap_note(&match &search::varied_settings(scenario)[..] {
            [] => format!(
                "{name}: no settings to vary; a protocol declares them with `vary`, and those that \
                 the scenario sets stay fixed"
            ),
            settings => format!("{name}: varying {}", settings.join(", ")),
        }));
    }

    /// Prints, saves and runs a minimized scenario. Returns the status of that and the saved file.
    fn show_failure(
        &self,
        out: Console,
        dir: &OutputPath,
        minimized: &MinimizedScenario,
    ) -> (Exit, Option<String>) {
        let args = RunnerArgs {
            has_more_runs: self.remaining > 1 || self.args.keeps_going(),
            ..RunnerArgs::with_runs_dir(&self.args.runs)
        };
        let loader = self.planned_run.loader(self.sources, self.registry);
        let outcome = match save_and_run(out, loader, dir, minimized, &args) {
            Ok((exit, file)) => (exit, Some(file)),
            Err(error) => (out.report(error), None),
        };
        out.print("\n");
        outcome
    }

    /// Returns the line of the first assertion in a file for each `Failure::property`.
    fn locations(&self) -> BTreeMap<String, Location> {
        let mut locations = BTreeMap::new();
        for assertion in self.planned_run.scenario.expect.iter().filter(|it| it.is_enabled()) {
            let property = CheckedAssertion::new(assertion).name;
            if let Some(location) = Location::of(self.sources, assertion.span) {
                locations.entry(property).or_insert(location);
            }
        }
        locations
    }
}

/// Names the option that resolves the reason why a search is inconclusive, if there is one.
fn note_options(out: Console, result: &SearchResult) {
    match result.verdict() {
        SearchVerdict::Inconclusive(InconclusiveReason::NoAssertions) => {
            out.note("note: `--expect` adds an assertion");
        }
        SearchVerdict::Inconclusive(InconclusiveReason::TooManyInconclusive(_)) => {
            out.note("note: `--max-inconclusive` sets the limit");
        }
        _ => (),
    }
}
