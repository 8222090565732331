//! The chance of each pending event to be the next step of a walk.

use kernel::canonical::{Digest, digest};
use kernel::time::{SimDuration, SimTime};

use super::stream::Stream;
use super::{MESSAGE_DRAWS, ON_TIME, TIMER_DRAWS, Walker};
use crate::sim::cluster::Cluster;
use crate::sim::engine::interleaving::pending::{Pending, PendingEvent, PendingKind, Weight};
use crate::sim::interleaving::RandomWalk;
use crate::sim::net::NetworkState;

/// The divisor of a timer's weight at a bridge, which should serve the two sides, and not compete.
const BRIDGE_TIMER_DIVISOR: u32 = 10;
/// The candidates for the percentage of the messages of one kind that are held.
const HELD_PERCENTS: [u32; 7] = [0, 0, 10, 30, 30, 60, 90];

impl Walker {
    /// Computes the cumulative weights, and returns the total. An event has no weight across the
    /// cut, or behind an earlier request to the same node, an earlier message on the same FIFO
    /// channel, or an earlier timer of the same node that is not longer.
    pub(super) fn add_weights(&mut self, events: &[PendingEvent], now: SimTime) -> u64 {
        let longest_wait = self.longest_wait(events, now);
        let mut busy_queues = [0_u32; RandomWalk::NODES_MAX as usize];
        let mut shortest_timers = [SimDuration::MAX; RandomWalk::NODES_MAX as usize];
        let mut has_request = false;
        let mut total = 0;
        self.sums.clear();
        self.sums.extend(events.iter().map(|event| {
            if self.cut.blocks(event) {
                return total;
            }
            if let PendingKind::Timer { duration, .. } = event.kind {
                let shortest = &mut shortest_timers[event.node.index()];
                if *shortest <= duration || event.remaining(now) > longest_wait {
                    return total;
                }
                *shortest = duration;
            }
            if self.keeps_workload
                && event.is_request()
                && std::mem::replace(&mut has_request, true)
            {
                return total;
            }
            let busy = &mut busy_queues[event.node.index()];
            if let Some(weight) = event.weight.filter(|it| it.queue & *busy == 0) {
                *busy |= weight.queue;
                total += u64::from(weight.value);
            }
            total
        }));
        total
    }

    /// Returns the longest time for which the next step may wait for a timer.
    fn longest_wait(&self, events: &[PendingEvent], now: SimTime) -> SimDuration {
        if !self.keeps_deadlines {
            return SimDuration::MAX;
        }
        let timers = events.iter().filter(|event| matches!(event.kind, PendingKind::Timer { .. }));
        timers.map(|timer| timer.remaining(now)).min().unwrap_or(SimDuration::MAX)
    }

    /// Draws the weight of a new event, whose value has this kind.
    fn weigh(&mut self, event: &PendingEvent, kind: &'static str) -> u32 {
        let of_kind = |entity| Stream::new(&self.key, entity, digest(kind).hash);
        let is_at_bridge = self.turns.as_ref().is_some_and(|turns| turns.is_bridge(event.node));
        match event.kind {
            PendingKind::Request { .. } => {
                let count = &mut self.weighed_requests[event.node.index()];
                *count = count.saturating_add(1);
                if *count <= self.events.ready_requests { self.events.request_weight } else { 0 }
            }
            PendingKind::Timer { .. } if is_at_bridge => {
                of_kind(TIMER_DRAWS).choose(self.events.timer_weights) / BRIDGE_TIMER_DIVISOR
            }
            PendingKind::Timer { .. } => of_kind(TIMER_DRAWS).choose(self.events.timer_weights),
            PendingKind::Message { .. } if self.events.held_scale == 0 => ON_TIME,
            PendingKind::Message { from, .. } => {
                let channel = from.0 * RandomWalk::NODES_MAX + event.node.0;
                let offset = if self.events.holds_per_channel { channel.into() } else { 0 };
                let held = of_kind(MESSAGE_DRAWS + offset).choose(&HELD_PERCENTS);
                if self.stream.percent(held * self.events.held_scale / 100) {
                    self.stream.choose(&[self.events.held_weight, 0])
                } else {
                    ON_TIME
                }
            }
        }
    }

    /// Draws the weights of the events that have none, and withholds some of them.
    pub(super) fn weigh_new_events(
        &mut self,
        pending: &mut Pending,
        cluster: &dyn Cluster,
        net: &NetworkState,
    ) {
        let mut index = pending.weighed();
        while let Some(event) = pending.events.get_mut(index) {
            let Digest { kind, hash, .. } = cluster.values().get(event.value).digest();
            let value = self.weigh(event, kind);
            let queue = match event.kind {
                PendingKind::Message { from, .. } if net.is_ordered(from, event.node) => {
                    1 << from.0
                }
                PendingKind::Request { .. } => 1 << event.node.0,
                PendingKind::Message { .. } | PendingKind::Timer { .. } => 0,
            };
            event.weight = Some(Weight { value, queue, hash });
            let waits = match event.kind {
                // A crash discards the request of a client, so that one stays among the events.
                PendingKind::Request { is_closed_loop, .. } => value == 0 && !is_closed_loop,
                _ => queue == 0 && (value == 0 || self.cut.blocks(event)),
            };
            if waits {
                pending.withheld.push(pending.events.remove(index));
            } else {
                index += 1;
            }
        }
    }
}
