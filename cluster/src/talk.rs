//! What a run and the processes of its nodes say to each other: a line of JSON each, on the node's standard streams.

use std::collections::BTreeSet;
use std::io::{self, BufRead, Write};
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::Span;
use udp::counts::Counts;

/// The first message that a child process receives.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ChildConfig {
    /// The node to run.
    pub(crate) id: NodeId,
    /// Whether this is the node's first incarnation, which creates its database.
    pub(crate) is_fresh: bool,
    /// The cluster name. Datagrams from other clusters are dropped.
    pub(crate) cluster: String,
    /// The address that each node binds. Port 0 lets the operating system choose.
    pub(crate) addresses: Vec<SocketAddr>,
    /// The multicast group, if any.
    pub(crate) group: Option<SocketAddr>,
    /// Whether to skip the scenario's network model.
    pub(crate) own_network: bool,
    /// Maximum duration of a graceful shutdown.
    pub(crate) drain: Span,
}

/// What a node says.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum FromNode {
    /// The node has bound this address.
    Ready(SocketAddr),
    /// The node uses this version of the address table from now on.
    AddressesAck(u64),
    /// How it is.
    Status {
        /// Nothing is in flight there, armed or planned.
        quiet: bool,
        /// Copies of messages that it sent, and that came to it.
        sent: u64,
        /// See `sent`.
        came: u64,
        /// When something last happened, in ns.
        last: u64,
        /// When it says so, in ns.
        now: u64,
    },
    /// It crashes, by the fault of this number, and returns, if it does, at this time, perhaps with an empty disk.
    Crash {
        /// The fault.
        fault: u32,
        /// When it returns, in ns.
        returns: Option<u64>,
        /// With an empty disk.
        disk_lost: bool,
    },
    /// Its run is over.
    Over {
        /// What its sockets counted.
        counts: Box<Counts>,
        /// What its protocol said when it panicked.
        panic: Option<String>,
    },
    /// It could not go on.
    Failed(String),
    /// Nothing any more: its standard output was closed.
    Gone,
}

/// What it is told.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ToNode {
    /// A new version of the address table. The node acknowledges it.
    Addresses {
        /// Increases whenever a node binds another address.
        version: u64,
        /// The address of each node, indexed by node id.
        addresses: Vec<SocketAddr>,
    },
    /// To begin.
    Begin {
        /// Time zero of the run, in nanoseconds since the Unix epoch.
        epoch: i64,
        /// When this life begins, in ns.
        since: u64,
        /// Faults that have struck it before.
        spent: BTreeSet<u32>,
        /// Its disk was lost.
        disk_lost: bool,
        /// The address of each node, indexed by node id.
        addresses: Vec<SocketAddr>,
    },
    /// To let nobody ask for anything more, and to end when it is quiet.
    Drain,
    /// To end: all is quiet everywhere since then, in ns.
    End {
        /// When.
        quiet_since: Option<u64>,
    },
}

/// Says one thing.
pub(crate) fn say<T: Serialize>(mut to: impl Write, what: &T) -> io::Result<()> {
    let mut line = serde_json::to_string(what).map_err(io::Error::other)?;
    line.push('\n');
    to.write_all(line.as_bytes())?;
    to.flush()
}

/// Hears the next thing; `None` if nobody says anything any more.
pub(crate) fn hear<T: for<'de> Deserialize<'de>>(from: &mut impl BufRead) -> io::Result<Option<T>> {
    let mut line = String::new();
    if from.read_line(&mut line)? == 0 {
        return Ok(None);
    }
    serde_json::from_str(&line)
        .map(Some)
        .map_err(io::Error::other)
}
