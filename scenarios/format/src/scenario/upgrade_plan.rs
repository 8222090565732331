//! Decides whether a scenario stays within the upgrades that the user has planned.
//!
//! The upgrades are part of the system under test: a staged rollout is correct only because each
//! stage completes before the next one. Shrinking and the replay of a saved failure must therefore
//! not skip a stage, or reorder two of them.

use std::collections::BTreeSet;

use kernel::time::SimDuration;

use crate::faults::triggers::TriggerSpec;
use crate::faults::upgrade::{Rollout, SettingChanges};
use crate::faults::{FaultDefinition, FaultKind, FaultSpec};
use crate::scenario::Scenario;
use crate::scenario::environment::Environment;
use crate::syntax::source_span::SourceSpan;

impl FaultDefinition {
    /// Returns the earliest start and the latest end of an upgrade of a cluster in which faults can
    /// affect `nodes` nodes. Returns `None` for another fault, or if an event triggers it.
    #[must_use]
    pub fn upgrade_times(&self, nodes: u32) -> Option<(SimDuration, SimDuration)> {
        let FaultKind::Upgrade { node, downtime, drain, .. } = &self.kind else { return None };
        if self.is_initial_upgrade() {
            return Some((SimDuration::ZERO, SimDuration::ZERO));
        }
        let (TriggerSpec::At(latest) | TriggerSpec::Between(_, latest)) = self.trigger.as_ref()?
        else {
            return None;
        };
        let predecessors = node.size(nodes).saturating_sub(1);
        let wait = Rollout::period(*drain, *downtime).saturating_mul(predecessors);
        let end = [wait, *drain, downtime.0].into_iter().fold(*latest, SimDuration::saturating_add);
        Some((self.earliest_start(), end))
    }
}

impl Environment {
    /// Returns whether the upgrades are an initial part of those of `plan`, at any times and with
    /// any order of their targets. Each target can have a separate `Upgrade`, as in the runs of a
    /// search. Nodes that this cluster lacks are disregarded.
    #[must_use]
    pub fn follows_upgrades_of(&self, plan: &Scenario) -> bool {
        let planned_nodes = plan.faultable_nodes();
        let nodes = self.nodes.saturating_sub(plan.nodes - planned_nodes);
        let planned = plan.stages(planned_nodes, nodes, |stage, next| stage.span == next.span);
        let own = self.stages(nodes, nodes, |stage, next| {
            planned
                .get(stage.position)
                .is_some_and(|it| stage.size < it.size && next.is_part_of(it))
        });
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
                && (!is_needed(planned) || stage.size >= planned.size)
                && pairs().all(keeps_relation)
        };
        !omitted.iter().any(is_needed) && pairs().all(follows_plan)
    }

    /// Returns the upgrades of a cluster of `nodes` nodes in the order of the faults, with only their
    /// targets below `limit`. Joins the consecutive parts of a rollout that `is_same_stage` accepts.
    fn stages(
        &self,
        nodes: u32,
        limit: u32,
        is_same_stage: impl Fn(&Stage<'_>, &Stage<'_>) -> bool,
    ) -> Vec<Stage<'_>> {
        let mut stages: Vec<Stage<'_>> = Vec::new();
        for fault in &self.faults {
            let Some(next) = Stage::new(stages.len(), fault, nodes, limit) else { continue };
            match stages.last_mut() {
                Some(last) if last.can_join(&next) && is_same_stage(last, &next) => last.join(next),
                _ => stages.push(next),
            }
        }
        stages
    }
}

/// One upgrade.
struct Stage<'a> {
    /// The position among the upgrades.
    position: usize,
    /// The location in the user's file.
    span: SourceSpan,
    changes: &'a SettingChanges,
    drain: SimDuration,
    is_initial: bool,
    /// The earliest start and the latest end, unless an event triggers the upgrade.
    times: Option<(SimDuration, SimDuration)>,
    /// The targets, unless they are selected during the run.
    targets: Option<BTreeSet<u32>>,
    /// The number of targets.
    size: u64,
}

impl<'a> Stage<'a> {
    fn new(position: usize, fault: &'a FaultSpec, nodes: u32, limit: u32) -> Option<Self> {
        let FaultKind::Upgrade { node, set, drain, .. } = &fault.kind else { return None };
        let ranges: Option<Vec<_>> = node.0.iter().map(|it| it.static_ranges(nodes)).collect();
        let targets: Option<BTreeSet<_>> = ranges.map(|ranges| {
            let targets = ranges.into_iter().flatten().flat_map(|(first, last)| first..=last);
            targets.filter(|it| *it < limit).collect()
        });
        Some(Stage {
            position,
            span: fault.span,
            changes: set,
            drain: *drain,
            is_initial: fault.is_initial_upgrade(),
            times: fault.upgrade_times(nodes),
            size: targets.as_ref().map_or(node.size(limit), |it| it.len() as u64),
            targets,
        })
    }

    /// Returns whether two upgrades could be one rollout: they give other nodes the same settings,
    /// and never at the same time.
    fn can_join(&self, other: &Stage<'_>) -> bool {
        let targets = self.targets.as_ref().zip(other.targets.as_ref());
        self.changes == other.changes
            && (self.drain == other.drain || self.is_initial || other.is_initial)
            && targets.is_some_and(|(own, other)| own.is_disjoint(other))
            && self.times.and(other.times).is_some()
            && (self.precedes(other) || other.precedes(self))
    }

    fn join(&mut self, other: Stage<'_>) {
        if self.is_initial {
            self.drain = other.drain;
        }
        self.is_initial &= other.is_initial;
        self.size += other.size;
        self.times = self.times.zip(other.times).map(|(a, b)| (a.0.min(b.0), a.1.max(b.1)));
        self.targets.get_or_insert_default().extend(other.targets.into_iter().flatten());
    }

    /// Returns whether this upgrade ends before `other` starts. Without times, and at time zero, the
    /// file decides.
    fn precedes(&self, other: &Stage<'_>) -> bool {
        match (self.times, other.times) {
            (Some((_, end)), Some((start, _))) if end.max(start) > SimDuration::ZERO => {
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
}
