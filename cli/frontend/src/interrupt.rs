//! The request to stop a long command, which its signal handlers make.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

pub use kernel::interrupt::REQUESTED;

use crate::exit::Exit;

/// Whether one of those signals was not Ctrl-C.
pub static TERMINATED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Returns true once a stop has been requested.
pub fn is_requested() -> bool {
    REQUESTED.load(Ordering::SeqCst)
}

/// Returns the exit status if a stop has been requested.
pub fn exit() -> Option<Exit> {
    is_requested().then(|| {
        if TERMINATED.load(Ordering::SeqCst) { Exit::Terminated } else { Exit::Interrupted }
    })
}

/// Returns `Break` once a stop has been requested. Used as a progress callback.
pub fn poll() -> ControlFlow<()> {
    if is_requested() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}
