//! Crash-stop and crash-recovery failures, and the other changes of a node's status.
//!
//! * **Crash-stop:** the node takes no further step. It loses its timers, its waiting inputs, its
//!   transmit queues and the remaining effects of its current handler. Messages that have left it
//!   still arrive, unless the fault selects them for loss.
//! * **Crash-recovery:** the node later restarts as a new incarnation. Its program is rebuilt and
//!   boots from its disk, so only durable writes survive. Its monotonic clock restarts at zero.
//! * **Leave and join:** a node that leaves first runs a handler, and properties observe that it
//!   left. A node that joins boots as after a restart.
//! * **Pause:** the node keeps its state, and its inputs wait.
//!
//! Source: Cachin, Guerraoui and Rodrigues, §2.2.2 (crashes) and §2.2.4 (crashes with recoveries).

use kernel::id::{NodeId, VersionId};
use kernel::property::CrashKind;
use kernel::time::SimTime;

use super::AnyEngine;
use crate::sim::cluster::{ErasedEvent, ErasedObservation};
use crate::sim::event_log::EventKind;
use crate::sim::ids::EventCause;
use crate::sim::processes::DownReason;
use crate::sim::processes::flags::NodeFlags;
use crate::sim::real_time::Output;
use crate::trace::{EventId, FaultNumber, TraceEventKind};

impl AnyEngine<'_> {
    /// Crashes a node, unless it is already down.
    pub(super) fn crash(
        &mut self,
        node: NodeId,
        kind: CrashKind,
        fault: FaultNumber,
        cause: EventId,
    ) {
        if !self.processes.is_up(node) {
            return;
        }
        self.observe_indications_before_change(node);
        self.timers.disarm_all(node);
        let event = self.event(EventKind::Crash, node, u64::from(fault));
        self.record_fault_effect(fault, event);
        let moment = self.moment(event);
        self.processes.mark_down(node, moment, fault, DownReason::Crashed);
        self.faults.begin_outage(node, fault, event);
        self.trace_event(event, cause, node, |_| TraceEventKind::Crash(fault));
        self.observe(event, ErasedObservation::Crashed(node, kind));
        self.real_time.emit_output(|| Output::Crashed(node, fault));
        self.lose_writes(node, event);
        self.clear_volatile_state(node, event);
        self.discard_queues(node, fault);
    }

    /// Restarts a node when the crash `fault` ends. The node boots with a new program and, unless
    /// `disk_lost` is set, its previous disk.
    pub(super) fn recover(&mut self, node: NodeId, fault: FaultNumber, disk_lost: bool) {
        let Some(incarnation) = self.processes.recover(node) else {
            return;
        };
        // The restart is the next event.
        self.capture_state(node, self.event_log.last_event() + 1);
        // Only the program is rebuilt. The node boots from its existing disk.
        self.cluster.nodes_mut().rebuild(node, self.processes.version(node));
        if disk_lost {
            self.lose_disk(node);
        }
        self.real_time.emit_output(|| Output::Restarted(node, incarnation));
        let cause = self.record_recovery(node, incarnation, fault);
        self.boot(node, cause);
    }

    /// Boots a node from the contents of its disk.
    pub(super) fn boot(&mut self, node: NodeId, cause: EventCause) {
        self.complete_upgrade(node);
        let incarnation = self.processes.incarnation(node);
        if incarnation > 0 {
            self.processes.restart_clock(node, self.scheduler.now());
            self.revive_duplicates_for(node);
        }
        self.handle(node, ErasedEvent::Boot { incarnation }, cause);
    }

    /// Clears the gauges and the pending work of a node that has stopped, and checks the
    /// invariants.
    fn clear_volatile_state(&mut self, node: NodeId, event: EventId) {
        let now = self.scheduler.now();
        if let Some(gauges) = self.event_log.gauges() {
            gauges.remove_node(node, now);
        }
        if self.inspects_handlers {
            self.check_invariants(node, event);
        }
        self.discard_work(node);
    }

    pub(super) fn lose_disk(&mut self, node: NodeId) {
        self.cluster.nodes_mut().wipe_disk(node);
        self.processes.reset_disk_usage(node);
        self.real_time.emit_output(|| Output::DiskLost(node));
    }

    /// Records that a node has restarted, and returns the cause for its boot event.
    pub(super) fn record_recovery(
        &mut self,
        node: NodeId,
        incarnation: u32,
        fault: FaultNumber,
    ) -> EventCause {
        self.event_log.counters_mut().recoveries += 1;
        self.real_time.record_restart(self.scheduler.now());
        self.faults.set_last_repair(self.scheduler.now(), fault);
        let event = self.event(EventKind::Recover, node, u64::from(incarnation));
        self.trace_event(event, EventId::NONE, node, |_| TraceEventKind::Recover(fault));
        self.observe(event, ErasedObservation::Recovered(node));
        EventCause { event, depth: 0 }
    }

    /// Removes a node from the group. Its leave handler runs unless the node is busy.
    pub(super) fn leave(&mut self, node: NodeId, fault: FaultNumber, cause: EventId) {
        if !self.processes.is_up(node) {
            return;
        }
        let event = self.record_leave(node, fault, cause);
        if !self.processes.has_any_flag(node, NodeFlags::BUSY) {
            self.handle(node, ErasedEvent::Leave, EventCause { event, depth: 0 });
        }
        // The effects of the leave handler may have triggered a crash.
        if !self.processes.is_up(node) {
            return self.leave_while_down(node);
        }
        self.observe_indications_before_change(node);
        self.timers.disarm_all(node);
        let moment = self.moment(event);
        self.processes.mark_down(node, moment, fault, DownReason::Left);
        self.observe_absence(node, event);
        self.clear_volatile_state(node, event);
    }

    /// Records that a node leaves, and returns the event.
    pub(super) fn record_leave(
        &mut self,
        node: NodeId,
        fault: FaultNumber,
        cause: EventId,
    ) -> EventId {
        let event = self.event(EventKind::Absent, node, u64::from(fault));
        self.record_fault_effect(fault, event);
        self.trace_event(event, cause, node, |_| TraceEventKind::Absent(fault));
        event
    }

    pub(super) fn observe_absence(&mut self, node: NodeId, event: EventId) {
        self.observe(event, ErasedObservation::Absent(node));
        self.observe(event, ErasedObservation::Crashed(node, CrashKind::Permanent));
    }

    /// Marks a node as absent at the start of the run. `fault` is the fault that later makes the
    /// node join.
    pub(super) fn start_absent(&mut self, node: NodeId, fault: FaultNumber) {
        let event = self.event(EventKind::Absent, node, u64::from(fault));
        self.trace_event(event, EventId::NONE, node, |_| TraceEventKind::Absent(fault));
        let moment = self.moment(event);
        self.processes.mark_down(node, moment, fault, DownReason::NotJoined);
        self.observe_absence(node, event);
    }

    /// Adds a node to the group, unless it is already a member. The node boots with a new program
    /// and its previous disk.
    pub(super) fn join(&mut self, node: NodeId, fault: FaultNumber, cause: EventId) {
        let Some(incarnation) = self.processes.join(node) else {
            return;
        };
        let version = self.processes.version(node);
        if incarnation > 0 || version != VersionId::INITIAL {
            self.cluster.nodes_mut().rebuild(node, version);
        }
        if incarnation > 0 {
            self.real_time.record_restart(self.scheduler.now());
            self.real_time.emit_output(|| Output::Restarted(node, incarnation));
        }
        self.faults.set_last_repair(self.scheduler.now(), fault);
        let event = self.event(EventKind::Join, node, u64::from(incarnation));
        self.record_fault_effect(fault, event);
        self.trace_event(event, cause, node, |_| TraceEventKind::Join(fault));
        self.observe(event, ErasedObservation::Recovered(node));
        self.boot(node, EventCause { event, depth: 0 });
    }

    /// Pauses a node until `end`. Returns `false` if the node is down.
    pub(super) fn pause(
        &mut self,
        node: NodeId,
        timers_first: bool,
        fault: FaultNumber,
        cause: EventId,
        end: Option<SimTime>,
    ) -> bool {
        if !self.processes.is_up(node) {
            return false;
        }
        let event = self.register_fault_event(EventKind::Fault, node, fault, cause);
        self.record_fault_effect(fault, event);
        self.processes.pause(node, timers_first, end);
        true
    }
}
