//! Third-party code in the nodes of a protocol.

use crate::interposer::Interposer;

/// The way in which the nodes of a protocol run third-party code.
#[derive(Clone, Default)]
pub struct Hosting {
    /// The replacement for the operating system's entropy and clocks in the handlers of a hosted
    /// state machine. With an interposer, each run starts on a new thread, because libraries keep
    /// their random state in thread-local storage.
    pub interposer: Option<&'static dyn Interposer>,
    /// The program that each node runs in a separate process.
    pub program: Option<ExternalProgram>,
    /// Returns the number of system calls that such programs have made for the calling thread. A
    /// search estimates the cost of a run from it.
    pub system_calls: Option<fn() -> u64>,
    /// The optional settings that the scenario states with the values that the code has anyway.
    pub redundant_settings: Vec<&'static str>,
}

impl Hosting {
    /// Runs the handlers with an [interposer](Hosting::interposer).
    #[must_use]
    pub const fn interposed(interposer: &'static dyn Interposer) -> Hosting {
        Hosting {
            interposer: Some(interposer),
            program: None,
            system_calls: None,
            redundant_settings: Vec::new(),
        }
    }

    /// Runs each node as a separate process.
    #[must_use]
    pub const fn external(program: ExternalProgram) -> Hosting {
        Hosting {
            interposer: None,
            program: Some(program),
            system_calls: None,
            redundant_settings: Vec::new(),
        }
    }
}

/// A program that the nodes of a scenario run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalProgram {
    /// The path or name of the executable.
    pub path: String,
    /// The words of its command lines, which can name scripts and further executables.
    pub arguments: Vec<String>,
    /// The working directory, at which a relative `path` starts.
    pub directory: std::path::PathBuf,
    /// Whether the program runs in virtual time. A run in real time cannot be repeated.
    pub is_reproducible: bool,
    /// A hash of the program's code, if it is known. Results of other code are not reused.
    pub code_hash: Option<u64>,
    /// The name and version of the interpreter, if the program is a script.
    pub interpreter: Option<String>,
    /// A known way in which that interpreter can change the program's behavior.
    pub interpreter_limit: Option<String>,
}

/// The payload of a panic with which a handler reports that it cannot run its third-party code, for
/// example because that code hangs. Such a run has no verdict and is not repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostingError {
    /// The reason.
    pub message: String,
    /// The source location as `file:line`, if it is known.
    pub location: Option<String>,
}

impl HostingError {
    /// Returns an error without a location.
    #[must_use]
    pub const fn new(message: String) -> HostingError {
        HostingError { message, location: None }
    }
}

/// The payload of a panic with which a handler reports a failure of code in another language.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignPanic {
    /// The error, with its stack trace.
    pub message: String,
    /// The source location as `file:line`, if it is known.
    pub location: Option<String>,
}

/// The payload of a panic with which a handler reports that an external program has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProgramFailure {
    /// The report, with the end of the program's log.
    pub message: String,
    /// The part of the report that distinguishes this failure from others.
    pub reason: String,
    /// Whether it is a [`HostingError`] unless a fault has fired. A server that exits during its
    /// startup is otherwise taken to be misconfigured.
    pub needs_fault: bool,
}

/// The user's terminal, for the prints and the debugger of third-party code.
pub trait Terminal: core::fmt::Debug + Send + Sync {
    /// Shows text, which need not end with a newline.
    fn write(&self, text: &str);

    /// Waits for a line of input. Returns an empty string at the end of the input.
    fn read_line(&self) -> String;
}

/// The conditions of one execution that concern third-party code.
#[derive(Clone, Debug)]
pub struct HostContext {
    /// The terminal for prints and the debugger, if a user watches this execution.
    pub terminal: Option<std::sync::Arc<dyn Terminal>>,
    /// Maximum memory of the nodes, in bytes.
    pub memory_limit: u64,
    /// Whether a handler may be skipped if its result is known from an earlier execution.
    pub reuses_steps: bool,
    /// Whether two nodes count as equal if their visible attributes are. Otherwise, they must have
    /// had the same inputs.
    pub compares_attributes: bool,
}

impl Default for HostContext {
    fn default() -> HostContext {
        HostContext {
            terminal: None,
            memory_limit: u64::MAX,
            reuses_steps: true,
            compares_attributes: true,
        }
    }
}
