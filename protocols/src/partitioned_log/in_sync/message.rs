//! The messages between brokers, their controller, and all others.

use core::fmt;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;

use super::journal::Numbered;
use crate::partitioned_log::message::Message as Plain;

/// What travels: what producers and consumers say to the leader and hear from it, and what concerns its replicas.
pub type Message = Either<Plain, Replication>;

/// Who leads, and who has all that is confirmed. The controller decides it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Term {
    /// Each election begins a greater one.
    pub epoch: u32,
    /// How often the brokers in sync have changed since.
    pub version: u32,
    /// Who leads, if anybody can, and in which of its lives: whoever comes back from a crash leads no more.
    pub leader: Option<(NodeId, u32)>,
    /// In ascending order.
    pub in_sync: Vec<NodeId>,
}

impl Term {
    /// Which of two terms is the later one.
    #[must_use]
    pub const fn place(&self) -> (u32, u32) {
        (self.epoch, self.version)
    }

    /// Who leads.
    #[must_use]
    pub fn leader(&self) -> Option<NodeId> {
        self.leader.map(|(node, _)| node)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "e{}.{}", self.epoch, self.version)?;
        match self.leader {
            Some((NodeId(leader), _)) => write!(f, ", n{leader} leads")?,
            None => f.write_str(", nobody leads")?,
        }
        f.write_str(", in sync")?;
        for NodeId(node) in &self.in_sync {
            write!(f, " n{node}")?;
        }
        Ok(())
    }
}

/// What concerns replicas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Replication {
    /// To the controller: a broker is there.
    Alive {
        /// Its life.
        incarnation: u32,
    },
    /// To the controller: a producer or consumer is new.
    WhoLeads,
    /// From the controller, to everybody.
    Leads(Term),
    /// The leader asks the controller to write down who is in sync.
    InSync {
        /// The term that this is to follow.
        after: (u32, u32),
        /// In ascending order.
        in_sync: Vec<NodeId>,
    },
    /// A follower has all changes before a place, and asks for the next ones.
    Fetch {
        /// The present epoch.
        epoch: u32,
        /// This place.
        from: u64,
        /// The epoch of the last change before it, 0 if there is none.
        last: u32,
    },
    /// The leader has more changes.
    Append {
        /// The present epoch.
        epoch: u32,
        /// The place of the first one.
        from: u64,
        /// One or more.
        changes: Vec<Numbered>,
    },
    /// The leader does not have what a follower has from this place on.
    Truncate {
        /// The present epoch.
        epoch: u32,
        /// This place.
        upto: u64,
        /// The journal that this is about: its length, and the epoch of its last change.
        of: (u64, u32),
    },
}

impl fmt::Display for Replication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Replication::Alive { .. } => f.write_str("Alive"),
            Replication::WhoLeads => f.write_str("WhoLeads"),
            Replication::Leads(term) => write!(f, "Leads{{{term}}}"),
            Replication::InSync { in_sync, .. } => {
                f.write_str("InSync{")?;
                for (place, NodeId(node)) in in_sync.iter().enumerate() {
                    let space = if place == 0 { "" } else { " " };
                    write!(f, "{space}n{node}")?;
                }
                f.write_str("}")
            }
            Replication::Fetch { epoch, from, .. } => write!(f, "Fetch{{e{epoch} from {from}}}"),
            Replication::Append {
                epoch,
                from,
                changes,
            } => write!(f, "Append{{e{epoch} from {from}, {}}}", changes.len()),
            Replication::Truncate { epoch, upto, .. } => {
                write!(f, "Truncate{{e{epoch} to {upto}}}")
            }
        }
    }
}
