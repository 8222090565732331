//! Atomic commit: either all processes commit a transaction, or all abort it.
//!
//! Atomic commit resembles consensus, but any process can force an abort. [`TwoPhaseCommit`] blocks
//! for as long as its coordinator is down. [`ThreePhaseCommit`] never blocks, but assumes that a
//! process that does not respond in time has crashed.

mod coordinator;
mod port;
mod port_spec;
pub mod property;
mod three_phase;
mod two_phase;

pub use coordinator::Coordinator;
pub use port::{AtomicCommit, TransactionOutcome};
pub use three_phase::{
    ThreePhaseCommit, ThreePhaseCommitSettings, ThreePhaseMessage, ThreePhaseTimer,
};
pub use two_phase::{
    TransactionLog, TransactionLogRecord, TwoPhaseCommit, TwoPhaseCommitSettings, TwoPhaseMessage,
    TwoPhaseTimer,
};
