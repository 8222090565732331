//! The bound sockets of an event loop, before the loop starts.

use std::io;
use std::net::SocketAddr;

use engine::sim::AnyEngine;
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};

use super::transport::Transport;
use super::{EventLoop, TransportConfig};
use crate::clock::Clock;
use crate::clock_sync::{Alignment, MissingPeers, PROBE_INTERVAL};
use crate::sockets::{Sockets, Waker};

/// The bound sockets of an event loop that has not started yet.
pub struct BoundSockets {
    transport: Transport,
}

impl BoundSockets {
    /// Binds a socket for each local node. Port 0 selects any free port.
    ///
    /// # Errors
    /// Fails if a socket cannot be bound. The error names the socket and the cause.
    pub fn new(mut config: TransportConfig) -> io::Result<BoundSockets> {
        if config.keys.is_some() {
            // A session has only one receiver, so multicast cannot be used.
            config.group = None;
        }
        let local: Vec<(NodeId, SocketAddr)> =
            config.local_nodes.iter().map(|node| (*node, config.addresses[node.index()])).collect();
        let sockets = Sockets::bind(&local, config.group)?;
        for (node, _) in local {
            if let Some(bound) = sockets.address(node) {
                config.addresses[node.index()] = bound;
            }
        }
        let transport = Transport::new(config, sockets);
        Ok(BoundSockets { transport })
    }

    /// Returns the bound address of a local node.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<SocketAddr> {
        self.transport.sockets().address(node)
    }

    /// Returns a handle that wakes the loop from another thread or a signal handler.
    #[must_use]
    pub fn waker(&self) -> Waker {
        self.transport.sockets().waker()
    }

    /// Waits until the only local node has [learned the time of the run](crate::clock_sync) from
    /// its peers, and returns its clock. Calls `on_wait` repeatedly with the peers that have not
    /// been reached. Only peers with the same `scenario` hash count.
    ///
    /// # Errors
    /// Returns socket errors and the first error of `on_wait`.
    pub fn synchronize_clock(
        &mut self,
        scenario: u64,
        mut on_wait: impl FnMut(&MissingPeers) -> io::Result<()>,
    ) -> io::Result<(Clock, Alignment)> {
        let transport = &mut self.transport;
        loop {
            transport.read_datagrams(SimTime::ZERO)?;
            let sync = transport.clock_sync(scenario)?;
            if let Some(result) = sync.poll() {
                return Ok(result);
            }
            on_wait(&sync.missing_peers())?;
            transport.send()?;
            transport.wait(PROBE_INTERVAL)?;
        }
    }

    /// Returns the clock of a run that began `elapsed` ago, and offers its time to the peers that
    /// wait for it.
    ///
    /// # Errors
    /// Fails if the operating system provides no entropy.
    pub fn assume_time(&mut self, scenario: u64, elapsed: SimDuration) -> io::Result<Clock> {
        Ok(self.transport.clock_sync(scenario)?.assume(elapsed))
    }

    /// Creates an event loop that runs `engine` on these sockets with `clock`.
    pub fn into_event_loop<'a>(
        self,
        engine: &'a mut AnyEngine<'static>,
        clock: Clock,
    ) -> EventLoop<'a> {
        EventLoop::new(self.transport, engine, clock)
    }
}
