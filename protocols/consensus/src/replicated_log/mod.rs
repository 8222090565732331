//! Replicated logs: all processes commit the same commands in the same order, even if some
//! processes crash.
//!
//! A replicated log is a sequence of consensus instances, and the basis of state machine
//! replication (Lamport 1978; Schneider 1990). Replicas that apply the log to a deterministic state
//! machine reach the same state. Raft implements this port.

mod port;
mod port_spec;
pub mod property;

use kernel::settings::Variation;

pub use port::{LogIndication, LogRequest, ReplicatedLog};

/// The operations that `check --vary-settings` adds to the workload of any replicated log.
pub const SAMPLE_COMMANDS: Variation = Variation::of(&[r#"Append("extra {n}")"#, "Compact"]);
