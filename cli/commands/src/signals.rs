//! Signal handling. Ctrl-C, Ctrl-Break, SIGTERM and SIGHUP all request a stop.
//!
//! Work that can report its results so far holds an [`OrderlyStop`], and only another Ctrl-C aborts
//! it. At any other time, the process removes its unfinished files and exits. Every command installs
//! the handlers, because process 1 of a container ignores a signal that has none.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{process, thread};

use frontend::console::{ColorChoice, Console};
use frontend::exit::Exit;
use frontend::interrupt::{self, REQUESTED, TERMINATED};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// Interval at which the signal flags are polled. Windows has no way to block until `signal-hook`
/// receives a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time within which signals count as one. GNU `timeout` sends each signal twice.
const REPETITION_TIME: Duration = Duration::from_millis(50);

/// The reaction to a request to stop.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reaction {
    Exit,
    /// The command finishes its current work, which can take a while.
    Finish,
    /// The nodes drain. Nothing is printed, because standard error may be blocked.
    Drain,
}

static REACTION: Mutex<Reaction> = Mutex::new(Reaction::Exit);

fn reaction() -> MutexGuard<'static, Reaction> {
    REACTION.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A period in which the command polls [`interrupt`], and stops by itself.
#[must_use = "the period ends when this value is dropped"]
pub struct OrderlyStop {
    previous: Reaction,
}

impl OrderlyStop {
    fn begin(new: Reaction) -> OrderlyStop {
        OrderlyStop { previous: std::mem::replace(&mut *reaction(), new) }
    }
}

impl Drop for OrderlyStop {
    fn drop(&mut self) {
        // A command that is stopping still has to write its reports.
        if !interrupt::is_requested() {
            *reaction() = self.previous;
        }
    }
}

/// Lets the command finish its current work, and report its results so far.
pub fn finish_work() -> OrderlyStop {
    OrderlyStop::begin(Reaction::Finish)
}

/// Lets the nodes of a UDP run shut down.
pub fn drain_nodes() -> OrderlyStop {
    OrderlyStop::begin(Reaction::Drain)
}

/// Installs the handlers.
pub fn install_handlers() {
    let ctrl_c = Arc::new(AtomicBool::new(false));
    let watched = Arc::clone(&ctrl_c);
    if thread::Builder::new().spawn(move || watch(&watched)).is_err() {
        return;
    }
    let mut handlers = vec![(SIGINT, &ctrl_c), (SIGTERM, &*TERMINATED)];
    #[cfg(unix)]
    if !udp::platform::ignores_hangup() {
        handlers.push((signal_hook::consts::SIGHUP, &*TERMINATED));
    }
    #[cfg(windows)]
    handlers.push((signal_hook::consts::SIGBREAK, &*TERMINATED));
    for (signal, kind) in handlers {
        // If registration fails, the signal keeps its default behavior.
        let _ = flag::register(signal, Arc::clone(kind))
            .and_then(|_| flag::register(signal, Arc::clone(&REQUESTED)));
    }
}

fn watch(ctrl_c: &AtomicBool) {
    wait_for(&REQUESTED);
    // The lock keeps the command from starting an orderly stop while the process exits.
    let current = reaction();
    if *current == Reaction::Exit {
        abort();
    }
    let is_announced = *current == Reaction::Finish && !TERMINATED.load(Ordering::SeqCst);
    drop(current);
    thread::park_timeout(REPETITION_TIME);
    ctrl_c.store(false, Ordering::SeqCst);
    if is_announced {
        let out = Console::new(ColorChoice::Never, false);
        out.eprintln("interrupted: finishing the current work; press Ctrl-C again to abort");
    }
    wait_for(ctrl_c);
    abort()
}

fn wait_for(flag: &AtomicBool) {
    while !flag.load(Ordering::SeqCst) {
        thread::park_timeout(POLL_INTERVAL);
    }
}

fn abort() -> ! {
    run::storage::remove_unfinished();
    process::exit(interrupt::exit().unwrap_or(Exit::Interrupted).code())
}
