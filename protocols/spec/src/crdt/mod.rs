//! Conflict-free replicated data types (CRDTs): a counter and a set that every replica updates without coordination.

mod port;
mod port_spec;
pub mod property;

pub use port::{Crdt, CrdtUpdate, ReplicaView};
