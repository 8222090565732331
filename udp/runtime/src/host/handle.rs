//! The application's handle to a hosted node: sends requests, receives indications and stops the
//! node.

use std::any::Any;
use std::fmt;
use std::io;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use crossbeam_channel::{
    Receiver, RecvTimeoutError, SendTimeoutError, Sender, TryRecvError, TrySendError, bounded,
};
use kernel::id::NodeId;
use kernel::port::{Ind, Port, Req};
use kernel::time::SimDuration;
use kernel::wire;

use super::callback::decode_indication;
use super::listener::{ChannelListener, SharedState};
use super::runner::FinalState;
use super::{Host, HostError, REQUEST_TIMEOUT, REQUESTS_MAX};
use crate::event_loop::{BoundSockets, LoopCommand};
use crate::peers::{PeerFieldError, parse_address};
use crate::sockets::Waker;
use crate::stats::LoopStats;

/// A handle to a node that runs in a dedicated thread. Dropping the handle stops the node
/// immediately. Use [`NodeHandle::stop`] for a graceful shutdown.
#[derive(Debug)]
pub struct NodeHandle<O: Port> {
    /// The node's thread, or `None` after it has been joined.
    thread: Option<JoinHandle<Result<FinalState, HostError>>>,
    request_sender: RequestSender<O>,
    indication_rx: Receiver<Vec<u8>>,
    shared: Arc<SharedState>,
    me: NodeId,
    nodes: u32,
    address: SocketAddr,
    drain_timeout: SimDuration,
}

/// A handle that sends requests to a node from any thread.
pub struct RequestSender<O> {
    request_tx: Sender<Vec<u8>>,
    waker: Waker,
    port: PhantomData<fn(O)>,
}

/// The final state of a stopped node.
#[derive(Clone, Debug)]
pub struct StoppedNode<O: Port> {
    /// The final socket and message counters.
    pub stats: LoopStats,
    /// The number of messages that a reliable link had transmitted without receiving an
    /// acknowledgment, for example because the peer stopped first.
    pub unacknowledged: u64,
    /// Indications that the application had not yet received.
    pub remaining_indications: Vec<Ind<O>>,
}

impl<O: Port> NodeHandle<O> {
    /// Creates the handle and the matching listener for a node that has not started yet.
    pub(super) fn connect<C>(
        host: &Host<'_, C>,
        sockets: &BoundSockets,
    ) -> (NodeHandle<O>, ChannelListener) {
        let (request_tx, request_rx) = bounded(REQUESTS_MAX);
        let (indication_tx, indication_rx) = bounded(host.indications_max);
        let shared = Arc::new(SharedState::new());
        let waker = sockets.waker();
        let listener =
            ChannelListener::new(host.me, request_rx, indication_tx, Arc::clone(&shared));
        let handle = NodeHandle {
            thread: None,
            request_sender: RequestSender { request_tx, waker, port: PhantomData },
            indication_rx,
            shared,
            me: host.me,
            nodes: host.peers.nodes(),
            address: sockets.address(host.me).expect("the local node should have a socket"),
            drain_timeout: host.drain_timeout,
        };
        (handle, listener)
    }

    /// Spawns the node's thread.
    pub(super) fn spawn(
        &mut self,
        me: NodeId,
        run: impl FnOnce() -> Result<FinalState, HostError> + Send + 'static,
    ) -> io::Result<()> {
        let thread = Builder::new().name(me.to_string()).spawn(run)?;
        self.thread = Some(thread);
        Ok(())
    }

    /// Submits a request. Blocks while [`REQUESTS_MAX`] requests are queued, which happens if the
    /// node or a peer is slower than the caller.
    ///
    /// # Errors
    /// Returns [`HostError::Congested`] if the request is still not accepted after
    /// [`REQUEST_TIMEOUT`]. Also fails if the node has stopped, and [`NodeHandle::stop`] then
    /// returns the cause.
    pub fn request(&self, request: &Req<O>) -> Result<(), HostError> {
        self.request_sender.request(request)
    }

    /// Submits a request without blocking.
    ///
    /// # Errors
    /// Returns [`HostError::RequestQueueFull`] if [`REQUESTS_MAX`] requests are queued. Also fails if
    /// the node has stopped.
    pub fn try_request(&self, request: &Req<O>) -> Result<(), HostError> {
        self.request_sender.try_request(request)
    }

    /// Fills an empty slot, or changes the address of a peer. `address` is an IP address or a host
    /// name, with a port. The peer keeps its key, so its datagrams count only if it has that key.
    ///
    /// # Errors
    /// Fails if `peer` is this node or not in the peer list, if the address is invalid, or if the
    /// node has stopped.
    pub fn set_peer(&self, peer: NodeId, address: impl fmt::Display) -> Result<(), HostError> {
        if peer.0 >= self.nodes {
            return Err(HostError::NoSuchNode { me: peer, nodes: self.nodes });
        }
        let address = parse_address(peer.index(), &address.to_string())?;
        let invalid = |message: &str| {
            let field = format!("peers[{}].address", peer.0);
            Err(PeerFieldError { field, message: message.to_owned() }.into())
        };
        if peer == self.me {
            return invalid("a node cannot change its own address; restart it");
        }
        if address.ip().is_some_and(|it| it.is_ipv4() != self.address.is_ipv4()) {
            return invalid("cannot mix IPv4 and IPv6: this node uses the other version");
        }
        if self.is_finished() {
            return Err(HostError::Stopped);
        }
        self.shared.new_addresses().push((peer, address));
        self.request_sender.waker.wake();
        Ok(())
    }

    /// Returns a handle for sending requests from other threads.
    #[must_use]
    pub fn request_sender(&self) -> RequestSender<O> {
        self.request_sender.clone()
    }

    /// Returns a blocking iterator over the node's indications. The iterator ends when the node
    /// stops, and [`NodeHandle::stop`] returns the cause.
    pub fn indications(&mut self) -> impl Iterator<Item = Ind<O>> + '_ {
        self.indication_rx.iter().map(|bytes| decode_indication(&bytes))
    }

    /// Waits for the next indication. Returns `None` if the timeout expires first.
    ///
    /// # Errors
    /// Fails if the node has stopped and no indications remain. [`NodeHandle::stop`] returns the
    /// cause.
    pub fn recv_timeout(&mut self, timeout: Duration) -> Result<Option<Ind<O>>, HostError> {
        match self.indication_rx.recv_timeout(timeout) {
            Ok(bytes) => Ok(Some(decode_indication(&bytes))),
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => Err(HostError::Stopped),
        }
    }

    /// Returns the next queued indication, if any, without blocking.
    ///
    /// # Errors
    /// Same as [`NodeHandle::recv_timeout`].
    pub fn try_recv(&mut self) -> Result<Option<Ind<O>>, HostError> {
        match self.indication_rx.try_recv() {
            Ok(bytes) => Ok(Some(decode_indication(&bytes))),
            Err(TryRecvError::Empty) => Ok(None),
            Err(TryRecvError::Disconnected) => Err(HostError::Stopped),
        }
    }

    /// Returns the address to which the node is bound.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the node's counters, the status of its peers, and the protocol's marks and gauges.
    /// They are at most one second old.
    #[must_use]
    pub fn stats(&self) -> LoopStats {
        self.shared.stats().clone()
    }

    /// Returns whether the node has stopped on its own.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Stops the node once it is idle or the [`Host::drain_timeout`] timeout expires.
    ///
    /// # Errors
    /// If the node had already failed, returns that error. Returns [`HostError::Unsent`] if the
    /// timeout expires before every accepted request has been handled and transmitted. Messages to
    /// an empty slot do not count.
    pub fn stop(mut self) -> Result<StoppedNode<O>, HostError> {
        self.send_command(LoopCommand::Drain(self.drain_timeout));
        // Keep reading indications during the shutdown so that the queue does not overflow.
        let remaining_indications =
            self.indication_rx.iter().map(|bytes| decode_indication(&bytes)).collect();
        let FinalState { stats, unacknowledged } = self.join()?;
        Ok(StoppedNode { stats, unacknowledged, remaining_indications })
    }

    fn send_command(&self, command: LoopCommand) {
        *self.shared.command() = command;
        self.request_sender.waker.wake();
    }

    fn join(&mut self) -> Result<FinalState, HostError> {
        let thread = self.thread.take().ok_or(HostError::Stopped)?;
        let to_error = |payload: Box<dyn Any + Send>| Err(HostError::from_panic(payload.as_ref()));
        thread.join().unwrap_or_else(to_error)
    }
}

impl<O: Port> Drop for NodeHandle<O> {
    fn drop(&mut self) {
        self.send_command(LoopCommand::Stop(None));
        let _ignored = self.join();
    }
}

impl<O: Port> RequestSender<O> {
    /// Submits a request, like [`NodeHandle::request`].
    ///
    /// # Errors
    /// Fails if the node is congested or has stopped.
    pub fn request(&self, request: &Req<O>) -> Result<(), HostError> {
        let result = self.request_tx.send_timeout(wire::encode(request), REQUEST_TIMEOUT);
        self.waker.wake();
        result.map_err(|error| match error {
            SendTimeoutError::Timeout(_) => HostError::Congested,
            SendTimeoutError::Disconnected(_) => HostError::Stopped,
        })
    }

    /// Submits a request without blocking, like [`NodeHandle::try_request`].
    ///
    /// # Errors
    /// Fails if the queue is full or the node has stopped.
    pub fn try_request(&self, request: &Req<O>) -> Result<(), HostError> {
        let result = self.request_tx.try_send(wire::encode(request));
        self.waker.wake();
        result.map_err(|error| match error {
            TrySendError::Full(_) => HostError::RequestQueueFull,
            TrySendError::Disconnected(_) => HostError::Stopped,
        })
    }
}

impl<O> Clone for RequestSender<O> {
    fn clone(&self) -> Self {
        RequestSender {
            request_tx: self.request_tx.clone(),
            waker: self.waker.clone(),
            port: PhantomData,
        }
    }
}

impl<O> fmt::Debug for RequestSender<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RequestSender").finish_non_exhaustive()
    }
}
