//! The description of a search, which each front end builds from its own options.

use format::{ChaosSettings, FaultFamily, Scenario};
use run::RunOptions;
use serde::{Deserialize, Serialize};

use super::seeds::RUNS_PER_SEARCH_SEED;
use super::{Chaos, ScenarioLoader, Search, SearchSeeds, ShrinkOptions};

/// The runs of a search of one scenario, and the rules for its verdict.
pub struct SearchPlan<'p> {
    loader: ScenarioLoader<'p>,
    scenario: &'p Scenario,
    chaos: Option<Chaos>,
    /// The numbers of the runs. Default: 1 to 1,000. [`Search::default_seeds`] fits them to the
    /// scenario.
    pub seeds: SearchSeeds,
    /// The seed that selects another set of runs. Without it, the seed of a run is its number.
    pub seed: Option<u64>,
    /// Whether the search stops at the first run that fails. Default: true.
    pub fails_fast: bool,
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

/// The user's selection of random faults, which overrides the scenario's `Chaos(..)`.
#[derive(Clone, Debug, Default)]
pub struct RandomFaults {
    /// The fault families.
    pub families: Option<Vec<FaultFamily>>,
    /// The number of faulty nodes, which may exceed the protocol's fault model.
    pub max_faulty: Option<u32>,
    /// Whether to randomize the protocol's settings and the workload too.
    pub varies_settings: bool,
    /// Whether to inject all families if neither this selection nor the scenario has any.
    pub defaults_to_all: bool,
}

impl RandomFaults {
    /// Returns the settings for a scenario, or `None` if it gets no random faults.
    #[must_use]
    pub fn settings(&self, scenario: &Scenario) -> Option<ChaosSettings> {
        let own = scenario.chaos();
        let max_faulty = self.max_faulty.or(own.and_then(|it| it.max_faulty));
        let (families, is_explicit) = match (&self.families, own) {
            // The scenario's exclusions are a part of its model, which only a list overrides.
            (Some(all), Some(own)) if all.len() == FaultFamily::ALL.len() && !own.is_explicit => {
                (own.families.clone(), false)
            }
            (Some(families), _) => (families.clone(), families.len() < FaultFamily::ALL.len()),
            (None, Some(own)) => (own.families.clone(), own.is_explicit),
            (None, None)
                if max_faulty.is_some() || self.varies_settings || self.defaults_to_all =>
            {
                (FaultFamily::ALL.map(|(_, family)| family).to_vec(), false)
            }
            (None, None) => return None,
        };
        Some(ChaosSettings { families, max_faulty, is_explicit })
    }
}

/// The reason why a scenario cannot be searched with random faults.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// The run without random faults cannot be simulated. Holds the reason.
    #[error("{0}")]
    Hosting(String),
    /// No selected fault family applies. Holds the name of each, with the reason.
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

    /// Returns a plan that varies only the seed, and ignores the scenario's `Chaos(..)`.
    #[must_use]
    pub fn new(loader: ScenarioLoader<'p>, scenario: &'p Scenario) -> SearchPlan<'p> {
        SearchPlan {
            loader,
            scenario,
            chaos: None,
            seeds: SearchSeeds::default(),
            seed: None,
            fails_fast: true,
            max_inconclusive: SearchPlan::MAX_INCONCLUSIVE,
            shrink_runs_max: Some(ShrinkOptions::default().runs_max),
            saved_failures: Vec::new(),
            jobs: 1,
            options: RunOptions::default(),
        }
    }

    /// Adds the random faults that the user or the scenario selects. This profiles a few runs.
    ///
    /// # Errors
    /// Fails if the scenario cannot be simulated, or if none of the faults applies to it.
    pub fn with_faults(mut self, faults: &RandomFaults) -> Result<SearchPlan<'p>, PlanError> {
        let Some(settings) = faults.settings(self.scenario) else { return Ok(self) };
        let mut chaos = Chaos::new(self.scenario, &settings);
        if let Some(message) = chaos.hosting_error.take() {
            return Err(PlanError::Hosting(message));
        }
        if chaos.is_empty() {
            let skipped = chaos.skipped_families().iter();
            return Err(PlanError::NoFaults(skipped.map(|it| (it.0.name(), it.1)).collect()));
        }
        self.chaos = Some(if faults.varies_settings { chaos.vary_settings() } else { chaos });
        Ok(self)
    }

    /// Returns the source of the runs.
    #[must_use]
    pub const fn runs(&self) -> Search<'_> {
        Search { loader: self.loader, scenario: self.scenario, chaos: self.chaos.as_ref() }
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

/// Returns the seed of a run in the search with `search_seed`.
pub(super) fn seed_of(search_seed: Option<u64>, run: u64) -> u64 {
    let block = search_seed.unwrap_or_default() % SearchPlan::DISTINCT_SEEDS;
    run.wrapping_add(block * RUNS_PER_SEARCH_SEED)
}
