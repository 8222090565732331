//! The local membership list. Members that are still in their initial state take no memory.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use kernel::id::NodeId;

use super::message::{Incarnation, MemberRecord, MemberState, MembershipUpdate};

/// A sparse membership list. It stores records only for members whose state has changed. At the
/// start, the initial members are alive in their first incarnation, and all other nodes have not
/// joined.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MembershipList {
    records: BTreeMap<NodeId, MemberRecord>,
    failed_members: BTreeSet<NodeId>,
    departed_members: BTreeSet<NodeId>,
}

impl MembershipList {
    pub(super) const fn new() -> Self {
        MembershipList {
            records: BTreeMap::new(),
            failed_members: BTreeSet::new(),
            departed_members: BTreeSet::new(),
        }
    }

    /// Returns the record of `member`. If no record is stored, the state is `Alive` for an initial
    /// member and `Left` for any other node.
    pub(super) fn record(&self, member: NodeId, is_initial_member: bool) -> MemberRecord {
        let initial = || MemberRecord {
            incarnation: Incarnation::default(),
            state: if is_initial_member { MemberState::Alive } else { MemberState::Left },
        };
        let stored_record = self.records.get(&member).copied();
        stored_record.unwrap_or_else(initial)
    }

    /// Applies an update if it overrides the current record, and returns the previous record.
    /// Returns `None` if the update is stale.
    ///
    /// `Confirm` is final within an incarnation, so `Left` does not override it.
    pub(super) fn apply(
        &mut self,
        update: MembershipUpdate,
        is_initial_member: bool,
    ) -> Option<MemberRecord> {
        let MembershipUpdate { member, record, .. } = update;
        let previous = self.record(member, is_initial_member);
        let is_final =
            previous.state == MemberState::Confirm && record.incarnation == previous.incarnation;
        if record <= previous || is_final {
            return None;
        }
        self.records.insert(member, record);
        for (state, set) in [
            (MemberState::Confirm, &mut self.failed_members),
            (MemberState::Left, &mut self.departed_members),
        ] {
            if record.state == state {
                set.insert(member);
            } else {
                set.remove(&member);
            }
        }
        Some(previous)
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

    pub(super) const fn failed_members(&self) -> &BTreeSet<NodeId> {
        &self.failed_members
    }

    /// Returns the nodes to exclude from random selection: members that failed or left,
    /// `late_joiners` that have not joined yet, and `extra_exclusions`.
    pub(super) fn exclusion_list(
        &self,
        extra_exclusions: &[NodeId],
        late_joiners: &[NodeId],
    ) -> ExclusionList {
        let is_unknown = |member: &&NodeId| !self.records.contains_key(member);
        let not_joined = late_joiners.iter().filter(is_unknown);
        let absent_nodes =
            self.failed_members.iter().chain(&self.departed_members).chain(not_joined);
        let mut excluded: Vec<NodeId> = absent_nodes.chain(extra_exclusions).copied().collect();
        excluded.sort();
        excluded.dedup();
        ExclusionList(excluded)
    }
}

/// A sorted list of nodes that are excluded from random selection.
#[derive(Clone, Debug)]
pub(super) struct ExclusionList(Vec<NodeId>);

impl ExclusionList {
    /// Returns the number of eligible nodes in a group of size `nodes`.
    pub(super) fn eligible_count(&self, nodes: u32) -> u32 {
        let excluded = u32::try_from(self.0.len()).unwrap_or(u32::MAX);
        nodes.saturating_sub(excluded)
    }

    /// Returns the eligible node at `index` and excludes it from further selection.
    pub(super) fn take(&mut self, index: u32) -> NodeId {
        let mut node = index;
        let mut position = 0;
        for excluded in &self.0 {
            if excluded.0 > node {
                break;
            }
            node += 1;
            position += 1;
        }
        self.0.insert(position, NodeId(node));
        NodeId(node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn update_with(refutations: u32, state: MemberState) -> MembershipUpdate {
        MembershipUpdate {
            member: NodeId(3),
            record: MemberRecord { incarnation: Incarnation { restarts: 0, refutations }, state },
            reporter: NodeId(0),
        }
    }

    /// SWIM's override rules: a higher incarnation wins, and within an incarnation the more severe
    /// state wins.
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
            assert_eq!(members.apply(update, true).is_some(), is_applied, "{update}");
        }
        assert_eq!(members.failed_members().iter().copied().collect::<Vec<_>>(), [NodeId(3)]);
        assert!(
            members.apply(update_with(2, Alive), true).is_some(),
            "a member that was falsely confirmed as failed can rejoin"
        );
        assert!(members.failed_members().is_empty());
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
        let late_joiners = [NodeId(3), NodeId(7)];
        let mut excluded = members.exclusion_list(&[NodeId(0), NodeId(5)], &late_joiners);
        assert_eq!(excluded.eligible_count(8), 4);
        let picked = [2, 0, 0, 0].map(|index| excluded.take(index));
        assert_eq!(picked, [4, 1, 2, 6].map(NodeId));
        assert_eq!(excluded.eligible_count(8), 0);
    }
}
