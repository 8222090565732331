//! Partition ownership at a leader that cannot consult the group coordinator.
//!
//! Source: fencing tokens (Kleppmann 2017, chapter 8). A consumer claims each partition that the
//! coordinator assigns to it. The claim from the latest generation wins, and invalidates the token
//! of the previous owner.

use alloc::collections::BTreeMap;

use kernel::id::NodeId;

use super::group::Generation;

/// The owner of one partition for each consumer group, during one leader epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Claims {
    last_token: Generation,
    by_group: BTreeMap<u8, Claim>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Claim {
    member: NodeId,
    /// Generation in which the coordinator assigned the partition to `member`.
    generation: Generation,
    token: Generation,
}

impl Claims {
    /// Creates a table without owners. Its tokens are greater than those of all earlier epochs.
    pub(super) fn new(epoch: u32) -> Self {
        Claims {
            last_token: Generation { incarnation: epoch, ..Generation::default() },
            by_group: BTreeMap::new(),
        }
    }

    /// Makes `member` the owner and returns its token, unless there is a claim from a later
    /// generation. A repeated claim gets the same token if that token is greater than
    /// `previous_token`.
    pub(super) fn claim(
        &mut self,
        group: u8,
        member: NodeId,
        generation: Generation,
        previous_token: Generation,
    ) -> Option<Generation> {
        match self.by_group.get(&group) {
            Some(claim) if claim.generation > generation => None,
            Some(claim)
                if (claim.member, claim.generation) == (member, generation)
                    && claim.token > previous_token =>
            {
                Some(claim.token)
            }
            _ => {
                self.last_token.number += 1;
                let token = self.last_token;
                self.by_group.insert(group, Claim { member, generation, token });
                Some(token)
            }
        }
    }

    /// Returns the owner and its token.
    pub(super) fn owner(&self, group: u8) -> Option<(NodeId, Generation)> {
        let claim = self.by_group.get(&group)?;
        Some((claim.member, claim.token))
    }

    /// Invalidates the token of the owner. Returns the owner and that token.
    pub(super) fn revoke(&mut self, group: u8) -> Option<(NodeId, Generation)> {
        let claim = self.by_group.remove(&group)?;
        Some((claim.member, claim.token))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_generation_owns_the_partition() {
        let generation = |number| Generation { number, ..Generation::default() };
        let mut claims = Claims::new(1);
        let mut claim = |member, number, previous_token| {
            claims.claim(0, NodeId(member), generation(number), previous_token)
        };
        let none = Generation::default();
        let first = claim(1, 5, none).expect("the first claim should succeed");
        assert_eq!(claim(1, 5, none), Some(first), "a retransmission keeps the token");
        assert!(claim(1, 5, first) > Some(first), "a fenced owner gets a new token");
        let second = claim(2, 6, none);
        assert_eq!(claim(1, 5, first), None, "a former owner cannot reclaim the partition");
        assert_eq!(claims.owner(0), second.map(|token| (NodeId(2), token)));
        assert!(Claims::new(2).claim(0, NodeId(1), generation(5), none) > second);
    }
}
