//! The group of consumers: who belongs to it, and who reads which partition.
//!
//! Source: the group protocol of Kafka (KIP-62), and its incremental cooperative rebalancing (KIP-429).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::id::NodeId;

/// The members of a group between two changes. Each change begins a greater one.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Generation {
    /// The life of the broker: it forgets the group in a crash.
    pub incarnation: u32,
    /// The number of the change in this life, from 1; 0 if there was none.
    pub number: u32,
    /// How often the group's offsets were rewound in this incarnation of the broker.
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

/// Several groups may read a log, each all of it and at its own pace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Groups {
    /// How many there are, at least 1.
    pub count: u8,
    /// The first consumer. It and those behind it belong to the groups in turn.
    pub first: NodeId,
}

impl Groups {
    /// Their numbers, from 1; a group that is alone has the number 0.
    pub fn numbers(self) -> impl Iterator<Item = u8> + Clone {
        match self.count {
            0 | 1 => 0..=0,
            count => 1..=count,
        }
    }

    /// The number of the group to which a consumer belongs.
    #[must_use]
    pub fn of(self, member: NodeId) -> u8 {
        if self.count <= 1 {
            return 0;
        }
        let place = member.0.wrapping_sub(self.first.0) % u32::from(self.count);
        u8::try_from(place).map_or(0, |place| place + 1)
    }
}

/// What becomes of partitions when the group changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Rebalance {
    /// All members drop what they are at, and are given partitions anew.
    #[default]
    Eager,
    /// Only so many change hands that all have equally many, and each of them only when its reader has given it up.
    Cooperative,
}

/// What the broker knows of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Group {
    rebalance: Rebalance,
    generation: Generation,
    /// The members, with their lives.
    members: BTreeMap<NodeId, u32>,
    /// With cooperative rebalancing: who reads which partition.
    readers: BTreeMap<u32, Reader>,
}

/// Who reads a partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Reader {
    node: NodeId,
    /// To whom it is to give the partition up.
    next: Option<NodeId>,
}

impl Group {
    /// Nobody has been heard of in this life of the broker.
    pub(super) fn new(rebalance: Rebalance, incarnation: u32) -> Self {
        Group {
            rebalance,
            generation: Generation {
                incarnation,
                number: 0,
                rewinds: 0,
            },
            members: BTreeMap::new(),
            readers: BTreeMap::new(),
        }
    }

    pub(super) const fn generation(&self) -> Generation {
        self.generation
    }

    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.keys().copied()
    }

    /// Has a later life of this process been heard of?
    pub(super) fn knows_later(&self, node: NodeId, incarnation: u32) -> bool {
        let known = self.members.get(&node);
        known.is_some_and(|known| *known > incarnation)
    }

    /// A process is there; true if that is news.
    pub(super) fn join(&mut self, node: NodeId, incarnation: u32) -> bool {
        let is_new = self.members.insert(node, incarnation) != Some(incarnation);
        if is_new {
            self.change();
        }
        is_new
    }

    /// A process is there no longer.
    pub(super) fn leave(&mut self, node: NodeId) {
        self.members.remove(&node);
        self.change();
    }

    /// A new generation begins.
    pub(super) fn change(&mut self) {
        self.generation.number += 1;
    }

    /// Starts a generation in which members must discard their positions, because the offsets were rewound.
    pub(super) fn rewind(&mut self) {
        self.generation.rewinds += 1;
        self.change();
    }

    /// Spreads so many partitions over the members.
    pub(super) fn balance(&mut self, partitions: u32) {
        if self.rebalance == Rebalance::Eager {
            let members: Vec<NodeId> = self.members().collect();
            let turns = (0..partitions).zip(members.into_iter().cycle());
            let reader = |(partition, node)| (partition, Reader { node, next: None });
            self.readers = turns.map(reader).collect();
            return;
        }
        let members = &self.members;
        self.readers
            .retain(|_, reader| members.contains_key(&reader.node));
        let mut room = self.room(partitions);
        let mut has_room = |node: &NodeId| match room.get_mut(node) {
            Some(left) if *left > 0 => {
                *left -= 1;
                true
            }
            _ => false,
        };
        // Whoever reads a partition goes on as long as it has room for it.
        let mut free = Vec::new();
        for partition in 0..partitions {
            match self.readers.get_mut(&partition) {
                Some(reader) if has_room(&reader.node) => reader.next = None,
                _ => free.push(partition),
            }
        }
        let others = room
            .into_iter()
            .flat_map(|(node, left)| (0..left).map(move |_| node));
        for (partition, node) in free.into_iter().zip(others) {
            let reader = self.readers.entry(partition);
            let new = Reader { node, next: None };
            reader
                .and_modify(|reader| reader.next = Some(node))
                .or_insert(new);
        }
    }

    /// How many partitions each member is to have: if they cannot all have equally many, who has most has one more.
    fn room(&self, partitions: u32) -> BTreeMap<NodeId, u32> {
        let mut members: Vec<NodeId> = self.members().collect();
        let has = |node: &NodeId| self.readers.values().filter(|it| it.node == *node).count();
        members.sort_by_key(|node| Reverse(has(node)));
        let count = u32::try_from(members.len()).unwrap_or(u32::MAX).max(1);
        let more = (0..).map(|place| u32::from(place < partitions % count));
        let members = members.into_iter().zip(more);
        members
            .map(|(node, more)| (node, partitions / count + more))
            .collect()
    }

    /// A member has heard of the present generation: what it was to give up is given up. True if that was anything.
    pub(super) fn hand_over(&mut self, member: NodeId) -> bool {
        let mut is_any = false;
        for reader in self.readers.values_mut() {
            if reader.node == member
                && let Some(next) = reader.next.take()
            {
                reader.node = next;
                is_any = true;
            }
        }
        is_any
    }

    /// What a member is to read from now on.
    pub(super) fn share(&self, member: NodeId) -> impl Iterator<Item = u32> + '_ {
        let is_its = move |reader: &Reader| reader.node == member && reader.next.is_none();
        let readers = self.readers.iter();
        readers.filter_map(move |(partition, reader)| is_its(reader).then_some(*partition))
    }

    /// Who reads a partition.
    pub(super) fn reader(&self, partition: u32) -> Option<NodeId> {
        self.readers.get(&partition).map(|reader| reader.node)
    }
}
