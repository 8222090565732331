//! Replaces the random parts of a scenario with their values, so that reductions cannot change them.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::TraceEventKind;
use format::{Environment, NodeSet, Scenario, TriggerSpec};
use kernel::time::SimDuration;
use run::{job_streams, with_sampled_nodes};

use super::Shrinker;

impl Shrinker<'_> {
    /// Makes the draws of each entry independent of the edits that follow. Faults get the nodes and
    /// times that were sampled, and workload entries that have an earlier twin get the number of
    /// their stream. Returns `None` if the failure disappears.
    pub(super) fn pin_draws(&mut self, current: &Scenario) -> Option<Scenario> {
        let timed =
            self.replace_triggers_with_times(current, |it| matches!(it, TriggerSpec::Between(..)));
        // A fault with several targets samples a time for each, so that it may have to keep its
        // range.
        timed.into_iter().chain([current.environment.clone()]).find_map(|mut candidate| {
            for (position, fault) in candidate.faults.iter_mut().enumerate() {
                fault.definition.kind = with_sampled_nodes(current, position);
            }
            for (entry, stream) in candidate.workload.iter_mut().zip(job_streams(current)) {
                if let Some(stream) = stream.filter(|it| it.number > 0) {
                    entry.stream = Some(stream.number);
                }
            }
            self.test(current, candidate)
        })
    }

    /// Replaces each trigger that `is_selected` accepts with the time at which its fault first
    /// fired. Returns `None` if no such fault fired.
    pub(super) fn replace_triggers_with_times(
        &mut self,
        current: &Scenario,
        is_selected: fn(&TriggerSpec) -> bool,
    ) -> Option<Environment> {
        let trace = self.trace(current)?;
        let mut changed = false;
        let timed = current.with_edited_faults(|position, fault| {
            let fires = |kind| match kind {
                TraceEventKind::Crash(it)
                | TraceEventKind::Fault(it)
                | TraceEventKind::Absent(it) => it.index() == position,
                _ => false,
            };
            let joins = |kind| matches!(kind, TraceEventKind::Join(it) if it.index() == position);
            // A `Join` fault first records that the node is absent, so prefer the join event.
            let first = |is_match: &dyn Fn(TraceEventKind) -> bool| {
                trace.events.iter().find(|record| is_match(record.kind))
            };
            if fault.trigger.as_ref().is_some_and(is_selected)
                && let Some(record) = first(&joins).or_else(|| first(&fires))
            {
                let at = SimDuration::from_nanos(record.at.as_nanos());
                fault.trigger = Some(TriggerSpec::At(at));
                changed = true;
            }
            true
        });
        changed.then_some(timed)
    }

    /// Replaces `node: All` in each fault with the nodes that the fault affected, so that later
    /// reductions cannot retarget it.
    pub(super) fn pin_fault_targets(&mut self, current: &Scenario) -> Option<Scenario> {
        let trace = self.trace(current)?;
        let mut targets: BTreeMap<usize, BTreeSet<u32>> = BTreeMap::new();
        for record in &trace.events {
            if let TraceEventKind::Crash(fault) | TraceEventKind::Fault(fault) = record.kind {
                targets.entry(fault.index()).or_default().insert(record.node.0);
            }
        }
        let mut changed = false;
        let candidate = current.with_edited_faults(|position, fault| {
            // A partition affects the links to other nodes, so the trace does not identify its
            // targets.
            let is_partition = fault.kind.traits().is_partition;
            let mut affected = targets.remove(&position);
            if is_partition {
                affected = None;
            }
            fault.kind.retain_nodes(&mut |_, nodes| {
                // Only the first node set contains the targets.
                if let Some(affected) = affected.take()
                    && *nodes == NodeSet::All
                {
                    *nodes = NodeSet::List(affected.into_iter().collect());
                    changed = true;
                }
                true
            })
        });
        changed.then(|| self.test(current, candidate)).flatten()
    }
}
