//! The clock synchronization port.

use kernel::prelude::*;
use macros::payload;

/// A request to synchronize the local clock. Ignored while an earlier request is pending.
#[payload(Copy)]
#[display("Synchronize")]
pub struct Synchronize;

/// An indication that the process has set its clock.
#[payload(Copy)]
#[display("Synchronized{{{}ns ± {}, adjusted by {}}}", time.as_nanos(), error_bound.rounded(), adjustment.rounded())]
pub struct Synchronized {
    /// The new reading of the clock. The true time is the time since the start of the run.
    pub time: LocalTime,
    /// The maximum difference between `time` and the true time.
    pub error_bound: SimDuration,
    /// The size of the step from the old reading to the new one, in either direction.
    pub adjustment: SimDuration,
}

/// The port of a clock synchronization protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClockSync;

impl Port for ClockSync {
    type Request = Synchronize;
    type Indication = Synchronized;
}
