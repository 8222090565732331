//! Kills a program whose step takes too long.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use super::sys::Tid;

/// The number of checks per timeout. Counting checks excludes the time during which the supervisor is suspended.
const CHECKS: u32 = 8;

/// A timer on a separate thread, which ends when this value is dropped.
#[derive(Debug)]
pub struct Watchdog {
    /// The number of checks until the program is killed, or 0 if the timer is not running.
    remaining: Arc<AtomicU32>,
    _keep_alive: Sender<()>,
}

impl Watchdog {
    /// Creates a stopped timer for the process group of `leader`.
    pub fn new(leader: Tid, timeout: Duration) -> io::Result<Watchdog> {
        let (sender, receiver) = channel();
        let remaining = Arc::new(AtomicU32::new(0));
        let shared = Arc::clone(&remaining);
        thread::Builder::new().spawn(move || {
            while receiver.recv_timeout(timeout / CHECKS) == Err(RecvTimeoutError::Timeout) {
                let count_down = |count: u32| count.checked_sub(1);
                if shared.fetch_update(Ordering::SeqCst, Ordering::SeqCst, count_down) == Ok(1) {
                    leader.kill_group();
                }
            }
        })?;
        Ok(Watchdog {
            remaining,
            _keep_alive: sender,
        })
    }

    pub fn start(&self) {
        self.remaining.store(CHECKS + 1, Ordering::SeqCst);
    }

    /// Stops the timer, and returns whether it has expired.
    pub fn stop(&self) -> bool {
        self.remaining.swap(0, Ordering::SeqCst) == 0
    }
}
