//! The connection to a host, which is one Python function from bytes to bytes (`_host.py`).

use std::panic::resume_unwind;
use std::sync::atomic::Ordering;
use std::time::Duration;

use affinity::PinnedThread;
use kernel::interrupt;
use kernel::protocol_spec::{ForeignPanic, HostingError};

/// A way to call a host.
pub trait Channel: Send {
    /// Passes a request to the host, and returns its reply. `answer` serves the host's questions in
    /// the meantime, such as those for a random choice.
    ///
    /// # Errors
    /// Fails if the host has ended or has exceeded a limit. The channel is then unusable.
    fn call(
        &mut self,
        request: &[u8],
        limits: Limits,
        answer: &mut dyn FnMut(&[u8]) -> Vec<u8>,
    ) -> Result<Vec<u8>, Failure>;

    /// Moves the host to the CPU of its caller, if it is another process.
    fn follow(&mut self, _caller: &PinnedThread) {}
}

/// The resources that a host may use for one request.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum CPU time.
    pub busy_timeout: Duration,
    /// Maximum growth of the memory since the program was loaded, in bytes.
    pub memory: u64,
}

/// The reason why a request has no result.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The error, with its stack trace.
    pub message: String,
    /// The innermost location in the user's code, as `file:line`.
    pub location: Option<String>,
    /// Whether the run has no verdict. Otherwise, a handler has raised an exception.
    pub is_fatal: bool,
}

impl Failure {
    /// Returns a failure after which the host cannot continue.
    #[must_use]
    pub const fn fatal(message: String) -> Failure {
        Failure { message, location: None, is_fatal: true }
    }

    /// Ends the run. A handler has no result, so only unwinding can pass a failure to the engine.
    pub(crate) fn raise(self) -> ! {
        let Failure { message, location, is_fatal } = self;
        if is_fatal {
            if location.is_some() && interrupt::REQUESTED.load(Ordering::Relaxed) {
                interrupt::ABORTED_HANDLER.get_or_init(|| message.clone());
            }
            resume_unwind(Box::new(HostingError { message, location }))
        }
        resume_unwind(Box::new(ForeignPanic { message, location }))
    }
}
