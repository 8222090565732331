//! The cluster metadata that the controller distributes and that every broker persists.

use alloc::vec::Vec;
use core::fmt;

use kernel::id::NodeId;
use macros::payload;

/// The current leader and in-sync replicas (ISR), as decided by the controller. The ISR is the set
/// of brokers that have every committed change.
#[payload]
#[derive(Default)]
pub struct LeaderAndIsr {
    /// Leader epoch, which increases with every election.
    pub epoch: u32,
    /// Number of ISR changes in this epoch.
    pub version: u32,
    /// The leader, if any, and its incarnation. A leader that restarts loses its leadership.
    pub leader: Option<(NodeId, u32)>,
    /// In-sync replicas, in ascending order.
    pub in_sync: Vec<NodeId>,
}

impl LeaderAndIsr {
    /// Returns the pair `(epoch, version)`. The pair is greater for a newer `LeaderAndIsr`.
    #[must_use]
    pub const fn epoch_and_version(&self) -> (u32, u32) {
        (self.epoch, self.version)
    }

    /// Returns the leader, if any.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.leader.map(|(node, _)| node)
    }
}

impl fmt::Display for LeaderAndIsr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}.{}", self.epoch, self.version)?;
        match self.leader {
            Some((NodeId(leader), _)) => write!(f, ", leader n{leader}")?,
            None => f.write_str(", no leader")?,
        }
        f.write_str(", isr")?;
        for NodeId(node) in &self.in_sync {
            write!(f, " n{node}")?;
        }
        Ok(())
    }
}
