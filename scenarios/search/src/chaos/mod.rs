//! Configures random fault injection within the protocol's fault model.

mod baseline;
mod byzantine;
mod fault_budget;
pub(crate) mod generate;
mod network;
pub(crate) mod perturbation;
mod postpone;
mod rounds;
mod storm;
mod timed_faults;
mod upgrades;
pub(crate) mod walk;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::sim::{FaultDuration, Limits};
use format::{
    Assertion, AssertionKind, AssumedGuarantee, ChaosSettings, FaultFamily, FaultKind, LinkSpec,
    Scenario,
};
use kernel::id::NodeId;
use kernel::protocol_spec::FaultModel;
use kernel::time::SimDuration;
use registry::LinkGuarantee;
use run::report::{Note, NoteCounts};
use run::{CheckSelection, Replications, Run, RunOptions, evaluate_into, percentile};

use crate::first_run::FirstRun;
use crate::long_timeouts::has_long_timeouts;
use crate::policy::Policy;
use baseline::{Activity, Baseline};
use fault_budget::FaultBudget;
use perturbation::{Perturbation, WorkloadSize};
use timed_faults::TimedFaults;
use upgrades::Upgrades;
use walk::{allows_walks, walk_links, workload_sizes};
use window::fault_window;

/// The longest outage that is added to a short run.
const OUTAGE_MAX: SimDuration = SimDuration::from_secs(5);

/// A generator of random faults for one scenario.
#[derive(Clone, Debug)]
pub struct Chaos {
    /// The options that the generator was created with.
    pub(super) settings: ChaosSettings,
    /// Whether protocol settings and workload operations are sampled too.
    pub(super) varies_settings: bool,
    /// Whether the durations among those settings are scaled, so that no deadline applies.
    pub(super) has_scaled_durations: bool,
    /// Whether some runs are random walks.
    pub(super) allows_walks: bool,
    /// The guarantee that replaces the link layer in those runs, if any.
    pub(super) walk_links: Option<AssumedGuarantee>,
    /// The other sizes that some runs give to the workload.
    pub(super) workload_sizes: Vec<WorkloadSize>,
    pub(super) families: Vec<FaultFamily>,
    skipped_families: Vec<(FaultFamily, &'static str)>,
    pub(super) nodes: u32,
    pub(super) budget: FaultBudget,
    /// Whether the scenario's own faults already exceed the protocol's fault tolerance. If so, runs
    /// that exceed the tolerance are not discarded.
    baseline_exceeds_tolerance: bool,
    /// Whether links have long timeouts even without random faults.
    pub(super) baseline_has_long_timeouts: bool,
    /// The number of crashes in the run without random faults.
    baseline_crashes: u64,
    /// The notes of the run without random faults.
    baseline_notes: NoteCounts,
    /// Whether the nodes are programs, whose faults must all end by the horizon.
    has_processes: bool,
    /// The time by which all faults except crashes start. It is the duration of the baseline run, but
    /// at least 1 ms. For programs, it is the end of the workload.
    pub(super) horizon: SimDuration,
    /// A longer horizon that some runs use, so that faults can last until long timers fire and
    /// trigger retries.
    pub(super) extended_horizon: SimDuration,
    /// The maximum length of an outage that outlasts both horizons. It lets the links back off,
    /// which the faults of a run of a few milliseconds never do.
    pub(super) longest_outage: Option<SimDuration>,
    /// A later stop time, if the scenario's stop time leaves too little time to recover after the
    /// last fault.
    extended_stop: Option<SimDuration>,
    /// The event limit that stops runaway executions. It is a large multiple of the number of
    /// events in the baseline run.
    event_limit: u64,
    /// The longest latency that is common in the scenario's network.
    pub(super) latency_bound: SimDuration,
    /// The largest number of writes in any profiled run.
    pub(super) writes: u64,
    /// Whether the network may lose and duplicate messages. This is false for assumed links.
    pub(super) is_fair_loss: bool,
    /// The activity of each node in the baseline run.
    pub(super) activity: Arc<BTreeMap<NodeId, Activity>>,
    /// The largest numbers of sends and of effects of one node in the baseline run. The first is
    /// at least 1.
    pub(super) sends_max: u64,
    pub(super) effects_max: u64,
    /// The message kinds and the marks of the profiled runs, each with its largest count in one
    /// run.
    pub(super) kinds: Vec<(&'static str, u64)>,
    pub(super) marks: Vec<(&'static str, u64)>,
    /// The protocol's message kinds, without those of its links.
    pub(super) own_kinds: Vec<&'static str>,
    /// The protocol's message kinds that no profiled run sent.
    pub(super) unseen_kinds: Vec<&'static str>,
    /// The timer durations of the baseline run.
    pub(super) timers: Vec<SimDuration>,
    /// The string arguments of the workload, which a Byzantine node can replace.
    pub(super) payloads: Vec<String>,
    /// The generator for a black box, which replaces the general one.
    pub(super) timed_faults: Option<TimedFaults>,
    /// The scenario's own upgrades.
    upgrades: Upgrades,
    /// The facts about the baseline run.
    pub(super) first_run: FirstRun,
    /// The reason why the baseline run could not be simulated, if there is one.
    pub hosting_error: Option<String>,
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
        let early = Chaos::new(&scenario.ending_at(horizon), &self.settings);
        // The run continues after its faults, for as long as the deadlines require.
        Chaos { event_limit: self.event_limit, varies_settings: self.varies_settings, ..early }
    }

    /// Like [`Chaos::new`], with the number of runs with faults.
    pub(super) fn profile(
        scenario: &Scenario,
        settings: &ChaosSettings,
        faulty_runs: u64,
    ) -> Chaos {
        let families = &settings.families;
        let faulty = settings.max_faulty;
        let mut profile = Baseline::default();
        let options = RunOptions { record_all: true, record_types: true, ..RunOptions::default() };
        let (first_run, baseline) =
            FirstRun::measure(scenario, || evaluate_into(scenario, options, &mut profile));
        let expects_attackers = scenario.links.is_authenticated()
            || scenario.stated_fault_model.is_some_and(|it| it.model == FaultModel::Byzantine);
        // A protocol guarantees nothing under message loss if its links are weaker than it
        // requires.
        let may_lose = !matches!(scenario.links, LinkSpec::Weaker(_));
        let tolerance = scenario.fault_assumptions().tolerance;
        let nodes = scenario.faultable_nodes();
        let budget = FaultBudget::new(scenario, &baseline, faulty);
        let is_single_node = nodes < 2;
        let model = scenario.fault_model();
        let loses_messages_at_restart = scenario.links.is_tcp()
            && scenario.protocol.entry.required_links != LinkGuarantee::FairLoss;
        let is_black_box = Policy::of(scenario).uses_only_timed_faults;
        let skip_reason = |family: FaultFamily| match family {
            FaultFamily::TargetedDelays | FaultFamily::Byzantine if is_black_box => {
                Some("the protocol's messages are opaque")
            }
            FaultFamily::TargetedDelays if settings.after > SimDuration::ZERO => {
                Some("they select messages by their numbers, and not by `after`")
            }
            FaultFamily::Crashes | FaultFamily::Byzantine if faulty == Some(0) => {
                Some("`faulty` is 0")
            }
            FaultFamily::Crashes | FaultFamily::Byzantine if budget.max_faulty == 0 => Some(
                "the protocol does not tolerate faulty nodes (`--faulty 1` injects them anyway)",
            ),
            FaultFamily::Partitions
            | FaultFamily::Losses
            | FaultFamily::Delays
            | FaultFamily::TargetedDelays
                if is_single_node =>
            {
                Some("the scenario has only one node")
            }

            FaultFamily::Workloads if scenario.workload.is_empty() => {
                Some("the scenario has no workload")
            }
            FaultFamily::Workloads
                if workload_sizes(scenario).is_empty() && !allows_walks(scenario, families) =>
            {
                Some("this search can neither resize the workload nor take random walks")
            }
            // An explicit `faulty` enables faults outside the protocol's fault model.
            _ if budget.is_overridden => None,
            _ if !settings.is_explicit
                && scenario.fault_assumptions().exclusion_reason(family).is_some() =>
            {
                scenario.fault_assumptions().exclusion_reason(family)
            }
            FaultFamily::Restarts
                if model != FaultModel::CrashRecovery && !settings.is_explicit =>
            {
                Some(
                    "the fault model is not crash-recovery (a scenario can state `fault_model: \
                     CrashRecovery`)",
                )
            }
            FaultFamily::Restarts
                if loses_messages_at_restart
                    && !settings.is_explicit
                    && scenario.stated_fault_model.is_none() =>
            {
                Some(
                    "TCP loses messages when a node restarts (`--chaos restarts` injects them \
                     anyway)",
                )
            }
            FaultFamily::Losses | FaultFamily::Partitions if !may_lose => Some(
                "the links are weaker than the protocol requires (`--faulty 1` injects them \
                 anyway)",
            ),
            FaultFamily::Byzantine if !expects_attackers => Some(
                "the links are not authenticated (a scenario can state `fault_model: Byzantine`)",
            ),
            FaultFamily::Byzantine
                if tolerance.is_none()
                    || model != FaultModel::Byzantine && !settings.is_explicit =>
            {
                Some(
                    "the fault model has no Byzantine nodes (a scenario can state `fault_model: \
                     Byzantine`)",
                )
            }
            _ => None,
        };
        let mut enabled = Vec::new();
        let mut skipped_families = Vec::new();
        for family in families {
            match skip_reason(*family) {
                None => enabled.push(*family),
                Some(reason) => skipped_families.push((*family, reason)),
            }
        }
        let mut timers = profile.timers();
        // The timers of a program include those of its runtime and its clients, so they reveal no
        // time scale.
        let has_processes = Policy::of(scenario).has_processes;
        if has_processes {
            timers.clear();
        }
        let horizon = if has_processes {
            fault_window(scenario).end
        } else {
            SimDuration::from_nanos(baseline.metrics.virtual_time_ns)
        };
        let horizon = horizon.max(SimDuration::from_millis(1));
        let timeout_margin = timers.iter().max().copied().unwrap_or_default();
        let timeout_margin = timeout_margin.min(scenario.stop.at).saturating_mul(2);
        let extended_horizon =
            if timeout_margin > horizon { horizon.saturating_add(timeout_margin) } else { horizon };
        let longest_outage = (scenario.stop.at / 2).min(OUTAGE_MAX);
        let has_retransmission =
            !scenario.links.is_assumed() && scenario.links.guarantee() != LinkGuarantee::FairLoss;
        let max_latency = scenario.network.latency.sampler();
        // The maximum of a distribution with a long tail is not a latency with which a protocol can
        // make progress.
        let max_latency = max_latency.map_or(SimDuration::ZERO, |it| {
            it.upper_bound().min(percentile(&it, 98).saturating_mul(2))
        });
        let own_kinds = scenario.protocol.entry.own_message_kinds().unwrap_or_default();
        let mut chaos = Chaos {
            settings: settings.clone(),
            baseline_crashes: crash_count(&baseline),
            baseline_notes: NoteCounts::of_run(&baseline.notes(scenario)),
            varies_settings: false,
            has_scaled_durations: false,
            allows_walks: allows_walks(scenario, &enabled),
            walk_links: walk_links(scenario, &enabled),
            workload_sizes: if enabled.contains(&FaultFamily::Workloads) {
                workload_sizes(scenario)
            } else {
                Vec::new()
            },
            families: enabled,
            skipped_families,
            nodes,
            budget,
            baseline_exceeds_tolerance: baseline.too_many_faulty.is_some(),
            baseline_has_long_timeouts: has_long_timeouts(&baseline),
            has_processes,
            horizon,
            extended_horizon,
            longest_outage: (has_retransmission && extended_horizon < longest_outage)
                .then_some(longest_outage),
            extended_stop: (!has_processes
                && !has_time_after_default_end(scenario)
                && scenario.stop.at < extended_horizon.saturating_mul(2))
            .then(|| recovery_time(scenario).saturating_add(extended_horizon)),
            event_limit: (baseline.metrics.events.saturating_mul(30) + 10_000)
                .min(scenario.stop.events),
            latency_bound: max_latency.clamp(SimDuration::from_micros(1), horizon),
            writes: 0,
            sends_max: profile.nodes.values().map(|it| it.sends).fold(1, u64::max),
            effects_max: profile.nodes.values().map(|it| it.effects).max().unwrap_or_default(),
            activity: Arc::new(profile.nodes),
            is_fair_loss: !scenario.links.is_assumed(),
            kinds: Vec::new(),
            marks: Vec::new(),
            unseen_kinds: own_kinds.clone(),
            own_kinds,
            timers,
            payloads: workload_payloads(scenario),
            timed_faults: is_black_box
                .then(|| TimedFaults::new(scenario, &baseline, settings.after)),
            upgrades: Upgrades::new(scenario, horizon),
            first_run,
            hosting_error: baseline.hosting_error().map(str::to_owned),
        };
        chaos.learn(scenario, &baseline);
        let is_complete = baseline.panicked.is_none() && !baseline.stop_reason.is_cut_short();
        for number in (0..faulty_runs).take_while(|_| is_complete) {
            let mut faulty = scenario.clone();
            chaos.apply(chaos.generate_profiled_run(number), scenario, &mut faulty);
            let run = Replications::checking(faulty, CheckSelection::NONE).shorten_waits().run();
            chaos.learn(scenario, &run);
        }
        if chaos.writes == 0
            && !scenario.declares_disk()
            && chaos.families.contains(&FaultFamily::Disks)
        {
            chaos.families.retain(|it| *it != FaultFamily::Disks);
            chaos
                .skipped_families
                .push((FaultFamily::Disks, "the protocol does not write to disk"));
        }
        chaos
    }

    pub(super) fn with_extended_horizon(&self) -> Chaos {
        Chaos { horizon: self.extended_horizon, ..self.clone() }
    }

    /// Returns whether the random faults explain a note, because they routinely cause it and the
    /// scenario's own run lacks it.
    pub(super) fn makes_routine(&self, note: &Note) -> bool {
        note.is_routine_under_faults()
            && (self.baseline_notes.is_empty() || !self.baseline_notes.contains(&note.count()))
    }

    /// Returns whether a run has more crashes than the scenario's own faults cause.
    pub(super) fn has_added_crash(&self, run: &Run) -> bool {
        crash_count(run) > self.baseline_crashes
    }

    /// Adds the message kinds, the marks and the writes of a run.
    fn learn(&mut self, scenario: &Scenario, run: &Run) {
        let add = |all: &mut Vec<(&'static str, u64)>, name, count: u64| match all
            .binary_search_by_key(&name, |it| it.0)
        {
            Ok(index) => all[index].1 = all[index].1.max(count),
            Err(index) => all.insert(index, (name, count)),
        };
        let counters = &run.metrics.counters;
        for (kind, count) in counters.kinds.iter().filter(|(_, count)| count.to_others > 0) {
            add(&mut self.kinds, kind, count.to_others);
            self.unseen_kinds.retain(|it| *it != kind);
        }
        // The parser rejects a trigger on an undeclared mark.
        let declared = scenario.protocol.entry.mark_names();
        for (name, mark) in run.marks.iter().filter(|(name, _)| declared.contains(name)) {
            add(&mut self.marks, name, mark.count);
        }
        self.writes = self.writes.max(counters.writes);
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
        &self.skipped_families
    }

    /// Returns the fault families that are injected.
    #[must_use]
    pub fn families(&self) -> &[FaultFamily] {
        &self.families
    }

    /// Returns whether any profiled run wrote to disk.
    #[must_use]
    pub const fn writes_to_disk(&self) -> bool {
        self.writes > 0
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
        let excess = self.budget.excess_faults(scenario, first, run);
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
        self.families.is_empty()
    }

    /// Returns whether the run counts as a test of the protocol.
    ///
    /// A run does not count if the restarts of its walk exceed the protocol's fault tolerance. Unlike
    /// faults, they cannot be removed.
    pub(super) fn is_within_fault_model(&self, run: &Run) -> bool {
        self.budget.is_overridden
            || self.baseline_exceeds_tolerance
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
        scenario.environment.stop.events = self.event_limit;
        for (name, _) in base.protocol.entry.info.unsupported_faults {
            perturbation.faults.retain(|it| it.kind.name() != *name);
        }
        // A fault can start just before the horizon, and deadlines only run after it has ended.
        let durations = perturbation.faults.iter().filter_map(|it| match it.end {
            FaultDuration::For(duration) => Some(duration),
            _ => longest_delay(&it.kind),
        });
        let overhang =
            if base.expect.iter().any(|it| matches!(it.kind, AssertionKind::Eventually { .. })) {
                durations.max()
            } else {
                None
            };
        let extended = self.extended_stop.map(|it| it.saturating_add(overhang.unwrap_or_default()));
        scenario.environment.stop.at = base.stop.at.max(extended.unwrap_or_default());
        let is_valid = perturbation.is_always_valid(base);
        perturbation.apply(base, scenario);
        // The run then waits for the added faults, and continues as that of the file does.
        if base.has_default_end() && !scenario.has_walk() {
            let default = scenario.default_stop().at;
            scenario.environment.stop.at = default.max(extended.unwrap_or_default());
        }
        is_valid
    }
}

/// Returns the longest delay that a fault adds to a message.
fn longest_delay(fault: &FaultKind) -> Option<SimDuration> {
    match fault {
        FaultKind::Degrade { delay: Some(delay), .. } => Some(delay.sampler().ok()?.upper_bound()),
        _ => None,
    }
}

fn crash_count(run: &Run) -> u64 {
    run.crashed.len() as u64 + run.metrics.counters.recoveries
}

/// Returns whether the scenario has the default end, which leaves enough time for each deadline to
/// expire after any fault.
fn has_time_after_default_end(scenario: &Scenario) -> bool {
    let enabled = scenario.expect.iter().filter(|assertion| assertion.is_enabled());
    let mut deadlines = enabled.filter_map(Assertion::deadline);
    scenario.has_default_end()
        && deadlines.all(|deadline| deadline.saturating_mul(2) <= Limits::DEFAULT_TIME)
}

/// Returns how long a run continues after the last fault: long enough for every liveness deadline
/// to expire.
fn recovery_time(scenario: &Scenario) -> SimDuration {
    let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
    let deadlines = enabled.filter_map(Assertion::deadline);
    deadlines.fold(scenario.stop.at, SimDuration::max)
}

/// Returns the distinct string arguments of the workload's operations.
fn workload_payloads(scenario: &Scenario) -> Vec<String> {
    let strings = scenario.workload.iter().flat_map(|it| it.operation.strings());
    BTreeSet::from_iter(strings).into_iter().map(str::to_owned).collect()
}
