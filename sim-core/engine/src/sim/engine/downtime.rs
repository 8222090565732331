//! Applies crash, leave and join faults, which can overlap at one node.

use kernel::id::NodeId;
use kernel::property::CrashKind;

use super::AnyEngine;
use crate::sim::cluster::ErasedObservation;
use crate::sim::faults::crash::{Crash, Membership, Restart};
use crate::sim::processes::flags::NodeFlags;
use crate::sim::real_time::Output;
use crate::trace::{EventId, FaultNumber};

impl AnyEngine<'_> {
    /// Begins a crash. Returns `false` if the node has crashed for a reason other than a fault.
    pub(super) fn begin_crash(&mut self, node: NodeId, crash: Crash, cause: EventId) -> bool {
        if self.processes.is_absent(node) && self.faults.membership(node).is_none() {
            self.faults.begin_downtime(node, &crash, Membership::Absent);
            return true;
        }
        if !self.processes.is_up(node) {
            return self.overlap_crash(node, &crash);
        }
        self.faults.begin_downtime(node, &crash, Membership::Member);
        let Crash { fault, end, disk_lost, loses } = crash;
        let kind = if end.is_some() { CrashKind::Temporary } else { CrashKind::Permanent };
        self.crash(node, kind, fault, cause);
        if !loses.is_empty() {
            self.processes.flag_all(&loses, NodeFlags::SENDER_CRASHED);
            self.net.lose_undelivered(node, loses, fault, self.event_log.last_message());
        }
        if let Some(at) = end {
            self.real_time.emit_output(|| Output::RestartScheduled { node, at, disk_lost });
        }
        true
    }

    /// Begins a crash of a node that is down. Returns `false` if no other crash fault covers it.
    ///
    /// The crash has no event of its own, because the node does not stop again.
    fn overlap_crash(&mut self, node: NodeId, crash: &Crash) -> bool {
        let Some(has_effect) = self.faults.extend_downtime(node, crash) else {
            return false;
        };
        if has_effect {
            self.record_fault_effect(crash.fault, self.event_log.last_event());
            if crash.end.is_none() {
                self.cancel_restart(node);
            }
        }
        true
    }

    /// Makes the outage of a node permanent if it is temporary.
    pub(super) fn cancel_restart(&mut self, node: NodeId) {
        if self.faults.cancel_restart(node) {
            let crash = ErasedObservation::Crashed(node, CrashKind::Permanent);
            self.observe(self.event_log.last_event(), crash);
        }
    }

    /// Ends a crash, and restarts the node unless another crash covers it.
    pub(super) fn end_crash(&mut self, node: NodeId, fault: FaultNumber) {
        if self.is_restart_step_due(node) {
            self.faults.defer_restart(node);
        }
        if let Some(restart) = self.faults.end_crash(node) {
            self.end_downtime(node, fault, restart);
        }
    }

    /// Executes a step that crashes a node, which may already be down.
    pub(super) fn crash_in_step(
        &mut self,
        node: NodeId,
        kind: CrashKind,
        fault: FaultNumber,
        cause: EventId,
    ) {
        let was_up = self.processes.is_up(node);
        if !was_up && self.faults.membership(node).is_none() {
            return;
        }
        self.faults.begin_hold(node, fault, self.scheduler.now());
        match kind {
            CrashKind::Permanent if was_up => _ = self.faults.cancel_restart(node),
            CrashKind::Permanent => self.cancel_restart(node),
            CrashKind::Temporary => (),
        }
        self.crash(node, kind, fault, cause);
    }

    /// Executes a step that restarts a node.
    pub(super) fn restart_in_step(&mut self, node: NodeId) {
        match (self.faults.end_hold(node), self.processes.down_fault(node)) {
            (Some(restart), _) => self.end_downtime(node, restart.last_crash, restart),
            // The node crashed before the interleaving ended all faults.
            (None, Some(fault)) if self.faults.membership(node).is_none() => {
                self.recover(node, fault, false)
            }
            _ => (),
        }
    }

    fn end_downtime(&mut self, node: NodeId, fault: FaultNumber, restart: Restart) {
        let Restart { disk_lost, membership, .. } = restart;
        if membership == Membership::Member {
            return self.recover(node, fault, disk_lost);
        }
        // A script can end a crash that counted as permanent when the node left.
        self.processes.mark_left(node);
        if disk_lost {
            self.record_fault_effect(fault, self.event_log.last_event());
            self.lose_disk(node);
        }
        if let Membership::Joining(join) = membership {
            self.join(node, join, EventId::NONE);
        }
    }

    /// Begins a `Leave`. If a crash covers the node, it then does not restart.
    pub(super) fn begin_leave(&mut self, node: NodeId, fault: FaultNumber, cause: EventId) {
        match self.faults.membership(node) {
            None => self.leave(node, fault, cause),
            Some(Membership::Member) => {
                self.record_leave(node, fault, cause);
                self.leave_while_down(node);
            }
            Some(Membership::Joining(_)) => {
                self.faults.leave_while_down(node);
                self.record_fault_effect(fault, self.event_log.last_event());
            }
            Some(Membership::Absent) => (),
        }
    }

    /// Removes a member that a crash covers. If the crash is permanent, it still counts as one.
    pub(super) fn leave_while_down(&mut self, node: NodeId) {
        if self.faults.leave_while_down(node) {
            self.processes.mark_left(node);
            self.observe_absence(node, self.event_log.last_event());
        }
    }

    /// Begins a `Join`. If a crash covers the node, the join waits for its end.
    pub(super) fn begin_join(&mut self, node: NodeId, fault: FaultNumber, cause: EventId) {
        if self.faults.membership(node).is_none() {
            self.join(node, fault, cause);
        } else if let Some(crash) = self.faults.defer_join(node, fault) {
            self.record_fault_effect(crash, self.event_log.last_event());
        }
    }
}
