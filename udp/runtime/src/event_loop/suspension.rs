//! Detects the periods in which the operating system did not run this process.
//!
//! A thread does nothing but sleep for short periods and read the clock, as in Azul's jHiccup. It
//! keeps running while the event loop is busy, so a slow handler or sync leaves no gap in its
//! readings. SIGSTOP, a frozen container or a starved host does.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use std::{io, thread};

use engine::sim::{Stall, StallCause};
use kernel::time::{SimDuration, SimTime};

use crate::clock::Clock;

/// The time that the thread sleeps.
const PERIOD: SimDuration = SimDuration::from_millis(20);
/// The longest delay that counts as ordinary scheduling instead of a stall.
pub(super) const STALL_THRESHOLD: SimDuration = SimDuration::from_millis(50);

/// A detector of suspensions. Its thread ends after it is dropped.
pub(super) struct SuspensionDetector(Arc<Mutex<Readings>>);

struct Readings {
    clock: Clock,
    /// The latest reading by either thread.
    latest: SimTime,
    suspensions: Vec<Stall>,
}

impl SuspensionDetector {
    pub(super) fn start(clock: Clock) -> io::Result<SuspensionDetector> {
        let readings = Readings { clock, latest: clock.now(), suspensions: Vec::new() };
        let readings = Arc::new(Mutex::new(readings));
        let weak = Arc::downgrade(&readings);
        thread::Builder::new().name("suspensions".to_owned()).spawn(move || watch(&weak))?;
        Ok(SuspensionDetector(readings))
    }

    /// Returns the current time, and the suspensions before it that have not been returned yet.
    pub(super) fn now(&self) -> (SimTime, Vec<Stall>) {
        // The event loop may resume before the other thread does, so it takes a reading too.
        let mut readings = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        readings.take_one();
        (readings.latest, std::mem::take(&mut readings.suspensions))
    }
}

impl Readings {
    fn take_one(&mut self) {
        let from = self.latest.after(PERIOD);
        let until = self.clock.now();
        if until.since(from) > STALL_THRESHOLD {
            self.suspensions.push(Stall { cause: StallCause::Suspension, from, until });
        }
        self.latest = until;
    }
}

fn watch(readings: &Weak<Mutex<Readings>>) {
    while let Some(readings) = readings.upgrade() {
        readings.lock().unwrap_or_else(PoisonError::into_inner).take_one();
        thread::park_timeout(Duration::from_nanos(PERIOD.as_nanos()));
    }
}
