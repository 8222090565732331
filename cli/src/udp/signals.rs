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
    pub fn listen() -> Signals {
        let signals = Signals::default();
        for (signal, number) in [(SIGINT, 2), (SIGTERM, 15)] {
            let code = 128 + signal;
            let stop = || StopFlag::clone(&signals.stop);
            // Without a handler, a signal keeps its default behavior. This order of registration lets the second
            // signal see the first.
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
