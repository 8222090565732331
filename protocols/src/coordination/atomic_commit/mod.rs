//! Atomic commit: either all processes commit a transaction, or all abort it.
//!
//! Atomic commit resembles consensus, but any process can force an abort. [`TwoPhase`] blocks for as long as its
//! coordinator is down. [`ThreePhase`] never blocks, but assumes that a process that does not respond in time has
//! crashed.

mod coordinator;
mod three_phase;
mod two_phase;

pub(crate) use coordinator::Coordinator;
pub use spec::atomic_commit::*;
pub use three_phase::{ThreePhase, ThreePhaseMessage, ThreePhaseSettings, ThreePhaseTimer};
pub use two_phase::{
    TransactionLog, TransactionLogRecord, TwoPhase, TwoPhaseMessage, TwoPhaseSettings,
    TwoPhaseTimer,
};
