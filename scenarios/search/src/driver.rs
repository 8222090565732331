//! The driver of a search: runs the saved failures and the seeds, and minimizes each new failure.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use format::TraceLevel;
use run::{RunOptions, Verdict, evaluate};

use super::execute::run_each;
use super::shrink::shrink_run;
use super::stated_model::doubted_model;
use super::{
    FailedRun, Failure, FailureGroup, Gap, KnownFailure, Minimized, MinimizedScenario, SearchPlan,
    SearchResult, SearchVerdict, ShrinkOptions, Trial,
};

/// Maximum number of distinct failures that are minimized per scenario.
const MAX_MINIMIZED: usize = 8;

/// The caller's view of a running search. The caller owns the clock and the interrupt, so the
/// library needs neither.
pub trait Observer: Sync {
    /// Returns whether a further run may start. Parallel jobs call this concurrently.
    fn poll(&self, _: Activity) -> ControlFlow<Stop> {
        ControlFlow::Continue(())
    }

    /// Receives the progress of the search.
    fn progress(&self, _: Progress<'_>) {}

    /// Receives a run with a new failure before its minimization, which can take minutes, and can
    /// show that the failure is a known one.
    fn failed(&self, _run: u64, _: &FailedRun) {}

    /// Receives a distinct failure as soon as it is minimized. Returns the file in which
    /// the observer has saved it, if any.
    fn found(&self, _: &MinimizedScenario) -> Option<String> {
        None
    }
}

/// The observer that never stops a search.
impl Observer for () {}

/// The purpose of the next run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It repeats a saved failure, or no seed has a result yet.
    Starting,
    /// It searches for a failure.
    Searching,
    /// It minimizes a failure.
    Shrinking,
}

/// The reason why an observer stops an activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The time for this activity is over. The runs so far decide the verdict.
    OutOfTime,
    /// The user has canceled the search, which then cannot pass.
    Interrupted,
}

/// A step of a search.
#[derive(Clone, Copy, Debug)]
pub enum Progress<'p> {
    /// Run 1 of a search of programs has been executed again, and took all the time so far.
    Repeated,
    /// This many seeds have been tried.
    Searched(u64),
    /// The minimization of a failure starts.
    Shrinking(&'p Failure),
    /// The current minimization has taken this many runs.
    Shrunk(u64),
}

/// Executes a plan.
#[must_use]
pub fn search(plan: &SearchPlan<'_>, observer: &dyn Observer) -> SearchResult {
    let mut driver = Driver {
        plan,
        control: &Control { observer, is_interrupted: AtomicBool::new(false) },
        result: SearchResult::new(plan),
        position: 0,
        shrunk: BTreeMap::new(),
    };
    driver.drive();
    driver.result.divergence = driver.locate_divergence();
    if driver.control.is_interrupted() {
        driver.result.gap = Some(Gap::Interrupted);
    } else if driver.has_ended_before_faults() {
        driver.result.gap = Some(Gap::OutOfTime);
    }
    driver.result
}

/// An observer, and whether it has interrupted the search.
struct Control<'c> {
    observer: &'c dyn Observer,
    is_interrupted: AtomicBool,
}

impl Control<'_> {
    fn poll(&self, activity: Activity) -> ControlFlow<()> {
        self.observer.poll(activity).map_break(|stop| {
            self.is_interrupted.fetch_or(stop == Stop::Interrupted, Ordering::Relaxed);
        })
    }

    fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Ordering::Relaxed)
    }
}

struct Driver<'d> {
    plan: &'d SearchPlan<'d>,
    control: &'d Control<'d>,
    result: SearchResult,
    /// The number of seeds that have been tried.
    position: u64,
    /// For a run and one of its failures, the minimized scenario, or `None` if the run could not be
    /// repeated.
    shrunk: BTreeMap<(u64, Failure), Option<MinimizedScenario>>,
}

impl Driver<'_> {
    fn drive(&mut self) {
        // Every other result would be unreliable.
        if let Some((run, trial)) = self.find_nondeterminism() {
            self.result.report.add(run, trial);
            return;
        }
        for saved in &self.plan.saved_failures {
            if self.control.observer.poll(Activity::Starting)
                == ControlFlow::Break(Stop::Interrupted)
            {
                break;
            }
            self.result.known_failures.push(KnownFailure::replay(self.plan.runs(), saved));
        }
        if self.result.remaining_failures() > 0 && !self.plan.keeps_going {
            return;
        }
        self.run_seeds();
        if self.result.report.failed_runs > 0 && self.plan.keeps_going {
            // The first failure is shown early. It is not reclassified yet, because later runs with
            // the same failure may have another bug.
            let report = self.result.report.clone();
            self.minimize_failures();
            self.result.report = report;
            self.run_seeds();
        }
        self.minimize_failures();
    }

    /// Executes the first run twice. Returns its number and its failure if the executions differ.
    fn find_nondeterminism(&mut self) -> Option<(u64, Trial)> {
        let runs = self.plan.runs();
        if !runs.scenario.protocol.nodes.is_reproducible() || self.plan.seeds.count() == 0 {
            return None;
        }
        let number = self.plan.seeds.seed(0);
        if number == 1
            && let Some(first) = self.plan.first_run()
            && first.seed == self.plan.seed_of(1)
        {
            return self.repeat_first_run(first.fingerprint?).map(|it| (number, it));
        }
        let mut scenario = self.plan.scenario_of(number)?;
        scenario.trace = TraceLevel::Off;
        let options = RunOptions {
            check_determinism: true,
            is_interrupted: self.plan.options.is_interrupted,
            ..RunOptions::default()
        };
        let run = evaluate(&scenario, options);
        (run.verdict == Verdict::Nondeterministic)
            .then(|| (number, Trial::nondeterministic(&scenario, &run)))
    }

    /// Executes run 1 again. Returns its failure if it has another fingerprint now, and otherwise
    /// keeps its result.
    fn repeat_first_run(&mut self, fingerprint: u64) -> Option<Trial> {
        let plan = self.plan;
        let mut repetition = None;
        run_each(
            &plan.options,
            1,
            &|_| plan.task(1),
            1,
            &|| ControlFlow::Continue(()),
            &mut |it| {
                repetition = it;
                ControlFlow::Continue(())
            },
        );
        let trial = repetition?;
        if trial.fingerprint != fingerprint && self.control.poll(Activity::Starting).is_continue() {
            return Some(Trial { failures: vec![Failure::nondeterminism()], ..trial });
        }
        self.control.observer.progress(Progress::Repeated);
        plan.keep_sample(1, Some(trial));
        None
    }

    /// Returns whether the time was over before any run had random faults.
    fn has_ended_before_faults(&self) -> bool {
        let report = &self.result.report;
        self.plan.runs().chaos.is_some()
            && self.position < self.plan.seeds.count()
            && report.runs > 0
            && report.runs == report.fault_free_runs
            && self.result.verdict() == SearchVerdict::Pass
    }

    /// Returns the first events that differ between two executions of a nondeterministic run.
    fn locate_divergence(&self) -> Option<[Option<String>; 2]> {
        let groups = self.result.failures();
        let group = groups.iter().find(|it| it.failure == Failure::nondeterminism())?;
        let scenario = self.plan.scenario_of(group.occurrences.first_run)?;
        Some(run::locate_divergence(&scenario)?.lines)
    }

    /// Adds runs until the seeds end, the observer stops them, or the search has its first failure.
    fn run_seeds(&mut self) {
        let Driver { plan, control, result, position, .. } = self;
        let report = &mut result.report;
        let runs = plan.runs();
        let had_failure = report.failed_runs > 0;
        let has_result = AtomicBool::new(had_failure);
        let poll = || {
            let has_result = has_result.load(Ordering::Relaxed);
            control.poll(if has_result { Activity::Searching } else { Activity::Starting })
        };
        let mut start = *position;
        let total = plan.seeds.count();
        // Programs that run in real time must not compete for the CPUs.
        let jobs = if runs.scenario.protocol.nodes.is_reproducible() { plan.jobs } else { 1 };
        let mut add = |trial: Option<Trial>| {
            let number = plan.seeds.seed(*position);
            *position += 1;
            match trial {
                Some(trial) => {
                    has_result.store(true, Ordering::Relaxed);
                    report.add(number, trial);
                }
                None => report.skip(number),
            }
            control.observer.progress(Progress::Searched(*position));
            let is_first_failure = report.failed_runs > 0 && !had_failure;
            // With random faults, a run without them has already shown that the programs work.
            let cannot_run = report.first_hosting_error.is_some()
                || runs.chaos.is_none() && report.has_only_errors();
            if is_first_failure || cannot_run || *position == total {
                return ControlFlow::Break(());
            }
            poll()
        };
        while start < total
            && let Some(trial) = plan.take_sample(plan.seeds.seed(start))
        {
            if add(trial).is_break() {
                return;
            }
            start += 1;
        }
        let task = |index| plan.task(plan.seeds.seed(start + index));
        run_each(&plan.options, total - start, &task, jobs, &poll, &mut add);
    }

    /// Minimizes each failure that has no minimized scenario yet. A failure that turns out to need
    /// fewer classes of fault is reclassified.
    fn minimize_failures(&mut self) {
        let mut examined = Vec::new();
        while self.result.minimized.len() < MAX_MINIMIZED && !self.control.is_interrupted() {
            let known = Vec::from_iter(self.result.minimized.iter().map(|it| it.failure.clone()));
            let groups = self.result.report.failure_groups().into_iter();
            let groups = groups.filter(|it| !examined.contains(&it.failure));
            let groups =
                groups.filter(|it| self.result.example(it).is_none() || may_be_known(it, &known));
            let Some(group) = groups.min_by_key(|it| it.failure.needs.len()) else { return };
            examined.push(group.failure.clone());
            self.minimize_group(&group, &known);
        }
    }

    fn minimize_group(&mut self, group: &FailureGroup, known: &[Failure]) {
        let is_known =
            |it: &MinimizedScenario| known.contains(&it.failure) && it.failure != group.failure;
        // In some runs, a fault is only the easiest way to reach a known bug. The other runs then
        // reveal that.
        let candidates = if may_be_known(group, known) { usize::MAX } else { 1 };
        let mut results = Vec::new();
        for run in group.shrink_candidates().take(candidates) {
            if self.control.is_interrupted() || results.iter().any(is_known) {
                break;
            }
            results.extend(self.minimize_run(run, &group.failure, known));
        }
        let Some(smallest) = results.iter().min_by_key(|it| (!is_known(it), it.deliveries)) else {
            return;
        };
        if !known.contains(&smallest.failure) {
            self.result.minimized.push(Minimized {
                failure: smallest.failure.clone(),
                file: self.control.observer.found(smallest),
                messages: smallest.deliveries,
                steps: smallest.steps(),
                is_minimal: smallest.obstacle.is_none(),
                doubted_model: doubted_model(self.plan.runs().scenario, &smallest.failure),
                original: smallest.original_text(),
                scenario: smallest.text(),
            });
        }
        let mut failures = vec![smallest.failure.clone()];
        // A failure that some run really needs stays in the report, as one that is related to the
        // known failure.
        if is_known(smallest) && results.len() > 1 {
            failures.push(group.failure.clone());
        }
        self.result.report.reclassify(&group.failure, &failures);
    }

    /// Minimizes a run, unless that has been done before. Returns `None` if the plan minimizes
    /// nothing, or if the run cannot be repeated.
    fn minimize_run(
        &mut self,
        run: u64,
        failure: &Failure,
        known: &[Failure],
    ) -> Option<MinimizedScenario> {
        let Driver { plan, control, shrunk, .. } = self;
        let runs_max = plan.shrink_runs_max?;
        let seed = plan.seed_of(run);
        let source = plan.source(seed);
        let is_first = shrunk.keys().all(|(_, it)| it != failure);
        let minimize = || {
            let failed = source.failed_run(seed, failure)?;
            if is_first {
                control.observer.failed(run, &failed);
            }
            control.observer.progress(Progress::Shrinking(failure));
            let simpler = Vec::from_iter(known.iter().filter(|it| *it != failure).cloned());
            let options = ShrinkOptions {
                known: &simpler,
                runs_max,
                jobs: plan.jobs,
                duration: Some(source.scenario.stop.at),
                ..plan.runs().shrink_options()
            };
            let count = AtomicU64::new(0);
            Some(shrink_run(&failed, options, &|| {
                control.observer.progress(Progress::Shrunk(count.fetch_add(1, Ordering::Relaxed)));
                control.poll(Activity::Shrinking)
            }))
        };
        shrunk.entry((run, failure.clone())).or_insert_with(minimize).clone()
    }
}

/// Returns whether a group may be one of the `known` failures, with faults that it does not need.
fn may_be_known(group: &FailureGroup, known: &[Failure]) -> bool {
    known.iter().any(|it| it.needs_less_than(&group.failure))
}
