//! Signal handling. The first signal asks the command to stop, and the second exits immediately.

use std::ffi::c_int;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Once};
use std::thread;
use std::time::Duration;

use cluster::StopFlag;
use frontend::console::{ColorChoice, Console};
use frontend::exit::Exit;
use frontend::interrupt;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// Interval at which the signal flag is polled. Windows has no way to block until `signal-hook`
/// receives a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

static INSTALL_ONCE: Once = Once::new();
static SIGNAL_RECEIVED: LazyLock<StopFlag> = LazyLock::new(Arc::default);
static SIGTERM_RECEIVED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Installs the Ctrl-C handler for simulations, which lets a command report its results so far.
pub fn install_handler() {
    INSTALL_ONCE.call_once(|| {
        // Without a handler, Ctrl-C keeps its default behavior.
        if register(SIGINT).is_ok() {
            thread::spawn(wait_for_signal);
        }
    });
}

/// Installs the handlers of Ctrl-C, SIGTERM and SIGHUP for UDP runs. Returns the flag that starts a
/// graceful shutdown.
pub fn install_shutdown_handler() -> &'static StopFlag {
    // If registration fails, the signal keeps its default behavior.
    let _ = flag::register(SIGTERM, SIGTERM_RECEIVED.clone());
    let _ = register(SIGTERM);
    let _ = register(SIGINT);
    // A terminal that closes can send SIGHUP twice, so a second one does not abort the shutdown.
    #[cfg(unix)]
    if !udp::platform::ignores_hangup() {
        for received in [&SIGTERM_RECEIVED, &SIGNAL_RECEIVED] {
            let _ = flag::register(signal_hook::consts::SIGHUP, Arc::clone(received));
        }
    }
    &SIGNAL_RECEIVED
}

fn register(signal: c_int) -> io::Result<()> {
    // Handlers run in order of registration. The shutdown handler runs before the one that sets the
    // flag, so it exits only on the second signal.
    flag::register_conditional_shutdown(signal, 128 + signal, SIGNAL_RECEIVED.clone())?;
    flag::register(signal, SIGNAL_RECEIVED.clone()).map(drop)
}

/// Returns the exit status if a signal has arrived.
pub fn requested_exit() -> Option<Exit> {
    if !SIGNAL_RECEIVED.load(Ordering::SeqCst) {
        None
    } else if SIGTERM_RECEIVED.load(Ordering::SeqCst) {
        Some(Exit::Terminated)
    } else {
        Some(Exit::Interrupted)
    }
}

fn wait_for_signal() {
    while !SIGNAL_RECEIVED.load(Ordering::Relaxed) {
        thread::park_timeout(POLL_INTERVAL);
    }
    let out = Console::new(ColorChoice::Never, false);
    out.eprintln("interrupted: finishing the current work; press Ctrl-C again to abort");
    interrupt::request();
}
