//! The result of emulating a system call.

use libc::c_int;

use super::thread::State;

/// A thread is spinning after this many consecutive calls without progress.
pub const SPIN_THRESHOLD: u32 = 2_048;

/// The handling of one system call.
pub enum Outcome {
    /// The kernel executes the call, unless it already has.
    Execute,
    /// The call returns this value, which is a negated error number if it fails.
    Return(i64),
    /// The call returns this value, or is executed, but makes no progress. A thread that repeats it
    /// is spinning.
    Idle(Option<i64>),
    /// The thread waits for at most this many nanoseconds.
    Block(State, Option<u64>),
    /// The call has been executed, and would have blocked. The thread repeats it whenever another
    /// one has run, for at most this many nanoseconds.
    Contend(Option<u64>),
}

pub const fn error(number: c_int) -> Outcome {
    Outcome::Return(-number as i64)
}
