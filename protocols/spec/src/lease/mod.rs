//! Leases: time-limited locks that at most one process holds at a time.

mod port;
mod port_spec;
pub mod property;

pub use port::{Indication, Lease, Request};
