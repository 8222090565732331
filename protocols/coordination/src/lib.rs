//! Mutual exclusion, leases, snapshots and clock synchronization.

#![no_std]

extern crate alloc;

pub mod clock_sync;
pub mod exclusion;
pub mod lease;
pub mod snapshot;
