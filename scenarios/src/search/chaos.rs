//! Configures random fault injection within the protocol's fault model.

use std::collections::BTreeSet;

use super::policy::Policy;
use base::link::tcp::Segment;
use engine::sim::FaultDuration;
use kernel::message_kinds::message_kinds;
use kernel::protocol_spec::FaultModel;
use kernel::time::SimDuration;

use super::baseline::Baseline;
use super::timed_faults::TimedFaults;
use crate::format::LinkGuarantee;
use crate::format::{
    AssertionKind, ChaosSettings, FaultFamily, FaultTolerance, LinkSpec, Scenario,
};
use crate::run::{Run, RunOptions, evaluate_into};
use crate::syntax::resolved::RonValue;

/// A generator of random faults for one scenario.
#[derive(Clone, Debug)]
pub struct Chaos {
    /// The options that the generator was created with.
    pub(super) settings: ChaosSettings,
    /// Whether protocol settings and workload operations are sampled too.
    pub(super) varies_settings: bool,
    pub(super) families: Vec<FaultFamily>,
    skipped_families: Vec<(FaultFamily, &'static str)>,
    pub(super) nodes: u32,
    /// Maximum number of faulty nodes.
    pub(super) max_faulty: u32,
    /// The nodes that the scenario's own faults make faulty. They count toward the protocol's fault tolerance, so this
    /// is empty if the tolerance is overridden or already exceeded.
    pub(super) already_faulty: Vec<u32>,
    /// Whether the user overrode the protocol's fault tolerance. If so, faulty nodes may also lose their disks or be
    /// isolated permanently.
    pub(super) overrides_tolerance: bool,
    /// Whether the scenario's own faults already exceed the protocol's fault tolerance. If so, runs that exceed the
    /// tolerance are not discarded.
    baseline_exceeds_tolerance: bool,
    /// The inclusive range of nodes that may be faulty.
    pub(super) faulty_range: (u32, u32),
    /// The time by which all faults except crashes end. It equals the duration of the baseline run, but is at least 1
    /// ms.
    pub(super) horizon: SimDuration,
    /// A longer horizon that some runs use, so that faults can last until long timers fire and trigger retries.
    pub(super) extended_horizon: SimDuration,
    /// A later stop time, if the scenario's stop time leaves too little time to recover after the last fault.
    extended_stop: Option<SimDuration>,
    /// The event limit that stops runaway executions. It is a large multiple of the number of events in the baseline
    /// run.
    event_limit: u64,
    /// The upper bound on message latency after the global stabilization time.
    pub(super) latency_bound: SimDuration,
    /// Whether the scenario sets `network.between`.
    pub(super) has_link_overrides: bool,
    /// Whether the protocol writes to disk.
    pub(super) writes_to_disk: bool,
    /// Whether the network may lose and duplicate messages. This is false for assumed links.
    pub(super) is_fair_loss: bool,
    /// The largest number of messages that one node sent in the baseline run.
    pub(super) sends_max: u64,
    /// The message kinds that can trigger a fault. The entries of `marks` can also trigger faults.
    pub(super) kinds: Vec<&'static str>,
    pub(super) marks: Vec<&'static str>,
    /// The message kinds that were sent in the baseline run.
    pub(super) baseline_kinds: Vec<&'static str>,
    /// The timer durations of the baseline run.
    pub(super) timers: Vec<SimDuration>,
    /// The message kinds of the baseline run, as they appear in `network.late`.
    pub(super) messages: Vec<String>,
    /// The string arguments of the workload, which a Byzantine node can replace.
    pub(super) payloads: Vec<String>,
    /// The generator for a black box, which replaces the general one.
    pub(super) timed_faults: Option<TimedFaults>,
    /// The reason why the baseline run could not be simulated, if there is one.
    pub hosting_error: Option<String>,
}

impl Chaos {
    /// Creates a generator for the given fault families. Skips the families that the protocol does not have to tolerate
    /// with this scenario's links.
    ///
    /// `max_faulty` overrides the number of faulty nodes that the protocol tolerates.
    #[must_use]
    pub fn for_families(
        scenario: &Scenario,
        families: &[FaultFamily],
        max_faulty: Option<u32>,
    ) -> Chaos {
        let settings =
            ChaosSettings { is_explicit: false, families: families.to_vec(), max_faulty };
        Chaos::new(scenario, &settings)
    }

    /// Creates a generator from the settings of a scenario's `Chaos(..)` or of the command line.
    #[must_use]
    pub fn new(scenario: &Scenario, settings: &ChaosSettings) -> Chaos {
        let (families, faulty) = (&settings.families, settings.max_faulty);
        let mut profile = Baseline::default();
        let options = RunOptions { record_all: true, ..RunOptions::default() };
        let baseline = evaluate_into(scenario, options, &mut profile);
        let counters = &baseline.metrics.counters;
        let is_authenticated = scenario.links.is_authenticated();
        // A protocol guarantees nothing under message loss if its links are weaker than it requires.
        let may_lose = !matches!(scenario.links, LinkSpec::Weaker(_));
        let tolerance = scenario.fault_assumptions().tolerance;
        let nodes = scenario.faultable_nodes();
        let declared_max_faulty =
            tolerance.map_or(nodes.saturating_sub(1), |tolerance| tolerance.max_faulty);
        let max_faulty = faulty.map_or(declared_max_faulty, |faulty| faulty.min(nodes));
        let tolerance = tolerance.filter(|_| faulty.is_none());
        let is_single_node = nodes < 2;
        // An explicit `faulty` enables faults outside the protocol's fault model.
        let overrides_tolerance = faulty.is_some();
        // A protocol that persists state is assumed to support restarts, even if it does not declare the
        // crash-recovery model.
        let recovers = scenario.protocol.entry.info.fault_model == FaultModel::CrashRecovery
            || counters.writes > 0;
        let loses_messages_at_restart = scenario.links.is_tcp()
            && scenario.protocol.entry.required_links != LinkGuarantee::FairLoss;
        let is_black_box = Policy::of(scenario).uses_only_timed_faults;
        let skip_reason = |family: FaultFamily| match family {
            FaultFamily::TargetedDelays | FaultFamily::Byzantine if is_black_box => {
                Some("the protocol's messages are opaque")
            }
            FaultFamily::Crashes | FaultFamily::Byzantine if faulty == Some(0) => {
                Some("`faulty` is 0")
            }
            FaultFamily::Crashes | FaultFamily::Byzantine if max_faulty == 0 => Some(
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
            FaultFamily::Disks if counters.writes == 0 => {
                Some("the protocol does not write to disk")
            }
            _ if overrides_tolerance => None,
            _ if !settings.is_explicit
                && scenario.fault_assumptions().exclusion_reason(family).is_some() =>
            {
                scenario.fault_assumptions().exclusion_reason(family)
            }
            FaultFamily::Restarts if !recovers && !settings.is_explicit => Some(
                "the protocol does not declare the crash-recovery model (`--chaos restarts` injects them anyway)",
            ),
            FaultFamily::Restarts if loses_messages_at_restart && !settings.is_explicit => Some(
                "TCP loses messages when a node restarts (`--chaos restarts` injects them anyway)",
            ),
            FaultFamily::Losses | FaultFamily::Partitions if !may_lose => Some(
                "the links are weaker than the protocol requires (`--faulty 1` injects them anyway)",
            ),
            FaultFamily::Byzantine if !is_authenticated => Some("the links are not authenticated"),
            FaultFamily::Byzantine if tolerance.is_none() => {
                Some("the protocol does not declare Byzantine fault tolerance")
            }
            _ => None,
        };
        let (mut enabled, mut skipped_families) = (Vec::new(), Vec::new());
        for family in families {
            match skip_reason(*family) {
                None => enabled.push(*family),
                Some(reason) => skipped_families.push((*family, reason)),
            }
        }
        let sends_max = profile.sends_max();
        let (mut timers, messages) = profile.into_timers_and_messages();
        // The timers of a program include those of its runtime and its clients, so they reveal no time scale.
        if Policy::of(scenario).has_processes {
            timers.clear();
        }
        let horizon = SimDuration::from_nanos(baseline.metrics.virtual_time_ns.max(1_000_000));
        let timeout_margin = timers.iter().max().copied().unwrap_or_default();
        let timeout_margin = timeout_margin.min(scenario.stop.at).saturating_mul(2);
        let extended_horizon = match timeout_margin > horizon {
            true => horizon.saturating_add(timeout_margin),
            false => horizon,
        };
        let max_latency = scenario.network.latency.sampler();
        let max_latency =
            max_latency.map_or(SimDuration::ZERO, |distribution| distribution.upper_bound());
        let mut marks: Vec<&'static str> = baseline.marks.keys().copied().collect();
        // The parser rejects a trigger on an undeclared mark.
        let declared_marks = scenario.protocol.entry.mark_names();
        marks.retain(|mark| declared_marks.contains(mark));
        let baseline_kinds: Vec<&str> = counters.kinds.iter().map(|(kind, _)| kind).collect();
        let mut kinds = scenario.protocol.entry.message_kinds();
        // Triggers on the segments of TCP would be wasted in a scenario that has no connections.
        if let Some(kinds) =
            kinds.as_mut().filter(|_| !baseline_kinds.contains(&Segment::<()>::opening_kind()))
        {
            let segments = message_kinds::<Segment<()>>().unwrap_or_default();
            kinds.retain(|kind| !segments.contains(kind) || baseline_kinds.contains(kind));
        }
        let mut already_faulty: Vec<u32> = baseline.faulty_nodes.iter().map(|it| it.0).collect();
        if overrides_tolerance || already_faulty.len() > max_faulty as usize {
            already_faulty.clear();
        }
        Chaos {
            settings: settings.clone(),
            varies_settings: false,
            families: enabled,
            skipped_families,
            nodes,
            max_faulty,
            already_faulty,
            overrides_tolerance,
            baseline_exceeds_tolerance: baseline.too_many_faulty.is_some(),
            faulty_range: tolerance
                .map_or(FaultTolerance::ANY_NODE, |tolerance| tolerance.faultable_nodes),
            horizon,
            extended_horizon,
            extended_stop: (!is_black_box && scenario.stop.at < extended_horizon.saturating_mul(2))
                .then(|| recovery_time(scenario).saturating_add(extended_horizon)),
            event_limit: (baseline.metrics.events.saturating_mul(30) + 10_000)
                .min(scenario.stop.events),
            latency_bound: max_latency.clamp(SimDuration::from_micros(1), horizon),
            has_link_overrides: !scenario.network.overrides.is_empty(),
            writes_to_disk: counters.writes > 0,
            sends_max,
            is_fair_loss: !scenario.links.is_assumed(),
            kinds: kinds.unwrap_or_else(|| baseline_kinds.clone()),
            baseline_kinds,
            marks,
            timers,
            messages,
            payloads: workload_payloads(scenario),
            timed_faults: is_black_box.then(|| TimedFaults::new(scenario)),
            hosting_error: baseline.hosting_error().map(str::to_owned),
        }
    }

    /// Makes the search vary protocol settings and workloads in addition to faults. It samples the settings that the
    /// scenario leaves unset, and adds operations to the workload.
    #[must_use]
    pub fn vary_settings(mut self) -> Chaos {
        self.varies_settings = true;
        self
    }

    /// Returns the requested fault families that do not apply to this scenario, each with the reason.
    #[must_use]
    pub fn skipped_families(&self) -> &[(FaultFamily, &'static str)] {
        &self.skipped_families
    }

    /// Returns whether no fault family applies.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.families.is_empty()
    }

    /// Returns whether the run counts as a test of the protocol.
    ///
    /// A run does not count if the scenario's faults and the injected faults together exceed the protocol's fault
    /// tolerance. This can happen if a fault of the scenario hits other nodes than in the baseline run.
    pub(super) fn is_within_fault_model(&self, run: &Run) -> bool {
        self.overrides_tolerance || self.baseline_exceeds_tolerance || run.too_many_faulty.is_none()
    }

    /// Turns `scenario`, a copy of `base` or an earlier run of it, into the run for its seed. Random faults replace
    /// `Chaos(..)`. Returns whether the result is known to be valid, so that the parser need not check it.
    pub(super) fn inject(&self, base: &Scenario, scenario: &mut Scenario) -> bool {
        scenario.stop.events = self.event_limit;
        let mut perturbation = self.generate(scenario.seed);
        for (name, _) in base.protocol.entry.info.unsupported_faults {
            perturbation.faults.retain(|it| it.kind.name() != *name);
        }
        // A fault can start just before the horizon, and deadlines only run after it has ended.
        let durations = perturbation.faults.iter().filter_map(|it| match it.end {
            FaultDuration::For(duration) => Some(duration),
            _ => None,
        });
        let overhang = durations.max().filter(|_| {
            base.expect.iter().any(|it| matches!(it.kind, AssertionKind::Eventually { .. }))
        });
        scenario.stop.at = self
            .extended_stop
            .map_or(base.stop.at, |it| it.saturating_add(overhang.unwrap_or_default()));
        let is_valid = perturbation.is_always_valid(base);
        perturbation.apply(base, scenario);
        is_valid
    }
}

/// Returns how long a run continues after the last fault: long enough for every liveness deadline to expire.
fn recovery_time(scenario: &Scenario) -> SimDuration {
    let enabled = scenario.expect.iter().filter(|it| it.is_enabled());
    let deadlines = enabled.filter_map(|assertion| match assertion.kind {
        AssertionKind::Eventually { within, .. } => Some(within),
        _ => None,
    });
    deadlines.fold(scenario.stop.at, SimDuration::max)
}

/// Returns the distinct string arguments of the workload's operations.
fn workload_payloads(scenario: &Scenario) -> Vec<String> {
    let (tree, mut all) = (scenario.tree(), BTreeSet::new());
    let entries = tree.field("workload").into_iter().flat_map(RonValue::children);
    let mut values: Vec<&RonValue> = entries.filter_map(|it| it.field("do")).collect();
    while let Some(value) = values.pop() {
        all.extend(value.as_string());
        values.extend(value.children());
    }
    all.into_iter().collect()
}
