//! Distributed algorithms from the literature, implemented as composable protocol layers.
//!
//! A layer is a plain value that implements [`Protocol`](sim_core::kernel::protocol::Protocol). Each module's
//! documentation gives the algorithm's source, the ports that it requires and provides, its cost, and its limitations.
//!
//! Ports and their property checkers are in the `spec` crate. This crate is `no_std` and does not depend on a
//! runtime, so the same layers run in the simulator and over UDP.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub(crate) use spec::seen;
pub use spec::{byzantine, link, replicated_log, signature};

pub mod clock;
pub mod consensus;
pub mod coordination;
pub mod detectors;
pub mod gossip;
pub mod group;
pub mod messaging;
pub mod multicast;
pub mod replication;
pub mod request_ids;
pub mod rpc;
pub mod services;
pub mod shared_memory;
pub mod snapshot;
pub mod standalone_links;
