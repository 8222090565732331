//! How sockets are made: non-blocking, never connected, and with large buffers.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr, SocketAddrV6, UdpSocket};

use rustix::io::Errno;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};

use crate::platform;

/// Bytes that are asked for each socket's receive buffer, and for its send buffer.
pub const BUFFER: u32 = 4 * 1024 * 1024;

/// Smallest buffer size that is requested, in bytes. Below it, the system default applies.
const MIN_BUFFER: usize = 64 * 1024;

/// Group sends stay in the local network.
const GROUP_HOPS: u32 = 1;

/// The socket of one process. It sends to a group, if there is one, through the interface of its own address.
pub(super) fn node_socket(local: SocketAddr, group: Option<SocketAddr>) -> io::Result<UdpSocket> {
    let socket = prepared(local)?;
    if let Some(group) = group {
        send_from_interface_of(&socket, local)?;
        // Asks for a route, and sends nothing: a group that cannot be reached would be silent for ever.
        let probe = prepared(local)?;
        send_from_interface_of(&probe, local)?;
        probe.connect(&SockAddr::from(group))?;
    }
    socket.bind(&SockAddr::from(local))?;
    Ok(socket.into())
}

fn send_from_interface_of(socket: &Socket, local: SocketAddr) -> io::Result<()> {
    match local {
        SocketAddr::V4(local) => {
            socket.set_multicast_if_v4(local.ip())?;
            socket.set_multicast_loop_v4(true)?;
            socket.set_multicast_ttl_v4(GROUP_HOPS)
        }
        SocketAddr::V6(local) => {
            socket.set_multicast_if_v6(interface_of(local)?)?;
            socket.set_multicast_loop_v6(true)?;
            socket.set_multicast_hops_v6(GROUP_HOPS)
        }
    }
}

/// The socket that hears the group on the interfaces of these local addresses. Any number of loops, in one process or
/// in several, can share a group and its port.
pub(super) fn group_socket(
    group: SocketAddr,
    local: impl Iterator<Item = IpAddr>,
) -> io::Result<UdpSocket> {
    let socket = prepared(group)?;
    platform::bind_multicast(&socket, group)?;
    for interface in local.collect::<BTreeSet<_>>() {
        let joined = match (group.ip(), interface) {
            (IpAddr::V4(group), IpAddr::V4(interface)) => {
                socket.join_multicast_v4(&group, &interface)
            }
            (IpAddr::V6(address), IpAddr::V6(interface)) => {
                let interface = SocketAddrV6::new(interface, 0, 0, scope(group));
                socket.join_multicast_v6(&address, interface_of(interface)?)
            }
            _ => Err(Errno::AFNOSUPPORT.into()),
        };
        match joined {
            // Two addresses of one interface: it has joined already.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::ADDRINUSE) => {}
            joined => joined?,
        }
    }
    Ok(socket.into())
}

/// The group as it must be named: one that every link has for itself needs to be told which.
pub(super) fn with_scope(group: SocketAddr, first: SocketAddr) -> io::Result<SocketAddr> {
    let (SocketAddr::V6(mut group), SocketAddr::V6(first)) = (group, first) else {
        return Ok(group);
    };
    // ff01:: is the interface and ff02:: the link (RFC 4291, section 2.7).
    let is_of_a_link = matches!(group.ip().segments()[0] & 0xf, 1 | 2);
    if is_of_a_link && group.scope_id() == 0 {
        group.set_scope_id(interface_of(first)?);
        if group.scope_id() == 0 {
            let said = "every link has a group of that name; say on which interface, as in [ff02::1%2]:4000";
            return Err(io::Error::new(io::ErrorKind::InvalidInput, said));
        }
    }
    Ok(group.into())
}

/// What all sockets have in common.
fn prepared(address: SocketAddr) -> io::Result<Socket> {
    let domain = Domain::for_address(address);
    let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    set_buffer_size(|bytes| socket.set_recv_buffer_size(bytes));
    set_buffer_size(|bytes| socket.set_send_buffer_size(bytes));
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    platform::tune_socket(&socket, address)?;
    Ok(socket)
}

/// Requests [`BUFFER`] bytes and halves the request until it is accepted. Linux clamps a size that
/// exceeds its limit, but macOS rejects it.
fn set_buffer_size(mut set: impl FnMut(usize) -> io::Result<()>) {
    let mut bytes = BUFFER as usize;
    while set(bytes).is_err() && bytes > MIN_BUFFER {
        bytes /= 2;
    }
}

/// Returns the index of the interface that has this address, or 0 (the kernel chooses) for `::`.
fn interface_of(local: SocketAddrV6) -> io::Result<u32> {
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
    fn an_address_identifies_its_interface() {
        let local = |ip: &str, scope| SocketAddrV6::new(ip.parse().unwrap(), 1, 0, scope);
        assert_eq!(interface_of(local("::1", 7)).unwrap(), 7);
        assert!(interface_of(local("2001:db8::5747", 0)).is_err());
        if UdpSocket::bind("[::1]:0").is_ok() {
            assert_ne!(interface_of(local("::1", 0)).unwrap(), 0);
        }
    }
}
