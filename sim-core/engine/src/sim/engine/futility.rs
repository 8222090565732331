//! Recognizes the futile retransmissions of [stalled links](crate::sim::links).

use std::cell::LazyCell;
use std::collections::BTreeSet;

use kernel::driver::LinkState;
use kernel::id::NodeId;

use super::AnyEngine;
use crate::sim::ids::node_id;
use crate::sim::processes::busy::PendingInput;
use crate::sim::processes::flags::NodeFlags;
use crate::sim::schedule::ScheduledEvent;

/// The direction of the frames between a node and its peers.
#[derive(Clone, Copy)]
enum Direction {
    Outgoing,
    Incoming,
}

impl AnyEngine<'_> {
    /// Returns whether a local node will never receive a message again.
    #[must_use]
    pub fn is_unreachable(&self, node: NodeId) -> bool {
        self.is_gone(node) || self.faults.never_receives(node)
    }

    /// Declares that a node of another instance is [unreachable](AnyEngine::is_unreachable). This
    /// changes no event, so a recording can omit it.
    pub fn declare_gone(&mut self, node: NodeId) {
        self.links.declare_gone(node);
    }

    /// Returns whether the nodes have a link layer that is not under test.
    #[inline]
    pub(super) fn has_environment_links(&self) -> bool {
        self.step.env.link.sends.is_some() && self.links.are_environment()
    }

    /// Returns whether some link is stalled, and all timers and messages are futile, including
    /// those that wait for a busy node.
    #[inline]
    pub(super) fn has_only_futile_traffic(&self) -> bool {
        self.timers.has_only_link_timers()
            && self.net.has_only_futile_copies()
            && self.are_all_links_stalled()
    }

    /// Returns whether all remaining work is futile, or belongs to faulty nodes that no other node
    /// will ever hear again.
    #[cold]
    pub(super) fn is_silent_except_for_mute_nodes(&self) -> bool {
        let mut inputs = 0;
        let mut copies = self.net.in_flight.futile_copies();
        for input in self.faults.mute_nodes().flat_map(|it| self.processes.waiting_inputs(it)) {
            inputs += 1;
            if let PendingInput::Event(
                event @ (ScheduledEvent::Message(_) | ScheduledEvent::Unicast(_)),
            ) = *input
            {
                copies += u64::from(!self.net.is_futile(event));
            }
        }
        let is_silent = |node| !self.timers.has_protocol_timer(node) && self.is_stalled(node);
        self.net.copies_in_flight() == copies
            && self.net.resends.is_empty()
            && self.processes.pending_inputs() == inputs
            && self.faults.mute_nodes().next().is_some()
            && self.timers.armed_nodes().all(|it| self.faults.never_sends(it) || is_silent(it))
    }

    /// Calls `dispatch` for an event. If that event is futile, so is everything that it causes.
    #[inline(always)]
    pub(super) fn tracking_futility(
        &mut self,
        node: NodeId,
        event: ScheduledEvent,
        dispatch: impl FnOnce(&mut Self),
    ) {
        let is_futile = self.has_environment_links() && self.is_futile(node, event);
        if is_futile {
            self.links.is_futile_event = true;
        }
        dispatch(self);
        if is_futile {
            self.links.is_futile_event = false;
        }
    }

    fn is_futile(&self, node: NodeId, event: ScheduledEvent) -> bool {
        match event {
            ScheduledEvent::Timer(slot) => self.timers.is_link_timer(slot) && self.is_stalled(node),
            _ => self.net.is_futile(event),
        }
    }

    /// Returns whether a frame from a real network is futile. It carries no such flag.
    pub(super) fn is_futile_packet(&self, from: NodeId, to: NodeId) -> bool {
        let is_duplicate = || {
            self.local_link(from).is_some_and(|link| {
                link.flooding_hops().is_none() && awaits(link, to) && self.is_stalled(from)
            })
        };
        self.has_environment_links()
            && (self.is_gone(to) || self.is_cut(to, from) && is_duplicate())
    }

    #[cold]
    fn are_all_links_stalled(&self) -> bool {
        self.timers.armed_nodes().all(|node| self.is_stalled(node))
            && !self.processes.has_waiting_requests()
            && !self.processes.has_unfinished_writes()
    }

    /// Returns whether futile retransmissions can still start a fault, for which the run must wait.
    #[cold]
    pub(super) fn can_links_trigger(&self) -> bool {
        self.timers.armed_nodes().any(|node| self.can_link_trigger(node))
    }

    /// Returns whether the futile retransmissions of one node can still start a fault.
    pub(super) fn can_link_trigger(&self, node: NodeId) -> bool {
        self.local_link(node).is_some_and(|link| {
            let reaches = self.reachability(node, link, Direction::Outgoing);
            let arrives = !link.retransmits_only_to(&|peer| !reaches(peer));
            let is_up = |other| self.processes.is_up(other);
            self.faults.can_retransmissions_trigger(node, link, arrives, is_up)
        })
    }

    /// Makes all frames count again if a futile event starts or stops a node.
    pub(super) fn end_futile_event(&mut self) {
        if std::mem::take(&mut self.links.is_futile_event) {
            self.net.clear_futility();
        }
    }

    /// Makes all frames count again if some may be duplicates for a node that has restarted, and so
    /// may have forgotten the originals.
    pub(super) fn revive_duplicates_for(&mut self, node: NodeId) {
        let can_only_receive = |link| {
            let reaches = self.reachability(node, link, Direction::Outgoing);
            let hears = self.reachability(node, link, Direction::Incoming);
            (0..self.processes.len()).map(node_id).any(|peer| !reaches(peer) && hears(peer))
        };
        if self.net.in_flight.futile_copies() > 0
            && self.local_link(node).is_some_and(can_only_receive)
        {
            self.net.clear_futility();
        }
    }

    fn is_stalled(&self, node: NodeId) -> bool {
        self.local_link(node)
            .is_some_and(|link| link.retransmits_only_to(&self.futility(node, link)))
    }

    /// Returns those of the `peers` to which the retransmissions of `node` are futile.
    pub(super) fn futile_peers(
        &self,
        node: NodeId,
        peers: impl IntoIterator<Item = NodeId>,
    ) -> BTreeSet<NodeId> {
        let Some(link) = self.local_link(node) else {
            return BTreeSet::new();
        };
        let is_futile = self.futility(node, link);
        peers.into_iter().filter(|peer| is_futile(*peer)).collect()
    }

    /// Returns a test of whether the retransmissions of `node` to a peer are futile.
    fn futility(&self, node: NodeId, link: &dyn LinkState) -> impl Fn(NodeId) -> bool {
        let reaches = self.reachability(node, link, Direction::Outgoing);
        let hears = self.reachability(node, link, Direction::Incoming);
        let has_everything = move |peer| {
            let receiver = self.local_link(peer).filter(|_| !self.can_alter_frames(node));
            receiver.is_some_and(|receiver| link.repeats_only_duplicates(node, peer, receiver))
        };
        move |peer| !reaches(peer) || !hears(peer) && has_everything(peer)
    }

    /// Returns whether a duplicate from `node` can arrive as a new message.
    fn can_alter_frames(&self, node: NodeId) -> bool {
        self.processes.forged_sender(node).is_some() || self.net.model().delivers_corrupted()
    }

    /// Returns the link of a node that runs in this instance.
    pub(super) fn local_link(&self, node: NodeId) -> Option<&dyn LinkState> {
        let is_running = self.real_time.is_local(node) && self.processes.is_up(node);
        is_running.then(|| self.cluster.nodes().link_state(node))?
    }

    /// Returns a test of whether a frame can ever travel between `node` and a peer.
    fn reachability(
        &self,
        node: NodeId,
        link: &dyn LinkState,
        direction: Direction,
    ) -> impl Fn(NodeId) -> bool {
        let hops = link.flooding_hops();
        let flooded = LazyCell::new(move || self.flood(node, hops.unwrap_or(0), direction));
        move |peer| match hops {
            _ if self.is_gone(peer) => false,
            // A flooded frame can take any path.
            Some(_) => self.is_open(node, peer, direction) || flooded.contains(&peer),
            None => self.is_open(node, peer, direction),
        }
    }

    /// Returns the nodes that have a path of at most `hops` open channels from or to `origin`.
    fn flood(&self, origin: NodeId, hops: u32, direction: Direction) -> BTreeSet<NodeId> {
        let overlay = &self.step.env.overlay;
        let mut reached = BTreeSet::from([origin]);
        let mut frontier = vec![origin];
        for _ in 0..hops {
            for node in std::mem::take(&mut frontier) {
                for peer in overlay.neighbors(node) {
                    if !reached.contains(&peer)
                        && !self.is_gone(peer)
                        && self.is_open(node, peer, direction)
                    {
                        reached.insert(peer);
                        frontier.push(peer);
                    }
                }
            }
            if frontier.is_empty() {
                break;
            }
        }
        reached
    }

    fn is_open(&self, node: NodeId, peer: NodeId, direction: Direction) -> bool {
        match direction {
            Direction::Outgoing => !self.is_cut(node, peer),
            Direction::Incoming => !self.is_cut(peer, node),
        }
    }

    /// Returns whether a node is down and not scheduled to start, even after the time limit.
    pub(super) fn is_gone(&self, node: NodeId) -> bool {
        node.index() >= self.processes.len()
            || !self.processes.is_up(node) && !self.faults.will_start(node)
            || self.links.is_gone_elsewhere(node)
    }

    /// Returns whether no direct message from `from` will ever reach `to`.
    pub(super) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        from != to
            && (self.step.env.overlay.neighbor_index(from, to).is_none()
                || self.faults.blocks_forever(from, to)
                || self.net.model().loses_everything(from, to)
                || self.processes.has_any_flag(from, NodeFlags::DEGRADED)
                    && self.faults.is_degraded_forever(from, to))
    }
}

/// Returns whether a link retransmits to `peer`.
fn awaits(link: &dyn LinkState, peer: NodeId) -> bool {
    !link.retransmits_only_to(&|other| other != peer)
}
