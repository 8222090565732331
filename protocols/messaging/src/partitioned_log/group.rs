//! Consumer groups: membership and partition assignment.
//!
//! Source: Kafka's group protocol (KIP-62) and incremental cooperative rebalancing (KIP-429).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::fmt;
use core::ops::Range;

use kernel::id::NodeId;
use macros::payload;

/// The generation of a consumer group. It increases with every change of membership or assignment.
#[payload(Copy)]
#[derive(Default)]
pub struct Generation {
    /// The broker's incarnation. The broker loses all group memberships when it crashes.
    pub incarnation: u32,
    /// Number of group changes in this incarnation.
    pub number: u32,
    /// Number of times that the group's offsets were rewound in this incarnation.
    pub rewinds: u32,
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}", self.number)?;
        if self.incarnation > 0 {
            write!(f, "@{}", self.incarnation)?;
        }
        Ok(())
    }
}

/// The consumer groups of a log. Each group reads a whole topic at an independent pace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerGroups {
    /// Number of groups, at least 1.
    pub count: u8,
    /// The first consumer. Consumers are assigned to groups in round-robin order, starting with
    /// this node.
    pub first_consumer: NodeId,
    /// Number of partitions per topic, at least 1.
    pub partitions: u32,
    /// Whether each group reads its own topic, which the previous group writes. Otherwise, there is
    /// only one topic.
    ///
    /// Partitions are numbered consecutively across the topics.
    pub is_pipeline: bool,
}

impl ConsumerGroups {
    /// Returns the group numbers. They start at 1, except that a single group has the number 0.
    pub fn numbers(self) -> impl Iterator<Item = u8> + Clone {
        match self.count {
            0 | 1 => 0..=0,
            count => 1..=count,
        }
    }

    /// Returns the partitions of the topic that `group` reads.
    pub(super) fn input_partitions(self, group: u8) -> Range<u32> {
        let topic = if self.is_pipeline { group.saturating_sub(1) } else { 0 };
        let first = u32::from(topic) * self.partitions;
        first..first + self.partitions
    }

    /// Returns the groups that read `partition`.
    pub(super) fn readers(self, partition: u32) -> impl Iterator<Item = u8> {
        self.numbers().filter(move |group| self.input_partitions(*group).contains(&partition))
    }

    /// Returns the partition to which the reader of `partition` writes its output, or `None` if
    /// there is no next topic.
    pub(super) fn output_partition(self, partition: u32) -> Option<u32> {
        let output = partition.checked_add(self.partitions)?;
        self.readers(output).next().map(|_| output)
    }

    /// Returns the ID of the consumer group that `member` belongs to.
    #[must_use]
    pub fn group_of(self, member: NodeId) -> u8 {
        if self.count <= 1 {
            return 0;
        }
        let index = member.0.wrapping_sub(self.first_consumer.0) % u32::from(self.count);
        u8::try_from(index).map_or(0, |index| index + 1)
    }
}

/// The protocol for reassigning partitions when a group changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, macros::Settings)]
pub enum RebalanceProtocol {
    /// All members abandon their current work and receive a new assignment.
    #[default]
    Eager,
    /// Only the partitions needed to balance the group move, and each moves only after its owner
    /// has released it.
    Cooperative,
}

/// The broker's state for one consumer group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct GroupState {
    rebalance: RebalanceProtocol,
    generation: Generation,
    /// Current members, each with its incarnation and the generation in which it joined.
    members: BTreeMap<NodeId, (u32, Generation)>,
    /// The restarted members that wait for their old sessions to expire, each with its new
    /// incarnation. A broker cannot know that the old process has ended.
    successors: BTreeMap<NodeId, u32>,
    /// Owner of each partition.
    owners: BTreeMap<u32, PartitionOwner>,
}

/// The group member that a partition is assigned to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PartitionOwner {
    node: NodeId,
    /// Member that receives the partition once the current owner has released it.
    next_owner: Option<NodeId>,
}

impl GroupState {
    /// Creates an empty group for this incarnation of the broker.
    pub(super) fn new(rebalance: RebalanceProtocol, incarnation: u32) -> Self {
        GroupState {
            rebalance,
            generation: Generation { incarnation, number: 0, rewinds: 0 },
            members: BTreeMap::new(),
            successors: BTreeMap::new(),
            owners: BTreeMap::new(),
        }
    }

    pub(super) const fn generation(&self) -> Generation {
        self.generation
    }

    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.keys().copied()
    }

    /// Returns the incarnation in which `node` is a member.
    pub(super) fn incarnation_of(&self, node: NodeId) -> Option<u32> {
        self.members.get(&node).map(|(incarnation, _)| *incarnation)
    }

    /// Records that a later incarnation of a member wants to join. Returns whether that starts a new
    /// generation, in which all members wait.
    pub(super) fn add_successor(&mut self, node: NodeId, incarnation: u32) -> bool {
        let stops_group = self.successors.is_empty() && self.rebalance == RebalanceProtocol::Eager;
        let latest = self.successors.entry(node).or_default();
        *latest = incarnation.max(*latest);
        if stops_group {
            self.bump_generation();
        }
        stops_group
    }

    /// Returns whether `node` has been a member ever since `generation`.
    pub(super) fn was_member_in(&self, node: NodeId, generation: Generation) -> bool {
        self.members
            .get(&node)
            .is_some_and(|(_, joined)| (*joined..=self.generation).contains(&generation))
    }

    /// Adds a member and starts a new generation.
    pub(super) fn join(&mut self, node: NodeId, incarnation: u32) {
        self.bump_generation();
        self.members.insert(node, (incarnation, self.generation));
    }

    /// Removes a member and starts a new generation. Returns the incarnation that waits to replace
    /// it, if there is one.
    pub(super) fn leave(&mut self, node: NodeId) -> Option<u32> {
        self.members.remove(&node);
        self.bump_generation();
        self.successors.remove(&node)
    }

    /// Starts a new generation.
    pub(super) fn bump_generation(&mut self) {
        self.generation.number += 1;
    }

    /// Starts a generation in which members must discard their positions, because the offsets were
    /// rewound.
    pub(super) fn rewind(&mut self) {
        self.generation.rewinds += 1;
        self.bump_generation();
    }

    /// Assigns `partitions` to the members, according to the rebalance protocol.
    pub(super) fn assign_partitions(&mut self, partitions: Range<u32>) {
        if self.rebalance == RebalanceProtocol::Eager {
            // An eager rebalance completes only when every member has rejoined or expired.
            if !self.successors.is_empty() {
                return self.owners.clear();
            }
            let members: Vec<NodeId> = self.members().collect();
            let round_robin = partitions.zip(members.into_iter().cycle());
            let owner = |(partition, node)| (partition, PartitionOwner { node, next_owner: None });
            self.owners = round_robin.map(owner).collect();
            return;
        }
        let members = &self.members;
        self.owners.retain(|_, owner| members.contains_key(&owner.node));
        let mut remaining_quotas = self.quotas(partitions.end - partitions.start);
        let mut take_quota = |node: &NodeId| match remaining_quotas.get_mut(node) {
            Some(quota) if *quota > 0 => {
                *quota -= 1;
                true
            }
            _ => false,
        };
        // Sticky assignment: each owner keeps its partitions up to its quota.
        let mut unassigned = Vec::new();
        for partition in partitions {
            match self.owners.get_mut(&partition) {
                Some(owner) if take_quota(&owner.node) => owner.next_owner = None,
                _ => unassigned.push(partition),
            }
        }
        let recipients =
            remaining_quotas.into_iter().flat_map(|(node, quota)| (0..quota).map(move |_| node));
        for (partition, node) in unassigned.into_iter().zip(recipients) {
            let owner = self.owners.entry(partition);
            let new_owner = PartitionOwner { node, next_owner: None };
            owner.and_modify(|owner| owner.next_owner = Some(node)).or_insert(new_owner);
        }
    }

    /// Returns the target number of partitions for each member. If the partitions do not divide
    /// evenly, the members that currently own the most partitions each get one more.
    fn quotas(&self, partitions: u32) -> BTreeMap<NodeId, u32> {
        let mut members: Vec<NodeId> = self.members().collect();
        let owned_count =
            |node: &NodeId| self.owners.values().filter(|owner| owner.node == *node).count();
        members.sort_by_key(|node| Reverse(owned_count(node)));
        let count = u32::try_from(members.len()).unwrap_or(u32::MAX).max(1);
        let extra = (0..).map(|index| u32::from(index < partitions % count));
        let members = members.into_iter().zip(extra);
        members.map(|(node, extra)| (node, partitions / count + extra)).collect()
    }

    /// Transfers the partitions revoked from `member` to their next owners, after the member has
    /// acknowledged the current generation. Returns `true` if any partition moved.
    pub(super) fn complete_revocation(&mut self, member: NodeId) -> bool {
        let mut moved_any = false;
        for owner in self.owners.values_mut() {
            if owner.node == member
                && let Some(next) = owner.next_owner.take()
            {
                owner.node = next;
                moved_any = true;
            }
        }
        moved_any
    }

    /// Returns the partitions assigned to `member`, excluding those that are being revoked.
    pub(super) fn assignment(&self, member: NodeId) -> impl Iterator<Item = u32> + '_ {
        let is_assigned =
            move |owner: &PartitionOwner| owner.node == member && owner.next_owner.is_none();
        let owners = self.owners.iter();
        owners.filter_map(move |(partition, owner)| is_assigned(owner).then_some(*partition))
    }

    /// Returns the current owner of a partition.
    pub(super) fn owner(&self, partition: u32) -> Option<NodeId> {
        self.owners.get(&partition).map(|owner| owner.node)
    }
}
