//! Leases: time-limited locks that at most one process holds at a time.

mod port;
pub mod property;

pub use port::{Indication, Lease, Request};
