//! The sockets of one event loop. This module sends, polls and receives datagrams without
//! interpreting their contents.
//!
//! To the layers above, the module behaves like a lossy network that counts its losses. Each thread
//! has one [`Sockets`], which holds a socket for each local node.

mod errno;
mod overflow;
mod poller;
mod socket;
mod stats;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use kernel::id::NodeId;
use mio::net::UdpSocket;

use crate::platform;
use errno::{ErrorClass, with_context};
use overflow::OverflowSockets;
use poller::Poller;

pub use poller::Waker;
pub use socket::SOCKET_BUFFER_BYTES;
pub use stats::{SendLosses, SocketStats};

/// Maximum number of datagrams read from one socket before moving to the next.
pub const MAX_READS_PER_SOCKET: usize = 64;
/// Maximum length of a received datagram, in bytes. Longer datagrams are truncated.
pub const MAX_RECEIVE_BYTES: usize = 2_048;
/// Size of the read buffer in bytes. It holds any UDP datagram, because Windows fails a read that
/// does not fit instead of truncating it.
const READ_BUFFER: usize = 1 << 16;

/// The sockets of one event loop: one per local node, and one for the multicast group if there is
/// one.
pub struct Sockets {
    /// The destinations to which the host has refused to send, for lack of a route or by a firewall
    /// rule. The caller takes them.
    pub(crate) refused: BTreeSet<SocketAddr>,
    /// The error of the latest send to each destination, if that send failed.
    errors: BTreeMap<SocketAddr, io::Error>,
    overflow: OverflowSockets,
    /// Sorted by node id, with the multicast socket first.
    sockets: Vec<Socket>,
    group: Option<SocketAddr>,
    poller: Poller,
    buffer: Box<[u8]>,
    stats: SocketStats,
}

/// A socket and the node that owns it. The multicast socket has no owner.
#[derive(Debug)]
struct Socket {
    node: Option<NodeId>,
    udp: UdpSocket,
    address: SocketAddr,
}

/// The outcome of sending a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// The kernel accepted the datagram.
    Sent,
    /// The send buffer or device queue is full. Retry when the socket is writable.
    Busy,
    /// The datagram was dropped. The counters record the reason.
    Lost,
}

/// A received datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceivedDatagram<'a> {
    /// The node whose socket received the datagram, or `None` for the multicast socket.
    pub node: Option<NodeId>,
    /// The unauthenticated source address. A sender also receives its own multicast datagrams.
    pub source: SocketAddr,
    /// The payload, at most [`MAX_RECEIVE_BYTES`] bytes. It may be empty.
    pub bytes: &'a [u8],
    /// Whether the payload was truncated.
    pub truncated: bool,
}

impl Sockets {
    /// Binds a socket for each local node. Port 0 selects any free port. `group` is a multicast
    /// address with a port. Each node sends to the group through the interface of its own address,
    /// and the group is joined on all of those interfaces.
    ///
    /// An error names the address that could not be bound and the cause.
    pub fn bind(local: &[(NodeId, SocketAddr)], group: Option<SocketAddr>) -> io::Result<Sockets> {
        let group = match group {
            Some(group) => Some(validate_group(group, local)?),
            None => None,
        };
        let mut sockets = Vec::with_capacity(local.len() + 1);
        for &(node, requested) in local {
            let context = format!("{node} at {requested}");
            let udp = socket::node_socket(requested, group)
                .map_err(|error| with_context(&context, &error))?;
            sockets.push(Socket::new(Some(node), udp)?);
        }
        if let Some(group) = group {
            let interfaces = local.iter().map(|(_, address)| address.ip());
            let udp = socket::group_socket(group, interfaces)
                .map_err(|error| with_context(&format!("group {group}"), &error))?;
            sockets.push(Socket::new(None, udp)?);
        }
        sockets.sort_by_key(|socket| socket.node);
        if let Some(duplicate) = sockets.windows(2).find(|pair| pair[0].node == pair[1].node) {
            let message = duplicate[0].node.map(|node| format!("{node} has two addresses"));
            return Err(invalid_input(message.unwrap_or_default()));
        }
        let poll_error = |error| with_context("cannot poll the sockets", &error);
        let mut granted = u64::from(SOCKET_BUFFER_BYTES);
        for socket in &sockets {
            granted = granted.min(platform::receive_buffer_size(&socket.udp)? as u64);
        }
        Ok(Sockets {
            refused: BTreeSet::new(),
            errors: BTreeMap::new(),
            overflow: OverflowSockets::default(),
            poller: Poller::new(&mut sockets).map_err(poll_error)?,
            sockets,
            group,
            buffer: vec![0; READ_BUFFER].into_boxed_slice(),
            stats: SocketStats { receive_buffer_bytes: granted, ..SocketStats::default() },
        })
    }

    /// Returns the bound address of a node, or `None` if the node is not local.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<SocketAddr> {
        self.socket_index(node).map(|index| self.sockets[index].address)
    }

    /// Sends one datagram from the socket of `from`. Network failures are counted as losses instead
    /// of returned as errors.
    ///
    /// An error indicates a bug: the node is not local, or the socket is invalid.
    pub fn send(&mut self, from: NodeId, to: SocketAddr, bytes: &[u8]) -> io::Result<SendOutcome> {
        let index = self
            .socket_index(from)
            .ok_or_else(|| invalid_input(format!("{from} is not a local node")))?;
        let socket = &self.sockets[index];
        let error = loop {
            let mut result = socket.udp.send_to(bytes, to);
            if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
                && let Some(overflowed) = self.overflow.send(socket, to, bytes)
            {
                // The poller does not watch that socket.
                self.poller.retry_soon();
                result = overflowed;
            }
            match result {
                Ok(_) => {
                    self.errors.remove(&to);
                    self.stats.sent += 1;
                    self.stats.bytes_sent += bytes.len() as u64;
                    return Ok(SendOutcome::Sent);
                }
                Err(error) if ErrorClass::from_error(&error) == ErrorClass::Interrupted => {}
                Err(error) => break error,
            }
        };
        let class = ErrorClass::from_error(&error);
        if matches!(class, ErrorClass::Unreachable | ErrorClass::Prohibited) {
            self.refused.insert(to);
        }
        let losses = &mut self.stats.send_losses;
        let counter = match class {
            ErrorClass::Bug => return Err(error),
            ErrorClass::WouldBlock => {
                self.poller.mark_blocked(index);
                return Ok(SendOutcome::Busy);
            }
            ErrorClass::DeviceFull => {
                self.poller.retry_soon();
                return Ok(SendOutcome::Busy);
            }
            ErrorClass::Unreachable => &mut losses.unreachable,
            ErrorClass::Prohibited => &mut losses.prohibited,
            ErrorClass::TooLong => &mut losses.too_long,
            ErrorClass::Interrupted | ErrorClass::Icmp | ErrorClass::Other => &mut losses.other,
        };
        *counter += 1;
        self.errors.insert(to, error);
        Ok(SendOutcome::Lost)
    }

    /// Returns the error of the latest send to an address, if that send failed.
    pub(crate) fn last_error(&self, to: SocketAddr) -> Option<&io::Error> {
        self.errors.get(&to)
    }

    /// Counts a datagram that has to wait for room in a send buffer.
    pub(crate) const fn count_busy(&mut self) {
        self.stats.busy += 1;
    }

    /// Sends one datagram to all members of the multicast group, including the sender.
    ///
    /// An error indicates a bug, as in [`send`](Self::send). Sending without a configured group is
    /// also an error.
    pub fn send_group(&mut self, from: NodeId, bytes: &[u8]) -> io::Result<SendOutcome> {
        let group = self
            .group
            .ok_or_else(|| invalid_input("no multicast group is configured".to_owned()))?;
        self.send(from, group, bytes)
    }

    /// Blocks until a socket is readable, a blocked socket becomes writable (if `want_write` is
    /// set), a signal or wakeup arrives, or the timeout expires. A timeout of `None` waits forever.
    /// The call may return spuriously. The timeout is never rounded up, so it is as precise as the
    /// kernel's timers.
    ///
    /// With `want_write`, returns immediately if no socket is blocked.
    pub fn wait(&mut self, timeout: Option<Duration>, want_write: bool) -> io::Result<()> {
        self.poller.wait(&mut self.sockets, timeout, want_write)
    }

    /// Reads up to [`MAX_READS_PER_SOCKET`] datagrams per socket and returns the total. If unread
    /// datagrams remain, the next wait returns immediately, which lets the loop run its timers
    /// between batches.
    pub fn receive(&mut self, mut sink: impl FnMut(ReceivedDatagram<'_>)) -> io::Result<usize> {
        if self.poller.readable.is_empty() {
            self.poller.poll(&mut self.sockets, Some(Duration::ZERO))?;
        }
        let received_before = self.stats.received;
        let mut position = 0;
        while let Some(&index) = self.poller.readable.get(position) {
            if self.drain(index, &mut sink)? {
                self.poller.readable.remove(position);
            } else {
                position += 1;
            }
        }
        Ok(usize::try_from(self.stats.received - received_before).unwrap_or(usize::MAX))
    }

    /// Returns a handle that interrupts a wait from another thread.
    #[must_use]
    pub fn waker(&self) -> Waker {
        self.poller.waker()
    }

    /// Returns the counters of sent, received and lost datagrams.
    #[must_use]
    pub fn stats(&self) -> &SocketStats {
        &self.stats
    }

    /// Returns the number of inbound datagrams that the kernel dropped for these sockets, or 0 if
    /// the platform does not report it. Each call reads files in `/proc`, so avoid calling this
    /// more than about once per second.
    #[must_use]
    pub fn kernel_drops(&self) -> u64 {
        platform::kernel_drops(self.sockets.iter().map(|socket| &socket.udp))
    }

    /// Reads up to [`MAX_READS_PER_SOCKET`] datagrams from one socket. Returns whether the socket
    /// is now empty.
    fn drain(
        &mut self,
        index: usize,
        sink: &mut impl FnMut(ReceivedDatagram<'_>),
    ) -> io::Result<bool> {
        let socket = &self.sockets[index];
        for _ in 0..MAX_READS_PER_SOCKET {
            let (length, source) = match socket.udp.recv_from(&mut self.buffer) {
                Ok(received) => received,
                Err(error) => match ErrorClass::from_error(&error) {
                    ErrorClass::WouldBlock => return Ok(true),
                    ErrorClass::Bug => return Err(error),
                    ErrorClass::Interrupted | ErrorClass::Icmp => continue,
                    _ => {
                        self.stats.receive_errors += 1;
                        continue;
                    }
                },
            };
            let bytes = &self.buffer[..length.min(MAX_RECEIVE_BYTES)];
            let truncated = length > MAX_RECEIVE_BYTES;
            self.stats.received += 1;
            self.stats.bytes_received += bytes.len() as u64;
            self.stats.truncated += u64::from(truncated);
            sink(ReceivedDatagram { node: socket.node, source, bytes, truncated });
        }
        Ok(false)
    }

    fn socket_index(&self, node: NodeId) -> Option<usize> {
        let found = self.sockets.binary_search_by_key(&Some(node), |socket| socket.node);
        found.ok()
    }
}

impl fmt::Debug for Sockets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sockets")
            .field("sockets", &self.sockets)
            .field("group", &self.group)
            .field("counts", &self.stats)
            .finish_non_exhaustive()
    }
}

impl Socket {
    fn new(node: Option<NodeId>, udp: std::net::UdpSocket) -> io::Result<Self> {
        let udp = UdpSocket::from_std(udp);
        let address = udp.local_addr()?;
        Ok(Socket { node, udp, address })
    }
}

/// Validates the multicast address against the local nodes' addresses, and returns it with its
/// scope id set.
fn validate_group(group: SocketAddr, local: &[(NodeId, SocketAddr)]) -> io::Result<SocketAddr> {
    if !group.ip().is_multicast() || group.port() == 0 {
        let message = format!("group {group}: not a multicast address with a port");
        return Err(invalid_input(message));
    }
    let Some(&(_, first)) = local.first() else {
        return Err(invalid_input(format!("group {group}: there are no local nodes")));
    };
    let mut mismatched = local.iter().filter(|(_, address)| address.is_ipv6() != group.is_ipv6());
    if let Some((node, address)) = mismatched.next() {
        let message = format!("group {group}: {node} at {address} uses a different IP version");
        return Err(invalid_input(message));
    }
    socket::with_scope(group, first)
        .map_err(|error| with_context(&format!("group {group}"), &error))
}

fn invalid_input(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, message)
}
