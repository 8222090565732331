//! Runs an unmodified program deterministically, in virtual time. Requires Linux 5.6 or later on
//! x86-64.
//!
//! A seccomp filter stops a thread at each system call that blocks, reads a clock or returns
//! entropy, and the supervisor emulates that call through ptrace. Only one thread runs at a time,
//! so the interleaving of threads is a function of the inputs and the seed. The approach follows rr
//! (O'Callahan et al., *Engineering Record and Replay for Deployability*, 2017, §2.2), but preempts
//! a thread only at a system call or in a spin loop.
//!
//! A program on a [`Machine`] also has private files and simulated sockets. That requires Linux
//! 5.12 or later.
//!
//! This is not a security sandbox. Without a machine, the program can use files and sockets like
//! any other process.

mod guard;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux;
mod machine;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod unsupported;

use std::cell::Cell;
use std::process::ExitStatus;
use std::time::Duration;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use linux::{Image, Machine, Supervisor, is_available};
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub use unsupported::{Image, Machine, Supervisor, is_available};

pub use guard::{Access, WriteGuard};
pub use machine::{Flow, FlowEvent, Loss, LostChange, MachineOptions};

/// The wall clock at the start of a run, in nanoseconds since the Unix epoch: 2025-01-01 at
/// midnight UTC.
pub const START_OF_RUN: u64 = 1_735_689_600_000_000_000;

/// The file on a machine whose writes become [`Step::assertions`].
pub const ASSERTIONS: &str = "/dev/antithesis/sdk.jsonl";

thread_local! {
    static SYSTEM_CALLS: Cell<u64> = const { Cell::new(0) };
}

/// Returns the number of system calls that the supervisors of the calling thread have intercepted.
#[must_use]
pub fn system_calls() -> u64 {
    SYSTEM_CALLS.get()
}

/// The options of one supervised program.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The seed of all entropy that the program receives.
    pub seed: u64,
    /// A number that determines the program's process ID. Programs with different numbers see
    /// different IDs.
    pub instance: u16,
    /// Maximum CPU time of the steps in one virtual second. Time in a system call that blocks in
    /// the kernel counts too.
    pub step_timeout: Duration,
    /// Maximum output of one step, in bytes.
    pub output_limit: usize,
}

/// The program's clocks at the start of a step.
#[derive(Clone, Copy, Debug, Default)]
pub struct Clocks {
    /// The monotonic clock, in nanoseconds since the start of the run.
    pub monotonic: u64,
    /// The wall clock, in nanoseconds since the Unix epoch.
    pub wall: u64,
    /// The time that a slow disk adds to each sync on a machine, in nanoseconds.
    pub sync_delay: u64,
}

/// The result of running a program until it has nothing more to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Step {
    /// The bytes that the program wrote to its standard output.
    pub stdout: Vec<u8>,
    /// The bytes that the program wrote to its standard error.
    pub stderr: Vec<u8>,
    /// The bytes that the program wrote to [`ASSERTIONS`].
    pub assertions: Vec<u8>,
    /// The reason why the step ended.
    pub end: StepEnd,
    /// The number of syncs that the program started on its machine.
    pub syncs: u64,
    /// The processes that crashed.
    pub crashes: Vec<Crash>,
    /// The name of the system call in which the step timed out, or of an unsupported one that may
    /// have caused the exit.
    pub unsupported_call: Option<String>,
    /// The name and the address of the thread that kept computing until the step timed out.
    pub busy_thread: Option<String>,
}

/// A process that a signal such as `SIGSEGV` has ended, although no other process sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crash {
    /// The name of its executable.
    pub process: String,
    /// The name of the signal.
    pub signal: &'static str,
}

/// The reason why a step ended. The program can continue only if it is idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepEnd {
    /// The program waits for input, or until its monotonic clock reaches the deadline, in
    /// nanoseconds.
    Idle(Option<u64>),
    /// The program exited or was killed by a signal.
    Exited(ExitStatus),
    /// The step exceeded [`Options::step_timeout`].
    TimedOut,
    /// The step exceeded [`Options::output_limit`].
    TooMuchOutput,
}

impl Default for StepEnd {
    fn default() -> StepEnd {
        StepEnd::Idle(None)
    }
}
