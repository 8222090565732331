//! Ctrl-C handling: the first one lets the current run finish, and the second one exits.

use std::ops::ControlFlow;
use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Once};
use std::thread;
use std::time::Duration;

use signal_hook::consts::SIGINT;
use signal_hook::flag;

use crate::exit::Exit;
use crate::out::{Colour, Out};

/// How often the flag is checked. Windows has no way to block until `signal-hook` sees a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

static LISTENING: Once = Once::new();
static RECEIVED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);
static ASKED: AtomicBool = AtomicBool::new(false);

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
    let out = Out::new(Colour::Never, false);
    if immediately {
        out.complain("interrupted");
        exit(Exit::Interrupted.code());
    }
    out.complain("interrupted: finishing this run; Ctrl-C again ends it");
    ASKED.store(true, Ordering::Relaxed);
}

/// Returns true once Ctrl-C has been pressed.
pub fn asked() -> bool {
    ASKED.load(Ordering::Relaxed)
}

/// For work that is done in many runs: breaks once somebody has pressed Ctrl-C.
pub fn progress() -> ControlFlow<()> {
    match asked() {
        true => ControlFlow::Break(()),
        false => ControlFlow::Continue(()),
    }
}
