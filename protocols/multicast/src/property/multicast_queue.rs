//! Queues of the multicasts that some process has not delivered yet.
//!
//! The multicasts of one incarnation of a sender form a *stream*. As long as a process delivers a
//! stream in order, one counter identifies the messages that it has delivered. A multicast is
//! *stable* once all checked processes have delivered it, and is then discarded. If several
//! multicasts are identical, a delivery is matched to the first one that the process has not
//! delivered. Other properties check for duplicates and for messages that were never multicast.
//!
//! A process need not deliver the multicasts from before its join. One that it does deliver must not
//! follow a message that it precedes. If such a multicast is identical to a later one, a delivery
//! can belong to either, and must not violate the order unless both would.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{FailurePattern, Moment, Observation};

use super::common::Port;

/// One queue of unstable multicasts per stream.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct MulticastQueues<P> {
    nodes: u32,
    failures: FailurePattern,
    /// The streams of each sender, oldest first.
    senders: BTreeMap<NodeId, Vec<MulticastQueue<P>>>,
}

/// A sender, and the position of one of its streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Stream {
    pub(super) origin: NodeId,
    index: usize,
}

/// A causal dependency on the first `count` multicasts of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Dependency {
    pub(super) stream: Stream,
    pub(super) count: u64,
}

/// The multicasts of one stream, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct MulticastQueue<P> {
    /// The number of multicasts that all checked processes have delivered. These have been
    /// discarded.
    stable: u64,
    unstable: VecDeque<(P, Vec<Dependency>)>,
    /// The number of multicasts that each process has delivered.
    delivered: Vec<u64>,
    /// The number of checked processes that have not delivered any unstable multicast.
    lagging: usize,
    /// Whether the sender has crashed, so that its next multicast starts another stream.
    has_ended: bool,
    joiners: BTreeMap<NodeId, Joiner>,
    /// The latest stable multicasts, from the time when a process was first absent.
    retained: Vec<(P, Vec<Dependency>)>,
}

/// The view of a stream at a process that has joined.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Joiner {
    /// The number of multicasts that preceded its join.
    skipped: u64,
    /// The positions of those that it has not delivered.
    missed: BTreeSet<u64>,
    /// The positions of those that it may have delivered in place of an identical later multicast.
    /// Each excuses one more delivery of that message.
    ambiguous: BTreeSet<u64>,
    /// The number of multicasts that precede or equal a message that it has delivered.
    passed: u64,
}

/// The position of a delivered message in its sender's queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum QueuePosition<P> {
    /// The message is the next one in order. Holds its stream and its causal dependencies.
    Next(Stream, Vec<Dependency>),
    /// The message is out of order. Holds the earliest multicast that the process has not
    /// delivered, and the dependency that includes the message.
    OutOfOrder(P, Dependency),
    /// The message may be from before the process joined, and is then in order.
    Missed,
    /// The process has already delivered a later message, which did not have to wait for this one.
    Overtaken,
    /// The delivery is not checked: the message was never multicast or is a duplicate, or its
    /// sender or receiver is exempt.
    Unchecked,
}

impl<P: Payload> MulticastQueues<P> {
    /// Creates empty queues for a group of `nodes` processes.
    pub(super) const fn new(nodes: u32) -> Self {
        MulticastQueues { nodes, failures: FailurePattern::new(), senders: BTreeMap::new() }
    }

    /// Appends a multicast to the current stream of `origin`.
    pub(super) fn multicast(&mut self, origin: NodeId, payload: P, dependencies: Vec<Dependency>) {
        if self.failures.is_byzantine(origin) {
            return;
        }
        let queues = self.senders.entry(origin).or_default();
        if queues.last().is_none_or(|queue| queue.has_ended) {
            queues.push(MulticastQueue::new(self.nodes, &self.failures));
        }
        let queue = queues.last_mut().expect("the sender should have a stream");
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
        let Some(queues) = self.senders.get_mut(&origin) else {
            return QueuePosition::Unchecked;
        };
        if !is_checked(&self.failures, node) {
            return QueuePosition::Unchecked;
        }
        let current = queues.iter().rposition(|it| it.has_delivery(node)).unwrap_or(0);
        let mut result = QueuePosition::Unchecked;
        for (index, queue) in queues.iter_mut().enumerate() {
            match queue.position(Stream { origin, index }, node, payload) {
                QueuePosition::Unchecked => (),
                _ if index < current => result = QueuePosition::Overtaken,
                QueuePosition::Next(stream, causes) => {
                    queue.record_delivery(node, &self.failures);
                    if self.failures.last_join(node).is_some() {
                        let count = queue.delivered[node.index()];
                        if queues.iter_mut().any(|queue| queue.mark_ambiguous(node, payload)) {
                            return QueuePosition::Missed;
                        }
                        self.pass(node, Dependency { stream, count }, &causes);
                    }
                    return QueuePosition::Next(stream, causes);
                }
                position => result = position,
            }
        }
        let missed = self.deliver_missed(node, origin, payload);
        let mut queues = self.senders.get_mut(&origin).into_iter().flatten();
        if missed == QueuePosition::Missed
            || queues.any(|queue| queue.take_ambiguous(node, payload))
        {
            return QueuePosition::Missed;
        }
        match result {
            QueuePosition::Unchecked => missed,
            result => result,
        }
    }

    /// Records the delivery of a message that may be from before the join of `node`.
    fn deliver_missed(&mut self, node: NodeId, origin: NodeId, payload: &P) -> QueuePosition<P> {
        let queues = self.senders.get_mut(&origin).into_iter().flatten().enumerate();
        let mut result = QueuePosition::Unchecked;
        for (index, queue) in queues {
            let Some(joiner) = queue.joiners.get(&node) else { continue };
            if let Some(position) = queue.find(joiner.missed.range(joiner.passed..), payload) {
                queue.joiners.entry(node).or_default().missed.remove(&position);
                let stream = Stream { origin, index };
                self.pass(node, Dependency { stream, count: position + 1 }, &[]);
                return QueuePosition::Missed;
            }
            if queue.find(joiner.missed.range(..joiner.passed), payload).is_some() {
                result = QueuePosition::Overtaken;
            }
        }
        result
    }

    /// Records that `node` can no longer deliver anything that precedes the `delivered` message.
    fn pass(&mut self, node: NodeId, delivered: Dependency, causes: &[Dependency]) {
        let Stream { origin, index } = delivered.stream;
        let earlier = self.senders.get_mut(&origin).into_iter().flatten().take(index);
        for joiner in earlier.filter_map(|queue| queue.joiners.get_mut(&node)) {
            joiner.passed = joiner.passed.max(joiner.skipped);
        }
        let mut pending = [&[delivered], causes].concat();
        while let Some(Dependency { stream, count }) = pending.pop() {
            let queues = self.senders.get_mut(&stream.origin);
            let Some(queue) = queues.and_then(|it| it.get_mut(stream.index)) else { continue };
            let Some(joiner) = queue.joiners.get_mut(&node) else { continue };
            let first = joiner.passed;
            joiner.passed = first.max(count);
            let entries = (first..count).filter_map(|position| queue.get(position));
            pending.extend(entries.flat_map(|(_, causes)| causes));
        }
    }

    /// Updates the failure pattern, and discards the multicasts that no longer need to be checked.
    pub(super) fn observe(&mut self, moment: Moment, observation: &Observation<'_, Port<P>>) {
        // Only a process that joins, or that a user restarts over UDP, returns after it has stopped.
        let has_joined =
            matches!(*observation, Observation::Recovered(node) if self.failures.has_stopped(node));
        if !self.failures.observe(moment, observation) {
            return;
        }
        let failures = &self.failures;
        self.senders.retain(|origin, _| !failures.is_byzantine(*origin));
        for (origin, queues) in &mut self.senders {
            for queue in queues {
                match *observation {
                    Observation::Crashed(node, _) => queue.has_ended |= node == *origin,
                    Observation::Recovered(node) if has_joined => queue.skip_all(node),
                    _ => (),
                }
                queue.discard_stable(failures);
            }
        }
    }

    /// Returns the number of multicasts of a stream that `node` has delivered.
    pub(super) fn delivered(&self, node: NodeId, stream: Stream) -> u64 {
        self.queue(stream).map_or(0, |queue| queue.delivered[node.index()])
    }

    /// Returns the streams of which `node` has delivered a message.
    pub(super) fn streams_delivered_by(&self, node: NodeId) -> impl Iterator<Item = Stream> {
        self.senders.iter().flat_map(move |(&origin, queues)| {
            let queues = queues.iter().enumerate().filter(move |(_, it)| it.has_delivery(node));
            queues.map(move |(index, _)| Stream { origin, index })
        })
    }

    /// Returns the earliest multicast of a dependency that `node` has not delivered, if any.
    pub(super) fn first_missing(&self, node: NodeId, dependency: Dependency) -> Option<&P> {
        let queue = self.queue(dependency.stream)?;
        let (payload, _) = queue.undelivered(node).next()?;
        (queue.delivered[node.index()] < dependency.count).then_some(payload)
    }

    fn queue(&self, stream: Stream) -> Option<&MulticastQueue<P>> {
        self.senders.get(&stream.origin)?.get(stream.index)
    }

    /// Returns the number of stored multicasts.
    #[cfg(test)]
    pub(super) fn stored_count(&self) -> usize {
        self.senders.values().flatten().map(|queue| queue.unstable.len()).sum()
    }
}

impl<P: Payload> MulticastQueue<P> {
    fn new(nodes: u32, failures: &FailurePattern) -> Self {
        let mut queue = MulticastQueue {
            stable: 0,
            unstable: VecDeque::new(),
            delivered: vec![0; nodes as usize],
            lagging: 0,
            has_ended: false,
            joiners: BTreeMap::new(),
            retained: Vec::new(),
        };
        queue.discard_stable(failures);
        queue
    }

    fn has_delivery(&self, node: NodeId) -> bool {
        self.delivered[node.index()] > self.joiners.get(&node).map_or(0, |joiner| joiner.skipped)
    }

    /// Returns a multicast that is unstable or retained.
    fn get(&self, position: u64) -> Option<&(P, Vec<Dependency>)> {
        let first = self.stable - self.retained.len() as u64;
        let index = usize::try_from(position.checked_sub(first)?).ok()?;
        self.retained.get(index).or_else(|| self.unstable.get(index - self.retained.len()))
    }

    fn record_delivery(&mut self, node: NodeId, failures: &FailurePattern) {
        self.delivered[node.index()] += 1;
        self.lagging -= usize::from(self.delivered[node.index()] == self.stable + 1);
        if self.lagging == 0 {
            self.discard_stable(failures);
        }
    }

    /// Returns whether a delivery by `node` can also belong to a multicast from before its join,
    /// and records that it may.
    fn mark_ambiguous(&mut self, node: NodeId, payload: &P) -> bool {
        let Some(joiner) = self.joiners.get(&node) else { return false };
        let Some(position) = self.find(joiner.missed.range(joiner.passed..), payload) else {
            return false;
        };
        let joiner = self.joiners.entry(node).or_default();
        joiner.missed.remove(&position);
        joiner.ambiguous.insert(position)
    }

    /// Returns whether an earlier ambiguous delivery by `node` excuses this one, and uses it up.
    fn take_ambiguous(&mut self, node: NodeId, payload: &P) -> bool {
        let position =
            self.joiners.get(&node).and_then(|joiner| self.find(&joiner.ambiguous, payload));
        position.is_some_and(|position| {
            self.joiners.entry(node).or_default().ambiguous.remove(&position)
        })
    }

    /// Returns the first of the `positions` whose multicast has this payload.
    fn find<'p>(&self, positions: impl IntoIterator<Item = &'p u64>, payload: &P) -> Option<u64> {
        let mut positions = positions.into_iter().copied();
        positions.find(|position| self.get(*position).is_some_and(|(sent, _)| sent == payload))
    }

    /// Excuses a process that has just joined from all multicasts so far.
    fn skip_all(&mut self, node: NodeId) {
        let length = self.stable + self.unstable.len() as u64;
        let joiner = self.joiners.entry(node).or_default();
        joiner.skipped = length;
        joiner.missed.extend(self.delivered[node.index()]..length);
        self.delivered[node.index()] = length;
    }

    /// Returns the multicasts that `node` has not delivered, in order.
    fn undelivered(&self, node: NodeId) -> impl Iterator<Item = &(P, Vec<Dependency>)> {
        let known = self.delivered[node.index()].saturating_sub(self.stable);
        let known = usize::try_from(known).unwrap_or(usize::MAX);
        self.unstable.iter().skip(known)
    }

    fn position(&self, stream: Stream, node: NodeId, payload: &P) -> QueuePosition<P> {
        let mut undelivered = self.undelivered(node);
        match undelivered.next() {
            Some((next, dependencies)) if next == payload => {
                QueuePosition::Next(stream, dependencies.clone())
            }
            Some((next, _)) => match undelivered.position(|(later, _)| later == payload) {
                Some(skipped) => {
                    let count = self.delivered[node.index()].max(self.stable) + skipped as u64 + 2;
                    QueuePosition::OutOfOrder(next.clone(), Dependency { stream, count })
                }
                None => QueuePosition::Unchecked,
            },
            None => QueuePosition::Unchecked,
        }
    }

    /// Discards the multicasts that all checked processes have delivered.
    fn discard_stable(&mut self, failures: &FailurePattern) {
        let checked = |(_, node): &(_, NodeId)| is_checked(failures, *node);
        let checked = || self.delivered.iter().zip((0..).map(NodeId)).filter(checked);
        let stable = checked().map(|(delivered, _)| *delivered).min();
        let stable = stable.unwrap_or(self.stable);
        self.lagging = checked().filter(|(delivered, _)| **delivered == stable).count();
        let newly_stable = usize::try_from(stable - self.stable).unwrap_or(usize::MAX);
        let discarded = self.unstable.drain(..newly_stable);
        if failures.absent().next().is_some() || !self.joiners.is_empty() {
            self.retained.extend(discarded);
        }
        self.stable = stable;
    }
}

/// Returns whether the delivery order of `node` is checked. A node that omits messages is still
/// checked.
fn is_checked(failures: &FailurePattern, node: NodeId) -> bool {
    !failures.has_stopped(node) && !failures.is_byzantine(node)
}
