//! Replication without consensus: registers that every process can read and write, and CRDTs.

#![no_std]

extern crate alloc;

pub mod crdt;
mod last_writer_wins;
mod port;
mod port_spec;
pub mod property;
mod quorum;
pub mod shared_memory;
mod timestamp;

pub use last_writer_wins::{LastWriterWins, LastWriterWinsSettings, Update};
pub use port::{Atomic, EventuallyConsistent, ReadId, Register, RegisterOperation, Reply};
pub use quorum::{
    QuorumMessage, QuorumRegister, QuorumRegisterSettings, RequestTargets, StoredValue, Version,
    Versioned,
};
pub use timestamp::{Timestamp, TimestampKind};
