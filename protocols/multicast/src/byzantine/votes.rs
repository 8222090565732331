//! Vote counting for `Echo` and `Ready` messages. Only the first vote of each process counts in a
//! multicast instance.

use alloc::collections::{BTreeMap, BTreeSet};

use base::seen::SeenSet;
use kernel::prelude::*;

/// Vote tallies for the open multicast instances. Only the ID of a closed instance is kept, which
/// takes a few bits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Votes<P> {
    closed: SeenSet,
    open: BTreeMap<MsgId, VoteTally<P>>,
}

impl<P> Votes<P> {
    pub(super) const fn new() -> Self {
        Votes { closed: SeenSet::new(), open: BTreeMap::new() }
    }

    /// Counts the vote of `from` and returns the new number of votes for `payload`.
    ///
    /// Returns `None` and ignores the vote if the instance is closed, its origin does not exist, or
    /// `from` has already voted in it.
    pub(super) fn add<L: Protocol>(
        &mut self,
        from: NodeId,
        id: MsgId,
        payload: &P,
        fx: &mut impl Effects<L>,
    ) -> Option<u32>
    where
        P: Payload,
    {
        if id.origin.0 >= fx.nodes() {
            fx.mark("no_such_origin");
            return None;
        }
        if self.is_closed(id) {
            return None;
        }
        self.open.entry(id).or_default().add(from, payload)
    }

    pub(super) fn close(&mut self, id: MsgId) {
        self.open.remove(&id);
        self.closed.insert(id);
    }

    pub(super) fn is_closed(&self, id: MsgId) -> bool {
        self.closed.contains(id)
    }
}

/// The voters and the vote count per payload for one instance. The size is bounded because each
/// process adds at most one vote.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct VoteTally<P> {
    voters: BTreeSet<NodeId>,
    counts: BTreeMap<P, u32>,
}

impl<P> Default for VoteTally<P> {
    fn default() -> Self {
        VoteTally { voters: BTreeSet::new(), counts: BTreeMap::new() }
    }
}

impl<P: Payload> VoteTally<P> {
    fn add(&mut self, from: NodeId, payload: &P) -> Option<u32> {
        if !self.voters.insert(from) {
            return None;
        }
        let count = self.counts.entry(payload.clone()).or_insert(0);
        *count += 1;
        Some(*count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_only_first_vote_per_process() {
        let mut votes = VoteTally::default();
        assert_eq!(votes.add(NodeId(0), &'a'), Some(1));
        assert_eq!(votes.add(NodeId(0), &'a'), None);
        assert_eq!(votes.add(NodeId(0), &'b'), None, "a vote cannot be changed");
        assert_eq!(votes.add(NodeId(1), &'b'), Some(1));
        assert_eq!(votes.add(NodeId(2), &'a'), Some(2));
    }
}
