//! A layer that exits the critical section automatically after a fixed hold time.
//!
//! The layer runs on top of any mutual exclusion algorithm and provides the same port. It sends no
//! messages.

use kernel::prelude::*;
use macros::payload;

use crate::exclusion::{Exclusion, ExclusionIndication, ExclusionRequest};

/// The timer that fires when the hold time has elapsed.
#[payload(Copy)]
#[display("exit")]
pub struct ExitTimer;

/// A process that holds the critical section for a fixed time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct AutoExit {
    /// Time in the critical section, unless the workload exits earlier.
    #[setting(default = "10ms", vary = ["0s", "1ms", "50ms"])]
    hold_time: SimDuration,
}

impl AutoExit {
    /// Creates a layer that exits after `hold_time`, measured on the monotonic clock.
    #[must_use]
    pub const fn new(hold_time: SimDuration) -> Self {
        AutoExit { hold_time }
    }
}

impl Protocol for AutoExit {
    type Offers = Exclusion;
    type Needs = Exclusion;
    type Timer = ExitTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => fx.request(request),
            Event::Indication(indication) => {
                match indication {
                    ExclusionIndication::Entered => fx.arm(ExitTimer, self.hold_time),
                    ExclusionIndication::Exited => fx.disarm(ExitTimer),
                }
                fx.indicate(indication);
            }
            Event::Timer(ExitTimer) => fx.request(ExclusionRequest::Exit),
        }
    }
}
