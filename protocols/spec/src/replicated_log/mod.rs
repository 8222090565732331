//! Replicated logs: all processes commit the same commands in the same order, even if some processes crash.
//!
//! A replicated log is a sequence of consensus instances, and the basis of state machine replication (Lamport 1978;
//! Schneider 1990). Replicas that apply the log to a deterministic state machine reach the same state. Raft implements
//! this port.

mod port;
pub mod property;

pub use port::{LogIndication, LogRequest, ReplicatedLog};
