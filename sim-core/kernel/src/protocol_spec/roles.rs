//! The roles and names of a protocol's nodes.

use core::ops::Range;

use crate::id::NodeId;
use crate::time::SimDuration;

/// The roles of the nodes. One role accepts requests, and a workload skips the nodes that have
/// another.
///
/// ```
/// use stormglass::prelude::*;
///
/// let roles = Roles::new("client").with("server", 0..3);
/// assert_eq!(roles.of(NodeId(2)), "server");
/// assert!(roles.accepts_requests(NodeId(3)));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Roles {
    requester: &'static str,
    others: Vec<(&'static str, Range<u32>)>,
    /// Named groups of consecutive nodes, which start at node 0 and have no gaps. A scenario can
    /// refer to a group by its name, and to the first member of `api` as `api.0`.
    pub groups: Vec<(String, Range<u32>)>,
    /// The node that models the protocol's environment. It must be the last node. The `faults` of a
    /// scenario never affect it or its links.
    pub fault_exempt: Option<NodeId>,
    /// Whether a `Kill` of a node that accepts requests is a `Crash`, so that the checkers waive
    /// its pending operations.
    pub kill_crashes_requesters: bool,
    /// The nodes that callers take [out of rotation](crate::driver::HostEnv::draining) during an
    /// upgrade, with the time after which the callers notice each change.
    pub discovery_delays: Vec<(Range<u32>, SimDuration)>,
}

impl Default for Roles {
    fn default() -> Roles {
        Roles::new("client")
    }
}

impl Roles {
    /// Gives all nodes the role `requester`, which accepts requests.
    #[must_use]
    pub const fn new(requester: &'static str) -> Roles {
        Roles {
            requester,
            others: Vec::new(),
            groups: Vec::new(),
            fault_exempt: None,
            kill_crashes_requesters: false,
            discovery_delays: Vec::new(),
        }
    }

    /// Gives some nodes a role that accepts no requests. It replaces their earlier role.
    #[must_use]
    pub fn with(mut self, role: &'static str, nodes: Range<u32>) -> Roles {
        self.others.push((role, nodes));
        self
    }

    /// Like [`Roles::with`], for at most one node.
    #[must_use]
    pub fn with_node(self, role: &'static str, node: impl Into<Option<NodeId>>) -> Roles {
        self.with(role, node.into().map_or(0..0, |it| it.0..it.0.saturating_add(1)))
    }

    /// Returns the role of a node.
    #[must_use]
    pub fn of(&self, node: NodeId) -> &'static str {
        let other = self.others.iter().rfind(|(_, it)| it.contains(&node.0));
        other.map_or(self.requester, |(role, _)| role)
    }

    /// Returns whether a node accepts requests.
    #[must_use]
    pub fn accepts_requests(&self, node: NodeId) -> bool {
        self.others.iter().all(|(_, it)| !it.contains(&node.0))
    }
}
