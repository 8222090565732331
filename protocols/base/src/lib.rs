//! Links, Byzantine behavior, logical clocks and linearizability.

#![no_std]

extern crate alloc;

pub mod byzantine;
pub mod clock;
pub mod linearizability;
pub mod link;
pub mod peer_sampling;
pub mod property_table;
pub mod seen;
pub mod signature;
pub mod standalone_links;
pub mod test_support;
pub mod transactions;

/// The upper bound for counts in a scenario. Larger values are assumed to be errors.
pub const MAX_COUNT: u32 = 1_000_000;
