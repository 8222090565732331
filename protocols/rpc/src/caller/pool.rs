//! Connection pools.
//!
//! A pool has a fixed number of slots. A call leases a slot, and the slot opens its connection when
//! a request is written. The most recently released slot with a connection is reused first, so that
//! few connections stay warm.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use kernel::prelude::*;
use links::tcp::{CloseReason, ConnectionId, SocketEvent, SocketRequest};

use super::Caller;
use super::call::{Call, Frame, Lease, Response, Route, State};
use super::policy::PoolSettings;
use super::stack::Step;
use super::streams::{Stream, stream_of};
use crate::layer::{MessageOf, RpcLayer};
use crate::message::{Message, Timer};
use crate::{ErrorCause, Service};

/// The size of a request header that is written separately, in bytes.
const HEADER_BYTES: u32 = 100;

/// The number of a call, and the index of one of its frames or attempts.
type Member = (u32, usize);

/// All pools of a caller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pools {
    pools: Vec<Pool>,
    /// The index of each pool, by its edge and its first host.
    indices: BTreeMap<(usize, NodeId), usize>,
    /// The slot of each open connection, by connection number.
    connections: BTreeMap<u32, Lease>,
    last_connection: u32,
    /// The pools in which a waiting call may be able to continue.
    released: Vec<usize>,
    /// The attempts whose connection has ended.
    broken: VecDeque<(Member, ErrorCause)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Pool {
    settings: PoolSettings,
    slots: Vec<Slot>,
    /// The slots that can take another call.
    available: Vec<u32>,
    waiting: VecDeque<Member>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Slot {
    connection: Option<(ConnectionId, NodeId)>,
    leases: u32,
    /// The attempts that wait for a response on the connection.
    attempts: Vec<Member>,
    last_released: LocalTime,
}

impl Pool {
    /// Returns a position in `available`. Prefers a slot that has or is opening a connection.
    fn select(&mut self) -> Option<usize> {
        if self.available.is_empty() && self.slots.len() < self.settings.size as usize {
            self.available.push(u32::try_from(self.slots.len()).ok()?);
            self.slots.push(Slot::default());
        }
        let mut slots = self.available.iter().map(|it| &self.slots[*it as usize]);
        slots
            .rposition(|it| it.connection.is_some() || it.leases > 0)
            .or(self.available.len().checked_sub(1))
    }
}

impl Pools {
    pub(super) const fn new() -> Pools {
        Pools {
            pools: Vec::new(),
            indices: BTreeMap::new(),
            connections: BTreeMap::new(),
            last_connection: 0,
            released: Vec::new(),
            broken: VecDeque::new(),
        }
    }

    /// Removes all pools. Connection numbers are not reused.
    pub(super) fn clear(&mut self) {
        *self = Pools { last_connection: self.last_connection, ..Pools::new() };
    }

    /// Returns the host to which a slot is connected.
    pub(super) fn host(&mut self, lease: Lease) -> Option<NodeId> {
        self.slot(lease).connection.map(|(_, host)| host)
    }

    pub(super) fn stop_waiting(&mut self, pool: usize, frame: Member) {
        let waiting = &mut self.pools[pool].waiting;
        if let Some(position) = waiting.iter().position(|it| *it == frame) {
            waiting.remove(position);
        }
    }

    pub(super) fn release(&mut self, lease: Lease, now: LocalTime) {
        let pool = &mut self.pools[lease.pool as usize];
        let slot = &mut pool.slots[lease.slot as usize];
        if slot.leases == pool.settings.mode.concurrency() {
            pool.available.push(lease.slot);
        }
        slot.leases -= 1;
        slot.last_released = now;
        self.released.push(lease.pool as usize);
    }

    fn slot(&mut self, lease: Lease) -> &mut Slot {
        &mut self.pools[lease.pool as usize].slots[lease.slot as usize]
    }

    fn settings(&self, lease: Lease) -> &PoolSettings {
        &self.pools[lease.pool as usize].settings
    }

    /// Detaches the connection of a slot, and fails the attempts that wait for a response on it.
    fn disconnect(&mut self, lease: Lease, cause: ErrorCause) -> Option<ConnectionId> {
        let slot = &mut self.pools[lease.pool as usize].slots[lease.slot as usize];
        let (connection, _) = slot.connection.take()?;
        self.broken.extend(slot.attempts.drain(..).map(|it| (it, cause)));
        self.connections.remove(&connection.number);
        Some(connection)
    }
}

impl<S: Service> Caller<S> {
    /// Applies a `Pool` policy: leases a slot, or waits for one.
    pub(super) fn acquire<P: RpcLayer<S>>(
        &mut self,
        call: &mut Call<S::Request>,
        parent: usize,
        route: Route,
        settings: PoolSettings,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> Step<S::Reply> {
        let Pools { pools, indices, .. } = &mut self.pools;
        let host = route.host.unwrap_or(NodeId(call.parameters.hosts.nodes.start));
        let pool = *indices.entry((call.parameters.edge, host)).or_insert_with(|| {
            pools.push(Pool {
                settings,
                slots: Vec::new(),
                available: Vec::new(),
                waiting: VecDeque::new(),
            });
            pools.len() - 1
        });
        let frame = call.push(Frame {
            parent,
            route,
            state: State::Waiting { pool, since: now },
            wake_at: settings.wait.map(|wait| now.after(wait)),
        });
        if pools[pool].waiting.is_empty()
            && let Some(lease) = self.lease(pool, now, fx)
        {
            return grant(call, frame, lease, now);
        }
        self.pools.pools[pool].waiting.push_back((call.number, frame));
        Step::Wait
    }

    /// Leases a slot if one is available.
    fn lease<P: RpcLayer<S>>(
        &mut self,
        index: usize,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> Option<Lease> {
        loop {
            let pool = &mut self.pools.pools[index];
            let position = pool.select()?;
            let lease = Lease { pool: u32::try_from(index).ok()?, slot: pool.available[position] };
            let slot = &mut pool.slots[lease.slot as usize];
            let settings = &pool.settings;
            let has_expired = slot.leases == 0
                && slot.connection.is_some()
                && settings.idle_timeout.is_some_and(|it| now.since(slot.last_released) >= it);
            if has_expired {
                self.close(lease, fx);
            } else {
                slot.leases += 1;
                if slot.leases == settings.mode.concurrency() {
                    pool.available.remove(position);
                }
                return Some(lease);
            }
        }
    }

    /// Fails one attempt whose connection has ended, or continues one call that was waiting for a
    /// slot. Returns `false` if there is nothing left to do.
    pub(super) fn continue_pools<P: RpcLayer<S>>(&mut self, fx: &mut impl Effects<P>) -> bool {
        if let Some(((number, attempt), cause)) = self.pools.broken.pop_front() {
            self.end_attempt(number, attempt, Response::Error(cause), fx);
            return true;
        }
        let Some(&pool) = self.pools.released.last() else {
            return false;
        };
        let now = fx.monotonic();
        if let Some(&(number, frame)) = self.pools.pools[pool].waiting.front()
            && let Some(lease) = self.lease(pool, now, fx)
        {
            self.pools.pools[pool].waiting.pop_front();
            let call = self.calls.take(number);
            let mut call = call.expect("a call should leave the queue when it ends");
            let step = grant(&mut call, frame, lease, now);
            self.advance(call, step, now, fx);
        } else {
            self.pools.released.pop();
        }
        true
    }

    /// Writes a request to the connection of a slot, or to a new connection to `host`. Returns the
    /// connection's host.
    pub(super) fn write<P: RpcLayer<S>>(
        &mut self,
        lease: Lease,
        host: NodeId,
        attempt: Member,
        request: MessageOf<S>,
        fx: &mut impl Effects<P>,
    ) -> NodeId {
        let pools = &mut self.pools;
        let (connection, host) = pools.slot(lease).connection.unwrap_or_else(|| {
            pools.last_connection = pools.last_connection.wrapping_add(1);
            let connection = ConnectionId {
                client: fx.me(),
                incarnation: self.incarnation,
                number: pools.last_connection,
            };
            pools.connections.insert(connection.number, lease);
            fx.request(P::socket(SocketRequest::Connect { connection, to: host }));
            (connection, host)
        });
        let slot = pools.slot(lease);
        slot.connection = Some((connection, host));
        slot.attempts.push(attempt);
        let mut write = |padding, msg| {
            fx.request(P::socket(SocketRequest::Write { connection, padding, msg }));
        };
        if pools.settings(lease).split_writes {
            write(HEADER_BYTES, None);
        }
        let settings = *pools.settings(lease);
        if settings.mode.is_multiplexed() {
            self.open_stream((connection, host), request, settings, fx)
        } else {
            write(0, Some(request))
        }
        host
    }

    /// Handles an attempt whose response is no longer wanted. Without multiplexing, a response is
    /// identified only by its position in the stream, so the connection cannot be reused.
    pub(super) fn abandon_on_connection<P: RpcLayer<S>>(
        &mut self,
        lease: Lease,
        attempt: Member,
        fx: &mut impl Effects<P>,
    ) {
        let is_multiplexed = self.pools.settings(lease).mode.is_multiplexed();
        if !is_multiplexed && self.pools.slot(lease).attempts.contains(&attempt) {
            self.close(lease, fx);
        }
    }

    /// Removes an attempt from its connection, and closes the connection if it is not kept alive.
    pub(super) fn end_on_connection<P: RpcLayer<S>>(
        &mut self,
        lease: Lease,
        attempt: Member,
        fx: &mut impl Effects<P>,
    ) {
        self.close_stream(attempt, false, fx);
        let is_kept = self.pools.settings(lease).keep_alive;
        let attempts = &mut self.pools.slot(lease).attempts;
        attempts.retain(|it| *it != attempt);
        if attempts.is_empty() && !is_kept {
            self.close(lease, fx);
        }
    }

    fn close<P: RpcLayer<S>>(&mut self, lease: Lease, fx: &mut impl Effects<P>) {
        if let Some(connection) = self.pools.disconnect(lease, ErrorCause::Reset) {
            fx.request(P::socket(SocketRequest::Close(connection)));
        }
    }

    /// Handles an event of a connection that this process opened.
    pub fn on_socket<P: RpcLayer<S>>(
        &mut self,
        event: SocketEvent<MessageOf<S>>,
        fx: &mut impl Effects<P>,
    ) {
        let connection = event.connection();
        let Some(&lease) = self.pools.connections.get(&connection.number) else {
            return;
        };
        match event {
            SocketEvent::Connected(_) => {
                let now = fx.monotonic();
                for (number, index) in &self.pools.slot(lease).attempts {
                    if let Some(call) = self.calls.get_mut(*number) {
                        call.timing.connect = now.since(call.attempts[*index].sent_at);
                    }
                }
            }
            SocketEvent::Received { from, msg, .. }
                if self.pools.settings(lease).mode.is_multiplexed() =>
            {
                fx.request(P::socket(SocketRequest::Read(connection)));
                self.on_stream_message((connection, from), msg, fx);
            }
            SocketEvent::Received { from, msg, .. } => {
                match (&msg, self.pools.settings(lease).read_time) {
                    (Message::Chunk { .. }, time) if time > SimDuration::ZERO => {
                        fx.arm(Timer::Read(connection.number).into(), time);
                    }
                    _ => fx.request(P::socket(SocketRequest::Read(connection))),
                }
                self.on_message(from, msg, fx);
            }
            SocketEvent::Closed { reason, .. } => {
                let cause = match reason {
                    CloseReason::Refused | CloseReason::ConnectTimeout => ErrorCause::ConnectFailed,
                    CloseReason::NoPorts => ErrorCause::PortsExhausted,
                    CloseReason::Reset | CloseReason::Eof | CloseReason::TimedOut => {
                        ErrorCause::Reset
                    }
                };
                self.pools.slot(lease).attempts.retain(|it| {
                    !self.streams.get(&stream_of(*it)).is_some_and(Stream::is_complete)
                });
                if cause == ErrorCause::Reset && !self.pools.slot(lease).attempts.is_empty() {
                    fx.mark("connection_lost");
                }
                self.pools.disconnect(lease, cause);
            }
            SocketEvent::Accepted(_) | SocketEvent::Writable(_) | SocketEvent::Idle(_) => (),
        }
    }

    /// Reads the next message of a streaming response.
    pub(crate) fn on_read_timer<P: RpcLayer<S>>(&mut self, number: u32, fx: &mut impl Effects<P>) {
        if let Some(&lease) = self.pools.connections.get(&number)
            && let Some((connection, _)) = self.pools.slot(lease).connection
        {
            fx.request(P::socket(SocketRequest::Read(connection)));
        }
    }
}

/// Gives a slot to a frame that was waiting for one.
fn grant<Q, R>(call: &mut Call<Q>, index: usize, lease: Lease, now: LocalTime) -> Step<R> {
    let frame = &mut call.frames[index];
    if let State::Waiting { since, .. } = frame.state {
        call.timing.pool = call.timing.pool.saturating_add(now.since(since));
    }
    frame.state = State::Leased(lease);
    frame.route.lease = Some(lease);
    frame.wake_at = None;
    Step::Descend(index, frame.route)
}
