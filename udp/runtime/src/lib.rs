//! UDP runtime: runs the same protocols as the simulator over real sockets.
//!
//! The `sim-core` engine interprets a protocol's effects in both simulated and real runs. This
//! crate provides the environment for real runs: the host's monotonic clock, sockets, an embedded
//! database, and a recording of all inputs.

#![forbid(unsafe_code)]

pub mod address_book;
pub mod clock;
pub mod clock_sync;
pub mod encryption;
pub mod event_loop;
pub mod host;
pub mod keys;
mod outbox;
pub mod peers;
pub mod platform;
pub mod recording;
mod send_queue;
pub mod sockets;
pub mod stats;
pub mod store;
mod text;
pub mod wire;

use rand::TryRng;
use rand::rngs::SysRng;

pub use host::{Host, NodeHandle, host};

/// Returns 64 unpredictable bits, used to seed the random choices of a real run.
///
/// # Errors
/// Fails if the operating system's random number generator is unavailable.
pub fn entropy() -> std::io::Result<u64> {
    SysRng.try_next_u64().map_err(std::io::Error::other)
}
