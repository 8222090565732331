//! The requester role. To enter the critical section, a process must lock all arbiters in its
//! quorum.

use alloc::collections::BTreeSet;
use core::mem::take;

use clocks::LamportTime;
use kernel::prelude::*;

use super::quorum::quorum;
use super::{Maekawa, Message};
use crate::exclusion::ExclusionIndication;

/// The state of a requester.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Requester {
    /// Timestamp of the current request. It stays set until the process exits.
    request: Option<LamportTime>,
    in_critical_section: bool,
    /// The arbiters that have not granted their lock to this request yet.
    missing_locks: BTreeSet<NodeId>,
    /// The arbiters that have not granted their lock to this request and are known to have an older
    /// request.
    failed_arbiters: BTreeSet<NodeId>,
    /// The arbiters whose `Inquire` is deferred.
    deferred_inquiries: BTreeSet<NodeId>,
}

impl Requester {
    pub(super) const fn new() -> Self {
        Requester {
            request: None,
            in_critical_section: false,
            missing_locks: BTreeSet::new(),
            failed_arbiters: BTreeSet::new(),
            deferred_inquiries: BTreeSet::new(),
        }
    }

    /// Returns whether the process has no pending request and is outside the critical section.
    pub(super) const fn is_idle(&self) -> bool {
        self.request.is_none()
    }

    pub(super) fn enter(&mut self, timestamp: LamportTime, fx: &mut impl Effects<Maekawa>) {
        self.request = Some(timestamp);
        for arbiter in quorum(fx.me(), fx.nodes()) {
            self.missing_locks.insert(arbiter);
            fx.send(arbiter, Message::Request(timestamp));
        }
    }

    pub(super) fn exit(&mut self, fx: &mut impl Effects<Maekawa>) {
        if !self.in_critical_section {
            return;
        }
        self.in_critical_section = false;
        self.request = None;
        fx.indicate(ExclusionIndication::Exited);
        for arbiter in quorum(fx.me(), fx.nodes()) {
            fx.send(arbiter, Message::Release);
        }
    }

    /// Records a lock, and enters if it was the last one missing. Returns `false` if the lock was
    /// not expected.
    pub(super) fn on_locked(&mut self, arbiter: NodeId, fx: &mut impl Effects<Maekawa>) -> bool {
        let is_expected = self.missing_locks.remove(&arbiter);
        self.failed_arbiters.remove(&arbiter);
        if is_expected && self.missing_locks.is_empty() {
            self.in_critical_section = true;
            // The `Release` on exit serves as the response to the deferred inquiries.
            self.deferred_inquiries.clear();
            fx.indicate(ExclusionIndication::Entered);
        }
        is_expected
    }

    /// Records a `Failed` message, and relinquishes every lock whose `Inquire` was deferred.
    /// Returns `false` if the message was not expected.
    pub(super) fn on_failed(&mut self, arbiter: NodeId, fx: &mut impl Effects<Maekawa>) -> bool {
        if !self.missing_locks.contains(&arbiter) {
            return false;
        }
        self.failed_arbiters.insert(arbiter);
        for other in take(&mut self.deferred_inquiries) {
            self.relinquish(other, fx);
        }
        true
    }

    /// Handles an `Inquire`. If another arbiter has sent `Failed`, relinquishes the lock. If none
    /// has, defers the response, because the request can still succeed.
    pub(super) fn on_inquire(
        &mut self,
        arbiter: NodeId,
        timestamp: LamportTime,
        fx: &mut impl Effects<Maekawa>,
    ) {
        let is_locked = self.request == Some(timestamp) && !self.missing_locks.contains(&arbiter);
        if self.in_critical_section || !is_locked {
            // No response is needed: the arbiter will receive a `Release`, or one is already in
            // flight.
        } else if self.failed_arbiters.is_empty() {
            self.deferred_inquiries.insert(arbiter);
        } else {
            self.relinquish(arbiter, fx);
        }
    }

    fn relinquish(&mut self, arbiter: NodeId, fx: &mut impl Effects<Maekawa>) {
        self.missing_locks.insert(arbiter);
        self.failed_arbiters.insert(arbiter);
        fx.mark("lock_relinquished");
        fx.send(arbiter, Message::Relinquish);
    }
}
