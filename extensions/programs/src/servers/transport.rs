//! Carries a machine's connections over the model of TCP, and its datagrams directly.
//!
//! The model has neither ports nor half-close. The number of a connection therefore consists of its
//! two ports, and the end of a stream is a frame.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::SocketAddrV4;

use kernel::env::Env;
use kernel::prelude::*;
use links::tcp::{
    CloseReason, ConnectionId, Control, Segment, SocketEvent, SocketRequest, Tcp, TcpSettings,
};
use macros::payload;
use supervisor::{Flow, FlowEvent, Machine};

use super::layer::{Fx, Timer};
use super::{address_of, node_at};

/// Maximum number of bytes in a frame. With its length prefixes, it fills a segment.
const FRAME_SIZE: usize = 1_453;
/// The number of bytes of a payload that a trace shows.
const PREVIEW_SIZE: usize = 36;

#[payload]
#[serde(rename = "Either")] // The kind of a message is then that of the inner value.
pub enum Packet {
    Tcp(Segment<Frame>),
    Udp(Datagram),
}

/// Shows the ports of a connection instead of its number.
impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, id, frame) = match self {
            Packet::Udp(datagram) => return datagram.fmt(f),
            Packet::Tcp(Segment::Loopback(frame)) => return frame.fmt(f),
            Packet::Tcp(Segment::Stream(it)) => ("Segment", it.header.connection, it.msg.as_ref()),
            Packet::Tcp(Segment::Control(it)) => {
                (kernel::canonical::digest(it).kind, connection_of(*it), None)
            }
        };
        let [client, server] = ports(id);
        write!(f, "{kind}{{{client}-{server}")?;
        frame.map_or(Ok(()), |it| write!(f, " {it}"))?;
        f.write_str("}")
    }
}

const fn connection_of(control: Control) -> ConnectionId {
    match control {
        Control::Syn { connection, .. } | Control::SynAck { connection, .. } => connection,
        Control::Ack(header) | Control::WindowProbe(header) => header.connection,
        Control::Fin(id, _) | Control::FinAck(id, _) | Control::Rst(id, _) => id,
    }
}

#[payload]
#[display("Datagram{{{source}-{destination} {}}}", Preview(bytes))]
pub struct Datagram {
    source: u16,
    destination: u16,
    bytes: Vec<u8>,
}

#[payload]
pub enum Frame {
    #[display("{}", Preview(_0))]
    Data(Vec<u8>),
    Shutdown,
}

struct Preview<'a>(&'a [u8]);

impl fmt::Display for Preview<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let show = |byte: &u8| {
            if matches!(byte, b' ' | b'#'..=b'~') { char::from(*byte) } else { '.' }
        };
        write!(f, "\"{}\"", String::from_iter(self.0.iter().take(PREVIEW_SIZE).map(show)))
    }
}

pub struct Transport {
    machine: Machine,
    tcp: Tcp<Frame>,
    incarnation: u32,
    connections: BTreeMap<ConnectionId, Connection>,
    indications: VecDeque<SocketEvent<Frame>>,
    /// Whether the machine has received something that may unblock its program.
    pub has_input: bool,
}

struct Connection {
    flow: Flow,
    /// The number of unacknowledged bytes that the machine knows of.
    unacknowledged: Option<u64>,
    /// Whether the connection ends as soon as all bytes are acknowledged.
    is_closing: bool,
}

/// Returns the client's and the server's port.
const fn ports(id: ConnectionId) -> [u16; 2] {
    [(id.number >> 16) as u16, (id.number & 0xffff) as u16]
}

fn incoming_flow(from: NodeId, to: NodeId, [source, destination]: [u16; 2]) -> Flow {
    Flow {
        local: SocketAddrV4::new(address_of(to), destination),
        peer: SocketAddrV4::new(address_of(from), source),
    }
}

impl Transport {
    pub fn new(machine: Machine) -> Transport {
        // Linux grows its buffers up to several megabytes.
        let tcp = Tcp::new(TcpSettings { window: Some(4 << 20), ..TcpSettings::DEFAULT });
        Transport {
            machine,
            tcp,
            incarnation: 0,
            connections: BTreeMap::new(),
            indications: VecDeque::new(),
            has_input: false,
        }
    }

    pub fn on_tcp_event(&mut self, event: Event<Tcp<Frame>>, fx: Fx<'_>) {
        if let Event::Boot(boot) = &event {
            self.incarnation = boot.incarnation;
        }
        self.tcp.on(event, &mut TcpEffects { fx, indications: &mut self.indications });
    }

    pub fn on_packet(&mut self, from: NodeId, packet: Packet, mut fx: Fx<'_>) {
        match packet {
            Packet::Udp(Datagram { source, destination, bytes }) => self.deliver(
                incoming_flow(from, fx.me(), [source, destination]),
                FlowEvent::Datagram(bytes),
            ),
            Packet::Tcp(Segment::Control(Control::Syn { connection, .. }))
                if !self.machine.is_listening(ports(connection)[1]) =>
            {
                fx.send(from, Packet::Tcp(Segment::Control(Control::Rst(connection, None))));
            }
            Packet::Tcp(msg) => self.on_tcp_event(Event::Indication(Arrival { from, msg }), fx),
        }
    }

    /// Passes events between the machine and TCP until neither has any.
    pub fn exchange(&mut self, fx: Fx<'_>) {
        loop {
            if let Some(indication) = self.indications.pop_front() {
                self.on_indication(indication, fx);
            } else if let Some((flow, event)) = self.machine.transmit() {
                self.transmit(flow, event, fx);
            } else {
                break;
            }
        }
        let mut finished = Vec::new();
        for (id, connection) in &mut self.connections {
            let count = self.tcp.unacknowledged(*id);
            finished.extend((connection.is_closing && count == 0).then_some(*id));
            if connection.unacknowledged.replace(count) != Some(count) {
                self.has_input |= self.machine.receive(
                    connection.flow,
                    FlowEvent::Unacknowledged(count.try_into().unwrap_or(usize::MAX)),
                );
            }
        }
        finished.into_iter().for_each(|id| self.close(id, fx));
    }

    fn deliver(&mut self, flow: Flow, event: FlowEvent) {
        self.has_input |= self.machine.receive(flow, event);
    }

    fn request(&mut self, request: SocketRequest<Frame>, fx: Fx<'_>) {
        self.on_tcp_event(Event::Request(request), fx);
    }

    fn find(&mut self, flow: Flow) -> Option<(&ConnectionId, &mut Connection)> {
        self.connections.iter_mut().find(|(_, it)| it.flow == flow)
    }

    /// Adds a connection, which replaces an earlier one between the same ports.
    fn open(&mut self, id: ConnectionId, flow: Flow, fx: Fx<'_>) {
        if let Some((&stale, _)) = self.find(flow) {
            self.close(stale, fx);
        }
        self.connections.insert(id, Connection { flow, unacknowledged: None, is_closing: false });
    }

    fn close(&mut self, id: ConnectionId, fx: Fx<'_>) {
        self.connections.remove(&id);
        self.request(SocketRequest::Close(id), fx);
    }

    fn on_indication(&mut self, indication: SocketEvent<Frame>, fx: Fx<'_>) {
        let id = indication.connection();
        if matches!(indication, SocketEvent::Accepted(_)) {
            self.open(id, incoming_flow(id.client, fx.me(), ports(id)), fx);
        }
        let Some(&Connection { flow, .. }) = self.connections.get(&id) else {
            return;
        };
        let event = match indication {
            SocketEvent::Accepted(_) => FlowEvent::Connect,
            SocketEvent::Connected(_) => FlowEvent::Connected,
            SocketEvent::Received { msg: Frame::Data(bytes), .. } => FlowEvent::Data(bytes),
            SocketEvent::Received { msg: Frame::Shutdown, .. } => {
                self.request(SocketRequest::Read(id), fx);
                FlowEvent::Shutdown
            }
            SocketEvent::Closed { reason, .. } => {
                self.connections.remove(&id);
                // A program that waits for room must write again to find out that the peer is gone.
                self.deliver(flow, FlowEvent::Unacknowledged(0));
                match reason {
                    CloseReason::Eof => FlowEvent::Close,
                    CloseReason::ConnectTimeout | CloseReason::TimedOut => FlowEvent::TimedOut,
                    CloseReason::Refused | CloseReason::NoPorts | CloseReason::Reset => {
                        FlowEvent::Reset
                    }
                }
            }
            SocketEvent::Writable(_) | SocketEvent::Idle(_) => return,
        };
        self.deliver(flow, event);
    }

    fn transmit(&mut self, flow: Flow, event: FlowEvent, mut fx: Fx<'_>) {
        let to = node_at(*flow.peer.ip());
        let source = flow.local.port();
        let destination = flow.peer.port();
        let write =
            |connection, frame| SocketRequest::Write { connection, padding: 0, msg: Some(frame) };
        match (event, self.find(flow)) {
            (FlowEvent::Datagram(bytes), _) => {
                fx.send(to, Packet::Udp(Datagram { source, destination, bytes }))
            }
            (FlowEvent::Connect, _) => {
                let connection = ConnectionId {
                    client: fx.me(),
                    incarnation: self.incarnation,
                    number: u32::from(source) << 16 | u32::from(destination),
                };
                self.open(connection, flow, fx);
                self.request(SocketRequest::Connect { connection, to }, fx);
            }
            (FlowEvent::Data(bytes), Some((&id, connection))) => {
                connection.unacknowledged = None;
                for chunk in bytes.chunks(FRAME_SIZE).chain(bytes.is_empty().then_some(&[][..])) {
                    self.request(write(id, Frame::Data(chunk.to_vec())), fx);
                }
            }
            (FlowEvent::Data(_), None) => self.deliver(flow, FlowEvent::Reset),
            (event @ (FlowEvent::Shutdown | FlowEvent::Close), Some((&id, connection))) => {
                connection.is_closing = event == FlowEvent::Close;
                self.request(write(id, Frame::Shutdown), fx);
            }
            (FlowEvent::Consumed, Some((&id, _))) => self.request(SocketRequest::Read(id), fx),
            (FlowEvent::Reset, Some((&id, _))) => {
                // Closing sends an RST only if some bytes are unacknowledged.
                self.request(write(id, Frame::Data(Vec::new())), fx);
                self.close(id, fx);
            }
            _ => (),
        }
    }
}

struct TcpEffects<'a> {
    fx: Fx<'a>,
    indications: &'a mut VecDeque<SocketEvent<Frame>>,
}

impl Emit<Tcp<Frame>> for TcpEffects<'_> {
    fn emit(&mut self, effect: Effect<Tcp<Frame>>) {
        match effect {
            Effect::Request(Transmit { to, msg }) => self.fx.send(to, Packet::Tcp(msg)),
            Effect::Indicate(indication) => self.indications.push_back(indication),
            Effect::Arm(_, delay) => self.fx.arm(Timer::Tcp, delay),
            Effect::Disarm(_) => self.fx.disarm(Timer::Tcp),
            Effect::Mark(name) => self.fx.mark(name),
            Effect::Gauge(name, value) => self.fx.gauge(name, value),
            Effect::Sample(name, value) => self.fx.sample(name, value.get()),
            Effect::Probe(probe) => self.fx.emit(Effect::Probe(probe)),
        }
    }

    fn env(&mut self) -> &mut Env {
        self.fx.env()
    }

    fn env_ref(&self) -> &Env {
        self.fx.env_ref()
    }
}
