//! The interface through which third-party code receives a node's clocks and seeded entropy instead
//! of the operating system's.

use super::driver::ReadCounts;
use super::time::LocalTime;

/// An implementation of the operating system's entropy and clock functions. The
/// `stormglass-libc-interposer` crate provides one, and
/// [`Hosting::interposed`](super::protocol_spec::Hosting::interposed) selects it.
pub trait Interposer: Sync {
    /// Calls `handler` on this thread, with `inputs` in place of the operating system's entropy and
    /// clocks. Returns the number of times that the handler read each clock.
    fn call(&self, inputs: SystemInputs, handler: &mut dyn FnMut()) -> ReadCounts;

    /// Returns whether interposition works in this executable. If it does not, [`Interposer::call`]
    /// only calls the handler.
    fn is_supported(&self) -> bool;
}

/// The nondeterministic inputs of one event handler.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SystemInputs {
    /// The seed of all entropy that the handler requests.
    pub seed: u64,
    /// The node's wall clock.
    pub wall: LocalTime,
    /// The node's monotonic clock.
    pub monotonic: LocalTime,
}
