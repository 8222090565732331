//! The IPv4 sockets of a machine.
//!
//! Each one is a pair of Unix sockets, of which the supervisor holds the far end. The kernel
//! therefore implements buffers, readiness, `dup`, `fork` and `close`. A connection's bytes pass
//! through the pair. For a pending connection or datagram, the pair holds one placeholder byte,
//! which makes the socket readable.

use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};

use libc::*;
use rustix::buffer::spare_capacity;
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, Shutdown};

use crate::linux::durations::{MILLISECOND, SECOND};
use crate::linux::sys::{self, Descriptor};
use crate::{Flow, FlowEvent};

/// The size of the buffer in each direction of a pair, and the limit on a connection's
/// unacknowledged bytes.
pub const BUFFER_SIZE: usize = 200_000;
/// Maximum number of pending datagrams per socket.
const DATAGRAMS_MAX: usize = 256;
pub const UNSPECIFIED: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

pub struct Network {
    pub address: Ipv4Addr,
    /// The addresses of all machines.
    pub hosts: Vec<Ipv4Addr>,
    /// The sockets in the order of their creation.
    pub sockets: Vec<Socket>,
    /// The sockets that have ended, by inode. The program may still have a descriptor.
    closed: BTreeMap<u64, Socket>,
    pub outgoing: VecDeque<(Flow, FlowEvent)>,
    loopback: VecDeque<(Flow, FlowEvent)>,
    /// The number of ephemeral ports that have been tried.
    pub ports_used: u32,
    pub has_served: bool,
    now: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    #[default]
    Unconnected,
    Listening,
    Connecting,
    Connected,
    Closed,
    /// A UDP socket, which has no phases.
    Datagram,
}

#[derive(Default)]
pub struct Socket {
    /// The inode of the program's end. It is 0, and there is no pair, until a connection is
    /// accepted.
    pub inode: u64,
    pub far_end: Option<Descriptor>,
    pub phase: Phase,
    pub flow: Flow,
    /// The first two words of each option that has been set, by level and name.
    pub options: BTreeMap<(c_int, c_int), [u64; 2]>,
    /// The error number that the next call returns, or 0.
    pub error: c_int,
    /// The pending datagrams, or the pending connections with no bytes.
    pub pending: VecDeque<(Flow, Vec<u8>)>,
    /// The received bytes that do not fit in the pair.
    incoming: Vec<u8>,
    owes_window: bool,
    has_received_fin: bool,
    has_sent_fin: bool,
    unacknowledged: usize,
    /// The time of the last data or acknowledgment from the peer, or of the first send after that.
    last_progress: u64,
    is_probing: bool,
}

impl Default for Flow {
    fn default() -> Flow {
        Flow { local: UNSPECIFIED, peer: UNSPECIFIED }
    }
}

impl Socket {
    pub fn new(phase: Phase) -> Socket {
        Socket { phase, ..Socket::default() }
    }

    /// Returns an unconnected socket with the same options.
    pub fn renewed(&self) -> Socket {
        Socket { options: self.options.clone(), ..Socket::default() }
    }

    /// Returns an integer option, unless it is 0.
    pub fn option(&self, level: c_int, name: c_int) -> Option<u64> {
        self.options.get(&(level, name)).map(|it| u64::from(it[0] as u32)).filter(|it| *it != 0)
    }

    /// Moves received bytes into the pair. Returns whether the peer may now send more.
    fn flush(&mut self) -> bool {
        let Some(far_end) = &self.far_end else {
            return false;
        };
        if !self.incoming.is_empty() {
            match rustix::net::send(
                far_end,
                &self.incoming,
                SendFlags::DONTWAIT | SendFlags::NOSIGNAL,
            ) {
                Ok(length) => drop(self.incoming.drain(..length)),
                Err(Errno::AGAIN) => (),
                Err(_) => self.incoming.clear(),
            }
        }
        if self.incoming.is_empty() && std::mem::take(&mut self.has_received_fin) {
            let _ = rustix::net::shutdown(far_end, Shutdown::Write);
        }
        self.incoming.is_empty() && std::mem::take(&mut self.owes_window)
    }

    /// Takes the bytes that the program has written. They are empty at the end of the stream.
    fn drain(&self) -> Result<Vec<u8>, Errno> {
        let mut bytes = Vec::with_capacity(BUFFER_SIZE / 2);
        rustix::net::recv(
            self.far_end.as_ref().ok_or(Errno::AGAIN)?,
            spare_capacity(&mut bytes),
            RecvFlags::DONTWAIT,
        )?;
        bytes.shrink_to_fit();
        Ok(bytes)
    }

    /// Returns the `poll` events of the far end that need handling, in addition to a hangup.
    fn interest(&self) -> i16 {
        let can_send = self.phase == Phase::Connected
            && !self.has_sent_fin
            && self.unacknowledged < BUFFER_SIZE;
        let must_flush = self.owes_window || self.has_received_fin;
        (POLLIN * i16::from(can_send)) | (POLLOUT * i16::from(must_flush))
    }

    /// Returns the time of the next keepalive probe, or the time at which unacknowledged data fails
    /// the connection.
    fn deadline(&self) -> Option<u64> {
        let tcp = |name| self.option(IPPROTO_TCP, name);
        let probing = || {
            (tcp(TCP_KEEPINTVL).unwrap_or(75) * SECOND)
                .saturating_mul(tcp(TCP_KEEPCNT).unwrap_or(9))
        };
        let timeout = match (self.phase, self.unacknowledged) {
            (Phase::Connected, 0) => self
                .option(SOL_SOCKET, SO_KEEPALIVE)
                .map(|_| tcp(TCP_KEEPIDLE).unwrap_or(7_200) * SECOND),
            (Phase::Connected, _) => {
                tcp(TCP_USER_TIMEOUT).map(|it| it * MILLISECOND).or(self.is_probing.then(probing))
            }
            _ => None,
        };
        timeout.map(|it| self.last_progress.saturating_add(it))
    }

    fn enqueue(&mut self, flow: Flow, bytes: Vec<u8>) {
        self.pending.push_back((flow, bytes));
        self.incoming.push(0);
        self.flush();
    }

    /// Removes the first pending connection or datagram. `near_end` is the program's descriptor.
    pub fn dequeue(&mut self, near_end: &Descriptor) {
        self.pending.pop_front();
        let _ = rustix::net::recv(near_end, &mut [0], RecvFlags::DONTWAIT);
        self.flush();
    }
}

impl Network {
    pub fn new(address: Ipv4Addr, hosts: Vec<Ipv4Addr>) -> Network {
        Network {
            address,
            hosts,
            sockets: Vec::new(),
            closed: BTreeMap::new(),
            outgoing: VecDeque::new(),
            loopback: VecDeque::new(),
            ports_used: 0,
            has_served: false,
            now: 0,
        }
    }

    /// Discards all sockets without notifying their peers.
    pub fn reset(&mut self) {
        (self.sockets, self.closed, self.outgoing, self.loopback) = Default::default();
    }

    pub fn find(&mut self, inode: u64) -> Option<&mut Socket> {
        self.sockets.iter_mut().find(|it| it.inode == inode).or_else(|| self.closed.get_mut(&inode))
    }

    pub fn connection(&self, flow: Flow) -> Option<usize> {
        self.sockets.iter().position(|it| {
            it.flow == flow && matches!(it.phase, Phase::Connecting | Phase::Connected)
        })
    }

    /// Returns the listening or UDP socket that receives a flow.
    pub fn receiver(&mut self, phase: Phase, flow: Flow) -> Option<&mut Socket> {
        let wildcard = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, flow.local.port());
        self.sockets.iter_mut().find(|it| {
            it.phase == phase
                && [flow.local, wildcard].contains(&it.flow.local)
                && [flow.peer, UNSPECIFIED].contains(&it.flow.peer)
        })
    }

    pub fn is_listening(&mut self, port: u16) -> bool {
        self.receiver(
            Phase::Listening,
            Flow { local: SocketAddrV4::new(self.address, port), peer: UNSPECIFIED },
        )
        .is_some()
    }

    pub fn is_local(&self, address: SocketAddrV4) -> bool {
        address.ip().is_loopback() || *address.ip() == self.address
    }

    pub fn send(&mut self, flow: Flow, event: FlowEvent) {
        if self.is_local(flow.peer) {
            self.loopback.push_back((flow.reversed(), event))
        } else {
            self.outgoing.push_back((flow, event))
        }
    }

    /// Handles an event from a peer. Returns whether it may have unblocked the program.
    pub fn receive(&mut self, flow: Flow, event: FlowEvent) -> bool {
        match (event, self.connection(flow)) {
            (FlowEvent::Datagram(bytes), _) => {
                if let Some(socket) = self
                    .receiver(Phase::Datagram, flow)
                    .filter(|it| it.pending.len() < DATAGRAMS_MAX)
                {
                    socket.enqueue(flow, bytes);
                }
            }
            (FlowEvent::Connect, stale) => {
                stale.inspect(|index| self.close(*index, ECONNRESET));
                self.on_connect(flow);
            }
            (FlowEvent::Data(_), None) => self.send(flow, FlowEvent::Reset),
            (_, None) => return false,
            (event, Some(index)) => return self.update(index, event),
        }
        true
    }

    fn on_connect(&mut self, flow: Flow) {
        let Some(listener) = self.receiver(Phase::Listening, flow) else {
            return self.send(flow, FlowEvent::Reset);
        };
        listener.enqueue(flow, Vec::new());
        let options = listener.options.clone();
        self.sockets.push(Socket {
            flow,
            options,
            last_progress: self.now,
            ..Socket::new(Phase::Connected)
        });
        self.send(flow, FlowEvent::Connected);
    }

    fn update(&mut self, index: usize, event: FlowEvent) -> bool {
        let socket = &mut self.sockets[index];
        match event {
            FlowEvent::Unacknowledged(count) => {
                if count < socket.unacknowledged {
                    socket.last_progress = self.now;
                    socket.is_probing = false;
                }
                return std::mem::replace(&mut socket.unacknowledged, count) >= BUFFER_SIZE;
            }
            FlowEvent::Consumed => return self.update(index, FlowEvent::Unacknowledged(0)),
            FlowEvent::Reset | FlowEvent::TimedOut => {
                let error = match socket.phase {
                    _ if event == FlowEvent::TimedOut => ETIMEDOUT,
                    Phase::Connecting => ECONNREFUSED,
                    _ => ECONNRESET,
                };
                self.close(index, error);
                return true;
            }
            FlowEvent::Connected if socket.phase == Phase::Connecting => {
                // Removing the filler bytes makes the socket writable.
                let _ = socket.drain();
                socket.phase = Phase::Connected;
            }
            FlowEvent::Data(bytes) => {
                socket.incoming.extend(bytes);
                socket.owes_window = true;
            }
            FlowEvent::Shutdown | FlowEvent::Close => socket.has_received_fin = true,
            FlowEvent::Connect | FlowEvent::Connected | FlowEvent::Datagram(_) => (),
        }
        if socket.unacknowledged == 0 {
            socket.last_progress = self.now;
        }
        self.flush(index);
        true
    }

    fn flush(&mut self, index: usize) {
        if self.sockets[index].flush() {
            self.send(self.sockets[index].flow, FlowEvent::Consumed);
        }
    }

    /// Ends a socket, and resets the connections that it has not accepted.
    fn close(&mut self, index: usize, error: c_int) {
        let socket = &mut self.sockets[index];
        socket.far_end = None;
        socket.error = error;
        socket.incoming = Vec::new();
        let pending = std::mem::take(&mut socket.pending);
        if std::mem::replace(&mut socket.phase, Phase::Closed) == Phase::Listening {
            for (flow, _) in pending {
                self.receive(flow, FlowEvent::Reset);
                self.send(flow, FlowEvent::Reset);
            }
        }
    }

    /// Collects the program's writes and closed sockets, and delivers local traffic. Returns
    /// whether anything changed.
    pub fn pump(&mut self) -> bool {
        let watched = self
            .sockets
            .iter()
            .enumerate()
            .filter_map(|(index, it)| Some((index, (it.far_end.as_ref()?, it.interest()))));
        let events = sys::poll(watched.clone().map(|it| it.1));
        let ready: Vec<_> = watched.map(|it| it.0).zip(events).filter(|it| it.1 != 0).collect();
        let has_changed = !ready.is_empty() || !self.loopback.is_empty();
        for (index, events) in ready {
            self.flush(index);
            if events & (POLLIN | POLLHUP) != 0 {
                self.collect(index, events & POLLHUP != 0);
            }
        }
        while let Some((flow, event)) = self.loopback.pop_front() {
            self.receive(flow, event);
        }
        let ended = self.sockets.extract_if(.., |it| it.phase == Phase::Closed);
        self.closed.extend(ended.map(|it| (it.inode, it)));
        has_changed
    }

    fn collect(&mut self, index: usize, is_hangup: bool) {
        let socket = &mut self.sockets[index];
        // `SO_LINGER` is on, with a time of zero.
        let aborts = matches!(socket.options.get(&(SOL_SOCKET, SO_LINGER)), Some([1, _]));
        let event = match (socket.phase, socket.drain()) {
            (Phase::Connected, Ok(bytes)) if !bytes.is_empty() => {
                return self.send_data(index, bytes);
            }
            (Phase::Connected, Ok(_)) if is_hangup && aborts => FlowEvent::Reset,
            (Phase::Connected, Ok(_)) if is_hangup => FlowEvent::Close,
            (Phase::Connected, Ok(_)) => FlowEvent::Shutdown,
            // The program closed the socket during the handshake, or with unread data.
            (Phase::Connected | Phase::Connecting, _) => FlowEvent::Reset,
            _ => return self.close(index, 0),
        };
        socket.has_sent_fin = true;
        if event != FlowEvent::Shutdown {
            self.close(index, 0);
        }
        self.send(self.sockets[index].flow, event);
    }

    /// Sends bytes, or a keepalive probe if there are none.
    fn send_data(&mut self, index: usize, bytes: Vec<u8>) {
        let socket = &mut self.sockets[index];
        if socket.unacknowledged == 0 {
            socket.last_progress = self.now;
        }
        socket.unacknowledged += bytes.len().max(1);
        socket.is_probing = bytes.is_empty();
        self.send(self.sockets[index].flow, FlowEvent::Data(bytes));
    }

    /// Handles keepalives and user timeouts, and returns the next deadline.
    pub fn advance(&mut self, now: u64) -> Option<u64> {
        self.now = now;
        for index in 0..self.sockets.len() {
            match &self.sockets[index] {
                socket if socket.deadline().is_none_or(|it| it > now) => (),
                socket if socket.unacknowledged == 0 => self.send_data(index, Vec::new()),
                socket => {
                    self.send(socket.flow, FlowEvent::Reset);
                    self.close(index, ETIMEDOUT);
                }
            }
        }
        self.sockets.iter().filter_map(Socket::deadline).min()
    }
}
