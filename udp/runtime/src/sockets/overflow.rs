//! Further send buffers, so that the datagrams for one peer never delay those for another.
//!
//! A datagram counts toward its socket's buffer until it has left the host. Those for a host that is
//! switched off wait seconds for ARP, and a few such hosts fill the buffer. A datagram that finds
//! it full leaves through a socket that has the same address, and sends only to that peer.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use super::{Socket, socket};

/// The time without a send after which a socket is closed.
const IDLE_TIME: Duration = Duration::from_secs(10);

/// The further sockets by their local and remote address, each with the time of its last send.
#[derive(Debug, Default)]
pub(super) struct OverflowSockets(BTreeMap<(SocketAddr, SocketAddr), (UdpSocket, Instant)>);

impl OverflowSockets {
    /// Sends a datagram for which `main` has no room. Returns `None` if there can be no further
    /// socket.
    pub(super) fn send(
        &mut self,
        main: &Socket,
        to: SocketAddr,
        bytes: &[u8],
    ) -> Option<io::Result<usize>> {
        let now = Instant::now();
        let key = (main.address, to);
        if !self.0.contains_key(&key) {
            self.0.retain(|_, (_, used_at)| now.duration_since(*used_at) < IDLE_TIME);
        }
        let (socket, used_at) = match self.0.entry(key) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                entry.insert((socket::overflow_socket(&main.udp, to).ok()?, now))
            }
        };
        *used_at = now;
        let result = socket.send_to(bytes, to);
        // Its source address was chosen for the route, which may have changed.
        if result.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::WouldBlock) {
            self.0.remove(&key);
        }
        Some(result)
    }
}
