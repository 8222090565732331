//! Distributed shared memory: processes read and write the words of one address space.

pub mod ivy;
mod port;
mod port_spec;
pub mod property;

pub use ivy::IvySettings;
pub use port::{Access, Completion, SharedMemory};
