//! The end of a run.

use super::Disruptions;
use crate::time::{SimDuration, SimTime};

/// The state at the end of a run, which checkers use to decide liveness properties.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RunEnd {
    /// The virtual time at which the run ended.
    pub at: SimTime,
    /// Whether all events scheduled up to `at` were processed. An event or memory limit can stop a
    /// run partway through an instant.
    pub complete: bool,
    /// The time at which the system became idle, if it did: no messages in flight, no timers armed
    /// and nothing scheduled.
    pub idle_since: Option<SimTime>,
    /// The maximum time for which an obligation may be pending.
    pub within: SimDuration,
    /// The periods in which temporary faults were in effect. The last one may outlast the run.
    pub disruptions: Disruptions,
}

impl RunEnd {
    /// Returns the deadline of an obligation that arose at `since`.
    #[must_use]
    pub fn deadline(&self, since: SimTime) -> SimTime {
        self.disruptions.deadline(since, self.within)
    }

    /// Returns whether all events at or before `deadline` have been processed.
    #[must_use]
    pub fn has_passed(&self, deadline: SimTime) -> bool {
        self.at > deadline || (self.complete && self.at == deadline)
    }

    /// Returns whether a pending obligation that arose at `since` counts as violated, because the
    /// system is idle or the deadline has passed.
    #[must_use]
    pub fn is_final(&self, since: SimTime) -> bool {
        self.idle_since.is_some() || self.has_passed(self.deadline(since))
    }
}
