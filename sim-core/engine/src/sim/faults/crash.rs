//! Overlapping crashes. A node is up only while it is a member and no crash covers it.

use kernel::id::NodeId;
use kernel::property::CrashKind;
use kernel::time::SimTime;

use super::fault::NodeBitSet;
use crate::sim::cluster::ErasedObservation;
use crate::sim::engine::AnyEngine;
use crate::sim::real_time::Output;
use crate::trace::{EventId, FaultNumber};

/// The crash faults that currently cover a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Downtime {
    /// Number of crashes that have begun and have not ended.
    crashes: u32,
    /// The end of the last crash, or `None` if one of them is permanent.
    restart: Option<SimTime>,
    /// Whether any crash since the node went down has lost its disk.
    disk_lost: bool,
    /// The number of the crash that ends last.
    last_crash: FaultNumber,
    membership: Membership,
}

/// The membership of a node that a crash covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Membership {
    Member,
    Absent,
    /// The `Join` with this number takes effect when the last crash ends.
    Joining(FaultNumber),
}

impl Downtime {
    const fn new(crash: &Crash, membership: Membership) -> Downtime {
        let Crash { fault, end, disk_lost, .. } = *crash;
        Downtime { crashes: 1, restart: end, disk_lost, last_crash: fault, membership }
    }

    /// Returns whether the node boots when the last crash ends.
    pub(super) fn will_boot(&self) -> bool {
        self.restart.is_some() && self.membership != Membership::Absent
    }
}

/// One activation of a crash fault.
pub(super) struct Crash {
    pub(super) fault: FaultNumber,
    /// The end of the crash, or `None` if it is permanent.
    pub(super) end: Option<SimTime>,
    pub(super) disk_lost: bool,
    pub(super) loses: NodeBitSet,
}

impl AnyEngine<'_> {
    /// Begins a crash. Returns `false` if the node has crashed for a reason other than a fault.
    pub(super) fn begin_crash(&mut self, node: NodeId, crash: Crash, cause: EventId) -> bool {
        if self.processes.is_absent(node) && !self.faults.downtimes.contains_key(&node) {
            self.faults.downtimes.insert(node, Downtime::new(&crash, Membership::Absent));
            return true;
        }
        if !self.processes.is_up(node) {
            return self.extend_downtime(node, &crash);
        }
        self.faults.downtimes.insert(node, Downtime::new(&crash, Membership::Member));
        let Crash { fault, end, disk_lost, loses } = crash;
        let kind = if end.is_some() { CrashKind::Temporary } else { CrashKind::Permanent };
        self.crash(node, kind, fault, cause);
        if !loses.is_empty() {
            self.lose_undelivered(node, loses, fault);
        }
        if let Some(at) = end {
            self.emit_output(|| Output::RestartScheduled { node, at, disk_lost });
        }
        true
    }

    /// Adds a crash to those that cover a node. Returns `false` if no crash fault covers it.
    ///
    /// The crash has an effect if it delays or prevents the restart, or loses the disk. It has no
    /// event of its own, because the node does not stop again.
    fn extend_downtime(&mut self, node: NodeId, crash: &Crash) -> bool {
        let Some(downtime) = self.faults.downtimes.get_mut(&node) else {
            return false;
        };
        let loses_disk = crash.disk_lost && !downtime.disk_lost;
        downtime.crashes += 1;
        downtime.disk_lost |= crash.disk_lost;
        let Some(restart) = downtime.restart else {
            return true;
        };
        if crash.end.is_none_or(|end| end > restart) {
            downtime.last_crash = crash.fault;
        }
        if downtime.membership == Membership::Absent {
            downtime.restart = crash.end.map(|end| end.max(restart));
            return true;
        }
        let event = self.event_log.last_event();
        match crash.end {
            None => {
                self.record_fault_effect(crash.fault, event);
                self.cancel_restart(node);
            }
            Some(end) if end > restart || loses_disk => {
                downtime.restart = Some(end.max(restart));
                self.record_fault_effect(crash.fault, event);
            }
            Some(_) => (),
        }
        true
    }

    /// Makes the outage of a node permanent if it is temporary.
    pub(crate) fn cancel_restart(&mut self, node: NodeId) {
        let downtime = self.faults.downtimes.get_mut(&node);
        if let Some(downtime) = downtime.filter(|it| it.restart.is_some()) {
            downtime.restart = None;
            let crash = ErasedObservation::Crashed(node, CrashKind::Permanent);
            self.observe(self.event_log.last_event(), crash);
        }
    }

    /// Ends a crash, and restarts the node unless another crash covers it.
    pub(super) fn end_crash(&mut self, node: NodeId, fault: FaultNumber) {
        let Some(downtime) = self.faults.downtimes.get_mut(&node) else {
            return;
        };
        downtime.crashes -= 1;
        if downtime.crashes > 0 {
            return;
        }
        let Downtime { disk_lost, membership, .. } = *downtime;
        self.faults.downtimes.remove(&node);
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
        let Some(downtime) = self.faults.downtimes.get_mut(&node) else {
            return self.leave(node, fault, cause);
        };
        match downtime.membership {
            Membership::Member => {
                self.record_leave(node, fault, cause);
                self.leave_while_down(node);
            }
            Membership::Joining(_) => {
                downtime.membership = Membership::Absent;
                self.record_fault_effect(fault, self.event_log.last_event());
            }
            Membership::Absent => (),
        }
    }

    /// Removes a member that a crash covers. If the crash is permanent, it still counts as one.
    pub(crate) fn leave_while_down(&mut self, node: NodeId) {
        let Some(downtime) = self.faults.downtimes.get_mut(&node) else {
            return;
        };
        downtime.membership = Membership::Absent;
        if downtime.restart.is_some() {
            self.processes.mark_left(node);
            self.observe_absence(node, self.event_log.last_event());
        }
    }

    /// Begins a `Join`. If a crash covers the node, the join waits for its end.
    pub(super) fn begin_join(&mut self, node: NodeId, fault: FaultNumber, cause: EventId) {
        let Some(downtime) = self.faults.downtimes.get_mut(&node) else {
            return self.join(node, fault, cause);
        };
        if downtime.membership == Membership::Absent {
            downtime.membership = Membership::Joining(fault);
            let crash = downtime.last_crash;
            self.record_fault_effect(crash, self.event_log.last_event());
        }
    }
}
