//! Coordination among processes: mutual exclusion, leases and distributed transactions.

pub mod atomic_commit;
pub mod exclusion;
pub mod lease;
pub mod saga;
