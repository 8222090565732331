//! Per-sender queues of the broadcasts that some correct process has not delivered yet.
//!
//! While a process delivers each sender's broadcasts in order, one counter per sender identifies the messages that it
//! has delivered. A broadcast is *stable* once all correct processes have delivered it, and is then discarded. If
//! several broadcasts are identical, a delivery is matched to the first one that the process has not delivered. Other
//! properties check for duplicates and for messages that were never broadcast.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{FailurePattern, Moment, Observation};

use super::Port;

/// One queue of unstable broadcasts per sender.
#[derive(Clone, Debug, Hash)]
pub(super) struct BroadcastQueues<P> {
    nodes: u32,
    failures: FailurePattern,
    queues: BTreeMap<NodeId, BroadcastQueue<P>>,
}

/// A causal dependency on the first `count` broadcasts of `origin`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Cause {
    pub(super) origin: NodeId,
    pub(super) count: u64,
}

/// The broadcasts of one sender, in order.
#[derive(Clone, Debug, Hash)]
struct BroadcastQueue<P> {
    /// The number of broadcasts that all correct processes have delivered. These have been discarded.
    settled: u64,
    open: VecDeque<(P, Vec<Cause>)>,
    /// The number of broadcasts that each process has delivered.
    delivered: Vec<u64>,
    /// The number of correct processes that have delivered only the stable broadcasts.
    behind: usize,
}

/// The position of a delivered message in its sender's queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Position<P> {
    /// The message is the next one in order. Holds its causal dependencies.
    Next(Vec<Cause>),
    /// The message is out of order. Holds the earliest broadcast that the process has not delivered.
    Early(P),
    /// The delivery is not checked: the message was never broadcast or is a duplicate, or its sender or receiver is
    /// exempt.
    Nowhere,
}

impl<P: Payload> BroadcastQueues<P> {
    /// Creates empty queues for a group of `nodes` processes.
    pub(super) const fn new(nodes: u32) -> Self {
        BroadcastQueues {
            nodes,
            failures: FailurePattern::new(),
            queues: BTreeMap::new(),
        }
    }

    /// Appends a broadcast to the queue of `origin`.
    pub(super) fn cast(&mut self, origin: NodeId, payload: P, causes: Vec<Cause>) {
        if !casts_count(&self.failures, origin) {
            return;
        }
        let queue = self.queues.entry(origin).or_insert_with(|| {
            let mut queue = BroadcastQueue {
                settled: 0,
                open: VecDeque::new(),
                delivered: vec![0; self.nodes as usize],
                behind: 0,
            };
            queue.settle(&self.failures);
            queue
        });
        queue.open.push_back((payload, causes));
    }

    /// Returns the position of a message that `node` delivers. Records the delivery only if it is the next one in
    /// order.
    pub(super) fn deliver(&mut self, node: NodeId, origin: NodeId, payload: &P) -> Position<P> {
        let queue = self.queues.get_mut(&origin);
        let Some(queue) = queue.filter(|_| is_checked(&self.failures, node)) else {
            return Position::Nowhere;
        };
        let place = queue.place(node, payload);
        if matches!(place, Position::Next(_)) {
            queue.delivered[node.index()] += 1;
            queue.behind -= usize::from(queue.delivered[node.index()] == queue.settled + 1);
            if queue.behind == 0 {
                queue.settle(&self.failures);
            }
        }
        place
    }

    /// Updates the failure pattern, and discards the broadcasts that no longer need to be checked.
    pub(super) fn see(&mut self, moment: Moment, fact: &Observation<'_, Port<P>>) {
        if self.failures.observe(moment, fact) {
            let failures = &self.failures;
            self.queues
                .retain(|origin, _| casts_count(failures, *origin));
            for queue in self.queues.values_mut() {
                queue.settle(failures);
            }
        }
    }

    /// Returns the number of broadcasts from `origin` that `node` has delivered.
    pub(super) fn delivered(&self, node: NodeId, origin: NodeId) -> u64 {
        let queue = self.queues.get(&origin);
        queue.map_or(0, |queue| queue.delivered[node.index()])
    }

    /// Returns the earliest of the first `count` broadcasts from `origin` that `node` has not delivered, if any.
    pub(super) fn lacks(&self, node: NodeId, origin: NodeId, count: u64) -> Option<&P> {
        let queue = self.queues.get(&origin)?;
        let delivered = queue.delivered[node.index()];
        let (payload, _) = queue.ahead(node).next()?;
        (delivered < count).then_some(payload)
    }

    /// Returns the number of stored broadcasts.
    #[cfg(test)]
    pub(super) fn open(&self) -> usize {
        self.queues.values().map(|queue| queue.open.len()).sum()
    }
}

impl<P: Payload> BroadcastQueue<P> {
    /// Returns the broadcasts that `node` has not delivered, in order.
    fn ahead(&self, node: NodeId) -> impl Iterator<Item = &(P, Vec<Cause>)> {
        let known = self.delivered[node.index()].saturating_sub(self.settled);
        let known = usize::try_from(known).unwrap_or(usize::MAX);
        self.open.iter().skip(known)
    }

    fn place(&self, node: NodeId, payload: &P) -> Position<P> {
        let mut ahead = self.ahead(node);
        match ahead.next() {
            Some((next, causes)) if next == payload => Position::Next(causes.clone()),
            Some((next, _)) if ahead.any(|(later, _)| later == payload) => {
                Position::Early(next.clone())
            }
            _ => Position::Nowhere,
        }
    }

    /// Discards the broadcasts that all correct processes have delivered.
    fn settle(&mut self, failures: &FailurePattern) {
        let judged = |(_, node): &(_, NodeId)| is_checked(failures, *node);
        let judged = || self.delivered.iter().zip((0..).map(NodeId)).filter(judged);
        let settled = judged().map(|(delivered, _)| *delivered).min();
        let settled = settled.unwrap_or(self.settled);
        self.behind = judged()
            .filter(|(delivered, _)| **delivered == settled)
            .count();
        let more = usize::try_from(settled - self.settled).unwrap_or(usize::MAX);
        self.open.drain(..more);
        self.settled = settled;
    }
}

/// Returns whether a node's delivery order is checked. Omitting messages does not excuse reordering.
fn is_checked(failures: &FailurePattern, node: NodeId) -> bool {
    failures.is_up_and_honest(node) && casts_count(failures, node)
}

/// Returns whether the node's broadcasts must be delivered in order. A recovered node restarts its sequence, and the
/// order of a Byzantine node's broadcasts is undefined.
fn casts_count(failures: &FailurePattern, node: NodeId) -> bool {
    !failures.has_recovered(node) && !failures.is_untrusted(node)
}
