//! The three ways to execute a program. Each one advances the program in steps: it supplies the
//! clocks and at most one message, and collects the output and the next deadline.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "timeouts and the real-time mode need the host's clock"
)]

mod pipes;

use std::io;
use std::panic::resume_unwind;
use std::process::Command;
use std::sync::{Arc, RwLock};
use std::time::{Duration, Instant};

use kernel::protocol_spec::{HostingError, Permit};
use macros::Settings;
use supervisor::{Clocks, Machine, Options, Step, StepEnd, Supervisor, WriteGuard};

use pipes::PipedProcess;

/// Held for reading while a program is started. An executable cannot be started while a `fork` has
/// a descriptor that writes to it, so its writer excludes all forks.
pub static FORKS: RwLock<()> = RwLock::new(());

/// The way in which a program is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Settings)]
pub enum Mode {
    /// Runs an unmodified program in virtual time. Falls back to `RealTime` except on Linux on
    /// x86-64.
    Supervised,
    /// The program implements virtual time itself, through a line protocol.
    Library,
    /// Runs an unmodified program in real time. Such a run is not reproducible.
    RealTime,
}

impl Mode {
    /// Returns the mode that this machine uses.
    #[must_use]
    pub fn effective(self) -> Mode {
        match self {
            Mode::Supervised if !supervisor::is_available() => Mode::RealTime,
            mode => mode,
        }
    }
}

/// Returns the permit, or ends the run without a verdict.
pub fn require(permit: Option<Permit>) -> Permit {
    let message = "a scenario from a received file cannot start a program without consent";
    permit.unwrap_or_else(|| resume_unwind(Box::new(HostingError::new(message.to_owned()))))
}

/// A running program. Dropping it kills the program.
pub struct Process {
    kind: Kind,
    busy_timeout: Duration,
    /// The current second of the monotonic clock, and the real time that its steps have taken in
    /// `Mode::Library`.
    busy: (u64, Duration),
}

enum Kind {
    Supervised(Box<Supervisor>),
    Library(PipedProcess),
    RealTime(PipedProcess),
}

impl Process {
    pub fn spawn(_: Permit, mode: Mode, command: Command, options: Options) -> io::Result<Process> {
        let mode = mode.effective();
        let _forking = FORKS.read();
        let kind = match mode {
            Mode::Supervised => Kind::Supervised(Box::new(Supervisor::spawn(command, options)?)),
            Mode::Library => Kind::Library(PipedProcess::spawn(command, options)?),
            Mode::RealTime => Kind::RealTime(PipedProcess::spawn(command, options)?),
        };
        Ok(Process::new(kind, options))
    }

    pub fn spawn_on(
        _: Permit,
        machine: &Machine,
        command: Command,
        options: Options,
    ) -> io::Result<Process> {
        Ok(Process::new(Kind::Supervised(Box::new(machine.spawn(command, options)?)), options))
    }

    const fn new(kind: Kind, options: Options) -> Process {
        Process { kind, busy_timeout: options.step_timeout, busy: (0, Duration::ZERO) }
    }

    /// Makes `guard` decide on the program's changes to files, if the program is supervised.
    pub fn set_guard(&mut self, guard: Arc<dyn WriteGuard>) {
        if let Kind::Supervised(supervisor) = &mut self.kind {
            supervisor.set_guard(guard);
        }
    }

    pub const fn is_real_time(&self) -> bool {
        matches!(self.kind, Kind::RealTime(_))
    }

    /// Advances the program to `clocks` and delivers `message`, a JSON object on one line. The
    /// timeout applies to the sum of all steps in one second.
    pub fn step(&mut self, clocks: Clocks, message: Option<&str>) -> Step {
        let line = || message.map_or(String::new(), |message| format!("{message}\n"));
        let start = Instant::now();
        let mut step = match &mut self.kind {
            Kind::Supervised(supervisor) => return supervisor.step(clocks, line().as_bytes()),
            Kind::Library(process) => process.step_in_virtual_time(clocks, message),
            Kind::RealTime(process) => return process.step_in_real_time(clocks, line()),
        };
        let second = Duration::from_nanos(clocks.monotonic).as_secs();
        if self.busy.0 != second {
            self.busy = (second, Duration::ZERO);
        }
        // One step that was suspended, for example with Ctrl-Z, must not exhaust the limit.
        self.busy.1 += start.elapsed().min(self.busy_timeout / 2);
        if self.busy.1 > self.busy_timeout && matches!(step.end, StepEnd::Idle(_)) {
            step.end = StepEnd::TimedOut;
            step.unsupported_call = None;
        }
        step
    }
}
