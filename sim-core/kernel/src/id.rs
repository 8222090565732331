//! Identifiers for nodes and messages.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::id::{MsgId, MsgIdGenerator, NodeId};
//!
//! let origin = NodeId(2);
//! assert_eq!(origin.to_string(), "n2");
//!
//! let mut ids = MsgIdGenerator::new();
//! assert_eq!(ids.next(origin), MsgId::new(origin, 0));
//! assert_eq!(ids.next(origin).to_string(), "2.1");
//!
//! // After a restart, the sequence starts again in a new incarnation.
//! ids.boot(1);
//! assert_eq!(ids.next(origin).to_string(), "2'1.0");
//! ```

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::spelling::{Spelling, note_part};

/// The ID of a node. Nodes are numbered `0..n`, in the same way under every driver.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u32);

/// Node states are shown through `Debug`, so it matches the traces.
impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl NodeId {
    /// A sentinel that stands for the whole cluster in a trace. No node has this ID.
    pub const ALL: NodeId = NodeId(u32::MAX);

    /// Returns the ID as an index into a per-node table.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }

    /// Returns the node as reports refer to it: `node 3`, or its name in the scenario, such as
    /// `db.0`. Use it in the messages of checkers. Do not use it in a protocol, whose behavior must
    /// not depend on names.
    #[must_use]
    pub const fn named(self) -> NamedNode {
        NamedNode(self)
    }

    /// Returns the name that the scenario gives this node, if any.
    #[must_use]
    pub fn name(self) -> Option<String> {
        NAMES.with_borrow(|names| names.as_ref()?(self))
    }
}

/// The result of [`NodeId::named`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedNode(NodeId);

impl fmt::Display for NamedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.name() {
            Some(name) => f.write_str(&name),
            None => write!(f, "node {}", self.0.0),
        }
    }
}

/// A function that returns the name of a node, if it has one.
pub type NameLookup = Box<dyn Fn(NodeId) -> Option<String>>;

thread_local! {
    /// The names of the innermost [`NameScope`]. A `Display` implementation has no other way to
    /// receive them.
    static NAMES: std::cell::RefCell<Option<NameLookup>> = const { std::cell::RefCell::new(None) };
}

/// A guard that supplies the names for [`NodeId::named`] on this thread until it is dropped.
#[must_use]
pub struct NameScope(Option<NameLookup>);

impl NameScope {
    /// Enters a scope with these names, or without any.
    pub fn new(names: Option<NameLookup>) -> NameScope {
        NameScope(NAMES.replace(names))
    }
}

impl Drop for NameScope {
    fn drop(&mut self) {
        NAMES.set(self.0.take());
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == NodeId::ALL {
            return f.pad("all");
        }
        if Spelling::current().has_names()
            && let Some(name) = self.name()
        {
            return f.write_str(&name);
        }
        write!(f, "n{}", self.0)
    }
}

/// A message ID, made of the original sender, its incarnation and a sequence number. Use
/// [`MsgIdGenerator`] to generate unique IDs.
///
/// The algorithms of Cachin, Guerraoui and Rodrigues assume that messages are unique. A layer meets
/// this assumption by attaching an ID. An ID is displayed as `2.7`, or as `2'1.7` after the
/// origin's first restart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "WireMsgId", into = "WireMsgId")]
pub struct MsgId {
    /// The node that first sent the message.
    pub origin: NodeId,
    /// The number of times that `origin` had restarted.
    pub incarnation: u32,
    /// The sequence number among the messages of this incarnation of `origin`, starting at 0.
    pub seq: u32,
}

impl MsgId {
    /// Returns the ID of a message from the first incarnation of `origin`.
    #[must_use]
    pub const fn new(origin: NodeId, seq: u32) -> MsgId {
        MsgId { origin, incarnation: 0, seq }
    }
}

/// The encoding of a [`MsgId`]. The incarnation is the high half of `seq`, so it takes no space
/// until a node restarts.
#[derive(Serialize, Deserialize)]
#[serde(rename = "MsgId")]
struct WireMsgId {
    origin: NodeId,
    seq: u64,
}

impl From<MsgId> for WireMsgId {
    fn from(id: MsgId) -> Self {
        WireMsgId { origin: id.origin, seq: u64::from(id.incarnation) << 32 | u64::from(id.seq) }
    }
}

impl From<WireMsgId> for MsgId {
    #[expect(clippy::cast_possible_truncation, reason = "the cast selects the low half")]
    fn from(WireMsgId { origin, seq }: WireMsgId) -> Self {
        MsgId { origin, incarnation: (seq >> 32) as u32, seq: seq as u32 }
    }
}

impl fmt::Debug for MsgId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if Spelling::current() != Spelling::Stored {
            note_part(core::any::type_name::<MsgId>(), self);
            return write!(f, "{self}");
        }
        f.debug_struct("MsgId")
            .field("origin", &self.origin)
            .field("incarnation", &self.incarnation)
            .field("seq", &self.seq)
            .finish()
    }
}

impl fmt::Display for MsgId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.incarnation {
            0 => write!(f, "{}.{}", self.origin.0, self.seq),
            incarnation => write!(f, "{}'{incarnation}.{}", self.origin.0, self.seq),
        }
    }
}

/// A generator of consecutive message IDs for one node. Call [`MsgIdGenerator::boot`] when the node
/// boots. Otherwise a restarted node reuses its IDs, and its peers drop its new messages as
/// duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MsgIdGenerator {
    incarnation: u32,
    next: u32,
}

impl MsgIdGenerator {
    /// Creates a generator for the first incarnation.
    #[must_use]
    pub const fn new() -> Self {
        MsgIdGenerator { incarnation: 0, next: 0 }
    }

    /// Starts the sequence of an incarnation. Pass the incarnation of the node's boot event.
    pub const fn boot(&mut self, incarnation: u32) {
        self.incarnation = incarnation;
        self.next = 0;
    }

    /// Returns the next message ID. Pass the same `origin` on every call.
    pub fn next(&mut self, origin: NodeId) -> MsgId {
        let incarnation = self.incarnation;
        let seq = self.next;
        self.next += 1;
        MsgId { origin, incarnation, seq }
    }

    pub(crate) const fn incarnation(&self) -> u32 {
        self.incarnation
    }
}

/// The position of a version among those of a scenario. The first has the scenario's own settings,
/// and `Upgrade` faults lead to the others. Reports count from 1, as in `version 2`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct VersionId(pub usize);

impl VersionId {
    /// The version in which a node runs until it is upgraded.
    pub const INITIAL: VersionId = VersionId(0);

    /// Returns the number that reports show.
    #[must_use]
    pub const fn number(self) -> usize {
        self.0 + 1
    }
}

impl core::fmt::Display for VersionId {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "version {}", self.number())
    }
}
