//! Fault injection: the runtime state of the faults of a run.

mod apply;
pub(crate) mod fault;
mod inject;
pub(crate) mod partition;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::property::Disruptions;
use kernel::time::{SimDuration, SimTime};

use crate::sim::net::degradation::Degradation;
use crate::sim::outcome::FaultRepair;
use fault::{Action, Fault};
use partition::NetworkPartition;
use triggers::Triggers;

/// A scheduled transition of a fault, with the fault's index in the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The fault begins.
    Begin(u32),
    /// The fault ends.
    End(u32),
    /// A flapping partition toggles between blocking and healed.
    Flap(u32),
}

impl Phase {
    const fn encode(self) -> u32 {
        match self {
            Phase::Begin(fault) => fault * 3,
            Phase::End(fault) => fault * 3 + 1,
            Phase::Flap(fault) => fault * 3 + 2,
        }
    }

    const fn decode(index: u32) -> Phase {
        match index % 3 {
            0 => Phase::Begin(index / 3),
            1 => Phase::End(index / 3),
            _ => Phase::Flap(index / 3),
        }
    }
}

/// A temporary fault that has begun but has not had an effect yet.
#[derive(Clone, Copy, Debug)]
struct DormantFault {
    until: SimTime,
    /// Whether the fault is a crash or a partition. The end of such a fault can wake an idle
    /// system.
    can_wake_system: bool,
}

/// A partition that has begun and has not ended.
#[derive(Clone, Copy, Debug)]
struct ActivePartition {
    index: u32,
    /// `false` while a flapping partition is healed.
    is_blocking: bool,
    /// The end of the partition, if it suspends deadlines while it blocks messages.
    until: Option<SimTime>,
}

/// The faults of a run and their runtime state.
#[derive(Clone, Debug)]
pub(crate) struct Faults {
    definitions: Vec<Fault>,
    /// Pending triggers of the faults that start on an event rather than at a fixed time.
    triggers: Triggers,
    partitions: Vec<ActivePartition>,
    /// Number of scheduled flaps. They do not prevent quiescence.
    scheduled_flaps: usize,
    /// Number of phases that are scheduled after the time limit, and the flaps among them.
    late_phases: usize,
    late_flaps: usize,
    /// Whether a phase was skipped, because the run cannot be resumed until then.
    outlasts_horizon: bool,
    /// The end of the last fault or unstable period.
    last_repair: Option<FaultRepair>,
    /// Temporary faults that have begun but have not had an effect yet, by fault number. Each one
    /// suspends deadlines at its first effect.
    dormant_faults: BTreeMap<u32, DormantFault>,
    disruptions: Disruptions,
    /// The global stabilization time (GST). Cleared once the checkers have been notified that the
    /// network is unstable until GST.
    unstable_until: Option<SimTime>,
    /// Nodes that have already been reported to the checkers as omission-faulty or Byzantine.
    omitting_nodes: BTreeSet<NodeId>,
    byzantine_nodes: BTreeSet<NodeId>,
    /// Whether a node restarts or a partition heals after the time limit, which could wake up an
    /// idle system.
    outlasts_run: bool,
    /// The global stabilization time (GST). Cleared once the checkers have been notified that GST
    /// has passed.
    pending_gst: Option<SimTime>,
    /// Whether the fault that is currently ending will recur.
    is_recurring: bool,
    /// Marks that select fault targets, each with the node that emitted it most recently.
    mark_targets: BTreeMap<String, Option<NodeId>>,
    /// The mark that ends an outage. Without one, no outages are recorded.
    pub(crate) recovery_mark: Option<&'static str>,
    pub(crate) outages: Vec<super::Outage>,
}

impl Faults {
    /// Creates the state for a list of faults. Every fault number must be less than `fault_count`.
    /// `gst` is the network's global stabilization time, if any.
    pub(crate) fn new(
        definitions: Vec<Fault>,
        fault_count: u32,
        gst: Option<SimTime>,
        recovery_mark: Option<&'static str>,
    ) -> Faults {
        assert!(
            definitions.iter().all(|fault| fault.number < fault_count),
            "a fault number is out of range"
        );
        let mark_targets = definitions.iter().filter_map(|fault| match &fault.action {
            Action::Targeted { mark, .. } => Some((mark.clone(), None)),
            _ => None,
        });
        Faults {
            mark_targets: mark_targets.collect(),
            definitions,
            triggers: Triggers::default(),
            partitions: Vec::new(),
            scheduled_flaps: 0,
            late_phases: 0,
            late_flaps: 0,
            outlasts_horizon: false,
            last_repair: None,
            dormant_faults: BTreeMap::new(),
            disruptions: gst
                .map(|gst| Disruptions::between(SimTime::ZERO, gst))
                .unwrap_or_default(),
            unstable_until: gst,
            omitting_nodes: BTreeSet::new(),
            byzantine_nodes: BTreeSet::new(),
            outlasts_run: false,
            pending_gst: gst,
            is_recurring: false,
            recovery_mark,
            outages: Vec::new(),
        }
    }

    /// Returns the range of fault indexes.
    pub(crate) fn indices(&self) -> std::ops::Range<u32> {
        0..u32::try_from(self.definitions.len()).expect("there should be fewer than 2^27 faults")
    }

    /// Returns whether no partition is active.
    #[inline]
    pub(crate) fn has_no_partitions(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Returns the number of scheduled flaps. They do not prevent quiescence.
    #[inline]
    pub(crate) const fn scheduled_flaps(&self) -> usize {
        self.scheduled_flaps
    }

    /// Returns the end of the last fault, or the global stabilization time if that was later.
    pub(crate) const fn last_repair(&self) -> Option<FaultRepair> {
        self.last_repair
    }

    /// Returns the periods in which temporary faults have been in effect so far.
    pub(crate) const fn disruptions(&self) -> &Disruptions {
        &self.disruptions
    }

    /// Returns the global stabilization time on the first call, and `None` afterward.
    pub(crate) const fn take_unreported_gst(&mut self) -> Option<SimTime> {
        self.unstable_until.take()
    }

    /// Returns whether a node restarts or a partition heals after the time limit.
    pub(crate) const fn outlasts_run(&self) -> bool {
        self.outlasts_run
    }

    /// Records the repair of a fault, unless the fault recurs.
    pub(crate) const fn set_last_repair(&mut self, at: SimTime, fault: u32) {
        if !self.is_recurring {
            let fault = Some(fault);
            self.last_repair = Some(FaultRepair { at, fault });
        }
    }

    /// Returns the global stabilization time (GST) and records it as a repair, once `now` has
    /// reached GST. All other calls return `None`.
    pub(crate) fn take_elapsed_gst(&mut self, now: SimTime) -> Option<SimTime> {
        let at = self.pending_gst.take_if(|at| *at <= now)?;
        if self.last_repair.is_none_or(|last| last.at < at) {
            self.last_repair = Some(FaultRepair { at, fault: None });
        }
        Some(at)
    }

    /// Returns a bound on the delay that faults add to one message. A random delay counts as at
    /// most `limit`.
    pub(crate) fn max_send_delay(&self, limit: SimDuration) -> SimDuration {
        let mut delays = BTreeMap::new();
        for Fault { number, action, .. } in &self.definitions {
            let delay = match action.untargeted() {
                Action::DelaySends { delay, .. } => *delay,
                Action::Degrade { degradation: Degradation { delay: Some(delay), .. }, .. } => {
                    delay.upper_bound().min(limit)
                }
                _ => continue,
            };
            delays.entry(number).and_modify(|it| *it = delay.max(*it)).or_insert(delay);
        }
        delays.into_values().fold(SimDuration::ZERO, SimDuration::saturating_add)
    }

    /// Heals all partitions and cancels all triggers. The caller must discard the scheduled phases.
    pub(crate) fn end_all(&mut self) {
        self.triggers = Triggers::default();
        self.partitions.clear();
        self.dormant_faults.clear();
        self.scheduled_flaps = 0;
        self.outlasts_run = false;
        self.late_phases = 0;
        self.late_flaps = 0;
    }

    /// Returns the number of phases that are scheduled after the time limit.
    #[inline]
    pub(crate) const fn late_phases(&self) -> usize {
        self.late_phases
    }

    /// Returns whether a phase was skipped, because the run cannot be resumed until then.
    pub(crate) const fn outlasts_horizon(&self) -> bool {
        self.outlasts_horizon
    }

    /// Makes the phases after the time limit part of the run.
    pub(crate) fn extend_to_horizon(&mut self) {
        self.scheduled_flaps += std::mem::take(&mut self.late_flaps);
        self.late_phases = 0;
        self.outlasts_run = false;
    }

    /// Returns whether any fault selects its target by a mark.
    #[inline]
    pub(crate) fn has_mark_targets(&self) -> bool {
        !self.mark_targets.is_empty()
    }

    /// Records that `node` emitted a mark.
    pub(crate) fn record_mark(&mut self, node: NodeId, name: &str) {
        if let Some(last) = self.mark_targets.get_mut(name) {
            *last = Some(node);
        }
    }

    /// Resolves the target of the fault at `index`. Returns `None` if no node has emitted its mark.
    fn resolve_target(&mut self, index: u32, action: Action) -> Option<Action> {
        let Action::Targeted { mark, action } = action else {
            return Some(action);
        };
        let target = self.mark_targets.get(&mark).copied().flatten()?;
        let action = action.with_target(target);
        // Store the target, so that the end of the fault applies to the same node even if another
        // node emits the mark later.
        self.definitions[index as usize].action = action.clone();
        Some(action)
    }

    /// Returns the fault number of a partition that blocks messages from `from` to `to`, if any.
    pub(crate) fn partition_between(&self, from: NodeId, to: NodeId) -> Option<u32> {
        let blocking = self.partitions.iter().filter(|it| it.is_blocking);
        let mut faults = blocking.map(|it| &self.definitions[it.index as usize]);
        let blocks = |partition: &NetworkPartition| partition.blocks(from, to);
        faults
            .find(|fault| {
                matches!(
                    &fault.action,
                    Action::Partition { partition, .. } if blocks(partition)
                )
            })
            .map(|fault| fault.number)
    }
}
