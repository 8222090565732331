//! Registers: a shared value that every process can read and write.

mod port;
mod port_spec;
pub mod property;

pub use port::{Atomic, EventuallyConsistent, Register, RegisterOperation, Reply};
