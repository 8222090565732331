//! The send path: merges packets into unicast or multicast messages, encodes them into datagrams, and queues datagrams
//! while the send buffers are full.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;

use sim_core::kernel::id::NodeId;
use sim_core::sim::Packet;

use crate::counts::MessageStats;
use crate::sockets::{SendOutcome, Sockets};
use crate::wire::{Bounds, Cluster, DATAGRAM_MAX, Encoder, Message, Recipients};

/// Maximum size of the send queue, in bytes. Datagrams that do not fit are dropped and counted.
pub const MAX_SEND_QUEUE_BYTES: usize = 4 << 20;

/// The destination of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Destination {
    /// A single address.
    Unicast(SocketAddr),
    /// The multicast group.
    Multicast,
}

/// A datagram in the send queue.
#[derive(Debug)]
struct QueuedDatagram {
    from: NodeId,
    destination: Destination,
    bytes: Vec<u8>,
}

/// The outbound messages and the send queue of an event loop.
pub(crate) struct Outbox {
    encoder: Encoder,
    /// The address of each node in the cluster, indexed by node id.
    addresses: Vec<SocketAddr>,
    /// Whether group sends use IP multicast.
    has_group: bool,
    /// The local nodes. Each sends from its own socket.
    local_nodes: Vec<NodeId>,
    /// The current incarnation of each local node.
    incarnations: BTreeMap<NodeId, u32>,
    messages: Vec<(NodeId, Destination, Message)>,
    backlog: VecDeque<QueuedDatagram>,
    backlog_bytes: usize,
}

impl Outbox {
    pub(crate) fn new(
        cluster: &Cluster,
        bounds: &Bounds,
        addresses: Vec<SocketAddr>,
        has_group: bool,
        local_nodes: Vec<NodeId>,
    ) -> Outbox {
        Outbox {
            encoder: Encoder::new(cluster, bounds),
            addresses,
            has_group,
            local_nodes,
            incarnations: BTreeMap::new(),
            messages: Vec::new(),
            backlog: VecDeque::new(),
            backlog_bytes: 0,
        }
    }

    /// Replaces the address table, which is indexed by node id.
    pub(crate) fn set_addresses(&mut self, addresses: Vec<SocketAddr>) {
        self.addresses = addresses;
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
    pub(crate) fn enqueue(&mut self, packet: Packet, counts: &mut MessageStats) {
        counts.sent += 1;
        if self.has_group && self.try_merge_into_last(&packet) {
            return;
        }
        let Some(address) = self.addresses.get(packet.to.index()) else {
            counts.no_address += 1;
            return;
        };
        let Packet {
            from,
            to,
            number,
            event,
            depth,
            sent,
            delay,
            body,
        } = packet;
        // A spoofed sender has no local socket.
        let is_local = self.local_nodes.contains(&from);
        let socket = if is_local { from } else { self.local_nodes[0] };
        let message = Message {
            from,
            to: Recipients::One(to),
            incarnation: self.incarnations.get(&socket).copied().unwrap_or_default(),
            number,
            event,
            depth,
            sent,
            delay,
            body,
        };
        self.messages
            .push((socket, Destination::Unicast(*address), message));
    }

    /// Merges `packet` into the previous message if it is the next copy of the same group send, and returns whether it
    /// did. Merged copies share a datagram and must have consecutive numbers. The sender's own copy bypasses the
    /// network but uses a number, so the sender stays in the receiver list and is skipped on receipt.
    fn try_merge_into_last(&mut self, packet: &Packet) -> bool {
        let Some((_, destination, last)) = self.messages.last_mut() else {
            return false;
        };
        let mut to = match &last.to {
            Recipients::One(to) => vec![*to],
            Recipients::Many(to) => to.clone(),
        };
        let same = (last.from, last.depth, last.sent, last.delay)
            == (packet.from, packet.depth, packet.sent, packet.delay);
        let (Some(before), true) = (to.last().copied(), same && last.body == packet.body) else {
            return false;
        };
        let offset = to.len() as u64;
        let is_next = |gap| {
            (packet.number, packet.event) == (last.number + offset + gap, last.event + offset + gap)
        };
        if is_next(1) && before < packet.from && packet.from < packet.to {
            to.push(packet.from);
        } else if !is_next(0) || before >= packet.to {
            return false;
        }
        to.push(packet.to);
        last.to = Recipients::Many(to);
        *destination = Destination::Multicast;
        true
    }

    /// Sends the backlog, then the newly added messages grouped by destination.
    pub(crate) fn send(
        &mut self,
        sockets: &mut Sockets,
        counts: &mut MessageStats,
    ) -> io::Result<()> {
        self.send_backlog(sockets)?;
        if self.messages.is_empty() {
            return Ok(());
        }
        let mut messages = std::mem::take(&mut self.messages);
        messages.sort_by_key(|(from, destination, _)| (*from, *destination));
        let mut failed = Ok(());
        for run in messages.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
            let (from, destination, _) = run[0];
            let (backlog, backlog_bytes) = (&mut self.backlog, &mut self.backlog_bytes);
            let mut sink = |bytes: &[u8]| {
                if failed.is_err() {
                    return;
                }
                let sent = if backlog.is_empty() {
                    send_datagram(sockets, from, destination, bytes)
                } else {
                    Ok(SendOutcome::Busy)
                };
                match sent {
                    Ok(SendOutcome::Busy)
                        if *backlog_bytes + bytes.len() <= MAX_SEND_QUEUE_BYTES =>
                    {
                        *backlog_bytes += bytes.len();
                        counts.queue_bytes_max = counts.queue_bytes_max.max(*backlog_bytes as u64);
                        let bytes = bytes.to_vec();
                        backlog.push_back(QueuedDatagram {
                            from,
                            destination,
                            bytes,
                        });
                    }
                    Ok(SendOutcome::Busy) => counts.queue_full += 1,
                    Ok(_) => (),
                    Err(error) => failed = Err(error),
                }
            };
            let mut too_large = 0;
            for (_, _, message) in run {
                if self.encoder.push(message, &mut sink).is_err() {
                    too_large += match &message.to {
                        Recipients::One(_) => 1,
                        Recipients::Many(to) => to.len() as u64,
                    };
                }
            }
            self.encoder.flush(&mut sink);
            counts.too_large += too_large;
        }
        messages.clear();
        self.messages = messages;
        failed
    }

    fn send_backlog(&mut self, sockets: &mut Sockets) -> io::Result<()> {
        while let Some(datagram) = self.backlog.front() {
            if send_datagram(
                sockets,
                datagram.from,
                datagram.destination,
                &datagram.bytes,
            )? == SendOutcome::Busy
            {
                break;
            }
            self.backlog_bytes -= datagram.bytes.len();
            self.backlog.pop_front();
        }
        Ok(())
    }
}

fn send_datagram(
    sockets: &mut Sockets,
    from: NodeId,
    destination: Destination,
    bytes: &[u8],
) -> io::Result<SendOutcome> {
    debug_assert!(bytes.len() <= DATAGRAM_MAX, "the packer keeps to its limit");
    match destination {
        Destination::Unicast(to) => sockets.send(from, to, bytes),
        Destination::Multicast => sockets.send_group(from, bytes),
    }
}
