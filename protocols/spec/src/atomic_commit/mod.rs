//! Atomic commit: either all processes commit a transaction, or all abort it.

mod port;
pub mod property;

pub use port::{AtomicCommit, TransactionOutcome};
