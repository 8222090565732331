//! Distributed shared memory: processes read and write the words of one address space.

mod port;
mod port_spec;
pub mod property;

pub use port::{Access, Completion, SharedMemory};
