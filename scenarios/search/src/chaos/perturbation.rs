//! The faults that a search injects into one run.

use engine::sim::{Interleaving, RandomWalk};
use format::{
    AssumedGuarantee, DelayedMessage, FaultDefinition, FaultKind, FaultSpec, LinkSpec, NodeSet,
    RequestSchedule, Scenario, WorkloadEntry,
};

use super::workloads::WorkloadChange;

/// The changes that one run of a search makes to the base scenario.
#[derive(Debug, Default)]
pub(crate) struct Perturbation {
    /// Additional faults.
    pub(crate) faults: Vec<FaultDefinition>,
    /// The replacements for the scenario's own upgrades, each with its position among the faults.
    /// Several can replace one.
    pub(crate) upgrades: Vec<(usize, FaultDefinition)>,
    /// Additional entries of `network.late`.
    pub(crate) late: Vec<DelayedMessage>,
    /// The walk that replaces the timing of the run.
    pub(crate) walk: Option<RandomWalk>,
    /// The guarantee that replaces the link layer.
    pub(crate) links_guarantee: Option<AssumedGuarantee>,
    pub(crate) workload: WorkloadChange,
    /// Whether the walk checks only safety, and so ends the run.
    pub(crate) is_only_for_safety: bool,
    /// The nodes that get each of their single requests again, with another payload.
    pub(crate) repeats_requests_to: Vec<u32>,
}

impl Perturbation {
    /// Returns whether the result is valid for any values, so that the parser need not check it.
    /// Byzantine behaviors count toward a limit.
    pub(crate) fn is_always_valid(&self, base: &Scenario) -> bool {
        let is_byzantine = |kind: &FaultKind| matches!(kind, FaultKind::Byzantine { .. });
        let added = self.faults.iter().filter(|it| is_byzantine(&it.kind)).count();
        let is_first = added == 1 && !base.faults.iter().any(|it| is_byzantine(&it.kind));
        (added == 0 || is_first) && self.workload.is_always_valid()
    }

    /// Returns whether the run needs longer deadlines than the scenario has.
    pub(crate) const fn is_relaxed(&self) -> bool {
        self.walk.is_some() || self.workload.is_some()
    }

    fn apply_to_workload(&self, base: &Scenario, workload: &mut Vec<WorkloadEntry>) {
        self.workload.apply(base, workload);
        for &node in &self.repeats_requests_to {
            let is_single = |entry: &&WorkloadEntry| {
                let ranges = entry.node.static_ranges(base.nodes).unwrap_or_default();
                matches!(entry.schedule, RequestSchedule::Once { .. })
                    && ranges.iter().any(|(first, last)| (*first..=*last).contains(&node))
            };
            let copy = |entry: &WorkloadEntry| WorkloadEntry {
                node: NodeSet::One(node),
                repetition: entry.repetition + 1,
                ..entry.clone()
            };
            workload.extend(base.workload.iter().filter(is_single).map(copy));
        }
    }

    /// Replaces the faults, network and workload of `scenario` with those of `base` plus
    /// the changes.
    pub(crate) fn apply(self, base: &Scenario, scenario: &mut Scenario) {
        let span = scenario.spans.protocol.expect("a scenario should have a protocol");
        self.apply_to_workload(base, &mut scenario.environment.workload);
        scenario.links = self.links_guarantee.map_or(base.links, LinkSpec::Assumed);
        scenario.environment.interleaving.clone_from(&base.interleaving);
        if let walk @ Some(_) = self.walk {
            let ends_run = self.is_only_for_safety
                || !base.expect.iter().any(|it| it.is_enabled() && it.deadline().is_some());
            scenario.environment.interleaving =
                Some(Interleaving { walk, ends_run, ..Interleaving::default() });
            scenario.environment.stop.at = base.stop.at;
        }
        let network = &mut scenario.environment.network;
        network.clone_from(&base.network);
        let is_own = |added: &DelayedMessage| {
            base.network.delayed_messages.iter().any(|it| it.message == added.message)
        };
        network.delayed_messages.extend(self.late.into_iter().filter(|it| !is_own(it)));
        let faults = &mut scenario.environment.faults;
        faults.clear();
        for (position, fault) in base.faults.iter().enumerate() {
            let count = faults.len();
            for (_, upgrade) in self.upgrades.iter().filter(|it| it.0 == position) {
                faults.push(FaultSpec { definition: upgrade.clone(), ..*fault });
            }
            if faults.len() == count {
                faults.push(fault.clone());
            }
        }
        let added = (faults.len()..).zip(self.faults);
        faults.extend(added.map(|(index, definition)| FaultSpec { index, definition, span }));
        if let Some(guarantee) = self.links_guarantee {
            scenario.environment.assume_links(guarantee);
        }
    }
}
