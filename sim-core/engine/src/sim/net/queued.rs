//! Message copies that wait for limited bandwidth: that of a channel, an uplink or a downlink.
//!
//! A copy in a transmit queue is still at its sender. It meets the partitions and the loss that
//! apply when it leaves the queue, and it is lost if the sender crashes before then.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::transit::Transit;
use crate::sim::engine::AnyEngine;
use crate::sim::schedule::ScheduledEvent;
use crate::trace::DropReason;

/// The queued copies and their departure times, oldest first, by sender and receiver.
pub(crate) type TransmitQueues = BTreeMap<(NodeId, NodeId), VecDeque<(SimTime, Transit)>>;

impl AnyEngine<'_> {
    /// Queues a copy until `departure`. It counts as one expected arrival.
    pub(crate) fn queue_copy(&mut self, copy: Transit, departure: SimTime) {
        let queue = self.net.queued.entry((copy.from, copy.to)).or_default();
        queue.push_back((departure, copy));
        self.scheduler.push(departure, copy.from, ScheduledEvent::Departure(copy.to.0));
    }

    /// Transmits the oldest queued copy of a channel. Returns `false` if a crash has discarded the
    /// copy that was due.
    pub(crate) fn on_departure_due(&mut self, from: NodeId, to: NodeId) -> bool {
        let now = self.scheduler.now();
        let queue = self.net.queued.get_mut(&(from, to));
        let queue = queue.filter(|queue| queue.front().is_some_and(|(at, _)| *at <= now));
        let Some((_, copy)) = queue.and_then(VecDeque::pop_front) else {
            return false;
        };
        self.depart_from_queue(copy);
        true
    }

    /// Transmits all queued copies immediately.
    pub(crate) fn flush_queues(&mut self) {
        for (_, copy) in std::mem::take(&mut self.net.queued).into_values().flatten() {
            self.depart_from_queue(copy);
        }
    }

    /// Drops the queued copies of a node that `fault` has crashed.
    pub(crate) fn discard_queues(&mut self, node: NodeId, fault: u32) {
        let channels = (node, NodeId(0))..=(node, NodeId::ALL);
        let queues = self.net.queued.range_mut(channels);
        let copies: Vec<_> = queues.flat_map(|(_, queue)| queue.drain(..)).collect();
        for (_, Transit { to, slot, .. }) in copies {
            self.net.channels.clear_queue(node, to);
            self.drop_copy(to, slot, DropReason::SenderCrashed(fault));
            self.release_copy(to, slot);
        }
    }

    /// Queues a copy that has reached the downlink of `to`. It is delivered when its last bit has
    /// been received.
    #[cold]
    pub(crate) fn on_ingress(&mut self, to: NodeId, slot: u32) {
        let now = self.scheduler.now();
        let network = Rc::clone(&self.net.model);
        let limit = network.downlink.expect("only a limited downlink should have an ingress event");
        let size = self.net.in_flight.get(slot).size.into();
        match self.net.channels.reserve((NodeId::ALL, to), limit, now, size) {
            Some(at) => self.scheduler.push(at, to, ScheduledEvent::Message(slot)),
            None => {
                self.drop_copy(
                    to,
                    slot,
                    DropReason::Overflow(network.default_channel.fault_numbers.overflow),
                );
                self.release_copy(to, slot);
            }
        }
    }

    fn depart_from_queue(&mut self, copy: Transit) {
        match self.depart(&Rc::clone(&self.net.model), copy) {
            Ok(arrivals) => (0..arrivals).for_each(|_| self.net.in_flight.add_copy(copy.slot)),
            Err(reason) => self.drop_copy(copy.to, copy.slot, reason),
        }
        self.release_copy(copy.to, copy.slot);
    }
}
