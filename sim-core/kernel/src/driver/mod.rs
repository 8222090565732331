//! The interface between a driver and the layers that are part of a node's environment: links,
//! Byzantine behavior and hosts of third-party code. A protocol needs nothing from this module.

mod adversary;
mod host;
mod link;
mod probes;
mod state;

pub use adversary::{Adversary, Twin};
pub use host::{FileCorruption, HostEnv, Kills, ReadCounts};
pub use link::{
    LinkEvent, LinkLog, LinkMessage, LinkReports, LinkState, NeededWords, PeerFilter,
    Retransmissions, SendQueues,
};
pub use probes::{Probe, ProbeSource, Probes};
pub use state::StatePart;
