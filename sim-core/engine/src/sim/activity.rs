//! The engine's current activity, published for a sampling profiler on another thread.
//!
//! The engine never reads the system clock. Publishing the activity costs a single store, so it is always enabled.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

/// A category of work that the profiler attributes time to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Activity {
    /// The simulation is not running.
    Idle = 0,
    /// Pushing to or popping from the event queue.
    Queue = 1,
    /// Running protocol handlers.
    Protocol = 2,
    /// Applying the network model to a message.
    Network = 3,
    /// Checking properties.
    Properties = 4,
    /// Recording the trace.
    Trace = 5,
    /// Everything else: event numbering, counters, the fingerprint, timers and faults.
    Engine = 6,
}

impl Activity {
    /// All activities, indexed by discriminant.
    pub const ALL: [Activity; 7] = [
        Activity::Idle,
        Activity::Queue,
        Activity::Protocol,
        Activity::Network,
        Activity::Properties,
        Activity::Trace,
        Activity::Engine,
    ];
}

/// A shared cell that holds the current activity of a simulation. Clones refer to the same cell.
#[derive(Clone, Debug, Default)]
pub struct CurrentActivity(Arc<AtomicU8>);

impl CurrentActivity {
    /// Returns the current activity. The value may be slightly stale.
    #[must_use]
    pub fn read(&self) -> Activity {
        let number = self.0.load(Ordering::Relaxed);
        let activity = Activity::ALL.get(usize::from(number));
        activity.copied().unwrap_or(Activity::Idle)
    }

    #[inline]
    pub(super) fn set(&self, activity: Activity) {
        self.0.store(activity as u8, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clone_reads_latest_activity() {
        let activity = CurrentActivity::default();
        let reader = activity.clone();
        assert_eq!(reader.read(), Activity::Idle);
        for expected in Activity::ALL {
            activity.set(expected);
            assert_eq!(reader.read(), expected);
        }
    }
}
