//! SIGTERM and Ctrl-C: the first signal starts a graceful shutdown, and the second exits immediately.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use cluster::StopFlag;
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::exit::Exit;

/// The signals received so far.
#[derive(Clone, Debug, Default)]
pub struct Signals {
    /// The signal number, or 0 for none.
    received: Arc<AtomicUsize>,
    /// Whether a signal has arrived.
    pub stop: StopFlag,
}

impl Signals {
    /// Installs the handlers.
    pub fn install() -> Signals {
        let signals = Signals::default();
        for (signal, number) in [(SIGINT, 2), (SIGTERM, 15)] {
            let code = 128 + signal;
            let stop = || StopFlag::clone(&signals.stop);
            // If registration fails, the signal keeps its default behavior. The shutdown handler runs before the one
            // that sets the stop flag, so it exits only on the second signal.
            let _ = signal_hook::flag::register_conditional_shutdown(signal, code, stop());
            let _ =
                signal_hook::flag::register_usize(signal, Arc::clone(&signals.received), number);
            let _ = signal_hook::flag::register(signal, stop());
        }
        signals
    }

    /// Returns the exit status if a signal has arrived.
    pub fn requested_exit(&self) -> Option<Exit> {
        match self.received.load(Ordering::Relaxed) {
            0 => None,
            15 => Some(Exit::Terminated),
            _ => Some(Exit::Interrupted),
        }
    }
}
