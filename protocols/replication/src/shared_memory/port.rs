//! The shared memory port.

use kernel::prelude::*;
use macros::payload;

/// A request to read or write one word. Every word is initially 0.
#[payload(Copy)]
pub enum Access {
    /// Reads the word at an address.
    #[display("Read [{_0}]")]
    Read(u32),
    /// Writes a value to the word at an address.
    #[display("Write [{_0}] = {_1}")]
    Write(u32, u64),
}

impl Access {
    /// Returns the address of the accessed word.
    #[must_use]
    pub const fn address(self) -> u32 {
        let (Access::Read(address) | Access::Write(address, _)) = self;
        address
    }
}

/// The response to the oldest pending [`Access`] of a process.
#[payload(Copy)]
pub enum Completion {
    /// A read returned this value.
    #[display("Value {_0}")]
    Value(u64),
    /// A write completed.
    Written,
}

/// The port of a shared memory. The accesses of a process complete in the order of its requests
/// (program order).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SharedMemory;

impl Port for SharedMemory {
    type Request = Access;
    type Indication = Completion;
}
