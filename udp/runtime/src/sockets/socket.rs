//! Socket creation. All sockets are non-blocking and unconnected, and have large buffers.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr, SocketAddrV6, UdpSocket};

use rustix::io::Errno;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};

use crate::platform;

/// Requested size of each socket's receive and send buffers, in bytes.
pub const SOCKET_BUFFER_BYTES: u32 = 4 * 1024 * 1024;

/// Smallest buffer size to request, in bytes. If the kernel rejects even this size, the system
/// default applies.
const MIN_BUFFER: usize = 64 * 1024;

/// Multicast TTL. A value of 1 keeps datagrams on the local network.
const GROUP_HOPS: u32 = 1;

/// Creates a node's socket. If there is a multicast group, the socket sends to the group through
/// the interface that has the address `local`.
pub(super) fn node_socket(local: SocketAddr, group: Option<SocketAddr>) -> io::Result<UdpSocket> {
    let socket = new_socket(local)?;
    if let Some(group) = group {
        set_multicast_interface(&socket, local)?;
        // `connect` checks for a route without sending anything. Without this check, sends to an
        // unreachable group would fail silently.
        let probe = new_socket(local)?;
        set_multicast_interface(&probe, local)?;
        probe.connect(&SockAddr::from(group))?;
    }
    socket.bind(&SockAddr::from(local))?;
    Ok(socket.into())
}

/// Creates a socket that sends from the address of `main`, and only to `peer`.
pub(super) fn overflow_socket(
    main: &mio::net::UdpSocket,
    peer: SocketAddr,
) -> io::Result<UdpSocket> {
    let local = main.local_addr()?;
    let socket = new_socket(local)?;
    if peer.ip().is_multicast() {
        set_multicast_interface(&socket, local)?;
    }
    platform::share_address(&socket, main, peer)?;
    Ok(socket.into())
}

fn set_multicast_interface(socket: &Socket, local: SocketAddr) -> io::Result<()> {
    match local {
        SocketAddr::V4(local) => {
            socket.set_multicast_if_v4(local.ip())?;
            socket.set_multicast_loop_v4(true)?;
            socket.set_multicast_ttl_v4(GROUP_HOPS)
        }
        SocketAddr::V6(local) => {
            socket.set_multicast_if_v6(interface_index(local)?)?;
            socket.set_multicast_loop_v6(true)?;
            socket.set_multicast_hops_v6(GROUP_HOPS)
        }
    }
}

/// Creates the socket that joins the multicast group on the interfaces of the given local
/// addresses. Any number of event loops, in one or more processes, can share a group and port.
pub(super) fn group_socket(
    group: SocketAddr,
    local: impl Iterator<Item = IpAddr>,
) -> io::Result<UdpSocket> {
    let socket = new_socket(group)?;
    platform::bind_multicast(&socket, group)?;
    for interface in local.collect::<BTreeSet<_>>() {
        let result = match (group.ip(), interface) {
            (IpAddr::V4(group), IpAddr::V4(interface)) => {
                socket.join_multicast_v4(&group, &interface)
            }
            (IpAddr::V6(address), IpAddr::V6(interface)) => {
                let interface = SocketAddrV6::new(interface, 0, 0, scope(group));
                socket.join_multicast_v6(&address, interface_index(interface)?)
            }
            _ => Err(Errno::AFNOSUPPORT.into()),
        };
        match result {
            // Two addresses share an interface, so the group is already joined there.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::ADDRINUSE) => {}
            result => result?,
        }
    }
    Ok(socket.into())
}

/// Adds the scope id that an interface-local or link-local IPv6 group requires.
pub(super) fn with_scope(group: SocketAddr, local_address: SocketAddr) -> io::Result<SocketAddr> {
    let (SocketAddr::V6(mut group), SocketAddr::V6(local_address)) = (group, local_address) else {
        return Ok(group);
    };
    // ff01:: is interface-local and ff02:: is link-local (RFC 4291, section 2.7).
    let is_link_scoped = matches!(group.ip().segments()[0] & 0xf, 1 | 2);
    if is_link_scoped && group.scope_id() == 0 {
        group.set_scope_id(interface_index(local_address)?);
        if group.scope_id() == 0 {
            let message = "a link-local multicast group needs an interface index, for example \
                [ff02::1%2]:4000";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
    }
    Ok(group.into())
}

/// Creates an unbound socket with the options that all sockets share.
fn new_socket(address: SocketAddr) -> io::Result<Socket> {
    let domain = Domain::for_address(address);
    let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    set_buffer_size(|bytes| socket.set_recv_buffer_size(bytes));
    set_buffer_size(|bytes| socket.set_send_buffer_size(bytes));
    if address.is_ipv6() {
        platform::optional(socket.set_only_v6(true))?;
    }
    platform::tune_socket(&socket, address)?;
    Ok(socket)
}

/// Requests [`SOCKET_BUFFER_BYTES`] bytes and halves the request until it is accepted. Linux clamps
/// a size that exceeds its limit, but macOS rejects it.
fn set_buffer_size(mut set: impl FnMut(usize) -> io::Result<()>) {
    let mut bytes = SOCKET_BUFFER_BYTES as usize;
    while set(bytes).is_err() && bytes > MIN_BUFFER {
        bytes /= 2;
    }
}

/// Returns the index of the interface that has the address `local`. For `::`, returns 0, which lets
/// the kernel choose the interface.
fn interface_index(local: SocketAddrV6) -> io::Result<u32> {
    if local.scope_id() != 0 || local.ip().is_unspecified() {
        return Ok(local.scope_id());
    }
    if_addrs::get_if_addrs()?
        .into_iter()
        .find(|interface| interface.ip() == *local.ip())
        .and_then(|interface| interface.index)
        .ok_or_else(|| io::Error::other("no interface has this address"))
}

fn scope(address: SocketAddr) -> u32 {
    match address {
        SocketAddr::V4(_) => 0,
        SocketAddr::V6(address) => address.scope_id(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_buffer_size_is_halved() {
        let mut accepted = None;
        set_buffer_size(|bytes| {
            if bytes > 600_000 {
                return Err(Errno::NOBUFS.into());
            }
            accepted = Some(bytes);
            Ok(())
        });
        assert_eq!(accepted, Some(512 * 1024));
    }

    #[test]
    fn interface_is_found_by_address() {
        let local = |ip: &str, scope| SocketAddrV6::new(ip.parse().unwrap(), 1, 0, scope);
        assert_eq!(interface_index(local("::1", 7)).unwrap(), 7);
        assert!(interface_index(local("2001:db8::5747", 0)).is_err());
        if UdpSocket::bind("[::1]:0").is_ok() {
            assert_ne!(interface_index(local("::1", 0)).unwrap(), 0);
        }
    }
}
