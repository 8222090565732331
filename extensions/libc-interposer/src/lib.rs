//! Makes `thread_rng`, `HashMap` order, `Instant` and `SystemTime` deterministic in hosted
//! third-party code.
//!
//! Add this method to the protocol's `impl ProtocolSpec`:
//!
//! ```
//! # use stormglass::determinism::LibcInterposer;
//! # use stormglass::prelude::Hosting;
//! # struct Settings;
//! # impl Settings {
//! fn hosting(&self) -> Hosting {
//!     Hosting::interposed(&LibcInterposer)
//! }
//! # }
//! ```
//!
//! The crate defines the C library's `getrandom`, `syscall` and `clock_gettime` in the executable.
//! Inside a handler, these functions return seeded bytes and the node's clocks. Everywhere else,
//! they call the C library.
//!
//! # Limitations
//!
//! * The platform must be Linux on x86-64 or aarch64, with dynamically linked glibc. Elsewhere the
//!   crate does nothing, and commands print a warning.
//! * These inputs remain nondeterministic: other threads, `/dev/urandom`, system calls and CPU
//!   instructions that bypass the C library, memory addresses (which seed `foldhash` and `ahash`),
//!   thread IDs (which seed `fastrand`), and statics that outlive a run.
//! * The nodes of a simulation share their thread-local variables.
//! * The entropy is predictable, even over real sockets. Never use it for real keys.

use kernel::driver::ReadCounts;
use kernel::interposer::{Interposer, SystemInputs};

#[cfg(all(
    target_os = "linux",
    target_env = "gnu",
    not(target_feature = "crt-static"),
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
mod glibc;

/// An [`Interposer`] that replaces functions of the C library.
#[derive(Clone, Copy, Debug)]
pub struct LibcInterposer;

#[cfg(not(all(
    target_os = "linux",
    target_env = "gnu",
    not(target_feature = "crt-static"),
    any(target_arch = "x86_64", target_arch = "aarch64")
)))]
mod glibc {
    pub(crate) fn call(_: super::SystemInputs, handler: &mut dyn FnMut()) -> super::ReadCounts {
        handler();
        super::ReadCounts::default()
    }
}

impl Interposer for LibcInterposer {
    fn call(&self, inputs: SystemInputs, handler: &mut dyn FnMut()) -> ReadCounts {
        glibc::call(inputs, handler)
    }

    /// Tests whether a clock read is intercepted, because that also depends on how the executable
    /// was linked.
    fn is_supported(&self) -> bool {
        let mut read_clock = || {
            std::hint::black_box(std::time::Instant::now());
        };
        self.call(SystemInputs::default(), &mut read_clock).monotonic > 0
    }
}
