//! The supervisor's interface on platforms that do not support it.

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Clocks, Flow, FlowEvent, Loss, MachineOptions, Options, Step};

fn unsupported<T>() -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "the supervisor requires Linux on x86-64"))
}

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
        unsupported()
    }

    pub fn set_guard(&mut self, _: std::sync::Arc<dyn crate::WriteGuard>) {
        match self.0 {}
    }

    /// Runs the program until it is idle.
    pub fn step(&mut self, _clocks: Clocks, _input: &[u8]) -> Step {
        match self.0 {}
    }
}

/// The files of a machine, which cannot exist on this platform.
#[derive(Debug)]
pub struct Image(());

/// A simulated host, which cannot exist on this platform.
#[derive(Clone)]
pub struct Machine(Infallible);

#[expect(missing_docs, reason = "the methods are documented for Linux")]
impl Machine {
    pub fn new(_: &MachineOptions) -> io::Result<Machine> {
        unsupported()
    }

    pub fn spawn(&self, _: Command, _: Options) -> io::Result<Supervisor> {
        match self.0 {}
    }

    pub fn advance(&self, _: u64) -> Option<u64> {
        match self.0 {}
    }

    pub fn is_listening(&self, _: u16) -> bool {
        match self.0 {}
    }

    pub fn has_served(&self) -> bool {
        match self.0 {}
    }

    pub fn receive(&self, _: Flow, _: FlowEvent) -> bool {
        match self.0 {}
    }

    pub fn transmit(&self) -> Option<(Flow, FlowEvent)> {
        match self.0 {}
    }

    pub fn into_image(self) -> Image {
        match self.0 {}
    }

    pub fn restore(&self, _: &Image) -> io::Result<()> {
        match self.0 {}
    }

    pub fn take_read_losses(&self) -> Vec<Loss> {
        match self.0 {}
    }

    pub fn corrupt(&self, _: &Path, _: bool, _: u64) -> io::Result<Option<(PathBuf, u64)>> {
        match self.0 {}
    }

    pub fn lose_power(&self, _: u64) -> io::Result<Vec<Loss>> {
        match self.0 {}
    }
}
