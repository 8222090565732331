//! Replication without consensus: registers that every process can read and write, and CRDTs.

pub mod crdt;
mod last_writer_wins;
mod quorum;
mod timestamp;

pub use last_writer_wins::{LastWriterWins, LastWriterWinsSettings, Update};
pub use quorum::{
    QuorumMessage, QuorumRegister, QuorumSettings, RequestTargets, StoredValue, Version, Versioned,
};
pub use spec::register::*;
pub use timestamp::{Timestamp, TimestampKind};
