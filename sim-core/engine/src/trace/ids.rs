//! The numbers that identify the faults and the events of a run.

use std::fmt;
use std::ops::Add;

use kernel::time::{Moment, SimTime};
use serde::{Deserialize, Serialize};

/// The number of a fault in traces and counters: its index in [`Trace::faults`](super::Trace).
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FaultNumber(pub u32);

impl FaultNumber {
    /// The number of a fault that has no name and no counter.
    pub const UNCOUNTED: FaultNumber = FaultNumber(u32::MAX);

    /// Returns the position of the fault in a list of names or counters.
    #[inline]
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

impl From<FaultNumber> for u64 {
    #[inline]
    fn from(fault: FaultNumber) -> u64 {
        u64::from(fault.0)
    }
}

impl fmt::Debug for FaultNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for FaultNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The ID of an event in a running engine. A trace and a [`Moment`] store its number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EventId(u64);

impl EventId {
    /// The cause of an event that the scenario causes. Events are numbered from 1.
    pub(crate) const NONE: EventId = EventId(0);
    /// An event that no run reaches.
    pub(crate) const MAX: EventId = EventId(u64::MAX);

    #[inline]
    pub(crate) const fn new(number: u64) -> EventId {
        EventId(number)
    }

    #[inline]
    pub(crate) const fn number(self) -> u64 {
        self.0
    }

    /// Returns the event `count` events later, or [`EventId::MAX`].
    pub(crate) const fn saturating_add(self, count: u64) -> EventId {
        EventId(self.0.saturating_add(count))
    }

    /// Pairs the event with its time.
    #[inline]
    pub(crate) const fn at(self, at: SimTime) -> Moment {
        Moment { at, event: self.0 }
    }

    /// Iterates over this event and all later ones.
    #[inline]
    pub(crate) fn onward(self) -> impl Iterator<Item = EventId> {
        (self.0..).map(EventId)
    }
}

impl Add<u64> for EventId {
    type Output = EventId;

    #[inline]
    fn add(self, count: u64) -> EventId {
        EventId(self.0 + count)
    }
}
