//! Decides whether a scenario stays within the upgrades that the user has planned.
//!
//! The upgrades are part of the system under test: a staged rollout is correct only because each
//! stage completes before the next one. Shrinking and the replay of a saved failure must therefore
//! not skip a stage, or reorder two of them.

use std::collections::BTreeSet;

use kernel::time::SimDuration;

use crate::environment::Environment;
use crate::faults::{FaultDefinition, FaultKind};
use crate::triggers::TriggerSpec;
use crate::upgrade::SettingChanges;

impl Environment {
    /// Returns whether the upgrades are an initial part of those of `plan`, at any times and with
    /// any order of their targets. Nodes that this cluster lacks are disregarded.
    #[must_use]
    pub fn follows_upgrades_of(&self, plan: &Environment) -> bool {
        let own = self.stages(self.nodes);
        let planned = plan.stages(self.nodes);
        if own.len() > planned.len() {
            return false;
        }
        let (kept, omitted) = planned.split_at(own.len());
        let is_needed = |stage: &Stage<'_>| {
            stage.is_initial || kept.iter().any(|it| stage.precedes(it) || stage.interleaves(it))
        };
        let pairs = || own.iter().zip(kept);
        let follows_plan = |(stage, planned): (&Stage<'_>, &Stage<'_>)| {
            let keeps_relation = |(other, planned_other): (&Stage<'_>, &Stage<'_>)| {
                if planned.interleaves(planned_other) {
                    stage.times_relative_to(other) == planned.times_relative_to(planned_other)
                } else {
                    !planned.precedes(planned_other) || stage.precedes(other)
                }
            };
            stage.is_part_of(planned)
                && (!is_needed(planned) || stage.completes(planned))
                && pairs().all(keeps_relation)
        };
        !omitted.iter().any(is_needed) && pairs().all(follows_plan)
    }

    /// Returns the upgrades in the order of the faults, with only their targets below `nodes`.
    fn stages(&self, nodes: u32) -> Vec<Stage<'_>> {
        let upgrades = self.faults.iter().filter(|it| it.kind.is_upgrade()).enumerate();
        upgrades.filter_map(|(position, it)| Stage::new(position, it, self.nodes, nodes)).collect()
    }
}

/// One upgrade.
struct Stage<'a> {
    /// The position among the upgrades.
    position: usize,
    changes: &'a SettingChanges,
    drain: SimDuration,
    is_initial: bool,
    /// The earliest start and the latest end, unless an event triggers the upgrade.
    times: Option<(SimDuration, SimDuration)>,
    /// The targets, unless they are selected during the run.
    targets: Option<BTreeSet<u32>>,
}

impl<'a> Stage<'a> {
    fn new(position: usize, fault: &'a FaultDefinition, nodes: u32, limit: u32) -> Option<Self> {
        let FaultKind::Upgrade { node, set, downtime, drain } = &fault.kind else { return None };
        let is_initial = fault.is_initial_upgrade();
        let length = drain.saturating_add(downtime.0).saturating_mul(node.size(nodes));
        let times = match fault.trigger {
            _ if is_initial => Some((SimDuration::ZERO, SimDuration::ZERO)),
            Some(TriggerSpec::At(latest) | TriggerSpec::Between(_, latest)) => {
                Some((fault.earliest_start(), latest.saturating_add(length)))
            }
            _ => None,
        };
        let ranges: Option<Vec<_>> = node.0.iter().map(|it| it.static_ranges(nodes)).collect();
        let targets = ranges.map(|ranges| {
            let targets = ranges.into_iter().flatten().flat_map(|(first, last)| first..=last);
            targets.filter(|it| *it < limit).collect()
        });
        Some(Stage { position, changes: set, drain: *drain, is_initial, times, targets })
    }

    /// Returns whether this upgrade ends before `other` starts. Without times, the file decides.
    fn precedes(&self, other: &Stage<'_>) -> bool {
        match (self.times, other.times) {
            (Some((_, end)), Some((start, _))) if !(self.is_initial && other.is_initial) => {
                end <= start
            }
            _ => self.position < other.position,
        }
    }

    /// Returns whether two upgrades overlap in time and can share a target. Their exact times then
    /// decide which reaches it first.
    fn interleaves(&self, other: &Stage<'_>) -> bool {
        let targets = self.targets.as_ref().zip(other.targets.as_ref());
        self.position != other.position
            && !self.precedes(other)
            && !other.precedes(self)
            && targets.is_none_or(|(own, other)| !own.is_disjoint(other))
    }

    /// Returns the start and the end, in nanoseconds after the start of `other`.
    fn times_relative_to(&self, other: &Stage<'_>) -> Option<[i128; 2]> {
        let ((start, end), (origin, _)) = self.times.zip(other.times)?;
        Some([start, end].map(|it| i128::from(it.as_nanos()) - i128::from(origin.as_nanos())))
    }

    fn is_part_of(&self, planned: &Stage<'_>) -> bool {
        let has_planned_targets = match (&self.targets, &planned.targets) {
            (Some(own), Some(planned)) => own.is_subset(planned),
            (own, planned) => own.is_some() || planned.is_none(),
        };
        self.changes == planned.changes
            && (self.is_initial || self.drain == planned.drain && !planned.is_initial)
            && has_planned_targets
    }

    fn completes(&self, planned: &Stage<'_>) -> bool {
        planned.targets.is_none() || self.targets == planned.targets
    }
}
