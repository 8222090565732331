//! The standard abstractions of distributed computing: their interfaces and their properties.
//!
//! Each abstraction has a [port](sim_core::kernel::port), which defines its requests and indications, and property
//! checkers that apply to every implementation of that port. The implementations are in the `protocols` crate. This
//! crate implements only the layers below them: point-to-point links in [`link`], and Byzantine behavior in
//! [`byzantine`].
//!
//! The crate is `no_std` and does not depend on a driver.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub mod atomic_commit;
pub mod byzantine;
pub mod clock;
pub mod clock_sync;
pub mod consensus;
pub mod crdt;
pub mod detector;
pub mod exclusion;
pub mod group;
pub mod lease;
pub mod linearizability;
pub mod link;
pub mod messaging;
pub mod multicast;
pub mod peer_sampling;
mod property_table;
pub mod publish_subscribe;
pub mod register;
pub mod replicated_log;
pub mod rpc;
pub mod saga;
pub mod seen;
pub mod services;
pub mod shared_memory;
pub mod signature;
pub mod snapshot;
#[cfg(test)]
mod test_support;

/// The upper bound for counts in a scenario. Larger values are assumed to be errors.
pub const MAX_COUNT: u32 = 1_000_000;
