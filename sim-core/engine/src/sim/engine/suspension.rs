//! Suspends [futile retransmissions](crate::sim::links), so that they cannot exhaust the events of a
//! long run. The same applies during a long outage: a crash of the peer, or a fault that drops
//! every message to it.
//!
//! At each timeout, a link reports the peers for which a retransmission was due, and skips those
//! that are suspended. The engine resumes a peer as soon as a retransmission can be useful.
//! Only a fault or a new message can cause that. A link arms its timer for a new message.

use std::collections::BTreeSet;

use kernel::driver::Retransmissions;
use kernel::id::NodeId;
use kernel::time::SimDuration;

use super::AnyEngine;
use crate::sim::cluster::ErasedEvent;
use crate::sim::ids::{EventCause, TimerSlot};

/// The number of events that a run spends on futile timeouts before it suspends any. A run of a
/// minute on a few nodes needs fewer, so its trace and its counts show every retransmission.
const FUTILE_EVENTS_MAX: u64 = 30_000;

/// The same for the timeouts of one outage. It is higher, because a resumed link retransmits
/// immediately, and so recovers a little sooner than a real one.
const OUTAGE_EVENTS_MAX: u64 = 1_000_000;

/// The number of events in all outages of a run from which each further one gets only
/// [`FUTILE_EVENTS_MAX`].
const ALL_OUTAGES_EVENTS_MAX: u64 = 3 * OUTAGE_EVENTS_MAX;

/// The backlog of an uplink from which retransmissions are not suspended, because they delay the
/// protocol's messages.
const HARMFUL_BACKLOG: SimDuration = SimDuration::from_millis(10);

impl AnyEngine<'_> {
    /// Handles the timer of a link, and updates the link's suspended peers.
    pub(super) fn handle_link_timer(&mut self, node: NodeId, slot: TimerSlot, cause: EventCause) {
        // A user can restart a real peer, a script can end a fault and must then agree with the run
        // of its recording, and the steps of an interleaving name retransmissions.
        if self.real_time.is_enabled() || self.links.has_open_faults || self.follows_interleaving()
        {
            return self.handle(node, ErasedEvent::Timer(slot), cause);
        }
        let suspension = self.links.suspensions.get(&node);
        let suspended = suspension.map(|current| current.peers.clone()).unwrap_or_default();
        self.step.env.link.retransmissions = Some(Retransmissions { suspended, due: Vec::new() });
        self.handle(node, ErasedEvent::Timer(slot), cause);
        let Retransmissions { suspended, mut due } =
            self.step.env.link.retransmissions.take().unwrap_or_default();
        due.sort();
        due.dedup();
        let futile = self.futile_peers(node, due.iter().copied());
        let others = due.iter().copied().filter(|peer| !futile.contains(peer));
        let (in_outage, reachable): (Vec<_>, Vec<_>) =
            others.partition(|peer| self.has_outage(node, *peer));
        if reachable.iter().any(|peer| suspended.contains(peer)) {
            self.resume_useful_peers(node);
        }
        let events = self.position().event - cause.event.number() + 1;
        let mut peers = BTreeSet::new();
        if !futile.is_empty() {
            self.links.futile_events += events;
            if self.links.futile_events > FUTILE_EVENTS_MAX {
                peers.extend(futile);
            }
        }
        if !in_outage.is_empty() {
            self.links.outage_events += events;
            self.links.all_outages_events += events;
            let is_exhausted = self.links.all_outages_events > ALL_OUTAGES_EVENTS_MAX;
            let limit = if is_exhausted { FUTILE_EVENTS_MAX } else { OUTAGE_EVENTS_MAX };
            if self.links.outage_events > limit {
                peers.extend(in_outage);
            }
        }
        if !peers.is_empty() {
            self.suspend(node, peers);
        }
    }

    /// Returns whether no frame of `node` can reach `peer` before the next start or end of a fault.
    fn has_outage(&self, node: NodeId, peer: NodeId) -> bool {
        let is_direct = || self.local_link(node).is_some_and(|link| link.flooding_hops().is_none());
        !self.processes.is_up(peer) || self.faults.blocks_now(node, peer) && is_direct()
    }

    /// Suspends some peers of a link, unless their retransmissions can affect the run.
    fn suspend(&mut self, node: NodeId, mut peers: BTreeSet<NodeId>) {
        if self.step.env.host.uplink_backlog >= HARMFUL_BACKLOG || self.can_link_trigger(node) {
            return;
        }
        self.links.first_suspension.get_or_insert(self.scheduler.now());
        let suspension = self.links.suspensions.entry(node).or_default();
        suspension.peers.append(&mut peers);
        suspension.timeouts += 1;
        // The load grows with each new message, so the link's next timeout measures it again.
        let is_load_outdated = suspension.timeouts > 1 && suspension.timeouts.is_power_of_two();
        if self.net.has_rates() && is_load_outdated {
            suspension.peers.clear();
            self.fire_link_timer(node);
        }
    }

    /// Resumes the retransmissions that can be useful after the start or end of a fault.
    pub(super) fn resume_useful_retransmissions(&mut self) {
        self.links.outage_events = 0;
        for node in Vec::from_iter(self.links.suspensions.keys().copied()) {
            self.resume_useful_peers(node);
        }
    }

    /// Resumes all retransmissions, because another driver takes over the pending events.
    pub(super) fn resume_all_retransmissions(&mut self) {
        for node in std::mem::take(&mut self.links.suspensions).into_keys() {
            self.fire_link_timer(node);
        }
    }

    fn resume_useful_peers(&mut self, node: NodeId) {
        let Some(mut suspension) = self.links.suspensions.remove(&node) else {
            return;
        };
        let futile = self.futile_peers(node, suspension.peers.iter().copied());
        let before = suspension.peers.len();
        suspension.peers.retain(|peer| futile.contains(peer) || self.has_outage(node, *peer));
        if suspension.peers.len() < before {
            self.fire_link_timer(node);
        }
        if !suspension.peers.is_empty() {
            self.links.suspensions.insert(node, suspension);
        }
    }

    /// Makes the timer of a node's link fire now, as a consequence of the latest event.
    fn fire_link_timer(&mut self, node: NodeId) {
        if self.processes.is_up(node)
            && let Some((slot, hash)) = self.cluster.values_mut().create_link_timer()
        {
            let cause = EventCause { event: self.event_log.last_event(), depth: 0 };
            self.arm_timer(node, slot, hash, SimDuration::ZERO, cause);
        }
    }
}
