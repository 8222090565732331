//! The system calls on IPv4 sockets. See `ip(7)`, `tcp(7)` and `udp(7)`.

use std::mem::offset_of;
use std::net::{Ipv4Addr, SocketAddrV4};

use libc::*;
use rustix::fs::{Stat, fstat};
use rustix::net::{SendFlags, sockopt};

use super::network::{BUFFER_SIZE, Network, Phase, Socket, UNSPECIFIED};
use crate::linux::durations::SECOND;
use crate::linux::io::{self, Transfer, is_read, is_write, transferred};
use crate::linux::outcome::{Outcome, error};
use crate::linux::sys::Descriptor;
use crate::linux::thread::{State, Thread};
use crate::linux::time::TIMEVAL;
use crate::{Flow, FlowEvent};

const EPHEMERAL_PORTS: std::ops::Range<u16> = 32_768..61_000;
const DATAGRAM_SIZE_MAX: u64 = 65_507;
/// A Unix socket is not writable while a quarter of its buffer is in use.
static FILLER: [u8; BUFFER_SIZE / 4 + 1] = [0; BUFFER_SIZE / 4 + 1];

/// A value or an error number.
type Result<T = Outcome> = std::result::Result<T, c_int>;

const DONE: Result = Ok(Outcome::Return(0));

impl Network {
    pub fn create_socket(&mut self, thread: &Thread) -> Outcome {
        let [domain, kind, protocol, ..] = thread.call().1.map(|it| it as c_int);
        let flags = kind & (SOCK_NONBLOCK | SOCK_CLOEXEC);
        let mut socket = Socket::new(match (domain, kind & !flags, protocol) {
            (AF_INET, SOCK_STREAM, 0 | IPPROTO_TCP) => Phase::Unconnected,
            (AF_INET, SOCK_DGRAM, 0 | IPPROTO_UDP) => Phase::Datagram,
            (AF_INET, ..) => return error(EPROTONOSUPPORT),
            (AF_UNIX | AF_NETLINK, ..) => return Outcome::Execute,
            _ => return error(EAFNOSUPPORT),
        });
        create_pair(thread, &mut socket, flags)
            .inspect(|_| self.sockets.push(socket))
            .map_or_else(error, Outcome::Return)
    }

    /// Handles a call on one of this machine's sockets. Returns `None` if the kernel executes it.
    pub fn socket_call(
        &mut self,
        thread: &mut Thread,
        file: Descriptor,
        status: &Stat,
    ) -> Option<Outcome> {
        let (number, [_, second, third, fourth, fifth, _]) = thread.call();
        let inode = status.st_ino;
        // Small writes fill a pair much sooner than a TCP buffer.
        if is_write(number) && !file.is_ready(POLLOUT) {
            self.pump();
        }
        let socket = self.find(inode)?;
        let option = socket
            .options
            .get(&(SOL_SOCKET, if is_read(number) { SO_RCVTIMEO } else { SO_SNDTIMEO }));
        let timeout = option
            .map(|it| it[0].saturating_mul(SECOND).saturating_add(it[1].saturating_mul(TIMEVAL)))
            .filter(|it| *it > 0);
        let result = match (number, socket.phase) {
            (SYS_getsockname, _) => write_address(thread, [second, third], socket.flow.local),
            (SYS_getpeername, Phase::Connected | Phase::Datagram)
                if socket.flow.peer != UNSPECIFIED =>
            {
                write_address(thread, [second, third], socket.flow.peer)
            }
            (SYS_getpeername, _) => Err(ENOTCONN),
            (SYS_getsockopt, _) => get_option(thread, socket, &file),
            // A program must not rely on the kernel to split its datagrams.
            (SYS_setsockopt, _) if second as c_int == IPPROTO_UDP => Err(ENOPROTOOPT),
            (SYS_setsockopt, _) => {
                let [low, high] = thread.id.read_words(fourth);
                let value = match fifth as u32 {
                    length @ ..8 => [low & ((1 << (8 * length)) - 1), 0],
                    _ => [low, high],
                };
                socket.options.insert((second as c_int, third as c_int), value);
                DONE
            }
            (SYS_bind, _) if socket.flow.local.port() != 0 => Err(EINVAL),
            (SYS_bind, _) => {
                read_address(thread, second).and_then(|it| self.bind(inode, it)).and(DONE)
            }
            (SYS_listen, Phase::Unconnected | Phase::Listening) => {
                socket.phase = Phase::Listening;
                self.bind(inode, UNSPECIFIED).and(DONE)
            }
            (SYS_accept | SYS_accept4, Phase::Listening) => self.accept(thread, inode, &file),
            (SYS_listen | SYS_accept | SYS_accept4, _) => Err(EINVAL),
            (SYS_connect, _) => self.connect(thread, inode, &file),
            (_, Phase::Datagram) if is_read(number) => receive_datagram(thread, socket, &file),
            (_, Phase::Datagram) if is_write(number) => self.send_datagram(thread, inode),
            (_, Phase::Connecting) => Err(EAGAIN),
            (_, Phase::Unconnected | Phase::Listening | Phase::Datagram) => Err(ENOTCONN),
            _ if socket.error != 0
                && thread.transferred == 0
                && (is_write(number) || rustix::io::ioctl_fionread(&file) == Ok(0)) =>
            {
                Err(take_error(socket, &file))
            }
            _ => return io::transfer(thread, file, status, timeout),
        };
        Some(match result {
            Err(EAGAIN | EINPROGRESS | EALREADY) if Transfer::of(thread).can_block(&file) => {
                Outcome::Block(
                    State::Retrying(file, if is_read(number) { POLLIN } else { POLLOUT }),
                    timeout,
                )
            }
            Err(number) => Outcome::Idle(Some((-number).into())),
            Ok(outcome) => outcome,
        })
    }

    fn socket(&mut self, inode: u64) -> Result<&mut Socket> {
        self.find(inode).ok_or(EBADF)
    }

    /// Binds a socket unless it is bound, and returns its address.
    fn bind(&mut self, inode: u64, mut address: SocketAddrV4) -> Result<SocketAddrV4> {
        let socket = self.socket(inode)?;
        if socket.flow.local.port() != 0 {
            return Ok(socket.flow.local);
        }
        let is_udp = socket.phase == Phase::Datagram;
        let shares = socket.option(SOL_SOCKET, SO_REUSEPORT).is_some()
            || socket.phase == Phase::Datagram && socket.option(SOL_SOCKET, SO_REUSEADDR).is_some();
        if !address.ip().is_unspecified() && !self.is_local(address) {
            return Err(EADDRNOTAVAIL);
        }
        // The program may have just closed the previous owner of the port.
        self.pump();
        let conflicts = |other: &Socket| {
            let ips = [other.flow.local.ip(), address.ip()];
            other.flow.local.port() == address.port()
                && other.phase != Phase::Connected
                && (other.phase == Phase::Datagram) == is_udp
                && (ips[0] == ips[1] || ips.contains(&&Ipv4Addr::UNSPECIFIED))
        };
        if address.port() == 0 {
            let mut ports = EPHEMERAL_PORTS.map(|_| {
                self.ports_used += 1;
                EPHEMERAL_PORTS.start + (self.ports_used as usize % EPHEMERAL_PORTS.len()) as u16
            });
            let free =
                ports.find(|port| self.sockets.iter().all(|it| it.flow.local.port() != *port));
            address.set_port(free.ok_or(EADDRNOTAVAIL)?);
        } else if !shares && self.sockets.iter().any(conflicts) {
            return Err(EADDRINUSE);
        } else {
            self.has_served = true;
        }
        self.socket(inode)?.flow.local = address;
        Ok(address)
    }

    /// Returns the flow from a socket to `peer`.
    fn route(&mut self, inode: u64, mut peer: SocketAddrV4) -> Result<Flow> {
        if peer.ip().is_unspecified() {
            peer.set_ip(Ipv4Addr::LOCALHOST);
        }
        if !self.is_local(peer) && !self.hosts.contains(peer.ip()) {
            return Err(ENETUNREACH);
        }
        let mut local = self.bind(inode, UNSPECIFIED)?;
        if local.ip().is_unspecified() {
            local.set_ip(if peer.ip().is_loopback() { Ipv4Addr::LOCALHOST } else { self.address });
        }
        (self.is_local(peer) || !local.ip().is_loopback())
            .then_some(Flow { local, peer })
            .ok_or(EINVAL)
    }

    fn connect(&mut self, thread: &Thread, inode: u64, file: &Descriptor) -> Result {
        let socket = self.socket(inode)?;
        let peer = read_address(thread, thread.call().1[1]);
        match socket.phase {
            Phase::Connecting => Err(EALREADY),
            Phase::Connected => DONE,
            Phase::Listening => Err(EISCONN),
            Phase::Closed if socket.error == 0 => {
                let mut socket = socket.renewed();
                replace_pair(thread, &mut socket, file)?;
                self.sockets.push(socket);
                thread.restart_call();
                Ok(Outcome::Execute)
            }
            Phase::Closed => Err(take_error(socket, file)),
            // `AF_UNSPEC` dissolves the association.
            Phase::Datagram if peer.is_err() => {
                socket.flow.peer = UNSPECIFIED;
                DONE
            }
            Phase::Datagram => {
                self.socket(inode)?.flow = self.route(inode, peer?)?;
                DONE
            }
            Phase::Unconnected => {
                let flow = self.route(inode, peer?)?;
                let socket = self.socket(inode)?;
                socket.flow = flow;
                socket.phase = Phase::Connecting;
                let _ = rustix::net::send(file, &FILLER, SendFlags::DONTWAIT | SendFlags::NOSIGNAL);
                self.send(flow, FlowEvent::Connect);
                Err(EINPROGRESS)
            }
        }
    }

    fn accept(&mut self, thread: &Thread, inode: u64, file: &Descriptor) -> Result {
        let (number, [_, address, length, flags, ..]) = thread.call();
        loop {
            let listener = self.socket(inode)?;
            // A listener that is readable without a connection has been shut down.
            let flow = listener
                .pending
                .front()
                .ok_or_else(|| if file.is_ready(POLLIN) { EINVAL } else { EAGAIN })?
                .0;
            listener.dequeue(file);
            if let Some(index) = self.connection(flow).filter(|it| self.sockets[*it].inode == 0) {
                write_address(thread, [address, length], flow.peer)?;
                let flags = if number == SYS_accept4 { flags as c_int } else { 0 };
                return create_pair(thread, &mut self.sockets[index], flags).map(Outcome::Return);
            }
        }
    }

    fn send_datagram(&mut self, thread: &Thread, inode: u64) -> Result {
        let transfer = Transfer::of(thread);
        let connected = Some(self.socket(inode)?.flow.peer).filter(|it| *it != UNSPECIFIED);
        let flow = self.route(
            inode,
            match transfer.peer[0] {
                0 => connected.ok_or(EDESTADDRREQ)?,
                address => read_address(thread, address)?,
            },
        )?;
        if transfer.length() > DATAGRAM_SIZE_MAX {
            return Err(EMSGSIZE);
        }
        // Otherwise a resolver would wait for the local name server.
        if connected.is_some()
            && self.is_local(flow.peer)
            && self.receiver(Phase::Datagram, flow.reversed()).is_none()
        {
            return Err(ECONNREFUSED);
        }
        self.send(flow, FlowEvent::Datagram(transfer.gather(thread)));
        Ok(transferred(thread, transfer.length() as usize))
    }
}

/// Creates a pair instead of the current call. Returns the program's descriptor, and gives the far
/// end to `socket`.
fn create_pair(thread: &Thread, socket: &mut Socket, flags: c_int) -> Result<i64> {
    let result = thread.execute_instead(
        SYS_socketpair,
        &[AF_UNIX as u64, (SOCK_STREAM | flags) as u64, 0, thread.scratch()],
    );
    if result < 0 {
        return Err(-result as c_int);
    }
    let pair = thread.id.read_word(thread.scratch());
    let ends = thread.file(pair).zip(thread.file(pair >> 32));
    thread.execute_next(SYS_close, &[pair >> 32]);
    let (near_end, far_end) = ends.ok_or(ENFILE)?;
    for end in [&near_end, &far_end] {
        // The kernel doubles the value.
        sockopt::set_socket_send_buffer_size(end, BUFFER_SIZE / 2).or(Err(ENOBUFS))?;
    }
    socket.inode = fstat(near_end).or(Err(EBADF))?.st_ino;
    socket.far_end = Some(far_end);
    Ok((pair as c_int).into())
}

/// Puts one end of a new pair in the place of `file`, the first argument of the current call.
fn replace_pair(thread: &Thread, socket: &mut Socket, file: &Descriptor) -> Result<()> {
    let old = thread.call().1[0];
    let new = create_pair(thread, socket, SOCK_NONBLOCK * c_int::from(file.is_nonblocking()))?
        .cast_unsigned();
    let closes_on_exec = thread.execute_next(SYS_fcntl, &[old, F_GETFD as u64]) != 0;
    thread.execute_next(SYS_dup3, &[new, old, O_CLOEXEC as u64 * u64::from(closes_on_exec)]);
    thread.execute_next(SYS_close, &[new]);
    Ok(())
}

fn receive_datagram(thread: &Thread, socket: &mut Socket, file: &Descriptor) -> Result {
    let Some((flow, bytes)) = socket.pending.front() else {
        return if file.is_ready(POLLIN) { DONE } else { Err(EAGAIN) };
    };
    let transfer = Transfer::of(thread);
    let length = bytes.len();
    let copied = length.min(transfer.length() as usize);
    transfer.scatter(thread, bytes);
    write_address(thread, transfer.peer, flow.peer)?;
    if let Some(header) = transfer.header {
        let flags = if copied < length { MSG_TRUNC } else { 0 };
        thread.id.write_words(
            header.wrapping_add(offset_of!(msghdr, msg_controllen) as u64),
            &[0, flags as u64],
        );
    }
    if transfer.flags & MSG_PEEK == 0 {
        socket.dequeue(file);
    }
    Ok(transferred(thread, if transfer.flags & MSG_TRUNC == 0 { copied } else { length }))
}

/// Returns and clears the pending error, and clears that of the pair.
fn take_error(socket: &mut Socket, file: &Descriptor) -> c_int {
    let _ = sockopt::socket_error(file);
    std::mem::take(&mut socket.error)
}

fn get_option(thread: &Thread, socket: &mut Socket, file: &Descriptor) -> Result {
    let [_, level, name, address, length, _] = thread.call().1;
    let key = (level as c_int, name as c_int);
    let is_udp = socket.phase == Phase::Datagram;
    let default = match key {
        (SOL_SOCKET, SO_ERROR) => take_error(socket, file),
        (SOL_SOCKET, SO_DOMAIN) => AF_INET,
        (SOL_SOCKET, SO_TYPE) if is_udp => SOCK_DGRAM,
        (SOL_SOCKET, SO_TYPE) => SOCK_STREAM,
        (SOL_SOCKET, SO_PROTOCOL) if is_udp => IPPROTO_UDP,
        (SOL_SOCKET, SO_PROTOCOL) => IPPROTO_TCP,
        (SOL_SOCKET, SO_ACCEPTCONN) => (socket.phase == Phase::Listening).into(),
        (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) => BUFFER_SIZE as c_int,
        (IPPROTO_TCP, TCP_MAXSEG) => 1_460,
        (IPPROTO_TCP, TCP_INFO) | (IPPROTO_UDP, _) => return Err(ENOPROTOOPT),
        _ => 0,
    };
    let size = match key {
        (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => size_of::<timeval>(),
        (SOL_SOCKET, SO_LINGER) => size_of::<linger>(),
        (IPPROTO_IP, IP_OPTIONS) => 0,
        _ => size_of::<c_int>(),
    };
    let value = socket.options.get(&key).copied().unwrap_or([default as u64, 0]);
    write_sized(thread, [address, length], &value.map(u64::to_ne_bytes).as_flattened()[..size])
}

fn read_address(thread: &Thread, address: u64) -> Result<SocketAddrV4> {
    let [family, _, high, low, ip @ ..] = thread.id.read_word(address).to_ne_bytes();
    (c_int::from(family) == AF_INET)
        .then(|| SocketAddrV4::new(ip.into(), u16::from_be_bytes([high, low])))
        .ok_or(EAFNOSUPPORT)
}

fn write_address(thread: &Thread, buffer: [u64; 2], value: SocketAddrV4) -> Result {
    let [high, low] = value.port().to_be_bytes();
    write_sized(
        thread,
        buffer,
        [[AF_INET as u8, 0, high, low], value.ip().octets(), [0; 4], [0; 4]].as_flattened(),
    )
}

/// Fills the buffer at `address`, and replaces its capacity at `length` with the size of the value.
fn write_sized(thread: &Thread, [address, length]: [u64; 2], value: &[u8]) -> Result {
    if address != 0 {
        let capacity = thread.id.read_word(length) as u32 as usize;
        thread.id.write(address, &value[..value.len().min(capacity)]);
        thread.id.write(length, &(value.len() as u32).to_ne_bytes());
    }
    DONE
}
