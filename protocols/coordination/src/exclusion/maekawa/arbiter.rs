//! The arbiter role. A process arbitrates among all processes whose quorums contain it. The arbiter
//! has a single lock, which it grants to one request at a time.

use alloc::collections::BTreeSet;

use clocks::LamportTime;
use kernel::prelude::*;

use super::{Bug, Maekawa, Message};

/// The state of an arbiter.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Arbiter {
    bug: Option<Bug>,
    lock: Option<Lock>,
    /// The waiting queue, ordered by timestamp. The oldest request is served next.
    waiting_queue: BTreeSet<LamportTime>,
}

/// The request that holds the arbiter's lock (the paper's *locking request*).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Lock {
    request: LamportTime,
    /// Whether the arbiter has sent `Inquire` for this request.
    inquire_sent: bool,
}

impl Arbiter {
    pub(super) const fn new(bug: Option<Bug>) -> Self {
        Arbiter { bug, lock: None, waiting_queue: BTreeSet::new() }
    }

    pub(super) fn on_request(&mut self, request: LamportTime, fx: &mut impl Effects<Maekawa>) {
        let queue_head = self.waiting_queue.first().copied();
        self.waiting_queue.insert(request);
        let Some(lock) = &mut self.lock else {
            return self.lock_next(fx);
        };
        if request > lock.request || queue_head.is_some_and(|queue_head| request > queue_head) {
            return fx.send(request.node, Message::Failed);
        }
        // The new request displaces the head of the queue. If the displaced request is older than
        // the locking request, its sender has not received `Failed` yet, so send `Failed` now
        // (Sanders 1987).
        if let Some(displaced) = queue_head.filter(|queue_head| *queue_head < lock.request)
            && self.bug != Some(Bug::OmitsFailed)
        {
            fx.send(displaced.node, Message::Failed);
        }
        if !lock.inquire_sent && self.bug != Some(Bug::NeverInquires) {
            lock.inquire_sent = true;
            fx.send(lock.request.node, Message::Inquire(lock.request));
        }
    }

    /// Requeues the locking request and grants the lock to the oldest waiting request. Returns
    /// `false` if `from` does not hold the lock.
    pub(super) fn on_relinquish(&mut self, from: NodeId, fx: &mut impl Effects<Maekawa>) -> bool {
        let lock = self.lock.take_if(|lock| lock.request.node == from);
        if let Some(lock) = lock {
            self.waiting_queue.insert(lock.request);
            self.lock_next(fx);
        }
        lock.is_some()
    }

    /// Releases the lock and grants it to the oldest waiting request. Returns `false` if `from`
    /// does not hold the lock.
    pub(super) fn on_release(&mut self, from: NodeId, fx: &mut impl Effects<Maekawa>) -> bool {
        let lock = self.lock.take_if(|lock| lock.request.node == from);
        if lock.is_some() {
            self.lock_next(fx);
        }
        lock.is_some()
    }

    fn lock_next(&mut self, fx: &mut impl Effects<Maekawa>) {
        if let Some(request) = self.waiting_queue.pop_first() {
            self.lock = Some(Lock { request, inquire_sent: false });
            fx.send(request.node, Message::Locked);
        }
    }
}
