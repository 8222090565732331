//! Identifiers for nodes and messages.
//!
//! # Examples
//!
//! ```
//! use sim_core::kernel::id::{MsgId, MsgIdGenerator, NodeId};
//!
//! let origin = NodeId(2);
//! assert_eq!(origin.to_string(), "n2");
//!
//! let mut ids = MsgIdGenerator::new();
//! assert_eq!(ids.next(origin), MsgId { origin, seq: 0 });
//! assert_eq!(ids.next(origin).to_string(), "2.1");
//! ```

use core::fmt;
use serde::{Deserialize, Serialize};

/// The ID of a node. Nodes are numbered `0..n`, in the same way under every driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u32);

impl NodeId {
    /// A sentinel that stands for the whole cluster in a trace. No node has this ID.
    pub const ALL: NodeId = NodeId(u32::MAX);

    /// Returns the ID as an index into a per-node table.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == NodeId::ALL {
            return f.pad("all");
        }
        write!(f, "n{}", self.0)
    }
}

/// A message ID, made of the original sender and a sequence number. Use [`MsgIdGenerator`] to generate unique IDs.
///
/// The algorithms of Cachin, Guerraoui and Rodrigues assume that messages are unique. A layer meets this assumption by
/// attaching an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MsgId {
    /// The node that first sent the message.
    pub origin: NodeId,
    /// The sequence number among the messages of `origin`, starting at 0.
    pub seq: u32,
}

impl fmt::Display for MsgId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.origin.0, self.seq)
    }
}

/// A generator of consecutive message IDs for one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MsgIdGenerator {
    next: u32,
}

impl MsgIdGenerator {
    /// Creates a generator that starts at sequence number 0.
    #[must_use]
    pub const fn new() -> Self {
        MsgIdGenerator { next: 0 }
    }

    /// Returns the next message ID. Pass the same `origin` on every call.
    pub fn next(&mut self, origin: NodeId) -> MsgId {
        let seq = self.next;
        self.next += 1;
        MsgId { origin, seq }
    }
}
