//! The supervisor's interface on platforms that do not support it.

use std::convert::Infallible;
use std::io;
use std::process::Command;

use crate::{Clocks, Options, Step};

/// Returns whether this machine can supervise programs.
#[must_use]
pub const fn is_available() -> bool {
    false
}

/// A supervised program, which cannot exist on this platform.
#[derive(Debug)]
pub struct Supervisor(Infallible);

impl Supervisor {
    /// Starts a program.
    ///
    /// # Errors
    /// Always fails.
    pub fn spawn(_command: Command, _options: Options) -> io::Result<Supervisor> {
        let message = "the supervisor requires Linux on x86-64";
        Err(io::Error::new(io::ErrorKind::Unsupported, message))
    }

    /// Runs the program until it is idle.
    pub fn step(&mut self, _clocks: Clocks, _input: &[u8]) -> Step {
        match self.0 {}
    }
}
