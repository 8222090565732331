//! Expands a [`Group`] into an ordered list of receivers. Drivers, layers and checkers all use this
//! order.
//!
//! # Examples
//!
//! ```
//! use stormglass::kernel::id::NodeId;
//! use stormglass::kernel::overlay::Overlay;
//! use stormglass::kernel::port::Group;
//!
//! let receivers: Vec<NodeId> =
//!     Group::Others.receivers(NodeId(1), &Overlay::complete(3)).collect();
//! assert_eq!(receivers, [NodeId(0), NodeId(2)]);
//! ```

use std::ops::Range;

use super::id::NodeId;
use super::overlay::Overlay;
use super::port::Group;

impl Group {
    /// Returns the receivers of a message that `from` sends to this group, in ascending order.
    #[inline]
    #[must_use]
    pub fn receivers(self, from: NodeId, overlay: &Overlay) -> Receivers {
        let excluded = match self {
            Group::NeighborsExcept(excluded) => overlay.neighbor_index(from, excluded),
            _ => None,
        };
        let count = match self {
            Group::One(_) => 1,
            Group::All => overlay.nodes(),
            Group::Others => overlay.nodes() - 1,
            Group::Neighbors => overlay.degree(from),
            Group::NeighborsExcept(_) => overlay.degree(from) - u32::from(excluded.is_some()),
        };
        Receivers { from, to: self, overlay: overlay.clone(), excluded, indices: 0..count }
    }

    /// Returns the zero-based index of `member` among the receivers of a message that `from` sends
    /// to this group.
    #[inline]
    #[must_use]
    pub fn receiver_index(self, from: NodeId, member: NodeId, overlay: &Overlay) -> u32 {
        let neighbor_index = |other| overlay.neighbor_index(from, other);
        match self {
            Group::One(_) => 0,
            Group::All => member.0,
            Group::Others => member.0 - u32::from(member > from),
            Group::Neighbors => neighbor_index(member).unwrap_or(0),
            Group::NeighborsExcept(excluded) => {
                let follows_excluded = neighbor_index(excluded).is_some() && excluded < member;
                neighbor_index(member).unwrap_or(0) - u32::from(follows_excluded)
            }
        }
    }
}

/// An indexed range of the receivers of a group send. Clones share the overlay.
#[derive(Clone, Debug)]
pub struct Receivers {
    from: NodeId,
    to: Group,
    overlay: Overlay,
    /// The index of the excluded neighbor, if any.
    excluded: Option<u32>,
    indices: Range<u32>,
}

impl Receivers {
    /// Returns the indices of the remaining receivers.
    #[inline]
    #[must_use]
    pub fn indices(&self) -> Range<u32> {
        self.indices.clone()
    }

    /// Returns the remaining receivers in order.
    pub fn iter(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.indices.clone().map(|index| self.node_at(index))
    }

    /// Returns the receivers as two ranges of consecutive node IDs. Returns `None` if the receivers
    /// cannot be represented this way.
    #[must_use]
    pub fn id_ranges(&self) -> Option<[Range<u32>; 2]> {
        let Range { start, end } = self.indices;
        let from = self.from.0;
        match self.to {
            Group::All => Some([start..end, end..end]),
            Group::Others | Group::Neighbors if self.overlay.is_complete() => {
                Some([start..end.min(from).max(start), start.max(from) + 1..end.max(from) + 1])
            }
            _ => None,
        }
    }

    /// Returns the number of receivers other than the sender.
    #[inline]
    #[must_use]
    pub fn remote_count(&self) -> u64 {
        u64::from(self.indices.end - self.indices.start) - u64::from(self.sender_index().is_some())
    }

    /// Removes and returns the shortest prefix that contains `count` receivers other than the
    /// sender.
    ///
    /// # Panics
    /// Panics if there are fewer than `count` such receivers.
    #[must_use]
    pub fn split_front(&mut self, count: u64) -> Receivers {
        assert!(
            count <= self.remote_count(),
            "only {} remote receivers remain",
            self.remote_count()
        );
        let start = self.indices.start;
        let mut end =
            start + u32::try_from(count).expect("the count should not exceed the number of nodes");
        // The sender does not count toward `count`, so a prefix that includes the sender needs one
        // more index.
        if count > 0 && self.sender_index().is_some_and(|self_entry| self_entry < end) {
            end += 1;
        }
        self.indices.start = end;
        Receivers { indices: start..end, ..self.clone() }
    }

    /// Returns the receiver at `index`.
    #[inline]
    fn node_at(&self, index: u32) -> NodeId {
        match self.to {
            Group::One(to) => to,
            Group::All => NodeId(index),
            Group::Others => NodeId(index + u32::from(index >= self.from.0)),
            Group::Neighbors => self.overlay.neighbor(self.from, index),
            Group::NeighborsExcept(_) => {
                let skip = self.excluded.is_some_and(|excluded| index >= excluded);
                self.overlay.neighbor(self.from, index + u32::from(skip))
            }
        }
    }

    /// Returns the sender's index if the sender is among the remaining receivers.
    #[inline]
    fn sender_index(&self) -> Option<u32> {
        match self.to {
            Group::One(to) => (to == self.from).then_some(0),
            Group::All => Some(self.from.0),
            _ => None,
        }
        .filter(|index| self.indices.contains(index))
    }
}

/// Yields the receivers without borrowing the overlay, so a layer can emit effects while it
/// iterates.
impl Iterator for Receivers {
    type Item = NodeId;

    fn next(&mut self) -> Option<NodeId> {
        let index = self.indices.next()?;
        Some(self.node_at(index))
    }
}

impl Overlay {
    /// Returns how many of the `receivers` of a message from `sender` are its neighbors.
    #[inline]
    #[must_use]
    pub fn count_neighbors(&self, sender: NodeId, receivers: &Receivers) -> u64 {
        if self.is_complete() && receivers.id_ranges().is_some() {
            return receivers.remote_count();
        }
        receivers.iter().filter(|to| self.neighbor_index(sender, *to).is_some()).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(receivers: &Receivers) -> Vec<u32> {
        receivers.iter().map(|node| node.0).collect()
    }

    #[test]
    fn receivers_and_indices_match_the_group() {
        let edge = |a, b| (NodeId(a), NodeId(b));
        let overlay = Overlay::from_edges(5, [edge(1, 0), edge(1, 3), edge(1, 4)]);
        let unicast = Group::One(NodeId(2));
        let excluded = |node| Group::NeighborsExcept(NodeId(node));
        for (group, expected) in [
            (unicast, &[2][..]),
            (Group::All, &[0, 1, 2, 3, 4]),
            (Group::Others, &[0, 2, 3, 4]),
            (Group::Neighbors, &[0, 3, 4]),
            (excluded(3), &[0, 4]),
            (excluded(2), &[0, 3, 4]),
        ] {
            let receivers = group.receivers(NodeId(1), &overlay);
            assert_eq!(ids(&receivers), expected, "{group:?}");
            for (index, node) in (0..).zip(receivers) {
                assert_eq!(group.receiver_index(NodeId(1), node, &overlay), index, "{group:?}");
            }
        }
    }

    #[test]
    fn id_ranges_match_the_iterator() {
        let complete = Overlay::complete(6);
        let edgeless = Overlay::from_edges(6, []);
        for from in (0..6).map(NodeId) {
            for group in [Group::All, Group::Others, Group::Neighbors] {
                for first in 0..3 {
                    let mut receivers = group.receivers(from, &complete);
                    let front = receivers.split_front(first);
                    for receivers in [front, receivers] {
                        let id_ranges = receivers
                            .id_ranges()
                            .expect("receivers in a complete overlay should form two ID ranges");
                        let nodes: Vec<u32> = id_ranges.into_iter().flatten().collect();
                        assert_eq!(nodes, ids(&receivers), "{from} {group:?} {first}");
                    }
                }
            }
            let neighbors = Group::Neighbors.receivers(from, &edgeless);
            let unicast = Group::One(NodeId(3)).receivers(from, &complete);
            assert_eq!((neighbors.id_ranges(), unicast.id_ranges()), (None, None));
        }
    }

    /// The sender does not count toward the prefix and never forms a prefix on its own.
    #[test]
    fn split_counts_only_remote_receivers() {
        let overlay = Overlay::complete(5);
        let split = |from: u32, to: Group, count: u64| {
            let mut rest = to.receivers(NodeId(from), &overlay);
            let first = rest.split_front(count);
            (ids(&first), first.remote_count(), ids(&rest))
        };
        assert_eq!(split(0, Group::All, 2), (vec![0, 1, 2], 2, vec![3, 4]));
        assert_eq!(split(3, Group::All, 3), (vec![0, 1, 2], 3, vec![3, 4]));
        assert_eq!(split(4, Group::All, 4), (vec![0, 1, 2, 3], 4, vec![4]));
        assert_eq!(split(2, Group::All, 0), (vec![], 0, vec![0, 1, 2, 3, 4]));
        assert_eq!(split(2, Group::Others, 2), (vec![0, 1], 2, vec![3, 4]));
        let self_entry = Group::One(NodeId(2)).receivers(NodeId(2), &overlay);
        assert_eq!(
            self_entry.remote_count(),
            0,
            "a message to self should have no remote receivers"
        );
    }
}
