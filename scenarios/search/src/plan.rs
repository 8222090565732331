//! The description of a search, which each front end builds from its own options.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Mutex, OnceLock, PoisonError};

use format::{Assertion, AssertionClass, ChaosSettings, FaultFamily, Scenario};
use kernel::time::SimDuration;
use run::{RunOptions, evaluate};
use serde::{Deserialize, Serialize};

use super::early_end::EarlyEnd;
use super::estimate::Estimate;
use super::execute::{Task, run_each};
use super::first_run::FirstRun;
use super::late_end::end_before_costly_repair;
use super::policy::Policy;
use super::runner::{RUNS_PER_COMBINATION, RunKind, is_checked_under_faults};
use super::seeds::RUNS_PER_SEARCH_SEED;
use super::{Chaos, ScenarioLoader, Search, SearchSeeds, ShrinkOptions, StatedFault, Trial};

/// The runs of a search of one scenario, and the rules for its verdict.
pub struct SearchPlan<'p> {
    loader: ScenarioLoader<'p>,
    scenario: &'p Scenario,
    chaos: Option<Chaos>,
    /// The scenario of most runs, if they end before the late end of a fault.
    pub(super) shortened: Option<Scenario>,
    /// The rule by which most runs end once they have settled, if they may.
    early_end: Option<EarlyEnd>,
    /// The fault that some run must have.
    pub(super) stated_fault: Option<StatedFault>,
    /// The generator for the runs that end early, whose faults start before the work is done.
    early_chaos: Option<Chaos>,
    /// The first execution of run 1, if the nodes are programs and there has been one.
    first_run: OnceLock<FirstRun>,
    /// The results of the runs that have been executed in advance, by their numbers.
    samples: Mutex<BTreeMap<u64, Option<Trial>>>,
    /// The assertions that only a run without random faults can check.
    pub(super) fault_free_assertions: Vec<&'p Assertion>,
    /// The numbers of the runs. Default: 1 to 1,000. [`SearchPlan::default_seeds`] fits them to the
    /// scenario.
    pub seeds: SearchSeeds,
    /// The seed that selects another set of runs. Without it, the seed of a run is its number. Set
    /// it before the faults.
    pub seed: Option<u64>,
    /// Whether the search continues after a failure, whether new or saved. Default: false.
    pub keeps_going: bool,
    /// Maximum percentage of inconclusive runs in a search that passes.
    pub max_inconclusive: u64,
    /// Maximum number of runs that minimize one failure, or `None` to minimize no failure.
    pub shrink_runs_max: Option<u64>,
    /// The failures of earlier searches, which are run first.
    pub saved_failures: Vec<SavedFailure>,
    /// Maximum number of parallel runs. Default: 1.
    pub jobs: usize,
    /// The options of each run.
    pub options: RunOptions,
}

/// A file with the minimized scenario of an earlier search.
#[derive(Clone, Debug)]
pub struct SavedFailure {
    /// The path of the file.
    pub file: String,
    /// Its content, or `None` if it cannot be read.
    pub text: Option<String>,
}

/// The user's selection of random faults, which overrides the scenario's `chaos`.
#[derive(Clone, Debug, Default)]
pub struct RandomFaults {
    /// The fault families. With an empty list, only the seed varies.
    pub families: Option<Vec<FaultFamily>>,
    /// The number of faulty nodes, which may exceed the protocol's fault model.
    pub max_faulty: Option<u32>,
    /// Whether to randomize the protocol's settings and the workload too.
    pub varies_settings: bool,
}

impl RandomFaults {
    /// The selection with which only the seed varies.
    pub const NONE: RandomFaults =
        RandomFaults { families: Some(Vec::new()), max_faulty: None, varies_settings: false };

    /// Returns whether only the seed varies.
    #[must_use]
    pub fn is_none(&self) -> bool {
        self.families.as_ref().is_some_and(Vec::is_empty)
    }

    /// Returns the settings for a scenario.
    #[must_use]
    pub fn settings(&self, scenario: &Scenario) -> ChaosSettings {
        let own = &scenario.chaos;
        ChaosSettings {
            families: self.families.as_ref().unwrap_or(&own.families).clone(),
            max_faulty: self.max_faulty.or(own.max_faulty),
            is_explicit: self.families.is_some() || own.is_explicit,
            after: own.after,
        }
    }
}

/// The reason why a scenario cannot be searched with random faults.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// The run without random faults cannot be simulated. Holds the reason.
    #[error("{0}")]
    Hosting(String),
    /// The scenario's `chaos.after` is not before the time at which random faults end.
    #[error(
        "`chaos.after` is {after}, which leaves no time for faults: they end with the workload, at {end}"
    )]
    NoTime {
        /// The earliest start of a random fault.
        after: SimDuration,
        /// The latest start.
        end: SimDuration,
    },
    /// The selection has no random faults, but options for them.
    #[error("a search without random faults can vary neither the faulty nodes nor the settings")]
    Contradictory,
    /// No listed fault family applies. Holds the name of each, with the reason.
    #[error(
        "none of the selected faults applies to this scenario{}",
        String::from_iter(.0.iter().map(|(family, reason)| format!("\n  {family}: {reason}")))
    )]
    NoFaults(Vec<(&'static str, &'static str)>),
}

/// A selected fault family that does not apply to the scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UntriedFamily {
    /// The command-line name of the family.
    pub family: String,
    /// The reason why it does not apply.
    pub reason: String,
    /// Whether the user listed the family, instead of selecting all.
    pub was_named: bool,
}

impl<'p> SearchPlan<'p> {
    /// The default of [`SearchPlan::max_inconclusive`].
    pub const MAX_INCONCLUSIVE: u64 = 25;

    /// The number of search seeds that select distinct runs. The seeds of those runs stay below
    /// 2^53, which JSON readers represent exactly.
    pub const DISTINCT_SEEDS: u64 = 9_000_000;

    /// Returns a plan that varies only the seed, and whose runs all take the full time.
    #[must_use]
    pub fn new(loader: ScenarioLoader<'p>, scenario: &'p Scenario) -> SearchPlan<'p> {
        SearchPlan {
            loader,
            scenario,
            chaos: None,
            shortened: None,
            early_end: None,
            stated_fault: None,
            early_chaos: None,
            first_run: OnceLock::new(),
            samples: Mutex::default(),
            fault_free_assertions: Vec::new(),
            seeds: SearchSeeds::default(),
            seed: None,
            keeps_going: false,
            max_inconclusive: SearchPlan::MAX_INCONCLUSIVE,
            shrink_runs_max: Some(ShrinkOptions::default().runs_max),
            saved_failures: Vec::new(),
            jobs: 1,
            options: RunOptions::default(),
        }
    }

    /// Adds the random faults that the user or the scenario selects, and lets most runs end once
    /// they have settled. This profiles a few runs.
    ///
    /// # Errors
    /// Fails if the scenario cannot be simulated, or if none of the listed faults applies to it.
    pub fn with_faults(mut self, faults: &RandomFaults) -> Result<SearchPlan<'p>, PlanError> {
        let scenario = self.scenario;
        if faults.is_none() && (faults.max_faulty.is_some() || faults.varies_settings) {
            return Err(PlanError::Contradictory);
        }
        let shortened_end = shortened_end(scenario, faults);
        self.shortened = shortened_end.map(|end| scenario.ending_at(end));
        if shortened_end.is_none() {
            self.early_end = EarlyEnd::new(scenario, self.seed_of(1));
        }
        if faults.is_none() {
            return Ok(self);
        }
        let settings = faults.settings(scenario);
        let first = self.first_scenario();
        let mut chaos = Chaos::new(first.as_ref().unwrap_or(scenario), &settings);
        if first.is_some() {
            self.first_run = chaos.first_run.into();
        }
        if let Some(message) = chaos.hosting_error.take() {
            return Err(PlanError::Hosting(message));
        }
        if settings.after >= chaos.horizon() {
            return Err(PlanError::NoTime { after: settings.after, end: chaos.horizon() });
        }
        if chaos.is_empty() && settings.is_explicit {
            let skipped = chaos.skipped_families().iter();
            return Err(PlanError::NoFaults(skipped.map(|it| (it.0.name(), it.1)).collect()));
        }
        self.stated_fault = StatedFault::new(scenario, &settings, &chaos);
        if chaos.is_empty() {
            return self.with_faults(&RandomFaults::NONE);
        }
        chaos.varies_settings = faults.varies_settings;
        let end_of_work = self.early_end.and_then(|rule| rule.end_of_work);
        if let Some(horizon) = shortened_end.or(end_of_work)
            && settings.after == SimDuration::ZERO
        {
            self.early_chaos = Some(chaos.until(scenario, horizon));
        }
        self.chaos = Some(chaos);
        // The user can repeat an assertion of the scenario to have it checked in all runs.
        let is_checked = |assertion: &Assertion| {
            let mut checked = scenario.expect.iter().filter(|it| self.runs().checks(it));
            checked.any(|it| it.kind == assertion.kind && it.scope == assertion.scope)
        };
        let unchecked = scenario.expect.iter().filter(|it| it.is_enabled() && !is_checked(it));
        self.fault_free_assertions = unchecked.collect();
        Ok(self)
    }

    /// Returns the seeds whose runs take about ten seconds of one core with a Rust protocol, 20
    /// with a Python class, and one or two minutes with programs. It executes the first few, whose
    /// results the search uses, so set the other fields first.
    #[must_use]
    pub fn default_seeds(&self) -> SearchSeeds {
        let scenario = self.runs().scenario;
        let costs = Policy::of(scenario).costs;
        if let Some(first) = self.first_run() {
            return SearchSeeds::unsharded(1, costs.affordable_runs(1, first.cost));
        }
        let mut estimate = Estimate::new(scenario, costs);
        let mut number = 0;
        let task = |index| self.task(index + 1);
        let options = RunOptions::default();
        run_each(&options, costs.samples, &task, 1, &|| ControlFlow::Continue(()), &mut |trial| {
            trial.iter().for_each(|trial| estimate.add(trial));
            number += 1;
            if !self.options.check_determinism && self.options.profile.is_none() {
                self.keep_sample(number, trial);
            }
            // The search will end at a failure, whatever its budget is.
            if estimate.is_complete() || estimate.has_failure() && !self.keeps_going {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        SearchSeeds::unsharded(1, estimate.affordable_runs())
    }

    /// Keeps the result of a run for the search, or the fact that it is skipped.
    pub(super) fn keep_sample(&self, run: u64, trial: Option<Trial>) {
        self.samples.lock().unwrap_or_else(PoisonError::into_inner).insert(run, trial);
    }

    /// Removes the result of a run that has been executed in advance.
    pub(super) fn take_sample(&self, run: u64) -> Option<Option<Trial>> {
        self.samples.lock().unwrap_or_else(PoisonError::into_inner).remove(&run)
    }

    /// Returns the scenario of run 1, if the nodes are programs.
    fn first_scenario(&self) -> Option<Scenario> {
        let scenario = Policy::of(self.scenario).has_processes.then_some(self.scenario)?;
        scenario.edited(|it| it.seed = self.seed_of(1)).ok()
    }

    /// Returns the first execution of run 1, if the nodes are programs.
    pub(super) fn first_run(&self) -> Option<FirstRun> {
        let scenario = self.first_scenario()?;
        let execute = || evaluate(&scenario, RunOptions::default());
        Some(*self.first_run.get_or_init(|| FirstRun::measure(&scenario, execute).0))
    }

    /// Returns the source of the runs that have the random faults and take the full time.
    #[must_use]
    pub const fn runs(&self) -> Search<'_> {
        Search { loader: self.loader, scenario: self.scenario, chaos: self.chaos.as_ref() }
    }

    /// Returns the source of the run with this seed.
    #[must_use]
    pub fn source(&self, seed: u64) -> Search<'_> {
        match self.kind(seed) {
            RunKind::FaultFree => Search { chaos: None, ..self.runs() },
            RunKind::Full => self.runs(),
            RunKind::Brief | RunKind::Shortened => Search {
                loader: self.loader,
                scenario: self.shortened.as_ref().unwrap_or(self.scenario),
                chaos: self.early_chaos.as_ref().or(self.chaos.as_ref()),
            },
        }
    }

    /// Returns the scenario of the run with this number, or `None` if it is invalid.
    #[must_use]
    pub fn scenario_of(&self, run: u64) -> Option<Scenario> {
        let seed = self.seed_of(run);
        self.source(seed).scenario(seed)
    }

    /// Returns the run with this number.
    pub(super) fn task(&self, run: u64) -> Task<'_> {
        let seed = self.seed_of(run);
        let kind = self.kind(seed);
        let early_end = if kind == RunKind::Brief { self.early_end } else { None };
        Task { seed, kind, source: self.source(seed), early_end }
    }

    /// Returns the kind of the run with this seed.
    fn kind(&self, seed: u64) -> RunKind {
        // The position rotates, so that 2, 4 or 8 shards get equal shares of each kind.
        let position = |number: u64| (number % 8 + number / 8) % 8;
        let varies_settings = self.chaos.as_ref().is_some_and(|it| it.varies_settings);
        let group = if varies_settings { seed / RUNS_PER_COMBINATION } else { seed };
        if seed % RUNS_PER_SEARCH_SEED == 1
            || !self.fault_free_assertions.is_empty() && position(seed) == 1
        {
            RunKind::FaultFree
        } else if position(group) == 5 {
            RunKind::Full
        } else if self.shortened.is_some() {
            RunKind::Shortened
        } else {
            RunKind::Brief
        }
    }

    /// Returns the seed of the run with this number.
    #[must_use]
    pub fn seed_of(&self, run: u64) -> u64 {
        seed_of(self.seed, run)
    }

    /// Returns the selected fault families that do not apply.
    pub(super) fn untried_families(&self) -> Vec<UntriedFamily> {
        let Some(chaos) = &self.chaos else { return Vec::new() };
        let untried = |(family, reason): &(FaultFamily, &str)| UntriedFamily {
            family: family.name().to_owned(),
            reason: (*reason).to_owned(),
            was_named: chaos.settings.is_explicit,
        };
        chaos.skipped_families().iter().map(untried).collect()
    }
}

/// Returns the end of the runs that do not follow a fault to its late end, if the assertions allow
/// such runs and that end is costly.
fn shortened_end(scenario: &Scenario, faults: &RandomFaults) -> Option<SimDuration> {
    let mut checked = scenario.expect.iter().filter(|assertion| {
        assertion.is_enabled() && (faults.is_none() || is_checked_under_faults(scenario, assertion))
    });
    // With another seed, an early end could violate a bound such as `count(delivered) >= 3`.
    let has_metric = checked.any(|assertion| assertion.kind.class() == AssertionClass::Metric);
    let has_late_faults = !faults.is_none() && scenario.chaos.after > SimDuration::ZERO;
    if has_metric || has_late_faults || Policy::of(scenario).has_processes {
        return None;
    }
    end_before_costly_repair(scenario)
}

/// Returns the seed of a run in the search with `search_seed`.
pub(super) fn seed_of(search_seed: Option<u64>, run: u64) -> u64 {
    let block = search_seed.unwrap_or_default() % SearchPlan::DISTINCT_SEEDS;
    run.wrapping_add(block * RUNS_PER_SEARCH_SEED)
}
