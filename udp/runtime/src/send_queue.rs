//! The datagrams that are waiting for space in a send buffer. Each destination has its own queue, so
//! that a slow one delays no other.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;

use kernel::id::NodeId;

use crate::sockets::{SendOutcome, Sockets};
use crate::stats::MessageStats;
use crate::wire::DATAGRAM_MAX;

/// Maximum size of the send queue, in bytes. Datagrams that do not fit are dropped and counted.
pub const MAX_SEND_QUEUE_BYTES: usize = 4 << 20;

/// The sender of a datagram, and its destination. That is `None` for the multicast group.
type Route = (NodeId, Option<SocketAddr>);

#[derive(Default)]
pub(crate) struct SendQueue {
    /// None of the queues is empty.
    queues: BTreeMap<Route, VecDeque<Vec<u8>>>,
    bytes: usize,
}

impl SendQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub(crate) fn send_to_each(
        &mut self,
        sockets: &mut Sockets,
        from: NodeId,
        addresses: &[SocketAddr],
        bytes: &[u8],
        stats: &mut MessageStats,
    ) -> io::Result<()> {
        addresses.iter().try_for_each(|to| self.send(sockets, from, Some(*to), bytes, stats))
    }

    /// Sends a datagram, or queues it if the send buffer is full or others wait for its destination.
    pub(crate) fn send(
        &mut self,
        sockets: &mut Sockets,
        from: NodeId,
        to: Option<SocketAddr>,
        bytes: &[u8],
        stats: &mut MessageStats,
    ) -> io::Result<()> {
        let route = (from, to);
        if !self.queues.contains_key(&route) && send(sockets, route, bytes)? != SendOutcome::Busy {
            return Ok(());
        }
        sockets.count_busy();
        self.queues.entry(route).or_default().push_back(bytes.to_vec());
        self.bytes += bytes.len();
        while self.bytes > MAX_SEND_QUEUE_BYTES {
            let longest = self.queues.values_mut().max_by_key(|queue| queue.len());
            self.bytes -= longest.and_then(VecDeque::pop_back).map_or(0, |dropped| dropped.len());
            stats.queue_full += 1;
            self.queues.retain(|_, queue| !queue.is_empty());
        }
        stats.queue_bytes_max = stats.queue_bytes_max.max(self.bytes as u64);
        Ok(())
    }

    /// Sends the datagrams of each queue until its send buffer is full.
    pub(crate) fn flush(&mut self, sockets: &mut Sockets) -> io::Result<()> {
        for (route, queue) in &mut self.queues {
            while let Some(bytes) = queue.front()
                && send(sockets, *route, bytes)? != SendOutcome::Busy
            {
                self.bytes -= bytes.len();
                queue.pop_front();
            }
        }
        self.queues.retain(|_, queue| !queue.is_empty());
        Ok(())
    }
}

fn send(sockets: &mut Sockets, (from, to): Route, bytes: &[u8]) -> io::Result<SendOutcome> {
    debug_assert!(
        bytes.len() <= DATAGRAM_MAX,
        "the encoder should not exceed the maximum datagram size"
    );
    match to {
        Some(to) => sockets.send(from, to, bytes),
        None => sockets.send_group(from, bytes),
    }
}
