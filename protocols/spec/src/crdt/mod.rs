//! Conflict-free replicated data types (CRDTs): a counter and a set that every replica updates without coordination.

mod port;
pub mod property;

pub use port::{Crdt, CrdtUpdate, ReplicaView};
