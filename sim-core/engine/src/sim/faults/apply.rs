//! Applies faults when they begin and reverts them when they end.

use kernel::id::NodeId;
use kernel::property::Delayer;
use kernel::time::SimTime;

use super::activation::Activation;
use super::crash::Crash;
use super::fault::FaultEffect;
use crate::sim::cluster::ErasedObservation;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::FaultIndex;
use crate::trace::{EventId, FaultNumber, TraceEventKind};

impl AnyEngine<'_> {
    /// Applies the effect of an activation. Returns whether there is something to revert at its end.
    pub(crate) fn apply_effect(&mut self, activation: Activation) -> bool {
        let Activation { index, number, node, end, cause } = activation;
        match self.faults.definition(index).effect.clone() {
            FaultEffect::Crash { disk_lost, loses } => {
                let crash = Crash { fault: number, end, disk_lost, loses };
                self.begin_crash(node, crash, cause)
            }
            FaultEffect::Pause { timers_first } => {
                self.pause(node, timers_first, number, cause, end)
            }
            FaultEffect::Leave => {
                self.begin_leave(node, number, cause);
                false
            }
            FaultEffect::Join => {
                self.begin_join(node, number, cause);
                false
            }
            FaultEffect::Partition(links) => {
                self.faults.begin_partition(activation, links);
                let event = self.event(EventKind::Fault, NodeId::ALL, u64::from(number));
                self.trace_event(event, cause, node, |_| TraceEventKind::Fault(number));
                true
            }
            effect => {
                self.processes.apply_fault(node, effect, number, self.scheduler.now());
                self.record_fault_start(activation);
                true
            }
        }
    }

    /// Records the start of a fault that changes the behavior of a node, and any immediate effect.
    fn record_fault_start(&mut self, activation: Activation) {
        let Activation { index, number, node, cause, .. } = activation;
        let event = self.register_fault_event(EventKind::Fault, node, number, cause);
        match self.faults.definition(index).effect {
            FaultEffect::ClockStep { .. } => self.record_fault_effect(number, event),
            // The host of the node's program applies these at its next tick. Even a fault without a
            // duration ends the calm period, because the checkers see no crash.
            FaultEffect::Kill | FaultEffect::CorruptFile(_) => {
                self.record_fault_effect(number, event);
                if !self.faults.definition(index).schedule.is_endless() {
                    self.suspend_deadlines(event, self.scheduler.now(), Some(number));
                }
                self.advance_tick(node);
            }
            _ => (),
        }
    }

    /// Reverts the effect of the fault at `index` on `node`, the target of its activation.
    pub(crate) fn revert_effect(&mut self, index: FaultIndex, node: NodeId) {
        let fault = self.faults.definition(index);
        let number = fault.number;
        let now = self.scheduler.now();
        match fault.effect.clone() {
            FaultEffect::Crash { .. } => self.end_crash(node, number),
            FaultEffect::Pause { .. } => {
                let event = self.record_fault_end(node, number);
                // A crash or a longer pause may have superseded this pause.
                if self.processes.is_up(node) && !self.processes.is_paused(node, now) {
                    self.record_repair(event, number);
                }
                self.resume(node);
            }
            FaultEffect::Partition(_) => {
                self.faults.heal_partition(index);
                self.record_fault_end(NodeId::ALL, number);
                self.release_held();
                self.record_repair(self.event_log.last_event(), number);
            }
            // A step is permanent, and a node that left is absent until it joins again.
            FaultEffect::ClockStep { .. }
            | FaultEffect::Leave
            | FaultEffect::CorruptFile(_)
            | FaultEffect::Join => (),
            effect => {
                self.processes.revert_fault(node, &effect, number, now);
                if matches!(effect, FaultEffect::Disk(_)) {
                    self.sync_disk(node);
                }
                let event = self.record_fault_end(node, number);
                // The end of eavesdropping is not a repair, which would extend the deadlines.
                if !matches!(effect, FaultEffect::Eavesdrop { .. }) {
                    self.record_repair(event, number);
                }
                if matches!(effect, FaultEffect::Kill) {
                    self.advance_tick(node);
                }
            }
        }
    }

    fn record_fault_end(&mut self, node: NodeId, fault: FaultNumber) -> EventId {
        self.register_fault_event(EventKind::FaultEnd, node, fault, EventId::NONE)
    }

    /// Registers and traces the start or the end of a fault. Returns the event number.
    pub(crate) fn register_fault_event(
        &mut self,
        kind: EventKind,
        node: NodeId,
        fault: FaultNumber,
        cause: EventId,
    ) -> EventId {
        let event = self.event(kind, node, u64::from(fault));
        self.trace_event(event, cause, node, |_| match kind {
            EventKind::FaultEnd => TraceEventKind::FaultEnd(fault),
            _ => TraceEventKind::Fault(fault),
        });
        event
    }

    /// Suspends liveness deadlines if `fault` is temporary and has just had its first effect since
    /// it began.
    pub(crate) fn suspend_deadlines_on_first_effect(&mut self, fault: FaultNumber, event: EventId) {
        if let Some(until) = self.faults.take_dormant(fault)
            && until >= self.scheduler.now()
        {
            self.suspend_deadlines(event, until, Some(fault));
        }
    }

    /// Records that `fault` keeps a node busy until `until`. If the fault is temporary, deadlines
    /// are suspended until then, even if the fault ends earlier.
    pub(crate) fn record_delay(&mut self, fault: FaultNumber, event: EventId, until: SimTime) {
        self.record_fault_effect(fault, event);
        if self.faults.ends_before(fault, until) {
            self.suspend_deadlines(event, until, Some(fault));
        }
    }

    /// Suspends deadlines from now to `until`. `fault` is the number of the responsible fault.
    pub(crate) fn suspend_deadlines(
        &mut self,
        event: EventId,
        until: SimTime,
        fault: Option<FaultNumber>,
    ) {
        let cause = fault.map_or(Delayer::UnstableNetwork, |it| Delayer::Fault(it.0));
        self.observe(event, ErasedObservation::Disrupted(until, cause));
    }

    /// Reports a node's first Byzantine deviation to the properties.
    pub(crate) fn report_byzantine(&mut self, node: NodeId, event: EventId) {
        if self.faults.record_byzantine(node) {
            self.observe(event, ErasedObservation::Byzantine(node));
        }
    }

    /// Reports a node's first omission to the properties.
    pub(crate) fn report_omission(&mut self, node: NodeId, event: EventId) {
        if self.faults.record_omission(node) {
            self.observe(event, ErasedObservation::Omitted(node));
        }
    }

    /// Records that a temporary fault has ended. Does nothing if the fault never had an effect. A
    /// fault that recurs forever never counts as repaired, because each repair would extend the
    /// deadlines and none would ever expire.
    pub(crate) fn record_repair(&mut self, event: EventId, fault: FaultNumber) {
        if self.event_log.faults()[fault.index()].fired == 0 {
            return;
        }
        self.faults.set_last_repair(self.scheduler.now(), fault);
        if !self.faults.is_recurring() {
            self.observe(event, ErasedObservation::Healed);
        }
    }
}
