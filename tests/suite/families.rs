//! The registry of the families' tests. They are compiled into this binary, which is linked only
//! once.

use crate::reference::Reference;

#[path = "../../protocols/consensus/tests/mod.rs"]
mod consensus;
#[path = "../../protocols/coordination/tests/mod.rs"]
mod coordination;
#[path = "../../protocols/detectors/tests/mod.rs"]
mod detectors;
#[path = "../../protocols/gossip/tests/mod.rs"]
mod gossip;
#[path = "../../protocols/links/tests/mod.rs"]
mod links;
#[path = "../../protocols/messaging/tests/mod.rs"]
mod messaging;
#[path = "../../protocols/multicast/tests/mod.rs"]
mod multicast;
#[path = "../../protocols/replication/tests/mod.rs"]
mod replication;
#[path = "../../protocols/rpc/tests/mod.rs"]
mod rpc;
#[path = "../../protocols/services/tests/mod.rs"]
mod services;

/// The reference checks of each family that defines ports.
pub const REFERENCES: &[&[Reference]] = &[
    links::reference::REFERENCES,
    detectors::reference::REFERENCES,
    multicast::reference::REFERENCES,
    consensus::reference::REFERENCES,
    replication::reference::REFERENCES,
    coordination::reference::REFERENCES,
    rpc::reference::REFERENCES,
    services::reference::REFERENCES,
    messaging::reference::REFERENCES,
];
