//! Mutual exclusion: at most one process is in the critical section at a time.

mod port;
mod port_spec;
pub mod property;

pub use port::{Exclusion, ExclusionIndication, ExclusionRequest};
