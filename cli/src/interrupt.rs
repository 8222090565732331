//! Ctrl-C handling: the first one lets the current run finish, and the second one exits.

use std::ops::ControlFlow;
use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Once};
use std::thread;
use std::time::Duration;

use signal_hook::consts::SIGINT;
use signal_hook::flag;

use crate::console::{ColorChoice, Console};
use crate::exit::Exit;

/// Polling interval for the flag. Windows has no way to block until `signal-hook` receives a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

static LISTENING: Once = Once::new();
static RECEIVED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);
static REQUESTED: AtomicBool = AtomicBool::new(false);

/// Installs the Ctrl-C handler. With `immediately`, the first Ctrl-C already exits.
pub fn listen(immediately: bool) {
    LISTENING.call_once(|| {
        // Handlers run in order of registration, so the shutdown sees only an earlier signal.
        let code = Exit::Interrupted.code();
        let registered = flag::register_conditional_shutdown(SIGINT, code, RECEIVED.clone())
            .and_then(|_| flag::register(SIGINT, RECEIVED.clone()));
        // Without a handler, Ctrl-C keeps its default behavior.
        if registered.is_ok() {
            thread::spawn(move || watch(immediately));
        }
    });
}

fn watch(immediately: bool) {
    while !RECEIVED.load(Ordering::Relaxed) {
        thread::park_timeout(POLL_INTERVAL);
    }
    let out = Console::new(ColorChoice::Never, false);
    if immediately {
        out.eprintln("interrupted");
        exit(Exit::Interrupted.code());
    }
    out.eprintln("interrupted: finishing this run; press Ctrl-C again to abort");
    REQUESTED.store(true, Ordering::Relaxed);
}

/// Returns true once Ctrl-C has been pressed.
pub fn is_requested() -> bool {
    REQUESTED.load(Ordering::Relaxed)
}

/// Returns `Break` after Ctrl-C. Used as a progress callback.
pub fn poll() -> ControlFlow<()> {
    match is_requested() {
        true => ControlFlow::Break(()),
        false => ControlFlow::Continue(()),
    }
}
