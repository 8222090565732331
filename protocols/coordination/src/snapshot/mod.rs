//! Consistent global snapshots of a running computation.
//!
//! The computation is a bank with one account per process. Transfers conserve money, so a
//! consistent snapshot of the accounts and the channels always has the same total.

pub mod chandy_lamport;
mod port;
mod port_spec;
pub mod property;

pub use chandy_lamport::ChandyLamportSettings;
pub use port::{INITIAL_BALANCE, Snapshot, SnapshotIndication, SnapshotRequest};
