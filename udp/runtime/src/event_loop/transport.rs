//! The transport of an event loop: decodes inbound datagrams into messages and encodes outbound
//! messages into datagrams.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use engine::sim::{InputError, Packet};
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::TransportConfig;
use crate::address_book::{AddressBook, PeerStatus};
use crate::clock_sync::{ClockSync, Probe};
use crate::encryption::Sessions;
use crate::outbox::Outbox;
use crate::peers::Address;
use crate::sockets::{ReceivedDatagram, Sockets};
use crate::stats::{LoopStats, MessageStats, ReceiveOutcome};
use crate::wire::{Cluster, Decoder, Message, Recipients};

/// Maximum number of messages that are kept for a node that has not started yet.
const EARLY_MESSAGES_MAX: usize = 1_024;

/// The sockets of an event loop, with their decoder and send queue.
pub(super) struct Transport {
    sockets: Sockets,
    decoder: Decoder,
    outbox: Outbox,
    /// The encrypted sessions, if datagrams are encrypted.
    sessions: Option<Sessions>,
    /// The clock synchronization of a node that was started by hand.
    clock_sync: Option<ClockSync>,
    clock_datagrams: u64,
    cluster: Cluster,
    /// Number of nodes in the cluster.
    nodes: usize,
    local_nodes: BTreeSet<NodeId>,
    messages: MessageStats,
    /// The decoded packets that the engine has not received yet.
    inbound: Vec<Packet>,
}

impl Transport {
    pub(super) fn new(
        config: TransportConfig,
        addresses: AddressBook,
        sockets: Sockets,
    ) -> Transport {
        let cluster = Cluster::new(&config.cluster);
        let sessions = config.keys.map(|keys| Sessions::new(config.cluster, keys));
        let nodes = addresses.len();
        let senders = config.local_nodes.iter().copied().collect();
        let has_group = config.group.is_some();
        Transport {
            sockets,
            decoder: Decoder::new(&cluster, &config.limits),
            outbox: Outbox::new(
                &cluster,
                &config.limits,
                addresses,
                has_group,
                senders,
                sessions.is_some(),
            ),
            sessions,
            clock_sync: None,
            clock_datagrams: 0,
            cluster,
            nodes,
            local_nodes: config.local_nodes,
            messages: MessageStats::default(),
            inbound: Vec::new(),
        }
    }

    pub(super) const fn sockets(&self) -> &Sockets {
        &self.sockets
    }

    /// Returns the nodes to which the host has refused to send since the last call.
    /// [`NodeId::ALL`] stands for the multicast group.
    pub(super) fn take_refused(&mut self) -> Vec<NodeId> {
        let addresses = std::mem::take(&mut self.sockets.refused).into_iter();
        addresses.map(|it| self.outbox.addresses.node_at(it).unwrap_or(NodeId::ALL)).collect()
    }

    /// Returns whether the whole cluster is local.
    pub(super) fn has_all_nodes(&self) -> bool {
        self.local_nodes.len() == self.nodes
    }

    /// Returns the clock synchronization of the first local node, and starts it if necessary.
    pub(super) fn clock_sync(&mut self, scenario: u64) -> io::Result<&mut ClockSync> {
        let sync = match self.clock_sync.take() {
            Some(sync) => sync,
            None => ClockSync::new(self.first_node(), self.nodes, scenario, crate::entropy()?),
        };
        Ok(self.clock_sync.insert(sync))
    }

    /// Blocks until a socket is readable, a queued datagram can be sent, or the timeout expires.
    pub(super) fn wait(&mut self, timeout: Duration) -> io::Result<()> {
        let want_write = self.outbox.has_backlog();
        self.sockets.wait(Some(timeout), want_write)
    }

    /// Reads a bounded batch of datagrams and passes each message to the callback, which returns
    /// the message's outcome. Returns the number of datagrams read.
    pub(super) fn receive(
        &mut self,
        now: SimTime,
        mut accept: impl FnMut(Packet) -> io::Result<ReceiveOutcome>,
    ) -> io::Result<usize> {
        let datagram_count = self.read_datagrams(now)?;
        for packet in self.inbound.drain(..) {
            let from = packet.from;
            let outcome = accept(packet)?;
            if outcome == ReceiveOutcome::Rejected(InputError::Malformed) {
                self.outbox.addresses.on_undecodable(from);
            }
            self.messages.count(outcome);
        }
        Ok(datagram_count)
    }

    /// Reads a bounded batch of datagrams and keeps their messages for [`Transport::receive`].
    /// Returns the number of datagrams read.
    pub(super) fn read_datagrams(&mut self, now: SimTime) -> io::Result<usize> {
        for _ in self.inbound.drain(EARLY_MESSAGES_MAX.min(self.inbound.len())..) {
            self.messages.count(ReceiveOutcome::InboxFull);
        }
        let Transport {
            clock_sync,
            clock_datagrams,
            cluster,
            sockets,
            decoder,
            sessions,
            local_nodes,
            messages,
            inbound,
            outbox,
            ..
        } = self;
        let instant = Instant::now();
        // Returns whether the datagram is valid.
        let mut decode =
            |endpoints: Option<(NodeId, NodeId)>, datagram: &[u8], source: SocketAddr| {
                if let Some(probe) = Probe::decode(cluster, datagram) {
                    *clock_datagrams += 1;
                    let is_authentic = endpoints.is_none_or(|(peer, _)| peer == probe.from);
                    if let Some(sync) = clock_sync.as_mut()
                        && is_authentic
                    {
                        outbox.addresses.on_datagram(probe.from, source, instant);
                        sync.receive(probe);
                    }
                    return true;
                }
                // The decoder counts invalid datagrams itself.
                decoder
                    .decode_between(endpoints, datagram, now, |message| {
                        outbox.addresses.on_datagram(message.from, source, instant);
                        if !demultiplex(message, local_nodes, inbound) {
                            messages.count(ReceiveOutcome::Rejected(InputError::NotLocal));
                        }
                    })
                    .is_ok()
            };
        let mut result = Ok(());
        let mut rejected_source = None;
        let datagram_count = sockets.receive(|received: ReceivedDatagram<'_>| {
            if received.truncated {
                return;
            }
            let Some(sessions) = sessions else {
                if !decode(None, received.bytes, received.source) {
                    rejected_source = Some(received.source);
                }
                return;
            };
            let local =
                received.node.expect("an encrypted transport should have no multicast socket");
            let failures =
                |sessions: &Sessions| sessions.stats().bad_tag + sessions.stats().malformed;
            let failures_before = failures(sessions);
            match sessions.receive(local, received.bytes, instant) {
                Ok(Some((peer, plaintext))) => {
                    _ = decode(Some((peer, local)), &plaintext, received.source)
                }
                Ok(None) if failures(sessions) > failures_before => {
                    rejected_source = Some(received.source)
                }
                Ok(None) => (),
                Err(error) => result = Err(error),
            }
        })?;
        result?;
        if let Some((sync, source)) = clock_sync.as_mut().zip(rejected_source) {
            sync.unauthenticated.extend(outbox.addresses.node_at(source));
        }
        decoder.expire(now);
        outbox.addresses.refresh(instant);
        Ok(datagram_count)
    }

    /// Queues an outbound packet for the next batch.
    pub(super) fn enqueue(&mut self, packet: Packet) {
        self.outbox.enqueue(packet, &mut self.messages);
    }

    /// Sends the queued packets until the send buffers are full.
    pub(super) fn send(&mut self) -> io::Result<()> {
        for probe in self.clock_sync.iter_mut().flat_map(ClockSync::take_outbound) {
            self.outbox.enqueue_datagram(probe.from, probe.to, probe.encode(&self.cluster));
        }
        self.outbox.send(&mut self.sockets, self.sessions.as_mut(), &mut self.messages)
    }

    /// Sets the incarnation number that this node's messages carry from now on.
    pub(super) fn set_incarnation(&mut self, node: NodeId, incarnation: u32) {
        self.outbox.set_incarnation(node, incarnation);
    }

    pub(super) const fn addresses(&self) -> &AddressBook {
        &self.outbox.addresses
    }

    /// Returns the status of a node of the cluster.
    pub(super) fn status(&self, node: NodeId) -> PeerStatus {
        let status = self.addresses().status(node);
        let error = status.resolved.iter().find_map(|address| self.sockets.last_error(*address));
        PeerStatus { send_error: error.map(io::Error::to_string), ..status }
    }

    pub(super) fn set_address(&mut self, node: NodeId, address: Address) {
        self.outbox.addresses.set(node, address);
    }

    /// Returns the nodes of other processes.
    pub(super) fn remote_nodes(&self) -> impl Iterator<Item = NodeId> {
        (0..).take(self.nodes).map(NodeId).filter(|node| !self.local_nodes.contains(node))
    }

    /// Returns the local node with the lowest id.
    pub(super) fn first_node(&self) -> NodeId {
        *self.local_nodes.first().expect("a node should be local")
    }

    /// Returns whether any datagram is waiting for space in a send buffer or for a handshake.
    pub(super) fn has_backlog(&self) -> bool {
        self.outbox.has_backlog()
            || self.sessions.as_ref().is_some_and(Sessions::has_queued_datagrams)
    }

    /// Returns the number of messages that local nodes have sent and received.
    pub(super) const fn sent_and_received(&self) -> (u64, u64) {
        let messages = &self.messages;
        // A multicast datagram also loops back to its sender, so exclude messages that had no local
        // receiver.
        (messages.sent, messages.received - messages.not_local)
    }

    /// Copies the transport's counters into `stats`.
    pub(super) fn fill_stats(&self, stats: &mut LoopStats) {
        stats.sockets = *self.sockets.stats();
        if let Some(sessions) = &self.sessions {
            stats.encryption = *sessions.stats();
        }
        stats.datagrams = *self.decoder.stats();
        stats.clock_datagrams = self.clock_datagrams;
        stats.messages = self.messages;
        stats.kernel_drops = self.sockets.kernel_drops();
        stats.counts_kernel_drops = crate::platform::counts_kernel_drops();
        stats.reassembly_bytes = self.decoder.table_bytes();
    }
}

/// Expands a message into one packet per local receiver. Returns false if it is a group message
/// without a local receiver. The caller must still count such a message as received.
fn demultiplex(
    message: &Message,
    local_nodes: &BTreeSet<NodeId>,
    inbound: &mut Vec<Packet>,
) -> bool {
    let packet = |to: NodeId, offset: u64| Packet {
        from: message.from,
        to,
        number: message.number.saturating_add(offset),
        event: message.event.saturating_add(offset),
        depth: message.depth,
        sent_at: message.sent,
        delay: message.delay,
        body: message.body.clone(),
    };
    match &message.to {
        Recipients::One(to) => {
            inbound.push(packet(*to, 0));
            true
        }
        Recipients::Many(to) => {
            let initial_len = inbound.len();
            for (offset, to) in (0..).zip(to) {
                if local_nodes.contains(to) && *to != message.from {
                    inbound.push(packet(*to, offset));
                }
            }
            inbound.len() > initial_len
        }
    }
}

#[cfg(test)]
mod tests {
    use kernel::time::SimDuration;

    use super::*;

    #[test]
    fn a_group_message_reaches_only_its_local_receivers() {
        let receivers = |to: &[u32]| {
            let message = Message {
                from: NodeId(0),
                to: Recipients::Many(to.iter().copied().map(NodeId).collect()),
                incarnation: 0,
                number: 0,
                event: 0,
                depth: 0,
                sent: SimTime::ZERO,
                delay: SimDuration::ZERO,
                body: Vec::new(),
            };
            let mut packets = Vec::new();
            let is_local = demultiplex(&message, &BTreeSet::from([NodeId(2)]), &mut packets);
            is_local.then(|| packets.iter().map(|it| it.to.0).collect::<Vec<_>>())
        };
        assert_eq!(receivers(&[1, 2, 3]), Some(vec![2]));
        assert_eq!(receivers(&[1, 3]), None);
    }
}
