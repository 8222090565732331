//! The network configuration of an event loop, and its bound sockets before the loop starts.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;

use sim_core::kernel::id::NodeId;
use sim_core::sim::AnyEngine;
use spec::link::Keyring;

use super::EventLoop;
use crate::clock::Clock;
use crate::keys::StaticKeys;
use crate::sockets::{Sockets, Waker};
use crate::wire::WireLimits;

/// The network configuration of the nodes that run in one event loop.
#[derive(Clone, Debug)]
pub struct TransportConfig {
    /// The cluster name. Datagrams from other clusters are dropped.
    pub cluster: String,
    /// The keys that authenticate all datagrams. If keys are set, there must be exactly one local node, and group sends
    /// use unicast.
    pub keys: Option<Keyring>,
    /// The keys that [encrypt](crate::encryption) and authenticate all datagrams. If they are set, `keys` is ignored,
    /// and group sends use unicast.
    pub encryption: Option<StaticKeys>,
    /// The address of each node, indexed by node id.
    pub addresses: Vec<SocketAddr>,
    /// The IP multicast address for group sends, or `None` to use unicast.
    pub group: Option<SocketAddr>,
    /// The nodes that run in this loop.
    pub local_nodes: BTreeSet<NodeId>,
    /// Size limits for messages and reassembly tables.
    pub limits: WireLimits,
}

/// The bound sockets of an event loop that has not started yet.
pub struct BoundSockets {
    config: TransportConfig,
    sockets: Sockets,
}

impl BoundSockets {
    /// Binds a socket for each local node. Port 0 selects any free port.
    ///
    /// # Errors
    /// Fails if a socket cannot be bound. The error names the socket and the cause.
    pub fn new(mut config: TransportConfig) -> io::Result<BoundSockets> {
        if config.keys.is_some() || config.encryption.is_some() {
            // An authentication tag is valid for only one receiver, so multicast cannot be used.
            config.group = None;
        }
        let local: Vec<(NodeId, SocketAddr)> = config
            .local_nodes
            .iter()
            .map(|node| (*node, config.addresses[node.index()]))
            .collect();
        let sockets = Sockets::bind(&local, config.group)?;
        for (node, _) in local {
            if let Some(bound) = sockets.address(node) {
                config.addresses[node.index()] = bound;
            }
        }
        Ok(BoundSockets { config, sockets })
    }

    /// Returns the bound address of a local node.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<SocketAddr> {
        self.sockets.address(node)
    }

    /// Returns a handle that wakes the loop from another thread or a signal handler.
    #[must_use]
    pub fn waker(&self) -> Waker {
        self.sockets.waker()
    }

    /// Creates an event loop that runs `engine` on these sockets with `clock`.
    pub fn into_event_loop<'a>(
        self,
        engine: &'a mut AnyEngine<'static>,
        clock: Clock,
    ) -> EventLoop<'a> {
        EventLoop::new(self.config, self.sockets, engine, clock)
    }
}
