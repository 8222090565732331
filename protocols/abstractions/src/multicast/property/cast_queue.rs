//! The casts of each process in their order, as long as some correct process has not delivered them.
//!
//! As long as every process delivers the casts of an origin in their order, one number for each origin tells what a process has
//! delivered. A cast is forgotten once all correct processes have delivered it. If several casts look alike, a delivery counts as that
//! of the first of them that is still due. Duplicates, and messages that were never cast, are left to other properties.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{Fact, FailurePattern, Moment};

use super::Port;

/// A queue for each process that casts.
#[derive(Clone, Debug, Hash)]
pub(super) struct CastQueues<P> {
    nodes: u32,
    failures: FailurePattern,
    queues: BTreeMap<NodeId, CastQueue<P>>,
}

/// The first `count` casts of a process may have caused another cast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Cause {
    pub(super) origin: NodeId,
    pub(super) count: u64,
}

/// The casts of one process.
#[derive(Clone, Debug, Hash)]
struct CastQueue<P> {
    /// How many casts all correct processes have delivered: these are forgotten.
    settled: u64,
    open: VecDeque<(P, Vec<Cause>)>,
    /// How many casts each process has delivered.
    delivered: Vec<u64>,
    /// How many correct processes have delivered the settled casts and no more.
    behind: usize,
}

/// Which cast of its origin a delivery belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Position<P> {
    /// The next one in the order.
    Next(Vec<Cause>),
    /// A later one: the process has not delivered this one, which was cast earlier.
    Early(P),
    /// None in the queue: it was never cast, comes again, or its origin is not correct.
    Nowhere,
}

impl<P: Payload> CastQueues<P> {
    /// For a group of `nodes`.
    pub(super) const fn new(nodes: u32) -> Self {
        CastQueues {
            nodes,
            failures: FailurePattern::new(),
            queues: BTreeMap::new(),
        }
    }

    /// `origin` casts.
    pub(super) fn cast(&mut self, origin: NodeId, payload: P, causes: Vec<Cause>) {
        if !casts_count(&self.failures, origin) {
            return;
        }
        let queue = self.queues.entry(origin).or_insert_with(|| {
            let mut queue = CastQueue {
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

    /// `node` delivers a message: which cast is it? Deliveries that come early are not counted.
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

    /// Takes note of a fault.
    pub(super) fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) {
        if self.failures.see(moment, fact) {
            let failures = &self.failures;
            self.queues
                .retain(|origin, _| casts_count(failures, *origin));
            for queue in self.queues.values_mut() {
                queue.settle(failures);
            }
        }
    }

    /// How many casts of `origin` a process has delivered.
    pub(super) fn delivered(&self, node: NodeId, origin: NodeId) -> u64 {
        let queue = self.queues.get(&origin);
        queue.map_or(0, |queue| queue.delivered[node.index()])
    }

    /// The next cast of `origin` that a process lacks, if it lacks one of the first so many.
    pub(super) fn lacks(&self, node: NodeId, origin: NodeId, count: u64) -> Option<&P> {
        let queue = self.queues.get(&origin)?;
        let delivered = queue.delivered[node.index()];
        let (payload, _) = queue.ahead(node).next()?;
        (delivered < count).then_some(payload)
    }

    /// How many casts are remembered.
    #[cfg(test)]
    pub(super) fn open(&self) -> usize {
        self.queues.values().map(|queue| queue.open.len()).sum()
    }
}

impl<P: Payload> CastQueue<P> {
    /// What `node` has not delivered, in order.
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

    /// Forgets the casts that all correct processes have delivered.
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
    failures.is_well(node) && casts_count(failures, node)
}

/// Do others have to deliver its casts in their order? That of a process that recovers begins anew, and that of a liar means
/// nothing.
fn casts_count(failures: &FailurePattern, node: NodeId) -> bool {
    !failures.has_recovered(node) && !failures.has_failed(node)
}
