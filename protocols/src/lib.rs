//! Protocols of the literature as layers.
//!
//! A layer is a plain value that implements [`Protocol`](sim_core::kernel::protocol::Protocol); its file opens with
//! what it does, where it is published, what it needs, offers and costs, and where it fails. Ports, and the properties that judge
//! whoever offers them, are in the crate `abstractions`. Nothing here knows a driver: the crate is `no_std`.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

pub(crate) use abstractions::seen;
pub use abstractions::{byzantine, link, replicated_log, signature};

pub mod atomic_commit;
pub mod clock;
pub mod consensus;
pub mod detector;
pub mod exclusion;
pub mod gossip;
pub mod lease;
pub mod messaging;
pub mod multicast;
pub mod order;
pub mod partitioned_log;
pub mod pbft;
pub mod publish_subscribe;
pub mod queue;
pub mod raft;
pub mod register;
pub mod request_ids;
pub mod rpc;
pub mod saga;
