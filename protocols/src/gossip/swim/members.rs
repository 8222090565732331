//! The local membership list. Members that are still in their initial state take no memory.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;

use super::message::{Incarnation, MemberRecord, MemberState, MembershipUpdate};

/// A sparse membership list. It stores records only for members whose state has changed. Initially, founders are alive
/// in their first incarnation and all other nodes have not joined.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MembershipList {
    records: BTreeMap<NodeId, MemberRecord>,
    failed: BTreeSet<NodeId>,
    left: BTreeSet<NodeId>,
}

impl MembershipList {
    pub(super) const fn new() -> Self {
        MembershipList {
            records: BTreeMap::new(),
            failed: BTreeSet::new(),
            left: BTreeSet::new(),
        }
    }

    /// Returns the record of a member. Without a stored record, a founder is `Alive` and any other node is `Left`.
    pub(super) fn record(&self, member: NodeId, is_founder: bool) -> MemberRecord {
        let initial = || MemberRecord {
            incarnation: Incarnation::default(),
            state: match is_founder {
                true => MemberState::Alive,
                false => MemberState::Left,
            },
        };
        let known = self.records.get(&member).copied();
        known.unwrap_or_else(initial)
    }

    /// Applies an update if it overrides the current record, and returns the previous record. Returns `None` if the
    /// update is stale.
    ///
    /// `Confirm` is final within an incarnation, so `Left` does not override it.
    pub(super) fn apply(
        &mut self,
        update: MembershipUpdate,
        is_founder: bool,
    ) -> Option<MemberRecord> {
        let MembershipUpdate { member, record, .. } = update;
        let before = self.record(member, is_founder);
        let is_final =
            before.state == MemberState::Confirm && record.incarnation == before.incarnation;
        if record <= before || is_final {
            return None;
        }
        self.records.insert(member, record);
        for (state, set) in [
            (MemberState::Confirm, &mut self.failed),
            (MemberState::Left, &mut self.left),
        ] {
            if record.state == state {
                set.insert(member);
            } else {
                set.remove(&member);
            }
        }
        Some(before)
    }

    /// Returns an update for every stored record, with `reporter` as its source.
    pub(super) fn all_updates(
        &self,
        reporter: NodeId,
    ) -> impl Iterator<Item = MembershipUpdate> + '_ {
        let update = move |(member, record): (&NodeId, &MemberRecord)| MembershipUpdate {
            member: *member,
            record: *record,
            reporter,
        };
        self.records.iter().map(update)
    }

    pub(super) const fn failed(&self) -> &BTreeSet<NodeId> {
        &self.failed
    }

    /// Returns the nodes to exclude from random selection: members that failed or left, `newcomers` that have not
    /// joined, and `others`.
    pub(super) fn excluded(&self, others: &[NodeId], newcomers: &[NodeId]) -> Excluded {
        let is_unknown = |member: &&NodeId| !self.records.contains_key(member);
        let missing = newcomers.iter().filter(is_unknown);
        let gone = self.failed.iter().chain(&self.left).chain(missing);
        let mut excluded: Vec<NodeId> = gone.chain(others).copied().collect();
        excluded.sort();
        excluded.dedup();
        Excluded(excluded)
    }
}

/// A sorted list of nodes that are excluded from random selection.
#[derive(Clone, Debug)]
pub(super) struct Excluded(Vec<NodeId>);

impl Excluded {
    /// Returns the number of eligible nodes in a group of size `nodes`.
    pub(super) fn eligible_count(&self, nodes: u32) -> u32 {
        let excluded = u32::try_from(self.0.len()).unwrap_or(u32::MAX);
        nodes.saturating_sub(excluded)
    }

    /// Returns the eligible node at `index` and excludes it from further selection.
    pub(super) fn take(&mut self, index: u32) -> NodeId {
        let mut node = index;
        let mut before = 0;
        for excluded in &self.0 {
            if excluded.0 > node {
                break;
            }
            node += 1;
            before += 1;
        }
        self.0.insert(before, NodeId(node));
        NodeId(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn update_with(refutations: u32, state: MemberState) -> MembershipUpdate {
        MembershipUpdate {
            member: NodeId(3),
            record: MemberRecord {
                incarnation: Incarnation {
                    restarts: 0,
                    refutations,
                },
                state,
            },
            reporter: NodeId(0),
        }
    }

    /// SWIM's override rules: a higher incarnation wins, and within an incarnation the more severe state wins.
    #[test]
    fn updates_override_by_incarnation_then_state() {
        use MemberState::{Alive, Confirm, Left, Suspect};
        let mut members = MembershipList::new();
        for (update, is_applied) in [
            (update_with(0, Alive), false),
            (update_with(0, Suspect), true),
            (update_with(0, Alive), false),
            (update_with(1, Alive), true),
            (update_with(0, Confirm), false),
            (update_with(1, Suspect), true),
            (update_with(1, Confirm), true),
            (update_with(1, Suspect), false),
            (update_with(1, Left), false),
        ] {
            assert_eq!(
                members.apply(update, true).is_some(),
                is_applied,
                "{update}"
            );
        }
        assert_eq!(
            members.failed().iter().copied().collect::<Vec<_>>(),
            [NodeId(3)]
        );
        assert!(
            members.apply(update_with(2, Alive), true).is_some(),
            "a member that was falsely confirmed as failed can rejoin"
        );
        assert!(members.failed().is_empty());
        assert!(members.apply(update_with(2, Left), true).is_some());
        assert!(
            members.apply(update_with(2, Confirm), true).is_none(),
            "a member that left cannot be confirmed as failed"
        );
    }

    #[test]
    fn selects_each_eligible_member_once() {
        let mut members = MembershipList::new();
        members.apply(update_with(0, MemberState::Confirm), true);
        let newcomers = [NodeId(3), NodeId(7)];
        let mut excluded = members.excluded(&[NodeId(0), NodeId(5)], &newcomers);
        assert_eq!(excluded.eligible_count(8), 4);
        let picked = [2, 0, 0, 0].map(|index| excluded.take(index));
        assert_eq!(picked, [4, 1, 2, 6].map(NodeId));
        assert_eq!(excluded.eligible_count(8), 0);
    }
}
