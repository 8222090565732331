//! Per-sender queues of the multicasts that some correct process has not delivered yet.
//!
//! As long as a process delivers each sender's multicasts in order, one counter per sender
//! identifies the messages that it has delivered. A multicast is *stable* once all correct
//! processes have delivered it, and is then discarded. If several multicasts are identical, a
//! delivery is matched to the first one that the process has not delivered. Other properties check
//! for duplicates and for messages that were never multicast.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{FailurePattern, Moment, Observation};

use super::common::Port;

/// One queue of unstable multicasts per sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct MulticastQueues<P> {
    nodes: u32,
    failures: FailurePattern,
    queues: BTreeMap<NodeId, MulticastQueue<P>>,
}

/// A causal dependency on the first `count` multicasts of `origin`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Dependency {
    pub(super) origin: NodeId,
    pub(super) count: u64,
}

/// The multicasts of one sender, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct MulticastQueue<P> {
    /// The number of multicasts that all correct processes have delivered. These have been
    /// discarded.
    stable: u64,
    unstable: VecDeque<(P, Vec<Dependency>)>,
    /// The number of multicasts that each process has delivered.
    delivered: Vec<u64>,
    /// The number of correct processes that have not delivered any unstable multicast.
    lagging: usize,
}

/// The position of a delivered message in its sender's queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum QueuePosition<P> {
    /// The message is the next one in order. Holds its causal dependencies.
    Next(Vec<Dependency>),
    /// The message is out of order. Holds the earliest multicast that the process has not
    /// delivered.
    OutOfOrder(P),
    /// The delivery is not checked: the message was never multicast or is a duplicate, or its
    /// sender or receiver is exempt.
    Unchecked,
}

impl<P: Payload> MulticastQueues<P> {
    /// Creates empty queues for a group of `nodes` processes.
    pub(super) const fn new(nodes: u32) -> Self {
        MulticastQueues { nodes, failures: FailurePattern::new(), queues: BTreeMap::new() }
    }

    /// Appends a multicast to the queue of `origin`.
    pub(super) fn multicast(&mut self, origin: NodeId, payload: P, dependencies: Vec<Dependency>) {
        if !is_ordered_sender(&self.failures, origin) {
            return;
        }
        let queue = self.queues.entry(origin).or_insert_with(|| {
            let mut queue = MulticastQueue {
                stable: 0,
                unstable: VecDeque::new(),
                delivered: vec![0; self.nodes as usize],
                lagging: 0,
            };
            queue.discard_stable(&self.failures);
            queue
        });
        queue.unstable.push_back((payload, dependencies));
    }

    /// Returns the position of a message that `node` delivers. Records the delivery only if it is
    /// the next one in order.
    pub(super) fn deliver(
        &mut self,
        node: NodeId,
        origin: NodeId,
        payload: &P,
    ) -> QueuePosition<P> {
        let queue = self.queues.get_mut(&origin);
        let Some(queue) = queue else {
            return QueuePosition::Unchecked;
        };
        if !is_checked(&self.failures, node) {
            return QueuePosition::Unchecked;
        }
        let position = queue.position(node, payload);
        if matches!(position, QueuePosition::Next(_)) {
            queue.delivered[node.index()] += 1;
            queue.lagging -= usize::from(queue.delivered[node.index()] == queue.stable + 1);
            if queue.lagging == 0 {
                queue.discard_stable(&self.failures);
            }
        }
        position
    }

    /// Updates the failure pattern, and discards the multicasts that no longer need to be checked.
    pub(super) fn observe(&mut self, moment: Moment, observation: &Observation<'_, Port<P>>) {
        if self.failures.observe(moment, observation) {
            let failures = &self.failures;
            self.queues.retain(|origin, _| is_ordered_sender(failures, *origin));
            for queue in self.queues.values_mut() {
                queue.discard_stable(failures);
            }
        }
    }

    /// Returns the number of multicasts from `origin` that `node` has delivered.
    pub(super) fn delivered(&self, node: NodeId, origin: NodeId) -> u64 {
        let queue = self.queues.get(&origin);
        queue.map_or(0, |queue| queue.delivered[node.index()])
    }

    /// Returns the earliest of the first `count` multicasts from `origin` that `node` has not
    /// delivered, if any.
    pub(super) fn first_missing(&self, node: NodeId, origin: NodeId, count: u64) -> Option<&P> {
        let queue = self.queues.get(&origin)?;
        let delivered = queue.delivered[node.index()];
        let (payload, _) = queue.undelivered(node).next()?;
        (delivered < count).then_some(payload)
    }

    /// Returns the number of stored multicasts.
    #[cfg(test)]
    pub(super) fn stored_count(&self) -> usize {
        self.queues.values().map(|queue| queue.unstable.len()).sum()
    }
}

impl<P: Payload> MulticastQueue<P> {
    /// Returns the multicasts that `node` has not delivered, in order.
    fn undelivered(&self, node: NodeId) -> impl Iterator<Item = &(P, Vec<Dependency>)> {
        let known = self.delivered[node.index()].saturating_sub(self.stable);
        let known = usize::try_from(known).unwrap_or(usize::MAX);
        self.unstable.iter().skip(known)
    }

    fn position(&self, node: NodeId, payload: &P) -> QueuePosition<P> {
        let mut undelivered = self.undelivered(node);
        match undelivered.next() {
            Some((next, dependencies)) if next == payload => {
                QueuePosition::Next(dependencies.clone())
            }
            Some((next, _)) if undelivered.any(|(later, _)| later == payload) => {
                QueuePosition::OutOfOrder(next.clone())
            }
            _ => QueuePosition::Unchecked,
        }
    }

    /// Discards the multicasts that all correct processes have delivered.
    fn discard_stable(&mut self, failures: &FailurePattern) {
        let checked = |(_, node): &(_, NodeId)| is_checked(failures, *node);
        let checked = || self.delivered.iter().zip((0..).map(NodeId)).filter(checked);
        let stable = checked().map(|(delivered, _)| *delivered).min();
        let stable = stable.unwrap_or(self.stable);
        self.lagging = checked().filter(|(delivered, _)| **delivered == stable).count();
        let newly_stable = usize::try_from(stable - self.stable).unwrap_or(usize::MAX);
        self.unstable.drain(..newly_stable);
        self.stable = stable;
    }
}

/// Returns whether the delivery order of `node` is checked. A node that omits messages is still
/// checked.
fn is_checked(failures: &FailurePattern, node: NodeId) -> bool {
    failures.is_up_and_honest(node) && is_ordered_sender(failures, node)
}

/// Returns whether the node's multicasts must be delivered in order. A recovered node restarts its
/// sequence, and the order of a Byzantine node's multicasts is undefined.
fn is_ordered_sender(failures: &FailurePattern, node: NodeId) -> bool {
    !failures.has_recovered(node) && !failures.is_untrusted(node)
}
