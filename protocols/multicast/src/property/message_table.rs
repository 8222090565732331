//! A table that records which processes have delivered each message. Several multicast checkers use
//! it.
//!
//! A delivery does not name its multicast, so it belongs to the oldest identical one that its
//! process still has to deliver. If there is none, it belongs to one that the process may skip.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{FailurePattern, Ignored, Moment, Observation};
use kernel::time::SimTime;

use crate::port::{Deliver, Multicast, MulticastPort};

/// A record for each message that was multicast or delivered in a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct MessageTable<P> {
    pub(super) nodes: u32,
    pub(super) failures: FailurePattern,
    pub(super) records: BTreeMap<Message<P>, MessageRecord>,
}

/// The sender and the payload of a message. The hash of the payload comes first in their order, so
/// that a lookup compares only one payload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Message<P> {
    hash: u64,
    pub(super) origin: NodeId,
    pub(super) payload: P,
}

impl<P: Hash> Hash for Message<P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.origin, &self.payload).hash(state);
    }
}

impl<P: Payload> Message<P> {
    pub(super) fn new(origin: NodeId, payload: &P) -> Message<P> {
        Message { hash: digest(payload).hash, origin, payload: payload.clone() }
    }
}

/// The multicasts and deliveries of one message, or of several identical messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MessageRecord {
    /// The number of times that the message was multicast.
    pub(super) multicast_count: u32,
    pub(super) last_multicast: Option<Ignored<Moment>>,
    /// The multicasts of identical messages before the last one.
    earlier_multicasts: Vec<Ignored<Moment>>,
    /// The number of deliveries at all processes, excluding duplicates.
    pub(super) delivered: u64,
    counts: DeliveryCounts,
    /// For each process, the indexes of the multicasts that it has passed without delivering them.
    skipped: BTreeMap<NodeId, BTreeSet<u32>>,
    /// The indexes of the multicasts that every process may skip.
    waived: BTreeSet<u32>,
    /// For each process, the last recovery at which it replayed the message from its log, and the
    /// number of replays at that recovery.
    repeated: BTreeMap<NodeId, (Moment, u32)>,
}

/// A new delivery of a message at one process.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delivery {
    /// The number of times that the process has now delivered the message.
    pub(super) times: u32,
    /// The index of its multicast among the identical ones. A duplicate has that of a future one.
    pub(super) index: u32,
}

/// The number of times that each process has delivered a message. A bit set stores first
/// deliveries, and a map counts further ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct DeliveryCounts {
    once: Vec<u64>,
    more: BTreeMap<NodeId, u32>,
}

impl<P: Payload> MessageTable<P> {
    pub(super) const fn new(nodes: u32) -> Self {
        MessageTable { nodes, failures: FailurePattern::new(), records: BTreeMap::new() }
    }

    /// Records an observation. For a delivery, also returns the message's record.
    ///
    /// Returns `None` for other observations, for deliveries by Byzantine processes, and for
    /// deliveries that are replayed from a log.
    pub(super) fn observe<G: Guarantee>(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MulticastPort<P, G>>,
    ) -> Option<(&MessageRecord, Delivery)> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(node, Multicast(payload)) => {
                let record = self.records.entry(Message::new(node, payload)).or_default();
                record.multicast_count += 1;
                record.earlier_multicasts.extend(record.last_multicast.replace(Ignored(moment)));
                None
            }
            Observation::Indicated(node, Deliver { origin, payload })
                if !self.failures.is_byzantine(node) =>
            {
                let record = self.records.entry(Message::new(*origin, payload)).or_default();
                let recovery = self.failures.recovery_at(node, moment);
                if recovery.is_some_and(|recovery| record.is_repeated(node, recovery)) {
                    return None;
                }
                let index = record.match_delivery(node, &self.failures);
                let times = record.counts.add(node, self.nodes);
                // Deliveries beyond the number of multicasts are duplicates, which no other process
                // has to deliver.
                if times <= record.max_deliveries() {
                    record.delivered += 1;
                }
                Some((record, Delivery { times, index }))
            }
            _ => None,
        }
    }

    /// Returns each delivery of a message that is expected at a correct process: the time of the
    /// multicast, the process, and whether the delivery has happened.
    pub(super) fn expected_deliveries(
        &self,
        record: &MessageRecord,
    ) -> impl Iterator<Item = (SimTime, NodeId, bool)> {
        let multicasts = (0..).map_while(|index| Some((index, record.multicast(index)?)));
        multicasts.flat_map(move |(index, multicast)| {
            let members = (0..self.nodes).map(NodeId).filter(move |it| {
                self.failures.is_correct(*it) && self.failures.is_member_since(*it, multicast)
            });
            members.map(move |node| (multicast.at, node, record.has_delivered(node, index)))
        })
    }

    /// Returns the correct processes. These include processes that are down until a restart.
    pub(super) fn correct(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.correct(self.nodes)
    }
}

impl MessageRecord {
    /// Returns the moment of the identical multicast with this index, starting at 0.
    pub(super) fn multicast(&self, index: u32) -> Option<Moment> {
        self.earlier_multicasts
            .iter()
            .chain(&self.last_multicast)
            .nth(index as usize)
            .map(|it| it.0)
    }

    /// Returns whether a delivery by `node` at the instant of `recovery` is replayed from its log.
    /// A process may replay a message once for each earlier delivery of that message. Any further
    /// delivery is new.
    fn is_repeated(&mut self, node: NodeId, recovery: Moment) -> bool {
        let (last, repeated) = self.repeated.entry(node).or_insert((recovery, 0));
        if *last != recovery {
            *last = recovery;
            *repeated = 0;
        }
        *repeated += 1;
        *repeated <= self.counts.count(node)
    }

    /// Returns the index of the multicast to which the next delivery by `node` belongs, and records
    /// the multicasts that it skips.
    fn match_delivery(&mut self, node: NodeId, failures: &FailurePattern) -> u32 {
        let next = self.passed_count(node);
        let is_required = |index: &u32| {
            !self.waived.contains(index)
                && self.multicast(*index).is_some_and(|at| failures.is_member_since(node, at))
        };
        let Some(required) = (next..self.multicast_count).find(is_required) else {
            return self.skipped.get_mut(&node).and_then(BTreeSet::pop_first).unwrap_or(next);
        };
        if required > next {
            self.skipped.entry(node).or_default().extend(next..required);
        }
        required
    }

    /// Returns the number of multicasts that `node` has delivered or skipped. They are the oldest.
    fn passed_count(&self, node: NodeId) -> u32 {
        let skipped = self.skipped.get(&node).map_or(0, BTreeSet::len);
        self.counts.count(node).saturating_add(u32::try_from(skipped).unwrap_or(u32::MAX))
    }

    /// Lets every process skip the multicast with this index.
    pub(super) fn waive(&mut self, index: u32) {
        self.waived.insert(index);
    }

    /// Returns whether `node` has delivered the multicast with this index.
    pub(super) fn has_delivered(&self, node: NodeId, index: u32) -> bool {
        index < self.passed_count(node)
            && self.skipped.get(&node).is_none_or(|skipped| !skipped.contains(&index))
    }

    /// Returns the number of times that a process may deliver the message. The limit is 1 for a
    /// message that was never multicast, because its first delivery is not a duplicate.
    pub(super) fn max_deliveries(&self) -> u32 {
        self.multicast_count.max(1)
    }

    /// Returns the number of times that `node` has delivered the message.
    pub(super) fn delivery_count(&self, node: NodeId) -> u32 {
        self.counts.count(node)
    }
}

impl DeliveryCounts {
    /// Records a delivery by `node` and returns its new delivery count.
    pub(super) fn add(&mut self, node: NodeId, nodes: u32) -> u32 {
        if self.once.is_empty() {
            self.once.resize((nodes as usize).div_ceil(64), 0);
        }
        let word = node.index() / 64;
        let bit = 1 << (node.0 % 64);
        if self.once[word] & bit == 0 {
            self.once[word] |= bit;
            return 1;
        }
        let more = self.more.entry(node).or_insert(0);
        *more += 1;
        1 + *more
    }

    /// Removes all deliveries by `node`.
    pub(super) fn remove(&mut self, node: NodeId) {
        if let Some(word) = self.once.get_mut(node.index() / 64) {
            *word &= !(1 << (node.0 % 64));
        }
        self.more.remove(&node);
    }

    /// Returns the process with the lowest ID that has delivered the message.
    pub(super) fn first(&self) -> Option<NodeId> {
        let (index, word) = (0_u32..).zip(&self.once).find(|(_, word)| **word != 0)?;
        Some(NodeId(index * 64 + word.trailing_zeros()))
    }

    pub(super) fn count(&self, node: NodeId) -> u32 {
        let word = self.once.get(node.index() / 64).copied().unwrap_or(0);
        let first = word >> (node.0 % 64) & 1;
        if first == 0 { 0 } else { 1 + self.more.get(&node).copied().unwrap_or(0) }
    }
}
