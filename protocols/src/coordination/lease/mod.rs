//! Leases: locks that at most one process holds at a time, and that expire automatically.

mod manager;

pub use manager::{Bug, LeaseManager, Message, RequestId, Settings, Timer};
pub use spec::lease::*;
