//! The ways in which an execution can differ from its scenario.

use std::collections::BTreeSet;

use engine::sim::{Loss, Setup};
use engine::trace::FaultNumber;
use format::{AssertionClass, Scenario};
use kernel::random::Probability;
use kernel::time::{SimDuration, SimTime};
use registry::engine_builder::{Experiment, NodeScope};

use super::settling::Settling;
use super::weakening::Weakening;
use crate::plan::{LatencyMode, channels, decisive_checkers};

/// The differences between an execution and its scenario. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Variation {
    /// The faults that take effect.
    pub faults: FaultSelection,
    /// Whether every message takes exactly one time unit, for counting communication steps.
    pub has_unit_latency: bool,
    /// The properties and metrics that are evaluated.
    pub checks: CheckSelection,
    /// The position of a capacity of the protocol that is doubled.
    pub doubled_capacity: Option<usize>,
    /// A replacement for `stop.events`.
    pub max_events: Option<u64>,
    /// The time from which the nodes receive no requests.
    pub workload_end: Option<SimDuration>,
    /// Further times at which a window of the metrics starts.
    pub window_boundaries: Vec<SimTime>,
    /// Whether the waits for operations and timers after the default end get few events.
    pub has_short_waits: bool,
    /// The reaction to having settled.
    pub settling: Settling,
}

/// The faults that an execution injects.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultSelection {
    /// Every fault of the scenario.
    #[default]
    All,
    /// Only the faults with these numbers.
    Only(BTreeSet<FaultNumber>),
    /// Every fault, after these changes.
    Without(Vec<Weakening>),
}

/// The assertions whose results are needed. A check such as linearizability can cost far more than
/// the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckSelection {
    /// Everything that the scenario asserts or measures.
    #[default]
    All,
    /// The assertions on these properties, marks and metrics. The results of the others are
    /// meaningless.
    Only(BTreeSet<String>),
}

impl CheckSelection {
    /// No property and no metric.
    pub const NONE: CheckSelection = CheckSelection::Only(BTreeSet::new());

    /// Selects the properties and metrics with these names.
    pub fn only<'a>(subjects: impl IntoIterator<Item = &'a str>) -> CheckSelection {
        CheckSelection::Only(subjects.into_iter().map(str::to_owned).collect())
    }

    /// Selects these subjects, and all that can continue a run after `stop.at`. The results on
    /// safety then cover the same events as in a run with all checks.
    pub fn with_continuation<'a>(
        scenario: &'a Scenario,
        subjects: impl IntoIterator<Item = &'a str>,
    ) -> CheckSelection {
        let kinds = scenario.expect.iter().map(|it| &it.kind);
        let asserted = kinds.filter(|it| it.class() != AssertionClass::Always);
        let measured = scenario.measure.iter().map(|it| it.metric.name);
        CheckSelection::only(asserted.map(|it| it.subject()).chain(measured).chain(subjects))
    }

    pub(crate) fn includes(&self, subject: &str) -> bool {
        match self {
            CheckSelection::All => true,
            CheckSelection::Only(subjects) => subjects.contains(subject),
        }
    }
}

impl Variation {
    /// Returns the cheapest variation that has the events of the scenario. It keeps the checks that
    /// can end the run.
    pub(crate) fn replay(scenario: &Scenario) -> Variation {
        let checks = match scenario.stop.events_after_violation {
            Some(_) => CheckSelection::only(decisive_checkers(scenario).map(|(_, name)| name)),
            None => CheckSelection::NONE,
        };
        Variation { checks, ..Variation::default() }
    }

    /// Returns this variation without checks.
    pub(crate) fn unchecked(&self) -> Variation {
        Variation { checks: CheckSelection::NONE, ..self.clone() }
    }

    pub(super) fn latency_mode(&self) -> LatencyMode {
        if self.has_unit_latency { LatencyMode::Unit } else { LatencyMode::Configured }
    }

    pub(super) fn apply(&self, scenario: &Scenario, experiment: &mut Experiment) {
        experiment.doubled_capacity = self.doubled_capacity;
        if let Some(end) = self.workload_end {
            experiment.jobs.retain(|it| it.job.at < end);
            for repeat in experiment.jobs.iter_mut().filter_map(|it| it.job.repeat.as_mut()) {
                repeat.until = repeat.until.min(end);
            }
            experiment.final_phase = None;
        }
        let Experiment { setup, monitor_config, .. } = experiment;
        match &self.faults {
            FaultSelection::All => (),
            FaultSelection::Only(numbers) => keep_only(setup, &(numbers | &own_marks(scenario))),
            FaultSelection::Without(all) => all.iter().for_each(|it| it.apply(scenario, setup)),
        }
        let skipped =
            monitor_config.properties.iter_mut().filter(|it| !self.checks.includes(&it.name));
        skipped.for_each(|it| it.scope = NodeScope::None);
        setup.limits.max_events = self.max_events.unwrap_or(setup.limits.max_events);
    }
}

/// Returns the numbers of the faults that mark the
/// [user's attackers](format::FaultKind::own_attackers).
pub(crate) fn own_marks(scenario: &Scenario) -> BTreeSet<FaultNumber> {
    let faults = (0..).map(FaultNumber).zip(&scenario.faults);
    faults
        .filter(|(_, fault)| fault.kind.own_attackers().is_some())
        .map(|(number, _)| number)
        .collect()
}

/// Removes the faults with other `numbers` from `setup`.
fn keep_only(setup: &mut Setup, numbers: &BTreeSet<FaultNumber>) {
    setup.faults.retain(|it| numbers.contains(&it.number));
    setup.interleaving.take_if(|it| !numbers.contains(&it.fault));
    setup.network.delayed_messages.take_if(|it| !numbers.contains(&it.number));
    for channel in channels(setup) {
        let faults = channel.fault_numbers;
        if !numbers.contains(&faults.loss) {
            channel.loss = Loss::NEVER;
        }
        if !numbers.contains(&faults.duplicate) {
            channel.duplicate = Probability::NEVER;
        }
        if !numbers.contains(&faults.corrupt) {
            channel.corrupt = Probability::NEVER;
        }
        if !numbers.contains(&faults.overflow) {
            channel.bandwidth.iter_mut().for_each(|it| it.queue = u64::MAX);
        }
    }
    let network = &mut setup.network;
    if !numbers.contains(&network.default_channel.fault_numbers.overflow) {
        for (_, limit) in network.uplinks.0.iter_mut().chain(&mut network.downlinks.0) {
            limit.queue = u64::MAX;
        }
    }
}
