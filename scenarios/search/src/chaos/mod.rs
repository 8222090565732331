//! Configures random fault injection within the protocol's fault model.

mod baseline;
mod black_box;
pub(crate) mod bridge;
mod byzantine;
mod fault_budget;
mod few_faults;
mod limits;
mod network;
pub(crate) mod perturbation;
mod profile;
pub(crate) mod relaxed;
mod rounds;
pub(crate) mod sampler;
mod scope;
mod storm;
mod timed;
mod upgrades;
pub(crate) mod walk;
mod window;
pub(crate) mod workloads;

use format::{ChaosSettings, FaultFamily, Scenario};
use kernel::time::SimDuration;
use rand::RngExt;
use run::report::Note;
use run::{CheckSelection, Replications, Run, RunOptions, evaluate_into};

use crate::first_run::FirstRun;
use crate::policy::Policy;
use crate::sampling::Stream;
use baseline::{Baseline, OwnFaults};
use black_box::BlackBoxFaults;
use limits::RunLimits;
use perturbation::Perturbation;
use profile::Profile;
use rounds::Rounds;
use sampler::FaultSampler;
use scope::Scope;
use timed::TimedRuns;
use upgrades::Upgrades;
use walk::Walks;
use window::{Window, fault_window};
use workloads::Workloads;

/// The percentage of the runs that are random walks, if the scenario allows them.
const WALKS_PERCENT: u32 = 67;

/// A generator of random faults for one scenario.
#[derive(Clone, Debug)]
pub struct Chaos {
    /// The options that the generator was created with.
    pub(super) settings: ChaosSettings,
    /// Whether protocol settings and workload operations are sampled too.
    pub(super) varies_settings: bool,
    /// Whether the durations among those settings are scaled, so that no deadline applies.
    pub(super) has_scaled_durations: bool,
    pub(super) scope: Scope,
    pub(super) profile: Profile,
    pub(super) own_faults: OwnFaults,
    kinds: RunKinds,
    timed: TimedRuns,
    limits: RunLimits,
    /// The scenario's own upgrades.
    upgrades: Upgrades,
    /// The facts about the baseline run.
    pub(super) first_run: FirstRun,
    /// The reason why the baseline run could not be simulated, if there is one.
    pub hosting_error: Option<String>,
}

/// The kinds of run that the nodes allow.
#[derive(Clone, Debug)]
enum RunKinds {
    /// Timed runs, some of which have another workload, and walks.
    Simulated { walks: Option<Walks>, workloads: Option<Workloads> },
    /// Timed runs whose faults end with the workload.
    Programs,
    /// The same, with faults that do not depend on messages.
    BlackBox(BlackBoxFaults),
}

impl RunKinds {
    fn new(scenario: &Scenario, scope: &Scope, baseline: &Run, after: SimDuration) -> RunKinds {
        let policy = Policy::of(scenario);
        if policy.uses_only_timed_faults {
            return RunKinds::BlackBox(BlackBoxFaults::new(scenario, baseline, after));
        }
        if policy.has_processes {
            return RunKinds::Programs;
        }
        let workloads =
            if scope.has(FaultFamily::Workloads) { Workloads::new(scenario) } else { None };
        RunKinds::Simulated { walks: Walks::new(scenario, scope), workloads }
    }
}

impl Chaos {
    /// Creates a generator for the given fault families. Skips the families that the protocol does
    /// not have to tolerate with this scenario's links.
    ///
    /// `max_faulty` overrides the number of faulty nodes that the protocol tolerates.
    #[must_use]
    pub fn for_families(
        scenario: &Scenario,
        families: &[FaultFamily],
        max_faulty: Option<u32>,
    ) -> Chaos {
        let settings = ChaosSettings {
            families: families.to_vec(),
            max_faulty,
            is_explicit: false,
            after: scenario.chaos.after,
        };
        Chaos::new(scenario, &settings)
    }

    /// Creates a generator from the settings of a scenario's `chaos` or of the command line.
    ///
    /// The fault model decides which faults are injected. A run without faults and a few runs with
    /// faults only show where and when to inject them.
    #[must_use]
    pub fn new(scenario: &Scenario, settings: &ChaosSettings) -> Chaos {
        Chaos::profile(scenario, settings, Policy::of(scenario).profiled_runs)
    }

    /// Returns a generator for the same scenario whose faults start before `horizon`.
    pub(super) fn until(&self, scenario: &Scenario, horizon: SimDuration) -> Chaos {
        let mut early = Chaos::new(&scenario.ending_at(horizon), &self.settings);
        // The run continues after its faults, for as long as the deadlines require.
        early.limits.events = self.limits.events;
        early.varies_settings = self.varies_settings;
        early
    }

    /// Like [`Chaos::new`], with the number of runs with faults.
    pub(super) fn profile(
        scenario: &Scenario,
        settings: &ChaosSettings,
        faulty_runs: u64,
    ) -> Chaos {
        let mut baseline = Baseline::default();
        let options = RunOptions { record_all: true, record_types: true, ..RunOptions::default() };
        let (first_run, run) =
            FirstRun::measure(scenario, || evaluate_into(scenario, options, &mut baseline));
        let horizon = if Policy::of(scenario).has_processes {
            fault_window(scenario).end
        } else {
            SimDuration::from_nanos(run.metrics.virtual_time_ns)
        };
        let horizon = horizon.max(SimDuration::from_millis(1));
        let scope = Scope::new(scenario, settings, &run);
        let profile = Profile::new(scenario, baseline, &run, horizon);
        let timed = TimedRuns::new(scenario, settings.after, horizon, &profile.timers);
        let mut chaos = Chaos {
            settings: settings.clone(),
            varies_settings: false,
            has_scaled_durations: false,
            kinds: RunKinds::new(scenario, &scope, &run, settings.after),
            scope,
            profile,
            own_faults: OwnFaults::new(scenario, &run),
            timed,
            limits: RunLimits::new(scenario, &run, timed.extended_horizon),
            upgrades: Upgrades::new(scenario, horizon),
            first_run,
            hosting_error: run.hosting_error().map(str::to_owned),
        };
        if run.panicked.is_none() && !run.stop_reason.is_cut_short() {
            chaos.learn_from_faults(scenario, faulty_runs);
        }
        if !chaos.writes_to_disk() && !scenario.declares_disk() {
            chaos.scope.skip(FaultFamily::Disks, "the protocol does not write to disk");
        }
        chaos
    }

    /// Adds some runs with faults to the profile.
    fn learn_from_faults(&mut self, scenario: &Scenario, runs: u64) {
        for number in 0..runs {
            let rounds = Rounds(self.sampler(self.timed.extended_horizon));
            let mut faulty = scenario.clone();
            self.apply(rounds.generate_profiled_run(number), scenario, &mut faulty);
            let run = Replications::checking(faulty, CheckSelection::NONE).shorten_waits().run();
            self.profile.learn(scenario, &run);
        }
    }

    const fn sampler(&self, horizon: SimDuration) -> FaultSampler<'_> {
        FaultSampler { scope: &self.scope, profile: &self.profile, horizon }
    }

    /// Generates the faults of a run.
    pub(crate) fn generate(&self, run: u64) -> Perturbation {
        let mut perturbation = self.generate_faults(run);
        if !self.upgrades.is_empty() {
            let rng = &mut Stream::Upgrades.rng(run);
            perturbation.upgrades = self.upgrades.generate(&perturbation.faults, rng);
        }
        perturbation
    }

    fn generate_faults(&self, run: u64) -> Perturbation {
        let rng = &mut Stream::Faults.rng(run);
        let sampler = self.sampler(self.horizon());
        match &self.kinds {
            RunKinds::BlackBox(faults) => {
                Window(sampler).confine(faults.generate(&self.scope.families, rng), rng)
            }
            RunKinds::Programs => {
                Window(sampler).confine(self.timed.generate_postponed(sampler, rng), rng)
            }
            RunKinds::Simulated { walks: Some(walks), .. }
                if rng.random_ratio(WALKS_PERCENT, 100) =>
            {
                walks.generate(sampler, run, rng)
            }
            RunKinds::Simulated { workloads, .. } => {
                let mut perturbation = self.timed.generate(sampler, rng);
                match workloads.as_ref().and_then(|workloads| workloads.generate(rng)) {
                    Some(change) => perturbation.workload = change,
                    None => self.timed.may_add_outage(sampler, rng, &mut perturbation),
                }
                perturbation
            }
        }
    }

    /// Returns the time by which the faults of most runs start.
    pub(super) const fn horizon(&self) -> SimDuration {
        self.timed.horizon
    }

    /// Returns whether some runs are random walks.
    pub(super) const fn allows_walks(&self) -> bool {
        matches!(self.kinds, RunKinds::Simulated { walks: Some(_), .. })
    }

    /// Returns whether the random faults explain a note, because they routinely cause it and the
    /// scenario's own run lacks it.
    pub(super) fn makes_routine(&self, note: &Note) -> bool {
        note.is_routine_under_faults()
            && (self.own_faults.notes.is_empty() || !self.own_faults.notes.contains(&note.count()))
    }

    /// Returns whether a run has more crashes than the scenario's own faults cause.
    pub(super) fn has_added_crash(&self, run: &Run) -> bool {
        baseline::crash_count(run) > self.own_faults.crashes
    }

    /// Makes the search vary protocol settings and workloads in addition to faults. It samples the
    /// settings that the scenario leaves unset, and adds operations to the workload.
    #[must_use]
    pub fn vary_settings(mut self) -> Chaos {
        self.varies_settings = true;
        self
    }

    /// Returns the requested fault families that do not apply to this scenario, each with the
    /// reason.
    #[must_use]
    pub fn skipped_families(&self) -> &[(FaultFamily, &'static str)] {
        &self.scope.skipped
    }

    /// Returns the fault families that are injected.
    #[must_use]
    pub fn families(&self) -> &[FaultFamily] {
        &self.scope.families
    }

    /// Returns whether any profiled run wrote to disk.
    #[must_use]
    pub const fn writes_to_disk(&self) -> bool {
        self.profile.writes > 0
    }

    /// Removes random faults that made more nodes faulty than the protocol tolerates. Returns whether
    /// `scenario` has changed, so that its `run` must be repeated.
    pub(super) fn remove_excess_faults(
        &self,
        base: &Scenario,
        scenario: &mut Scenario,
        run: &Run,
    ) -> bool {
        // The run can have several upgrades in place of one.
        let upgrades = |it: &Scenario| it.faults.iter().filter(|it| it.kind.is_upgrade()).count();
        let first = base.faults.len() + upgrades(scenario) - upgrades(base);
        let excess = self.scope.budget.excess_faults(scenario, first, run);
        excess.iter().rev().for_each(|it| drop(scenario.environment.faults.remove(*it)));
        if !excess.is_empty() {
            for (index, fault) in scenario.environment.faults.iter_mut().enumerate().skip(first) {
                fault.index = index;
            }
        }
        !excess.is_empty()
    }

    /// Returns whether no fault family applies.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scope.families.is_empty()
    }

    /// Returns whether the run counts as a test of the protocol.
    ///
    /// A run does not count if the restarts of its walk exceed the protocol's fault tolerance. Unlike
    /// faults, they cannot be removed.
    pub(super) fn is_within_fault_model(&self, run: &Run) -> bool {
        self.scope.budget.is_overridden
            || self.own_faults.exceed_tolerance
            || run.too_many_faulty.is_none()
            || run.excess_crashes.is_empty()
            || !self.has_added_crash(run)
    }

    /// Turns `scenario`, a copy of `base` or an earlier run of it, into the run with a
    /// perturbation. Returns whether the result is known to be valid, so that the parser need not
    /// check it.
    pub(super) fn apply(
        &self,
        mut perturbation: Perturbation,
        base: &Scenario,
        scenario: &mut Scenario,
    ) -> bool {
        scenario.environment.stop.events = self.limits.events;
        for (name, _) in base.protocol.entry.info.unsupported_faults {
            perturbation.faults.retain(|it| it.kind.name() != *name);
        }
        let earliest_stop = self.limits.earliest_stop(base, &perturbation.faults);
        scenario.environment.stop.at = base.stop.at.max(earliest_stop);
        let is_valid = perturbation.is_always_valid(base);
        perturbation.apply(base, scenario);
        // The run then waits for the added faults, and continues as that of the file does.
        if base.has_default_end() && !scenario.has_walk() {
            let default = scenario.default_stop().at;
            scenario.environment.stop.at = default.max(earliest_stop);
        }
        is_valid
    }
}
