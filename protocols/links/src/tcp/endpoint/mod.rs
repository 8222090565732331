//! The TCP endpoint of a node: its connections, accept queue, ports and timer.

mod connection;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::property::Ignored;

use super::ephemeral_ports::EphemeralPorts;
use super::port::{CloseReason, ConnectionId, SocketEvent, SocketRequest, Sockets};
use super::segment::{Control, Header, Segment, Token};
use super::settings::{MIN_WINDOW, TcpSettings};
use super::wakeups::Wakeups;
use crate::Retransmit;
use crate::arq::unacked::NEVER;
use crate::suspension::SuspendedPeers;
use connection::{Connection, Context, State, Status};

/// The TCP layer of one node, which is both a client and a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tcp<M> {
    settings: TcpSettings,
    is_listening: bool,
    next_token: Token,
    connections: BTreeMap<ConnectionId, Box<Connection<M>>>,
    /// The established connections that have not been accepted, keyed by their order of arrival.
    accept_queue: BTreeMap<u64, ConnectionId>,
    /// The number of connections that count toward `max_connections`.
    accepted: u32,
    ports: BTreeMap<NodeId, EphemeralPorts>,
    /// The latest connection from this node to itself.
    loopback: Option<ConnectionId>,
    wakeups: Wakeups,
    suspended: Ignored<SuspendedPeers>,
}

impl<M> Tcp<M> {
    /// Creates a listening endpoint. A window below 4 KiB is raised to that size.
    #[must_use]
    pub fn new(mut settings: TcpSettings) -> Self {
        settings.window = settings.window.map(|window| window.max(MIN_WINDOW));
        Tcp {
            settings,
            is_listening: true,
            next_token: Token { incarnation: 0, number: 0 },
            connections: BTreeMap::new(),
            accept_queue: BTreeMap::new(),
            accepted: 0,
            ports: BTreeMap::new(),
            loopback: None,
            wakeups: Wakeups::default(),
            suspended: Ignored(SuspendedPeers::new()),
        }
    }

    /// Returns the number of connections that use memory, including those that are opening or
    /// closing.
    #[must_use]
    pub fn connection_count(&self) -> usize {
        self.connections.len()
    }
}

impl<M: Payload> Protocol for Tcp<M> {
    type Offers = Sockets<M>;
    type Needs = Net<Segment<M>>;
    type Timer = Retransmit;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        self.dispatch(event, fx);
    }

    /// Resets all connections.
    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        self.dispatch(Event::Request(SocketRequest::Listen(false)), fx);
    }
}

impl<M: Payload> Tcp<M> {
    /// Returns the number of written bytes that the peer has not acknowledged, like `SIOCOUTQ`.
    #[must_use]
    pub fn unacknowledged(&self, id: ConnectionId) -> u64 {
        self.connections.get(&id).map_or(0, |it| it.outgoing.len())
    }

    /// See [`kernel::driver::LinkState::retransmits_only_to`].
    pub(crate) fn retransmits_only_to(&self, is_selected: &dyn Fn(NodeId) -> bool) -> bool {
        self.settings.keeps_connections()
            && self.connections.values().all(|it| it.wakeup.is_none() || is_selected(it.peer))
    }

    /// See [`kernel::driver::LinkState::repeats_only_duplicates`].
    pub(crate) fn repeats_only_duplicates(&self, to: NodeId, receiver: &Self) -> bool {
        self.connections
            .iter()
            .filter(|(_, connection)| connection.peer == to && connection.wakeup.is_some())
            .all(|(id, connection)| {
                connection.repeats_only_duplicates(receiver.connections.get(id).map(Box::as_ref))
            })
    }

    fn dispatch(&mut self, event: Event<Self>, fx: &mut dyn Emit<Self>) {
        let settings = self.settings;
        let now = fx.monotonic();
        let cx = &mut Context { settings, now, fx };
        match event {
            Event::Boot(boot) => self.next_token.incarnation = boot.incarnation,
            Event::Request(request) => self.on_request(request, cx),
            Event::Indication(Arrival { from, msg }) => self.on_segment(from, msg, cx),
            Event::Timer(Retransmit) => {
                self.wakeups.on_timer();
                self.resume_connections(cx);
                while let Some(id) = self.wakeups.pop_due(now) {
                    self.skip_suspended_retransmission(id, cx);
                    self.update(id, cx, Connection::on_wakeup);
                }
            }
        }
        self.accept_queued(cx);
        self.wakeups.update_timer(now, &mut cx.fx);
    }

    /// Keeps a connection from retransmitting to a suspended peer. It still expires on time.
    fn skip_suspended_retransmission(&mut self, id: ConnectionId, cx: &mut Context<'_, M>) {
        if let Some(connection) = self.connections.get_mut(&id)
            && self.settings.keeps_connections()
            && connection.is_retransmission_due(cx)
            && self.suspended.skips(connection.peer, cx.fx.env())
        {
            connection.move_retransmission(NEVER);
        }
    }

    /// Makes the retransmissions to the peers that are no longer suspended due.
    fn resume_connections(&mut self, cx: &mut Context<'_, M>) {
        for peer in self.suspended.take_resumed(cx.fx.env()) {
            let own = self.connections.iter().filter(|(_, connection)| connection.peer == peer);
            for id in Vec::from_iter(own.map(|(id, _)| *id)) {
                self.update(id, cx, |connection, cx| {
                    connection.move_retransmission(cx.now);
                    Ok(())
                });
            }
        }
    }

    fn on_request(&mut self, request: SocketRequest<M>, cx: &mut Context<'_, M>) {
        match request {
            SocketRequest::Connect { connection, to } => self.connect(connection, to, cx),
            SocketRequest::Write { connection, padding, msg } => {
                self.update_visible(connection, cx, |it, cx| it.write(padding, msg, cx))
            }
            SocketRequest::Flush(id) => self.update_visible(id, cx, |it, _| it.flush()),
            SocketRequest::Read(id) => self.update_visible(id, cx, |it, _| it.read()),
            SocketRequest::Close(id) => self.close(id, cx),
            SocketRequest::Listen(is_listening) => {
                self.is_listening = is_listening;
                while !is_listening
                    && let Some((&id, connection)) = self.connections.first_key_value()
                {
                    connection.abort(cx);
                    self.remove(id);
                }
            }
        }
    }

    fn connect(&mut self, id: ConnectionId, to: NodeId, cx: &mut Context<'_, M>) {
        let me = cx.fx.me();
        assert_eq!(id.client, me, "a connection ID should name its client");
        if self.connections.contains_key(&id) {
            return;
        }
        let ports = self.ports.entry(to).or_default();
        if !ports.acquire(self.settings.ports, cx.now) {
            return report_closed(id, CloseReason::NoPorts, cx);
        }
        if to == me {
            self.loopback = Some(id);
        }
        self.insert(id, Connection::connect(id, to, cx), cx);
    }

    fn close(&mut self, id: ConnectionId, cx: &mut Context<'_, M>) {
        let Some(connection) = self.connections.get_mut(&id).filter(|it| it.is_visible()) else {
            return;
        };
        if !connection.close(cx) {
            return self.remove(id);
        }
        if connection.is_client() {
            let ports = self.ports.entry(connection.peer).or_default();
            ports.release_after(self.settings.time_wait, cx.now);
        } else {
            self.accepted -= 1;
        }
        self.update(id, cx, |_, _| Ok(()));
    }

    fn on_segment(&mut self, from: NodeId, segment: Segment<M>, cx: &mut Context<'_, M>) {
        match segment {
            Segment::Control(control) => self.on_control(from, control, cx),
            Segment::Stream(segment) => {
                let header = segment.header;
                if self.admit(from, &header, cx) {
                    self.update(header.connection, cx, |it, cx| it.on_data(segment, cx));
                }
            }
            Segment::Loopback(msg) => {
                if let Some(id) = self.loopback.filter(|id| id.client == from) {
                    self.update_visible(id, cx, |it, _| it.on_loopback(msg));
                }
            }
        }
    }

    fn on_control(&mut self, from: NodeId, control: Control, cx: &mut Context<'_, M>) {
        if from == cx.fx.me() {
            return;
        }
        match control {
            Control::Syn { connection, window } if connection.client == from => {
                self.on_syn(connection, window, cx);
            }
            Control::Syn { .. } => (),
            Control::SynAck { connection: id, token, window, tls } => {
                match self.state_of(id, from, None).or(self.state_of(id, from, Some(token))) {
                    Some(_) if id.client == from => (),
                    Some(_) => self.update_visible(id, cx, |it, cx| {
                        it.on_syn_ack(token, window, tls, cx.now);
                    }),
                    None => cx.send(from, Control::Rst(id, Some(token))),
                }
            }
            Control::Ack(header) | Control::WindowProbe(header) => {
                if self.admit(from, &header, cx) {
                    self.update(header.connection, cx, |it, cx| {
                        it.on_ack(&header, cx);
                        if matches!(control, Control::WindowProbe(_)) {
                            it.request_ack(cx.now);
                        }
                        Ok(())
                    });
                }
            }
            Control::Fin(id, token) => {
                cx.send(from, Control::FinAck(id, token));
                if self.state_of(id, from, Some(token)).is_some() {
                    self.update(id, cx, |it, _| it.on_fin());
                }
            }
            Control::FinAck(id, token) => {
                if self.state_of(id, from, Some(token)) == Some(State::FinSent) {
                    self.remove(id);
                }
            }
            Control::Rst(id, token) => {
                if self.state_of(id, from, token).is_some() {
                    self.update(id, cx, |it, _| it.on_reset());
                }
            }
        }
    }

    fn on_syn(&mut self, id: ConnectionId, window: u64, cx: &mut Context<'_, M>) {
        if !self.is_listening {
            cx.send(id.client, Control::Rst(id, None));
        } else if let Some(connection) = self.connections.get_mut(&id) {
            if connection.state == State::SynReceived {
                connection.send_control(cx);
            }
        } else if self.has_backlog_room(cx) {
            let token = self.next_token;
            self.next_token.number = token.number.wrapping_add(1);
            self.insert(id, Connection::from_syn(id, token, window, cx), cx);
        }
    }

    /// Returns the state of a connection, if it exists and has this peer and token.
    fn state_of(&self, id: ConnectionId, peer: NodeId, token: Option<Token>) -> Option<State> {
        let connection = self.connections.get(&id)?;
        (connection.peer == peer && connection.token == token).then_some(connection.state)
    }

    /// Returns whether a segment belongs to an established connection, and completes the handshake
    /// if necessary. Responds with an RST if the connection does not exist.
    fn admit(&mut self, from: NodeId, header: &Header, cx: &mut Context<'_, M>) -> bool {
        let id = header.connection;
        let token = Some(header.token);
        match self.state_of(id, from, token) {
            None => {
                cx.send(from, Control::Rst(id, token));
                false
            }
            Some(State::SynReceived) if !self.has_backlog_room(cx) => false,
            Some(State::SynReceived) => {
                let last = self.accept_queue.last_key_value();
                let position = last.map_or(0, |(position, _)| position + 1);
                self.accept_queue.insert(position, id);
                if let Some(connection) = self.connections.get_mut(&id) {
                    connection.enqueue(position, cx.now);
                }
                true
            }
            Some(_) => true,
        }
    }

    /// Returns whether the accept queue has room, and records a mark if it does not.
    fn has_backlog_room(&self, cx: &mut Context<'_, M>) -> bool {
        let has_room = self.accept_queue.len() < self.settings.backlog.max(1) as usize;
        if !has_room {
            cx.fx.mark("tcp_backlog_full");
        }
        has_room
    }

    fn accept_queued(&mut self, cx: &mut Context<'_, M>) {
        while self.accepted < self.settings.max_connections.unwrap_or(u32::MAX)
            && let Some((_, id)) = self.accept_queue.pop_first()
        {
            self.accepted += 1;
            self.update(id, cx, |it, cx| {
                it.accept(cx);
                Ok(())
            });
        }
    }

    fn insert(&mut self, id: ConnectionId, connection: Connection<M>, cx: &mut Context<'_, M>) {
        self.connections.insert(id, Box::new(connection));
        self.update(id, cx, |_, _| Ok(()));
    }

    /// Applies an event to a connection, if it exists. Then schedules the connection's wakeup, or
    /// removes the connection if it has ended.
    fn update<'a>(
        &mut self,
        id: ConnectionId,
        cx: &mut Context<'a, M>,
        event: impl FnOnce(&mut Connection<M>, &mut Context<'a, M>) -> Status,
    ) {
        let Some(connection) = self.connections.get_mut(&id) else {
            return;
        };
        match event(connection, cx).and_then(|()| connection.advance(cx)) {
            Ok(()) => {
                let deadline = connection.deadline(&self.settings);
                self.wakeups.schedule(id, deadline, &mut connection.wakeup);
            }
            Err(reason) => {
                if connection.is_visible() {
                    report_closed(id, reason, cx);
                }
                self.remove(id);
            }
        }
    }

    /// Like [`Tcp::update`], but ignores the event unless the layer above has the connection.
    fn update_visible<'a>(
        &mut self,
        id: ConnectionId,
        cx: &mut Context<'a, M>,
        event: impl FnOnce(&mut Connection<M>, &mut Context<'a, M>),
    ) {
        self.update(id, cx, |connection, cx| {
            if connection.is_visible() {
                event(connection, cx);
            }
            Ok(())
        });
    }

    /// Removes a connection and releases its resources.
    fn remove(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.remove(&id) else {
            return;
        };
        self.wakeups.cancel(id, connection.wakeup);
        match connection.state {
            State::SynReceived | State::FinSent => (),
            State::Queued(position) => _ = self.accept_queue.remove(&position),
            _ if connection.is_client() => self.ports.entry(connection.peer).or_default().release(),
            _ => self.accepted -= 1,
        }
    }
}

/// Indicates that a connection ended, and records a mark if it failed.
fn report_closed<M: Payload>(
    connection: ConnectionId,
    reason: CloseReason,
    cx: &mut Context<'_, M>,
) {
    match reason {
        CloseReason::Refused => cx.fx.mark("tcp_refused"),
        CloseReason::NoPorts => cx.fx.mark("tcp_ports_exhausted"),
        CloseReason::ConnectTimeout | CloseReason::TimedOut => cx.fx.mark("tcp_timed_out"),
        CloseReason::Reset => cx.fx.mark("tcp_reset"),
        CloseReason::Eof => (),
    }
    cx.fx.indicate(SocketEvent::Closed { connection, reason });
}
