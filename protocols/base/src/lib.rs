//! The checkers, signatures and data structures that several protocol families share.

#![no_std]

extern crate alloc;

pub mod batch;
pub mod linearizability;
pub mod peer_sampling;
pub mod property_table;
pub mod quorums;
pub mod seen;
pub mod signature;
pub mod test_support;
pub mod transactions;

/// The upper bound for counts in a scenario. Larger values are assumed to be errors.
pub const MAX_COUNT: u32 = 1_000_000;
