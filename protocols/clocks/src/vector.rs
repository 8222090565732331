//! Vector clock: one counter per process, which counts that process's events in the causal past of
//! the current event.
//!
//! One event happened before another if and only if its vector is smaller: no entry is larger, and
//! the vectors differ. Unlike a scalar clock, a vector clock therefore detects concurrent events.
//!
//! * Sources: Fidge (1988) and Mattern (1989), independently.
//! * Cost: up to N integers per message, which is optimal (Charron-Bost 1991).
//! * Limitations: the set of processes must be known, and the vector grows with it.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;

use kernel::prelude::*;
use macros::payload;

use super::{Clock, Timestamp};

/// The vector clock of one process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct VectorClock(VectorTime);

impl VectorClock {
    /// Creates a clock with all entries at zero.
    #[must_use]
    pub const fn new() -> Self {
        VectorClock(VectorTime::new())
    }
}

impl Clock for VectorClock {
    type Time = VectorTime;

    fn tick(&mut self, me: NodeId, _: impl FnOnce() -> LocalTime) -> VectorTime {
        self.0.increment(me);
        self.0.clone()
    }

    fn receive(
        &mut self,
        me: NodeId,
        remote: &VectorTime,
        wall: impl FnOnce() -> LocalTime,
    ) -> VectorTime {
        self.0.merge(remote);
        self.tick(me, wall)
    }

    fn is_valid_timestamp(&self, remote: &VectorTime, nodes: u32) -> bool {
        remote.is_valid_for(nodes)
    }
}

/// A sparse vector timestamp: one counter per process, sorted by node ID, with zero entries
/// omitted.
///
/// Use [`VectorTime::compare`] for the causal order. [`Ord`] only compares the entries
/// lexicographically.
#[payload]
#[derive(Default)]
pub struct VectorTime(Vec<(NodeId, u32)>);

impl VectorTime {
    /// Creates a vector with all entries at zero.
    #[must_use]
    pub const fn new() -> VectorTime {
        VectorTime(Vec::new())
    }

    /// Increments the entry for `node`, saturating at `u32::MAX`.
    pub fn increment(&mut self, node: NodeId) {
        let known = self.get(node);
        self.raise_to(node, known.saturating_add(1));
    }

    /// Sets each entry to the maximum of the two vectors.
    pub fn merge(&mut self, other: &VectorTime) {
        for (node, count) in &other.0 {
            self.raise_to(*node, *count);
        }
    }

    /// Compares the vectors in the componentwise partial order. Returns `None` if they are
    /// concurrent.
    #[must_use]
    pub fn compare(&self, other: &VectorTime) -> Option<Ordering> {
        match (self.dominates(other), other.dominates(self)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        }
    }

    /// Returns the entry for `node`, or 0 if there is none.
    #[must_use]
    pub fn get(&self, node: NodeId) -> u32 {
        self.search(node).map_or(0, |index| self.0[index].1)
    }

    /// Returns the entries that are not zero.
    pub fn entries(&self) -> impl Iterator<Item = (NodeId, u32)> {
        self.0.iter().copied()
    }

    /// Returns whether the entries are sorted and unique, as they are for every correct process.
    /// Comparisons of malformed vectors are meaningless.
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        self.0.windows(2).all(|pair| pair[0].0 < pair[1].0)
    }

    /// Returns whether the vector is well formed and all its node IDs are below `nodes`.
    #[must_use]
    pub fn is_valid_for(&self, nodes: u32) -> bool {
        self.is_well_formed() && self.0.last().is_none_or(|(node, _)| node.0 < nodes)
    }

    fn dominates(&self, other: &VectorTime) -> bool {
        other.0.iter().all(|(node, count)| self.get(*node) >= *count)
    }

    fn raise_to(&mut self, node: NodeId, count: u32) {
        match self.search(node) {
            Ok(index) => self.0[index].1 = self.0[index].1.max(count),
            Err(index) => self.0.insert(index, (node, count)),
        }
    }

    fn search(&self, node: NodeId) -> Result<usize, usize> {
        self.0.binary_search_by_key(&node, |(known, _)| *known)
    }
}

impl Timestamp for VectorTime {
    /// Returns one entry per node, such as `(2, 1, 0)`. In a large system, it returns only the
    /// nonzero entries.
    fn to_text(&self, nodes: u32) -> alloc::string::String {
        if nodes > 16 {
            return alloc::format!("{self}");
        }
        let entries: Vec<_> =
            (0..nodes).map(|node| alloc::format!("{}", self.get(NodeId(node)))).collect();
        alloc::format!("({})", entries.join(", "))
    }

    fn as_vector(&self) -> Option<&VectorTime> {
        Some(self)
    }

    fn causal_cmp(&self, other: &VectorTime) -> Option<Ordering> {
        self.compare(other)
    }
}

impl fmt::Display for VectorTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[")?;
        for (index, (node, count)) in self.0.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{node}:{count}")?;
        }
        f.write_str("]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;
    use kernel::wire;

    #[test]
    fn orders_causal_events_and_detects_concurrency() {
        let wall = LocalTime::default;
        let mut one = VectorClock::new();
        let mut two = VectorClock::new();
        let a = one.tick(NodeId(0), wall);
        let b = two.tick(NodeId(1), wall);
        assert_eq!(a.causal_cmp(&b), None, "the events are concurrent");
        let c = two.receive(NodeId(1), &a, wall);
        assert_eq!(c.to_string(), "[n0:1, n1:2]");
        assert_eq!(a.causal_cmp(&c), Some(Ordering::Less));
        assert_eq!(c.causal_cmp(&b), Some(Ordering::Greater));
        let d = one.tick(NodeId(0), wall);
        assert_eq!(c.causal_cmp(&d), None);
    }

    #[test]
    fn rejects_unknown_nodes_and_malformed_vectors() {
        let vector = |counts: &[(NodeId, u32)]| -> VectorTime {
            wire::decode(&wire::encode(&counts.to_vec()))
                .expect("the entries should decode as a vector")
        };
        let one = (NodeId(1), 1);
        let two = (NodeId(2), 1);
        let clock = VectorClock::new();
        assert!(clock.is_valid_timestamp(&vector(&[one, two]), 3));
        assert!(
            !clock.is_valid_timestamp(&vector(&[one, two]), 2),
            "an entry for an unknown node should be rejected"
        );
        assert!(
            !clock.is_valid_timestamp(&vector(&[two, one]), 3),
            "unsorted entries should be rejected"
        );
        assert!(
            !clock.is_valid_timestamp(&vector(&[one, one]), 3),
            "duplicate entries should be rejected"
        );
    }
}
