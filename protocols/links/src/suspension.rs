//! The link's side of [suspended retransmissions](Retransmissions).

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use kernel::driver::Retransmissions;
use kernel::env::Env;
use kernel::id::NodeId;

/// The peers whose messages a link keeps without a deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SuspendedPeers(BTreeSet<NodeId>);

impl SuspendedPeers {
    pub(crate) const fn new() -> SuspendedPeers {
        SuspendedPeers(BTreeSet::new())
    }

    /// Reports that a retransmission to `peer` is due. Returns whether the link must skip it.
    pub(crate) fn skips(&mut self, peer: NodeId, env: &mut Env) -> bool {
        let Some(Retransmissions { suspended, due }) = &mut env.link.retransmissions else {
            return false;
        };
        due.push(peer);
        let is_suspended = suspended.contains(&peer);
        if is_suspended {
            self.0.insert(peer);
        }
        is_suspended
    }

    /// Removes and returns the peers to which the link must retransmit again, in ascending order.
    pub(crate) fn take_resumed(&mut self, env: &Env) -> Vec<NodeId> {
        let resumed: Vec<NodeId> = match &env.link.retransmissions {
            Some(current) => self.0.difference(&current.suspended).copied().collect(),
            None => self.0.iter().copied().collect(),
        };
        for peer in &resumed {
            self.0.remove(peer);
        }
        resumed
    }
}
