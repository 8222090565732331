//! The request to stop a long simulation, which the command's Ctrl-C handler makes.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

static STOP_REQUESTED: AtomicBool = AtomicBool::new(false);

/// Asks all simulations to stop and report their results so far.
pub fn request() {
    STOP_REQUESTED.store(true, Ordering::Relaxed);
}

/// Returns true once Ctrl-C has been pressed during a simulation.
pub fn is_requested() -> bool {
    STOP_REQUESTED.load(Ordering::Relaxed)
}

/// Returns `Break` after Ctrl-C. Used as a progress callback.
pub fn poll() -> ControlFlow<()> {
    if is_requested() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}
