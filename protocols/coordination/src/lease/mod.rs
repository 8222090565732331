//! Leases: locks that at most one process holds at a time, and that expire automatically.

mod manager;
mod port;
mod port_spec;
pub mod property;

pub use manager::{Bug, LeaseManager, LeaseManagerSettings, Message, RequestId, Timer};
pub use port::{Indication, Lease, Request};
