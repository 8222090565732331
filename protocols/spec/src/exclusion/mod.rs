//! Mutual exclusion: at most one process is in the critical section at a time.

mod port;
pub mod property;

pub use port::{Exclusion, ExclusionIndication, ExclusionRequest};
