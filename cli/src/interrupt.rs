//! Ctrl-C handling. The first Ctrl-C lets the current run finish, and the second exits immediately.

use std::ops::ControlFlow;
use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Once};
use std::thread;
use std::time::Duration;

use signal_hook::consts::SIGINT;
use signal_hook::flag;

use crate::exit::Exit;
use crate::output::console::{ColorChoice, Console};

/// Interval at which the signal flag is polled. Windows has no way to block until `signal-hook` receives a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

static INSTALL_ONCE: Once = Once::new();
static SIGNAL_RECEIVED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);
static STOP_REQUESTED: AtomicBool = AtomicBool::new(false);

/// Installs the Ctrl-C handler. If `exit_immediately` is true, the first Ctrl-C exits.
pub fn install_handler(exit_immediately: bool) {
    INSTALL_ONCE.call_once(|| {
        // Handlers run in order of registration. The shutdown handler runs before the one that sets the flag, so it
        // exits only on the second signal.
        let code = Exit::Interrupted.code();
        let registered = flag::register_conditional_shutdown(SIGINT, code, SIGNAL_RECEIVED.clone())
            .and_then(|_| flag::register(SIGINT, SIGNAL_RECEIVED.clone()));
        // Without a handler, Ctrl-C keeps its default behavior.
        if registered.is_ok() {
            thread::spawn(move || wait_for_signal(exit_immediately));
        }
    });
}

fn wait_for_signal(exit_immediately: bool) {
    while !SIGNAL_RECEIVED.load(Ordering::Relaxed) {
        thread::park_timeout(POLL_INTERVAL);
    }
    let out = Console::new(ColorChoice::Never, false);
    if exit_immediately {
        out.eprintln("interrupted");
        exit(Exit::Interrupted.code());
    }
    out.eprintln("interrupted: finishing this run; press Ctrl-C again to abort");
    STOP_REQUESTED.store(true, Ordering::Relaxed);
}

/// Returns true once Ctrl-C has been pressed.
pub fn is_requested() -> bool {
    STOP_REQUESTED.load(Ordering::Relaxed)
}

/// Returns `Break` after Ctrl-C. Used as a progress callback.
pub fn poll() -> ControlFlow<()> {
    match is_requested() {
        true => ControlFlow::Break(()),
        false => ControlFlow::Continue(()),
    }
}
