//! Atomic commit: either all processes commit a transaction, or all abort it.

mod port;
mod port_spec;
pub mod property;

pub use port::{AtomicCommit, TransactionOutcome};
