//! Distributed shared memory: processes read and write the words of one address space.

mod port;
pub mod property;

pub use port::{Access, Completion, SharedMemory};
