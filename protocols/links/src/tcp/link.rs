//! A point-to-point link on top of TCP connections.
//!
//! * Provides: FIFO links between nodes that never restart, if [`TcpSettings::keeps_connections`]
//!   holds. Otherwise, fair-loss links without duplication.
//! * Cost: one connection per direction, so acks are not piggybacked on responses.
//! * Limitations: the messages on a connection that ends are lost. This includes messages that are
//!   sent after the receiver has restarted, until its RST arrives.
//!
//! [`TcpSettings::keeps_connections`]: super::TcpSettings::keeps_connections

use alloc::collections::BTreeMap;
use core::marker::PhantomData;

use kernel::prelude::*;

use super::port::{ConnectionId, SocketEvent, SocketRequest, Sockets};

/// One endpoint of a link that opens a connection to each receiver on demand.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TcpLink<M> {
    incarnation: u32,
    next_number: u32,
    outgoing: BTreeMap<NodeId, ConnectionId>,
    /// The receiver of each outgoing connection.
    receivers: BTreeMap<ConnectionId, NodeId>,
    /// The latest connection from each sender, which may have ended.
    incoming: BTreeMap<NodeId, ConnectionId>,
    marker: PhantomData<fn() -> M>,
}

impl<M> Default for TcpLink<M> {
    fn default() -> Self {
        TcpLink {
            incarnation: 0,
            next_number: 0,
            outgoing: BTreeMap::new(),
            receivers: BTreeMap::new(),
            incoming: BTreeMap::new(),
            marker: PhantomData,
        }
    }
}

impl<M: Payload> Protocol for TcpLink<M> {
    type Offers = Link<M, FairLoss>;
    type Needs = Sockets<M>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.incarnation = boot.incarnation,
            Event::Request(Transmit { to, msg }) => {
                let me = fx.me();
                for to in to.receivers(me, &fx.env().overlay) {
                    self.send(to, msg.clone(), fx);
                }
            }
            Event::Indication(event) => self.on_socket_event(event, fx),
        }
    }
}

impl<M: Payload> TcpLink<M> {
    fn send(&mut self, to: NodeId, msg: M, fx: &mut impl Effects<Self>) {
        let connection = *self.outgoing.entry(to).or_insert_with(|| {
            let connection = ConnectionId {
                client: fx.me(),
                incarnation: self.incarnation,
                number: self.next_number,
            };
            self.next_number = self.next_number.wrapping_add(1);
            self.receivers.insert(connection, to);
            fx.request(SocketRequest::Connect { connection, to });
            connection
        });
        fx.request(SocketRequest::Write { connection, padding: 0, msg: Some(msg) });
    }

    fn on_socket_event(&mut self, event: SocketEvent<M>, fx: &mut impl Effects<Self>) {
        match event {
            SocketEvent::Connected(_) | SocketEvent::Writable(_) => (),
            // A sender uses only its newest connection. It cannot close an older one if it has
            // restarted.
            SocketEvent::Accepted(connection) => {
                let latest = self.incoming.entry(connection.client).or_insert(connection);
                if *latest != connection {
                    fx.request(SocketRequest::Close(connection.min(*latest)));
                    *latest = connection.max(*latest);
                }
            }
            SocketEvent::Received { connection, from, msg } => {
                fx.indicate(Arrival { from, msg });
                fx.request(SocketRequest::Read(connection));
            }
            SocketEvent::Idle(connection) => fx.request(SocketRequest::Close(connection)),
            SocketEvent::Closed { connection, .. } => {
                if let Some(to) = self.receivers.remove(&connection) {
                    self.outgoing.remove(&to);
                }
            }
        }
    }
}
