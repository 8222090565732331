//! Interleaves the bodies on multiplexed connections, as HTTP/2 does (RFC 9113, §5).
//!
//! The streams take turns, one frame at a time. The connection's window limits the frames in
//! flight, so a new message waits behind at most that many bytes. The layer above does the flow
//! control of each stream.

use alloc::collections::{BTreeMap, VecDeque};

use kernel::prelude::*;
use links::tcp::{ConnectionId, SocketEvent, SocketRequest, Sockets};
use rpc::layer::MessageOf;
use rpc::{Frame, Message, StreamId};

use super::Rows;
use super::graph::SharedGraph;
use super::instance::body_size;

/// The default of `SETTINGS_MAX_FRAME_SIZE`, in bytes.
const FRAME_SIZE: u32 = 16_384;

/// The unsent messages of a stream, each with the remaining bytes of its body.
type Backlog = VecDeque<(u32, MessageOf<Rows>)>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Connection {
    /// The bytes of the data frames that the peer has not acknowledged with a window update.
    in_flight: u64,
    peer_window: u64,
    /// The received bytes since the last window update.
    received: u32,
    was_full: bool,
    /// The streams that wait for the window, in the order of their turns.
    streams: VecDeque<(StreamId, Backlog)>,
}

/// The layer above TCP. It does not change connections without multiplexing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Framing {
    graph: SharedGraph,
    window: u64,
    connections: BTreeMap<ConnectionId, Connection>,
}

impl Protocol for Framing {
    type Offers = Sockets<MessageOf<Rows>>;
    type Needs = Sockets<MessageOf<Rows>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => self.on_request(request, fx),
            Event::Indication(event) => self.on_event(event, fx),
        }
    }
}

fn write(
    connection: ConnectionId,
    padding: u32,
    msg: MessageOf<Rows>,
    mut fx: &mut dyn Emit<Framing>,
) {
    fx.request(SocketRequest::Write { connection, padding, msg: Some(msg) });
}

impl Framing {
    /// Creates the layer. `window` is in bytes.
    pub(super) const fn new(graph: SharedGraph, window: u64) -> Framing {
        Framing { graph, window, connections: BTreeMap::new() }
    }

    fn open(&mut self, id: ConnectionId, server: NodeId, peer: NodeId) {
        if self.graph.mode_between(id.client, server).is_multiplexed() {
            self.connections.insert(
                id,
                Connection { peer_window: self.graph.window_of(peer), ..Connection::default() },
            );
        }
    }

    fn reset(&mut self, id: ConnectionId, stream: StreamId) {
        self.connections
            .entry(id)
            .and_modify(|it| it.streams.retain(|(other, _)| *other != stream));
    }

    fn on_request(&mut self, request: SocketRequest<MessageOf<Rows>>, mut fx: &mut dyn Emit<Self>) {
        match request {
            SocketRequest::Connect { connection, to } => self.open(connection, to, to),
            SocketRequest::Close(id) => _ = self.connections.remove(&id),
            SocketRequest::Listen(false) => self.connections.clear(),
            SocketRequest::Write {
                connection,
                msg: Some(Message::Frame(Frame::Reset(stream))),
                ..
            } => self.reset(connection, stream),
            SocketRequest::Write { connection: id, padding, msg: Some(msg) } => {
                let Some((connection, stream)) = self.connections.get_mut(&id).zip(msg.stream())
                else {
                    return write(id, padding, msg, fx);
                };
                match connection.streams.iter_mut().find(|(other, _)| *other == stream) {
                    Some((_, backlog)) => backlog.push_back((padding, msg)),
                    // Headers are not subject to flow control.
                    None if padding == 0 && matches!(msg, Message::Request { .. }) => {
                        write(id, padding, msg, fx)
                    }
                    None => connection.streams.push_back((stream, [(padding, msg)].into())),
                }
                return self.send_frames(id, fx);
            }
            _ => (),
        }
        fx.request(request);
    }

    fn on_event(&mut self, event: SocketEvent<MessageOf<Rows>>, mut fx: &mut dyn Emit<Self>) {
        let id = event.connection();
        match event {
            SocketEvent::Accepted(_) => self.open(id, fx.me(), id.client),
            SocketEvent::Closed { .. } => _ = self.connections.remove(&id),
            SocketEvent::Received { msg: Message::Frame(frame), .. } => match frame {
                Frame::Data(_) => {
                    self.on_data(id, FRAME_SIZE, fx);
                    return fx.request(SocketRequest::Read(id));
                }
                Frame::WindowUpdate(None, size) => {
                    self.connections
                        .entry(id)
                        .and_modify(|it| it.in_flight = it.in_flight.saturating_sub(size.into()));
                    self.send_frames(id, fx);
                    return fx.request(SocketRequest::Read(id));
                }
                Frame::Reset(stream) => self.reset(id, stream),
                Frame::WindowUpdate(Some(_), _) => (),
            },
            SocketEvent::Received { ref msg, .. } => {
                self.on_data(id, body_size(msg) % FRAME_SIZE, fx)
            }
            _ => (),
        }
        fx.indicate(event);
    }

    /// Reopens the window when half of it is used, as nghttp2 does.
    fn on_data(&mut self, id: ConnectionId, size: u32, fx: &mut dyn Emit<Self>) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        connection.received = connection.received.saturating_add(size);
        if u64::from(connection.received) >= self.window / 2 {
            write(
                id,
                0,
                Message::Frame(Frame::WindowUpdate(
                    None,
                    core::mem::take(&mut connection.received),
                )),
                fx,
            );
        }
    }

    fn send_frames(&mut self, id: ConnectionId, mut fx: &mut dyn Emit<Self>) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        while connection.in_flight < connection.peer_window
            && let Some((stream, mut backlog)) = connection.streams.pop_front()
            && let Some((size, msg)) = backlog.pop_front()
        {
            connection.in_flight += u64::from(size.min(FRAME_SIZE));
            if size >= FRAME_SIZE {
                write(id, FRAME_SIZE, Message::Frame(Frame::Data(stream)), fx);
            }
            if size > FRAME_SIZE {
                backlog.push_front((size - FRAME_SIZE, msg))
            } else {
                write(id, size % FRAME_SIZE, msg, fx)
            }
            if !backlog.is_empty() {
                connection.streams.push_back((stream, backlog));
            }
        }
        if !connection.streams.is_empty() && !core::mem::replace(&mut connection.was_full, true) {
            fx.mark("http2_window_full");
        }
    }
}
