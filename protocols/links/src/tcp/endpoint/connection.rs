//! The state machine of one end of a connection.

use kernel::prelude::*;

use super::Tcp;
use crate::arq::{JITTER_STEPS, departure_time};
use crate::tcp::port::{CloseReason, ConnectionId, SocketEvent};
use crate::tcp::receive_buffer::{Position, ReceiveBuffer};
use crate::tcp::retransmission::RetransmissionTimer;
use crate::tcp::segment::{Control, DataSegment, Header, Padding, Segment, Token};
use crate::tcp::send_buffer::{SendBuffer, SentSegment};
use crate::tcp::settings::{MAX_WINDOW, TcpSettings, Tls};

/// The size of each flight of a TLS handshake, in bytes.
const TLS_FLIGHT: u16 = 512;
/// The maximum number of retransmissions of a SYN-ACK or a FIN.
const MAX_CONTROL_RETRIES: u32 = 5;

/// The times after which Linux gives up a handshake (`tcp_syn_retries` = 6) and unacknowledged data
/// (`tcp_retries2` = 15).
const CONNECT_TIMEOUT: SimDuration = SimDuration::from_secs(127);
const DATA_TIMEOUT: SimDuration = SimDuration::from_millis(924_600);
/// The time that is added to two round trips before a tail loss probe.
const PROBE_MARGIN: SimDuration = SimDuration::from_millis(2);

/// The result of an event. An error ends the connection.
pub(super) type Status = Result<(), CloseReason>;

/// The environment of one event. The effect sink is type-erased, so the handlers are compiled once
/// per message type.
pub(super) struct Context<'a, M: Payload> {
    pub(super) settings: TcpSettings,
    pub(super) now: LocalTime,
    pub(super) fx: &'a mut dyn Emit<Tcp<M>>,
}

impl<M: Payload> Context<'_, M> {
    /// Sends a segment without data.
    pub(super) fn send(&mut self, to: NodeId, control: Control) {
        self.fx.send(to, Segment::Control(control));
    }

    fn is_due(&self, deadline: Option<LocalTime>) -> bool {
        deadline.is_some_and(|deadline| deadline <= self.now)
    }
}

/// The phase of a connection at one end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum State {
    /// The client awaits the SYN-ACK.
    SynSent,
    /// The server awaits the segment that completes the TCP handshake.
    SynReceived,
    /// The connection has this position in the server's accept queue. Data is acknowledged but not
    /// delivered.
    Queued(u64),
    /// The TLS handshake, if any, is in progress.
    Securing,
    /// Messages flow in both directions.
    Open,
    /// The layer above closed the connection, and the FIN is unacknowledged.
    FinSent,
}

/// One end of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Connection<M> {
    id: ConnectionId,
    pub(super) peer: NodeId,
    pub(super) state: State,
    /// The server's token. A client has none before the SYN-ACK, and a connection to the node
    /// itself never has one.
    pub(super) token: Option<Token>,
    /// The time of this connection's entry in the endpoint's wakeups.
    pub(super) wakeup: Option<LocalTime>,
    tls: Tls,
    pub(super) outgoing: SendBuffer<M>,
    incoming: ReceiveBuffer<M>,
    timer: RetransmissionTimer,
    /// The time of the next tail loss probe.
    probe_deadline: Option<LocalTime>,
    /// The time at which the latest segment that needs an ack leaves this host, if it had to wait.
    leaves_at: Option<LocalTime>,
    was_window_limited: bool,
    ack_deadline: Option<LocalTime>,
    idle_deadline: Option<LocalTime>,
    /// The number of `Flush` requests that await their `Writable`.
    pending_flushes: u32,
    /// Whether the peer's FIN has arrived. The connection then remains only to deliver its buffered
    /// messages.
    is_peer_closed: bool,
}

impl<M: Payload> Connection<M> {
    /// Creates the client's end and sends the SYN.
    pub(super) fn connect(id: ConnectionId, to: NodeId, cx: &mut Context<'_, M>) -> Self {
        let mut connection = Connection::new(id, to, State::SynSent, cx);
        if to == id.client {
            connection.state = State::Open;
            cx.fx.indicate(SocketEvent::Connected(id));
        } else {
            connection.send_control(cx);
            connection.timer.start(cx.now);
        }
        connection
    }

    /// Creates the server's end and sends the SYN-ACK. `window` is the client's receive window.
    pub(super) fn from_syn(
        id: ConnectionId,
        token: Token,
        window: u64,
        cx: &mut Context<'_, M>,
    ) -> Self {
        let mut connection = Connection::new(id, id.client, State::SynReceived, cx);
        connection.token = Some(token);
        connection.outgoing.open_window(window);
        connection.send_control(cx);
        connection.timer.start(cx.now);
        connection
    }

    fn new(id: ConnectionId, peer: NodeId, state: State, cx: &Context<'_, M>) -> Self {
        Connection {
            id,
            peer,
            state,
            token: None,
            wakeup: None,
            tls: cx.settings.tls,
            outgoing: SendBuffer::new(),
            incoming: ReceiveBuffer::new(cx.settings.initial_window(), cx.now),
            timer: RetransmissionTimer::default(),
            probe_deadline: None,
            leaves_at: None,
            was_window_limited: false,
            ack_deadline: None,
            idle_deadline: None,
            pending_flushes: 0,
            is_peer_closed: false,
        }
    }

    /// Returns whether this is the end that opened the connection.
    pub(super) fn is_client(&self) -> bool {
        self.peer != self.id.client || self.token.is_none()
    }

    /// Returns whether the layer above knows the connection and has not closed it.
    pub(super) fn is_visible(&self) -> bool {
        matches!(self.state, State::SynSent | State::Securing | State::Open)
    }

    /// Returns the earliest time at which [`Connection::on_wakeup`] has work to do.
    pub(super) fn deadline(&self, settings: &TcpSettings) -> Option<LocalTime> {
        let deadlines = [
            self.timer.deadline,
            self.expiry(settings),
            self.probe_deadline,
            self.outgoing.scoreboard.deadline,
            self.ack_deadline,
            self.idle_deadline,
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Returns whether nothing that this end will transmit without an ack is new to the other end.
    /// That is `None` if the peer does not know the connection.
    pub(super) fn repeats_only_duplicates(&self, other: Option<&Self>) -> bool {
        // These expire once, and can transmit something else than a timeout does.
        let deadlines = [self.ack_deadline, self.probe_deadline, self.outgoing.scoreboard.deadline];
        if deadlines.iter().any(Option::is_some) {
            return false;
        }
        match (self.state, other) {
            (State::SynSent, _) => other.is_some(),
            (State::FinSent, _) => false,
            (_, None) => true,
            (State::SynReceived, Some(client)) => client.state != State::SynSent,
            (_, Some(other)) => {
                let mut repeated = self.outgoing.scoreboard.repeatable();
                other.token != self.token || repeated.all(|seq| seq < other.incoming.next())
            }
        }
    }

    fn expiry(&self, settings: &TcpSettings) -> Option<LocalTime> {
        let default = if self.state == State::SynSent { CONNECT_TIMEOUT } else { DATA_TIMEOUT };
        self.timer.expiry(settings.user_timeout.unwrap_or(default))
    }

    fn schedule_probe(&mut self, now: LocalTime) {
        self.probe_deadline = self
            .outgoing
            .can_probe()
            .then(|| now.after(self.timer.rtt.srtt().saturating_mul(2)).after(PROBE_MARGIN));
    }

    /// Handles a `Write`. Data for a peer that has closed the connection is discarded.
    pub(super) fn write(&mut self, padding: u32, msg: Option<M>, cx: &mut Context<'_, M>) {
        if self.state == State::Open && self.token.is_none() {
            if let Some(msg) = msg {
                cx.fx.send(self.peer, Segment::Loopback(msg));
            }
        } else if !self.is_peer_closed {
            self.outgoing.write(padding, msg);
        }
    }

    /// Handles a `Flush`.
    pub(super) fn flush(&mut self) {
        self.pending_flushes = self.pending_flushes.saturating_add(1);
    }

    /// Handles a `Read`.
    pub(super) fn read(&mut self) {
        self.incoming.read();
    }

    /// Handles a `Close`. Returns whether a FIN was sent. Otherwise, the connection has ended.
    pub(super) fn close(&mut self, cx: &mut Context<'_, M>) -> bool {
        if self.token.is_none() || self.is_peer_closed || self.outgoing.len() > 0 {
            self.abort(cx);
            return false;
        }
        self.state = State::FinSent;
        self.ack_deadline = None;
        self.idle_deadline = None;
        self.timer.backoffs = 0;
        self.timer.start(cx.now);
        self.send_control(cx);
        true
    }

    /// Sends an RST, unless the peer has closed the connection or has not sent its token yet.
    pub(super) fn abort(&self, cx: &mut Context<'_, M>) {
        if self.token.is_some() && !self.is_peer_closed {
            cx.send(self.peer, Control::Rst(self.id, self.token));
        }
    }

    /// Completes the TCP handshake at the client. The final ack is piggybacked if there is data to
    /// send.
    pub(super) fn on_syn_ack(&mut self, token: Token, window: u64, tls: Tls, now: LocalTime) {
        if self.state == State::SynSent {
            self.state = State::Securing;
            self.token = Some(token);
            self.tls = tls;
            self.outgoing.open_window(window);
            self.timer.finish_handshake(now);
        }
        self.request_ack(now);
    }

    /// Completes the TCP handshake at the server.
    pub(super) fn enqueue(&mut self, position: u64, now: LocalTime) {
        self.state = State::Queued(position);
        self.timer.finish_handshake(now);
    }

    /// Passes a connection from the accept queue to the layer above.
    pub(super) fn accept(&mut self, cx: &mut Context<'_, M>) {
        self.state = State::Securing;
        self.restart_idle_timeout(cx);
        cx.fx.indicate(SocketEvent::Accepted(self.id));
    }

    /// Schedules an ack for `deadline`, unless one is due earlier.
    pub(super) fn request_ack(&mut self, deadline: LocalTime) {
        if self.state != State::FinSent && !self.is_peer_closed {
            self.ack_deadline = Some(self.ack_deadline.map_or(deadline, |it| it.min(deadline)));
        }
    }

    /// Handles the acknowledgment and the window in a header from the peer.
    pub(super) fn on_ack(&mut self, header: &Header, cx: &mut Context<'_, M>) {
        if self.state == State::FinSent {
            return;
        }
        let outcome = self.outgoing.on_ack(header, cx.now);
        if let Some(rtt) = outcome.rtt {
            self.timer.rtt.add_sample(rtt);
            self.timer.backoffs = 0;
        }
        match (outcome.is_progress, self.outgoing.has_in_flight()) {
            // The acks may be further apart than the timeout, and the next one decides.
            (true, true) if self.outgoing.may_undo_timeout() => self.timer.start(cx.now),
            (true, true) => {
                self.timer.backoffs = 0;
                self.timer.start(cx.now);
            }
            // Without a sample, the next segment inherits the backoff, because the RTT may have
            // grown (Karn).
            (true, false) => self.timer.stop(),
            // A peer that responds to zero-window probes is alive.
            (false, false) => self.timer.waiting_since = None,
            (false, true) => (),
        }
        if outcome.is_progress {
            self.schedule_probe(cx.now);
        }
    }

    /// Handles a segment with data. New data for a closed connection resets it.
    pub(super) fn on_data(&mut self, segment: DataSegment<M>, cx: &mut Context<'_, M>) -> Status {
        if self.state == State::FinSent && segment.header.seq >= self.incoming.next() {
            self.abort(cx);
            return Err(CloseReason::Reset);
        }
        self.on_ack(&segment.header, cx);
        let position = self.incoming.insert(segment);
        if position == Position::OutOfOrder {
            cx.fx.mark("tcp_out_of_order");
        }
        if position != Position::Unacceptable {
            self.restart_idle_timeout(cx);
        }
        self.request_ack(match position {
            Position::InOrder => cx.now.after(cx.settings.delayed_ack),
            _ => cx.now,
        });
        Ok(())
    }

    /// Handles a message that this node wrote to itself.
    pub(super) fn on_loopback(&mut self, msg: M) {
        self.incoming.push_loopback(msg);
    }

    /// Handles the peer's FIN. The peer no longer reads, so all outgoing data is discarded.
    pub(super) fn on_fin(&mut self) -> Status {
        if matches!(self.state, State::SynReceived | State::FinSent) {
            return Err(CloseReason::Eof);
        }
        self.is_peer_closed = true;
        self.outgoing = SendBuffer::new();
        self.timer.stop();
        self.ack_deadline = None;
        Ok(())
    }

    /// Handles an RST. After the peer's FIN, an RST only responds to a delayed segment and is
    /// ignored.
    pub(super) fn on_reset(&self) -> Status {
        match self.state {
            State::SynSent => Err(CloseReason::Refused),
            _ if self.is_peer_closed => Ok(()),
            _ => Err(CloseReason::Reset),
        }
    }

    /// Handles the timeouts that are due, except for the delayed ack.
    pub(super) fn on_wakeup(&mut self, cx: &mut Context<'_, M>) -> Status {
        self.wakeup = None;
        if cx.is_due(self.expiry(&cx.settings)) {
            self.abort(cx);
            return Err(if self.is_client() && self.state != State::Open {
                CloseReason::ConnectTimeout
            } else {
                CloseReason::TimedOut
            });
        }
        self.wait_for_uplink();
        if cx.is_due(self.timer.deadline) {
            self.on_retransmission_timeout(cx)?;
        }
        if self.probe_deadline.take_if(|it| *it <= cx.now).is_some() && self.outgoing.can_probe() {
            self.outgoing.scoreboard.on_probe();
        }
        if cx.is_due(self.idle_deadline) {
            self.restart_idle_timeout(cx);
            cx.fx.indicate(SocketEvent::Idle(self.id));
        }
        Ok(())
    }

    pub(super) fn is_retransmission_due(&self, cx: &Context<'_, M>) -> bool {
        cx.is_due(self.timer.deadline)
    }

    /// Changes the deadline of the retransmission timer, if that is running.
    pub(super) fn move_retransmission(&mut self, deadline: LocalTime) {
        self.timer.deadline = self.timer.deadline.and(Some(deadline));
    }

    /// Counts the timeouts from when the latest segment leaves this host.
    fn wait_for_uplink(&mut self) {
        let Some(leaves_at) = self.leaves_at.take() else { return };
        let timeout = leaves_at.after(self.timer.rto());
        self.timer.deadline = self.timer.deadline.map(|it| it.max(timeout));
        if self.probe_deadline.is_some() {
            let earlier = self.probe_deadline;
            self.schedule_probe(leaves_at);
            self.probe_deadline = self.probe_deadline.max(earlier);
        }
    }

    fn on_retransmission_timeout(&mut self, cx: &mut Context<'_, M>) -> Status {
        // The client may already have sent data, which would be lost if the server forgot the
        // handshake.
        let is_bounded = self.state == State::FinSent
            || self.state == State::SynReceived && !cx.settings.keeps_connections();
        if is_bounded && self.timer.backoffs >= MAX_CONTROL_RETRIES {
            return Err(CloseReason::TimedOut);
        }
        self.timer.back_off(cx.now, cx.fx.jitter("retransmission", JITTER_STEPS));
        if matches!(self.state, State::SynSent | State::SynReceived | State::FinSent) {
            cx.fx.mark("tcp_retransmitted");
            self.send_control(cx);
        } else if self.outgoing.has_in_flight() {
            self.outgoing.on_timeout();
        } else if let Some(header) = self.header() {
            cx.send(self.peer, Control::WindowProbe(header));
        }
        Ok(())
    }

    /// Delivers and sends everything that the current state allows. Runs after every event of this
    /// connection.
    pub(super) fn advance(&mut self, cx: &mut Context<'_, M>) -> Status {
        self.retransmit_data(cx);
        if self.state == State::Securing {
            self.advance_tls(cx);
        }
        if self.state == State::Open {
            if let Some(msg) = self.incoming.deliver() {
                cx.fx.indicate(SocketEvent::Received { connection: self.id, from: self.peer, msg });
            }
            self.send_data(cx);
        }
        if self.is_peer_closed && self.is_visible() && !self.incoming.has_messages() {
            return Err(CloseReason::Eof);
        }
        if cx.settings.window.is_none() {
            self.incoming.grow(self.timer.rtt.srtt(), cx.now);
        }
        if self.is_visible() && self.outgoing.len() <= self.send_buffer_size(&cx.settings) {
            for _ in 0..core::mem::take(&mut self.pending_flushes) {
                cx.fx.indicate(SocketEvent::Writable(self.id));
            }
        }
        if self.incoming.needs_ack() {
            self.request_ack(cx.now);
        }
        if cx.is_due(self.ack_deadline)
            && let Some(header) = self.header()
        {
            cx.send(self.peer, Control::Ack(header));
        }
        Ok(())
    }

    /// Returns the bytes that the layer above may keep unacknowledged. Two congestion windows keep
    /// the sender busy.
    fn send_buffer_size(&self, settings: &TcpSettings) -> u64 {
        let needed = (2 * self.outgoing.reno.cwnd).min(MAX_WINDOW);
        settings.window.unwrap_or(needed.max(settings.initial_window()))
    }

    /// Sends the next TLS flight, and opens the connection after the last one. The flights
    /// alternate and are the first bytes of each stream, so the stream offsets are the state of the
    /// handshake.
    fn advance_tls(&mut self, cx: &mut Context<'_, M>) {
        let flight = u64::from(TLS_FLIGHT);
        let received = self.incoming.next() / flight;
        let total = self.tls.round_trips();
        let due = total.min(received + u64::from(self.is_client()));
        while self.outgoing.next() / flight < due && !self.is_peer_closed {
            let was_idle = !self.outgoing.has_in_flight();
            let segment = self.outgoing.send_handshake(TLS_FLIGHT, cx.now);
            self.transmit(segment, cx);
            if was_idle {
                self.timer.start(cx.now);
            }
        }
        if received >= total {
            self.state = State::Open;
            if self.is_client() {
                cx.fx.indicate(SocketEvent::Connected(self.id));
            }
        }
    }

    /// Sends new segments. Starts probing if the peer's window blocks the data and no ack is
    /// expected.
    fn send_data(&mut self, cx: &mut Context<'_, M>) {
        let mut was_idle = !self.outgoing.has_in_flight();
        if was_idle && self.outgoing.len() > 0 {
            let idle = cx.now.since(self.outgoing.last_sent);
            self.outgoing.reno.on_idle(idle.as_nanos() / self.timer.rto().as_nanos());
        }
        while let Some(segment) = self.outgoing.send_next(cx.settings.nodelay, cx.now) {
            if core::mem::take(&mut was_idle) {
                let was_probing = self.timer.deadline.is_some();
                if was_probing {
                    self.timer.backoffs = 0;
                }
                self.timer.start(cx.now);
            }
            self.restart_idle_timeout(cx);
            self.schedule_probe(cx.now);
            self.transmit(segment, cx);
        }
        if cx.settings.window.is_some()
            && self.outgoing.fills_window()
            && !core::mem::replace(&mut self.was_window_limited, true)
        {
            cx.fx.mark("tcp_window_limited");
        }
        if self.outgoing.len() > 0 && self.timer.deadline.is_none() {
            cx.fx.mark("tcp_zero_window");
            self.timer.start(cx.now);
            self.timer.waiting_since = None;
        }
    }

    /// Sends the SYN, SYN-ACK or FIN whose response the current state awaits, if any.
    pub(super) fn send_control(&mut self, cx: &mut Context<'_, M>) {
        let connection = self.id;
        let window = cx.settings.initial_window();
        let tls = self.tls;
        let control = match (self.state, self.token) {
            (State::SynSent, _) => Control::Syn { connection, window },
            (State::SynReceived, Some(token)) => Control::SynAck { connection, token, window, tls },
            (State::FinSent, Some(token)) => Control::Fin(connection, token),
            _ => return,
        };
        cx.send(self.peer, control);
        self.leaves_at = departure_time(&mut cx.fx);
    }

    fn retransmit_data(&mut self, cx: &mut Context<'_, M>) {
        if self.outgoing.detect_losses(self.timer.rtt.srtt(), cx.now) {
            cx.fx.mark("tcp_congestion");
        }
        while let Some(segment) = self.outgoing.retransmit(cx.now) {
            // A retransmission of the first segment gets a whole timeout, but does not extend the
            // user timeout.
            if self.outgoing.is_first(&segment) {
                self.timer.deadline = self.timer.deadline.max(Some(cx.now.after(self.timer.rto())));
            }
            cx.fx.mark("tcp_retransmitted");
            self.transmit(segment, cx);
        }
    }

    fn transmit(&mut self, segment: SentSegment<M>, cx: &mut Context<'_, M>) {
        let Some(mut header) = self.header() else {
            return;
        };
        header.seq = segment.seq;
        header.len = segment.len;
        header.padding = Padding(segment.padding);
        let SentSegment { msg, rest, sent_earlier, .. } = segment;
        let segment = Segment::Stream(DataSegment { header, msg, rest, sent_earlier });
        cx.fx.send(self.peer, segment);
        self.leaves_at = departure_time(&mut cx.fx);
    }

    /// Returns the header of an empty segment, which replaces any pending ack. Returns `None`
    /// without a token.
    fn header(&mut self) -> Option<Header> {
        self.ack_deadline = None;
        let (ack, window_end) = self.incoming.advertise();
        Some(Header {
            connection: self.id,
            token: self.token?,
            seq: self.outgoing.next(),
            len: 0,
            ack,
            sack: self.incoming.sack,
            window_end,
            padding: Padding::default(),
        })
    }

    fn restart_idle_timeout(&mut self, cx: &Context<'_, M>) {
        if self.is_visible() && !self.is_client() {
            self.idle_deadline = cx.settings.idle_timeout.map(|it| cx.now.after(it));
        }
    }
}
