//! The send path: merges packets into unicast or multicast messages, encodes them into datagrams,
//! and queues datagrams while the send buffers are full.

use std::collections::BTreeMap;
use std::io;
use std::time::Instant;

use engine::sim::Packet;
use kernel::id::NodeId;

use crate::address_book::AddressBook;
use crate::encryption::{self, Outbound, Sessions};
use crate::send_queue::SendQueue;
use crate::sockets::Sockets;
use crate::stats::MessageStats;
use crate::wire::{Cluster, Encoder, Message, Recipients, WireLimits};

/// The destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    /// A single node.
    Unicast(NodeId),
    /// The multicast group.
    Multicast,
}

/// The outbound messages and the send queue of an event loop.
pub(crate) struct Outbox {
    encoder: Encoder,
    pub(crate) addresses: AddressBook,
    /// Whether group sends use IP multicast.
    has_group: bool,
    /// The local nodes. Each sends from its own socket.
    local_nodes: Vec<NodeId>,
    /// The current incarnation of each local node.
    incarnations: BTreeMap<NodeId, u32>,
    messages: Vec<(NodeId, Destination, Message)>,
    /// Encoded datagrams that carry no message.
    datagrams: Vec<Outbound>,
    backlog: SendQueue,
}

impl Outbox {
    pub(crate) fn new(
        cluster: &Cluster,
        limits: &WireLimits,
        addresses: AddressBook,
        has_group: bool,
        local_nodes: Vec<NodeId>,
        is_encrypted: bool,
    ) -> Outbox {
        let mut encoder = Encoder::new(cluster, limits);
        if is_encrypted {
            encoder.reserve(encryption::OVERHEAD);
        }
        Outbox {
            encoder,
            addresses,
            has_group,
            local_nodes,
            incarnations: BTreeMap::new(),
            messages: Vec::new(),
            datagrams: Vec::new(),
            backlog: SendQueue::default(),
        }
    }

    /// Returns whether any datagram is waiting for space in a send buffer.
    pub(crate) fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// Sets the incarnation number that this node's messages carry from now on.
    pub(crate) fn set_incarnation(&mut self, node: NodeId, incarnation: u32) {
        self.incarnations.insert(node, incarnation);
    }

    /// Queues an outbound packet. Packets must be added in the order in which they were sent.
    pub(crate) fn enqueue(&mut self, packet: Packet, stats: &mut MessageStats) {
        stats.sent += 1;
        if self.has_group && self.try_merge_into_last(&packet) {
            return;
        }
        if self.addresses.destinations(packet.to).is_empty() {
            stats.no_address += 1;
            return;
        }
        let Packet { from, to, number, event, depth, sent_at, delay, body } = packet;
        // A spoofed sender has no local socket, so its message is sent from the socket of the first
        // local node.
        let is_local = self.local_nodes.contains(&from);
        let socket = if is_local { from } else { self.local_nodes[0] };
        let message = Message {
            from,
            to: Recipients::One(to),
            incarnation: self.incarnations.get(&socket).copied().unwrap_or_default(),
            number,
            event,
            depth,
            sent: sent_at,
            delay,
            body,
        };
        self.messages.push((socket, Destination::Unicast(to), message));
    }

    /// Queues an encoded datagram.
    pub(crate) fn enqueue_datagram(&mut self, from: NodeId, to: NodeId, bytes: Vec<u8>) {
        self.datagrams.push((from, to, bytes));
    }

    /// Merges `packet` into the previous message if both are consecutive copies of the same group
    /// send. Returns whether the packet was merged.
    ///
    /// Merged copies share a datagram and must have consecutive message numbers. The copy that the
    /// sender addresses to itself bypasses the network but still takes a number. To keep the
    /// numbers consecutive, the sender is included in the receiver list, and the receiving loop
    /// skips that entry.
    fn try_merge_into_last(&mut self, packet: &Packet) -> bool {
        let Some((_, destination, last)) = self.messages.last_mut() else {
            return false;
        };
        let mut to = match &last.to {
            Recipients::One(to) => vec![*to],
            Recipients::Many(to) => to.clone(),
        };
        let same_metadata = (last.from, last.depth, last.sent, last.delay)
            == (packet.from, packet.depth, packet.sent_at, packet.delay);
        let (Some(last_receiver), true) =
            (to.last().copied(), same_metadata && last.body == packet.body)
        else {
            return false;
        };
        let offset = to.len() as u64;
        let is_next = |gap| {
            (packet.number, packet.event) == (last.number + offset + gap, last.event + offset + gap)
        };
        if is_next(1) && last_receiver < packet.from && packet.from < packet.to {
            to.push(packet.from);
        } else if !is_next(0) || last_receiver >= packet.to {
            return false;
        }
        to.push(packet.to);
        last.to = Recipients::Many(to);
        *destination = Destination::Multicast;
        true
    }

    /// Sends the backlog, then the newly added messages grouped by destination. With `sessions`,
    /// encrypts the datagrams and also sends the handshake messages that are due.
    pub(crate) fn send(
        &mut self,
        sockets: &mut Sockets,
        sessions: Option<&mut Sessions>,
        stats: &mut MessageStats,
    ) -> io::Result<()> {
        self.backlog.flush(sockets)?;
        let Some(sessions) = sessions else {
            return self.encode(stats, |backlog, addresses, stats, from, destination, bytes| {
                match destination {
                    Destination::Unicast(to) => backlog.send_to_each(
                        sockets,
                        from,
                        addresses.destinations(to),
                        bytes,
                        stats,
                    ),
                    Destination::Multicast => backlog.send(sockets, from, None, bytes, stats),
                }
            });
        };
        let now = Instant::now();
        self.encode(stats, |_, _, _, from, destination, bytes| match destination {
            Destination::Unicast(to) => sessions.send(from, to, bytes, now),
            Destination::Multicast => {
                unreachable!("an encrypted transport should not use multicast")
            }
        })?;
        // Handshake messages go to the configured address of a node, never to the source address of
        // a datagram.
        for (from, to, bytes) in sessions.poll(now) {
            self.backlog.send_to_each(
                sockets,
                from,
                self.addresses.destinations(to),
                &bytes,
                stats,
            )?;
        }
        Ok(())
    }

    /// Encodes the newly added messages and passes each datagram to `emit`, until `emit` fails.
    fn encode(
        &mut self,
        stats: &mut MessageStats,
        mut emit: impl FnMut(
            &mut SendQueue,
            &mut AddressBook,
            &mut MessageStats,
            NodeId,
            Destination,
            &[u8],
        ) -> io::Result<()>,
    ) -> io::Result<()> {
        for (from, to, bytes) in self.datagrams.drain(..) {
            emit(
                &mut self.backlog,
                &mut self.addresses,
                stats,
                from,
                Destination::Unicast(to),
                &bytes,
            )?;
        }
        self.messages.sort_by_key(|(from, destination, _)| (*from, *destination));
        let mut result = Ok(());
        for batch in self.messages.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
            let (from, destination, _) = batch[0];
            let mut sink = |bytes: &[u8]| {
                if result.is_ok() {
                    result = emit(
                        &mut self.backlog,
                        &mut self.addresses,
                        stats,
                        from,
                        destination,
                        bytes,
                    );
                }
            };
            let mut too_large = 0;
            for (_, _, message) in batch {
                if self.encoder.push(message, &mut sink).is_err() {
                    too_large += match &message.to {
                        Recipients::One(_) => 1,
                        Recipients::Many(to) => to.len() as u64,
                    };
                }
            }
            self.encoder.flush(&mut sink);
            stats.too_large += too_large;
        }
        self.messages.clear();
        result
    }
}
