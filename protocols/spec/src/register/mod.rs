//! Registers: a shared value that every process can read and write.

mod port;
pub mod property;

pub use port::{Atomic, EventuallyConsistent, Register, RegisterOperation, Reply};
