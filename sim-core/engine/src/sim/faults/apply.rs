//! Applies faults when they begin and reverts them when they end.

use kernel::id::NodeId;
use kernel::property::Delayer;
use kernel::time::SimTime;

use super::ActivePartition;
use super::activation::Activation;
use super::crash::Crash;
use super::fault::{DiskFault, FaultEffect};
use crate::sim::cluster::ErasedObservation;
use crate::sim::engine::AnyEngine;
use crate::sim::event_log::EventKind;
use crate::sim::ids::FaultIndex;
use crate::sim::processes::fault_state::{NodeFlags, Omission};
use crate::trace::{EventId, FaultNumber, TraceEventKind};

impl AnyEngine<'_> {
    /// Applies the effect of an activation. Returns whether there is something to revert at its end.
    pub(super) fn apply_effect(&mut self, activation: Activation) -> bool {
        let Activation { index, number, node, end, cause } = activation;
        let now = self.scheduler.now();
        let fault = &self.faults.definitions[index];
        match fault.effect.clone() {
            FaultEffect::Crash { disk_lost, loses } => {
                let crash = Crash { fault: number, end, disk_lost, loses };
                return self.begin_crash(node, crash, cause);
            }
            FaultEffect::Pause { timers_first } => {
                return self.pause(node, timers_first, number, cause, end);
            }
            FaultEffect::Leave => {
                self.begin_leave(node, number, cause);
                return false;
            }
            FaultEffect::Join => {
                self.faults.is_recurring = fault.schedule.is_endless();
                self.begin_join(node, number, cause);
                return false;
            }
            FaultEffect::Slow { processing } => {
                self.processes.fault_state(node).slowdowns.add((processing, 0), number);
                self.record_fault_start(node, NodeFlags::SLOW, number, cause);
            }
            FaultEffect::Kill => {
                self.processes.fault_state(node).kills.begun += 1;
                self.disturb_program(activation);
            }
            FaultEffect::CorruptFile(corruption) => {
                self.processes.fault_state(node).corruptions.push(corruption);
                self.disturb_program(activation);
            }
            FaultEffect::BrownOut { permille } => {
                self.processes.fault_state(node).brownouts.add(permille, number);
                self.record_fault_start(node, NodeFlags::BROWNOUT, number, cause);
            }
            FaultEffect::Omit { send, receive } => {
                let omission = Omission { send, receive };
                self.processes.fault_state(node).omissions.add(omission, number);
                self.record_fault_start(node, NodeFlags::OMITS, number, cause);
            }
            FaultEffect::Byzantine { behavior } => {
                let state = self.processes.fault_state(node);
                let position = usize::from(behavior);
                state.behaviors.resize(state.behaviors.len().max(position + 1), number);
                state.behaviors[position] = number;
                state.active_behaviors |= 1 << behavior;
                self.record_fault_start(node, NodeFlags::BYZANTINE, number, cause);
            }
            FaultEffect::DelaySends { delay: amount } => {
                self.processes.fault_state(node).send_delays.add(amount, number);
                self.record_fault_start(node, NodeFlags::BYZANTINE_SENDS, number, cause);
            }
            FaultEffect::ForgeSender { sender } => {
                self.processes.fault_state(node).forged_senders.add(sender, number);
                self.record_fault_start(node, NodeFlags::BYZANTINE_SENDS, number, cause);
            }
            FaultEffect::Degrade(degradation) => {
                self.processes.fault_state(node).degradations.add(degradation, number);
                self.record_fault_start(node, NodeFlags::DEGRADED, number, cause);
            }
            FaultEffect::Eavesdrop { to } => {
                self.processes.fault_state(node).taps.add(to, number);
                self.record_fault_start(node, NodeFlags::TAPPED, number, cause);
            }
            FaultEffect::Disk(kind) => {
                let disk = &mut self.processes.fault_state(node).disk;
                match kind {
                    DiskFault::Slow(latency) => disk.latency.add(latency, number),
                    DiskFault::LosesWrites(count) => disk.lost_writes.add(count, number),
                    DiskFault::TornWrite => disk.torn_writes.add((), number),
                    DiskFault::Full(capacity) => disk
                        .capacity_limits
                        .add(disk.bytes_written.saturating_add(capacity), number),
                    DiskFault::Fails(p) => disk.write_failures.add(p, number),
                }
                self.record_fault_start(node, NodeFlags::DISK, number, cause);
            }
            FaultEffect::ClockSkew { offset: amount } => {
                let clock = &mut self.processes.fault_state(node).clock;
                clock.offset = clock.offset.saturating_add(amount);
                // A randomly sampled skew can be zero, which has no effect.
                if amount != 0 {
                    clock.skews.push(number);
                }
                self.record_fault_start(node, NodeFlags::CLOCK, number, cause);
            }
            FaultEffect::ClockDrift { ppm } => {
                let clock = &mut self.processes.fault_state(node).clock;
                if ppm != 0 {
                    clock.drifts.add(ppm, number);
                }
                clock.update_drift_rate(now);
                self.record_fault_start(node, NodeFlags::CLOCK, number, cause);
            }
            FaultEffect::ClockStep { step: amount } => {
                let clock = &mut self.processes.fault_state(node).clock;
                clock.offset = clock.offset.saturating_add(amount);
                self.record_fault_start(node, NodeFlags::CLOCK, number, cause);
                self.record_fault_effect(number, self.event_log.last_event());
            }
            FaultEffect::Partition(mut links) => {
                if node != NodeId::ALL {
                    links.set_target(node);
                }
                self.faults.partitions.push(ActivePartition { index, number, links });
                let event = self.event(EventKind::Fault, NodeId::ALL, u64::from(number));
                self.trace_event(event, cause, node, |_| TraceEventKind::Fault(number));
            }
        }
        true
    }

    /// Reverts the effect of the fault at `index` on `node`, the target of its activation.
    pub(super) fn revert_effect(&mut self, index: FaultIndex, node: NodeId) {
        let fault = &self.faults.definitions[index];
        let number = fault.number;
        match fault.effect.clone() {
            FaultEffect::Crash { .. } => self.end_crash(node, number),
            FaultEffect::Pause { .. } => {
                let event =
                    self.register_fault_event(EventKind::FaultEnd, node, number, EventId::NONE);
                // A crash or a longer pause may have superseded this pause.
                let until = self.processes.fault_state(node).paused_until;
                if self.processes.is_up(node) && until <= self.scheduler.now().as_nanos() {
                    self.record_repair(event, number);
                }
                self.resume(node);
            }
            FaultEffect::Partition(_) => {
                self.faults.partitions.retain(|it| it.index != index);
                self.register_fault_event(EventKind::FaultEnd, NodeId::ALL, number, EventId::NONE);
                self.release_held();
                self.record_repair(self.event_log.last_event(), number);
            }
            FaultEffect::Slow { .. } => {
                let slow = &mut self.processes.fault_state(node).slowdowns;
                slow.remove(number);
                let is_last = slow.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::SLOW), number);
            }
            FaultEffect::Kill => {
                self.processes.fault_state(node).kills.ended += 1;
                self.record_fault_end(node, None, number);
                self.advance_tick(node);
            }
            FaultEffect::BrownOut { .. } => {
                let brownouts = &mut self.processes.fault_state(node).brownouts;
                brownouts.remove(number);
                let is_last = brownouts.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::BROWNOUT), number);
            }
            FaultEffect::Omit { .. } => {
                let omissions = &mut self.processes.fault_state(node).omissions;
                omissions.remove(number);
                let is_last = omissions.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::OMITS), number);
            }
            FaultEffect::Byzantine { behavior } => {
                self.processes.fault_state(node).active_behaviors &= !(1 << behavior);
                self.record_fault_end(node, None, number);
            }
            FaultEffect::DelaySends { .. } => {
                self.processes.fault_state(node).send_delays.remove(number);
                self.record_fault_end(node, None, number);
            }
            FaultEffect::ForgeSender { .. } => {
                self.processes.fault_state(node).forged_senders.remove(number);
                self.record_fault_end(node, None, number);
            }
            FaultEffect::Degrade(_) => {
                let degradations = &mut self.processes.fault_state(node).degradations;
                degradations.remove(number);
                let is_last = degradations.is_empty();
                self.record_fault_end(node, is_last.then_some(NodeFlags::DEGRADED), number);
            }
            FaultEffect::Eavesdrop { .. } => {
                let taps = &mut self.processes.fault_state(node).taps;
                taps.remove(number);
                let is_tapped = !taps.is_empty();
                self.processes.set_flag(node, NodeFlags::TAPPED, is_tapped);
                // This is not a repair, which would extend the deadlines.
                self.register_fault_event(EventKind::FaultEnd, node, number, EventId::NONE);
            }
            FaultEffect::Disk(kind) => {
                let disk = &mut self.processes.fault_state(node).disk;
                match kind {
                    DiskFault::Slow(_) => disk.latency.remove(number),
                    DiskFault::LosesWrites(_) => disk.lost_writes.remove(number),
                    DiskFault::TornWrite => disk.torn_writes.remove(number),
                    DiskFault::Full(_) => disk.capacity_limits.remove(number),
                    DiskFault::Fails(_) => disk.write_failures.remove(number),
                }
                self.sync_disk(node);
                self.record_fault_end(node, None, number);
            }
            FaultEffect::ClockDrift { .. } => {
                let now = self.scheduler.now();
                let clock = &mut self.processes.fault_state(node).clock;
                clock.drifts.remove(number);
                clock.update_drift_rate(now);
                self.record_fault_end(node, None, number);
            }
            FaultEffect::ClockSkew { offset } => {
                let clock = &mut self.processes.fault_state(node).clock;
                clock.offset = clock.offset.saturating_sub(offset);
                clock.skews.retain(|it| *it != number);
                self.record_fault_end(node, None, number);
            }
            // A step is permanent, and a node that left is absent until it joins again.
            FaultEffect::ClockStep { .. }
            | FaultEffect::Leave
            | FaultEffect::CorruptFile(_)
            | FaultEffect::Join => (),
        }
    }

    /// Sets a node flag and records the start of the fault.
    fn record_fault_start(
        &mut self,
        node: NodeId,
        kind: NodeFlags,
        fault: FaultNumber,
        cause: EventId,
    ) {
        self.processes.set_flag(node, kind, true);
        self.register_fault_event(EventKind::Fault, node, fault, cause);
    }

    /// Records the end of a fault at a node, and clears the flag `kind` if one is given.
    fn record_fault_end(&mut self, node: NodeId, kind: Option<NodeFlags>, fault: FaultNumber) {
        if let Some(kind) = kind {
            self.processes.set_flag(node, kind, false);
        }
        let event = self.register_fault_event(EventKind::FaultEnd, node, fault, EventId::NONE);
        self.record_repair(event, fault);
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

    /// Starts a fault that the host of a node's program applies at its next tick. Even a fault
    /// without a duration ends the calm period, because the checkers see no crash.
    fn disturb_program(&mut self, Activation { index, number, node, cause, .. }: Activation) {
        self.record_fault_start(node, NodeFlags::KILLED, number, cause);
        let event = self.event_log.last_event();
        self.record_fault_effect(number, event);
        if !self.faults.definitions[index].schedule.is_endless() {
            self.suspend_deadlines(event, self.scheduler.now(), Some(number));
        }
        self.advance_tick(node);
    }

    /// Suspends liveness deadlines if `fault` is temporary and has just had its first effect since
    /// it began.
    pub(crate) fn suspend_deadlines_on_first_effect(&mut self, fault: FaultNumber, event: EventId) {
        if let Some(until) = self.faults.dormant_faults.remove(&fault)
            && until >= self.scheduler.now()
        {
            self.suspend_deadlines(event, until, Some(fault));
        }
    }

    /// Records that `fault` keeps a node busy until `until`. If the fault is temporary, deadlines
    /// are suspended until then, even if the fault ends earlier.
    pub(crate) fn record_delay(&mut self, fault: FaultNumber, event: EventId, until: SimTime) {
        self.record_fault_effect(fault, event);
        if self.faults.temporary_ends.get(&fault).is_some_and(|end| *end < until) {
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
        if self.faults.byzantine_nodes.insert(node) {
            self.observe(event, ErasedObservation::Byzantine(node));
        }
    }

    /// Reports a node's first omission to the properties.
    pub(crate) fn report_omission(&mut self, node: NodeId, event: EventId) {
        if self.faults.omitting_nodes.insert(node) {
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
        if !self.faults.is_recurring {
            self.observe(event, ErasedObservation::Healed);
        }
    }
}
