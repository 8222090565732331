//! Overlapping crashes. A node is up only while it is a member and no crash covers it. The crash of
//! an interleaving's step *holds* the node until another step restarts it.

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::Faults;
use crate::sim::node_set::NodeBitSet;
use crate::trace::FaultNumber;

/// The crash faults that currently cover a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Downtime {
    /// Number of crashes that have begun and have not ended.
    crashes: u32,
    /// Whether the node also waits for a step.
    is_held: bool,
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
pub(crate) enum Membership {
    Member,
    Absent,
    /// The `Join` with this number takes effect when the last crash ends.
    Joining(FaultNumber),
}

impl Downtime {
    const fn new(crash: &Crash, membership: Membership) -> Downtime {
        let Crash { fault, end, disk_lost, .. } = *crash;
        Downtime {
            crashes: 1,
            is_held: false,
            restart: end,
            disk_lost,
            last_crash: fault,
            membership,
        }
    }

    /// Returns whether the node boots when the last crash ends.
    pub(super) fn will_boot(&self) -> bool {
        self.restart.is_some() && self.membership != Membership::Absent
    }
}

/// One activation of a crash fault.
pub(crate) struct Crash {
    pub(crate) fault: FaultNumber,
    /// The end of the crash, or `None` if it is permanent.
    pub(crate) end: Option<SimTime>,
    pub(crate) disk_lost: bool,
    pub(crate) loses: NodeBitSet,
}

/// The state of a node when its last crash ends.
pub(crate) struct Restart {
    /// The crash that was to end last.
    pub(crate) last_crash: FaultNumber,
    pub(crate) disk_lost: bool,
    pub(crate) membership: Membership,
}

impl Faults {
    /// Returns the membership of a node, or `None` if no crash covers it.
    pub(crate) fn membership(&self, node: NodeId) -> Option<Membership> {
        self.downtimes.get(&node).map(|it| it.membership)
    }

    /// Records the first crash that covers a node.
    pub(crate) fn begin_downtime(&mut self, node: NodeId, crash: &Crash, membership: Membership) {
        self.downtimes.insert(node, Downtime::new(crash, membership));
    }

    /// Adds a crash to those that cover a node, or returns `None` if there are none.
    ///
    /// Returns whether the crash has an effect: it delays or prevents the restart, or loses the
    /// disk. If such a crash is permanent, the caller must [cancel the
    /// restart](Faults::cancel_restart).
    pub(crate) fn extend_downtime(&mut self, node: NodeId, crash: &Crash) -> Option<bool> {
        let downtime = self.downtimes.get_mut(&node)?;
        let loses_disk = crash.disk_lost && !downtime.disk_lost;
        downtime.crashes += 1;
        downtime.disk_lost |= crash.disk_lost;
        let Some(restart) = downtime.restart else {
            return Some(false);
        };
        let ends_later = crash.end.is_none_or(|end| end > restart);
        if ends_later {
            downtime.last_crash = crash.fault;
        }
        if downtime.membership == Membership::Absent {
            downtime.restart = crash.end.map(|end| end.max(restart));
            return Some(false);
        }
        if let Some(end) = crash.end {
            downtime.restart = Some(end.max(restart));
        }
        Some(ends_later || loses_disk)
    }

    /// Makes the downtime of a node permanent. Returns whether it was temporary.
    pub(crate) fn cancel_restart(&mut self, node: NodeId) -> bool {
        self.downtimes.get_mut(&node).and_then(|it| it.restart.take()).is_some()
    }

    /// Ends one of the crashes that cover a node. Returns `None` unless it is the last one.
    pub(crate) fn end_crash(&mut self, node: NodeId) -> Option<Restart> {
        self.downtimes.get_mut(&node)?.crashes -= 1;
        self.take_ended_downtime(node)
    }

    /// Holds a node for the crash of a step, which a fault's crash may overlap.
    pub(crate) fn begin_hold(&mut self, node: NodeId, fault: FaultNumber, now: SimTime) {
        let crash = Crash { fault, end: Some(now), disk_lost: false, loses: NodeBitSet::default() };
        let uncovered = Downtime { crashes: 0, ..Downtime::new(&crash, Membership::Member) };
        let downtime = self.downtimes.entry(node).or_insert(uncovered);
        downtime.is_held = true;
        downtime.last_crash = fault;
    }

    /// Leaves the restart of a node that a fault has crashed to a step.
    pub(crate) fn defer_restart(&mut self, node: NodeId) {
        if let Some(downtime) = self.downtimes.get_mut(&node) {
            downtime.is_held = true;
        }
    }

    /// Ends the hold of a node. Returns `None` if a crash still covers it.
    pub(crate) fn end_hold(&mut self, node: NodeId) -> Option<Restart> {
        self.downtimes.get_mut(&node)?.is_held = false;
        self.take_ended_downtime(node)
    }

    fn take_ended_downtime(&mut self, node: NodeId) -> Option<Restart> {
        let downtime = self.downtimes.get(&node)?;
        if downtime.crashes > 0 || downtime.is_held {
            return None;
        }
        let Downtime { last_crash, disk_lost, membership, .. } = self.downtimes.remove(&node)?;
        Some(Restart { last_crash, disk_lost, membership })
    }

    /// Returns whether a node waits for a step that restarts it.
    pub(crate) fn is_held(&self, node: NodeId) -> bool {
        self.downtimes.get(&node).is_some_and(|it| it.is_held)
    }

    /// Returns whether the crash of a fault covers a node.
    pub(crate) fn is_covered(&self, node: NodeId) -> bool {
        self.downtimes.get(&node).is_some_and(|it| it.crashes > 0)
    }

    /// Returns the end of the crashes that cover a node, if there are any and all are temporary.
    pub(crate) fn covered_until(&self, node: NodeId) -> Option<SimTime> {
        self.downtimes.get(&node).filter(|it| it.crashes > 0)?.restart
    }

    /// Makes a node absent if a crash covers it. Returns whether its downtime is temporary.
    pub(crate) fn leave_while_down(&mut self, node: NodeId) -> bool {
        let Some(downtime) = self.downtimes.get_mut(&node) else {
            return false;
        };
        downtime.membership = Membership::Absent;
        downtime.restart.is_some()
    }

    /// Makes an absent node join when its last crash ends, and returns that crash.
    pub(crate) fn defer_join(&mut self, node: NodeId, join: FaultNumber) -> Option<FaultNumber> {
        let downtime = self.downtimes.get_mut(&node)?;
        if downtime.membership != Membership::Absent {
            return None;
        }
        downtime.membership = Membership::Joining(join);
        Some(downtime.last_crash)
    }
}
