//! The network configuration of an event loop.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use kernel::id::NodeId;

use crate::keys::StaticKeys;
use crate::peers::Address;
use crate::wire::WireLimits;

/// The network configuration of the nodes that run in one event loop.
#[derive(Clone, Debug)]
pub struct TransportConfig {
    /// The cluster name. Datagrams from other clusters are dropped.
    pub cluster: String,
    /// The keys of the [sessions](crate::encryption) that authenticate and encrypt all datagrams.
    /// If they are set, group sends use unicast.
    pub keys: Option<StaticKeys>,
    /// The address of each node, indexed by node id. An empty slot has none.
    pub addresses: Vec<Option<Address>>,
    /// The IP multicast address for group sends, or `None` to use unicast.
    pub group: Option<SocketAddr>,
    /// The nodes that run in this loop.
    pub local_nodes: BTreeSet<NodeId>,
    /// Size limits for messages and reassembly tables.
    pub limits: WireLimits,
}
