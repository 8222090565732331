//! The replicated state: a join semilattice that consists of a counter, a set and their shared
//! version vector.

use alloc::collections::{BTreeMap, BTreeSet};

use clocks::VectorTime;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use crate::crdt::{CrdtUpdate, ReplicaView};

/// A PN-counter: the sum of the increments and the sum of the decrements of each replica. Each of
/// the two is a grow-only counter (G-counter).
#[payload]
#[derive(Default)]
pub(super) struct PnCounter(BTreeMap<NodeId, (u64, u64)>);

impl PnCounter {
    /// Applies an update of `origin`. Ignores updates of the set.
    pub(super) fn apply(&mut self, origin: NodeId, update: &CrdtUpdate) {
        let (up, down) = match *update {
            CrdtUpdate::Increment(amount) => (amount, 0),
            CrdtUpdate::Decrement(amount) => (0, amount),
            CrdtUpdate::Add(_) | CrdtUpdate::Remove(_) => return,
        };
        let (p, n) = self.0.entry(origin).or_default();
        *p = p.saturating_add(up.into());
        *n = n.saturating_add(down.into());
    }

    fn merge(&mut self, other: &PnCounter) {
        for (origin, &(other_p, other_n)) in &other.0 {
            let (p, n) = self.0.entry(*origin).or_default();
            *p = other_p.max(*p);
            *n = other_n.max(*n);
        }
    }

    fn value(&self) -> i64 {
        self.0
            .values()
            .fold(0, |sum: i64, &(p, n)| sum.wrapping_add_unsigned(p).wrapping_sub_unsigned(n))
    }
}

/// The state of a replica, which the replica persists and sends in full.
#[payload]
#[derive(Default)]
#[display("{}", self.view())]
pub struct CrdtState {
    pub(super) version: VectorTime,
    pub(super) counter: PnCounter,
    /// The observed-remove set: each element with the unique tag of its addition, which consists of
    /// a replica and that replica's update number. A tag that `version` covers but that is missing
    /// here has been removed, so the set needs no tombstones.
    pub(super) tagged: BTreeSet<(Text, NodeId, u32)>,
}

impl CrdtState {
    /// Applies a local update.
    pub(super) fn apply(&mut self, me: NodeId, update: &CrdtUpdate) {
        self.version.increment(me);
        self.counter.apply(me, update);
        // An addition supersedes the observed tags of its element.
        if let CrdtUpdate::Add(element) | CrdtUpdate::Remove(element) = update {
            self.remove_tags(element);
        }
        if let CrdtUpdate::Add(element) = update {
            self.tagged.insert((element.clone(), me, self.version.get(me)));
        }
    }

    pub(super) fn remove_tags(&mut self, element: &Text) {
        self.tagged.retain(|(other, ..)| other != element);
    }

    /// Sets the state to the least upper bound of both states. Merging is commutative, associative
    /// and idempotent.
    pub(super) fn merge(&mut self, other: &CrdtState) {
        self.counter.merge(&other.counter);
        self.tagged.retain(|tag| other.tagged.contains(tag) || !other.has_observed(tag));
        for tag in &other.tagged {
            if !self.has_observed(tag) {
                self.tagged.insert(tag.clone());
            }
        }
        self.version.merge(&other.version);
    }

    fn has_observed(&self, &(_, origin, number): &(Text, NodeId, u32)) -> bool {
        number <= self.version.get(origin)
    }

    pub(super) fn view(&self) -> ReplicaView {
        ReplicaView {
            version: self.version.clone(),
            counter: self.counter.value(),
            elements: self.tagged.iter().map(|(element, ..)| element.clone()).collect(),
        }
    }
}

impl Disk for CrdtState {
    type Write = CrdtState;

    fn apply(&mut self, write: CrdtState) {
        *self = write;
    }
}
