//! What a replicated log promises, and who checks it.

mod log_agreement;
mod log_order;
mod measures;
mod no_lost_command;
mod single_leader;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{About, Kind, Property};

use super::port::ReplicatedLog;
pub use log_agreement::LogAgreement;
pub use log_order::LogOrder;
pub use measures::Measures;
pub use no_lost_command::NoLostCommand;
pub use single_leader::SingleLeader;

/// The properties that can be asked of a replicated log.
pub const ASKABLE: &[About] = &[
    About {
        name: "log_agreement",
        number: "",
        kind: Kind::Safety,
        meaning: "No two processes commit different commands at one index, and none skips a command that another commits, in any incarnation.",
    },
    About {
        name: "log_order",
        number: "",
        kind: Kind::Safety,
        meaning: "A process says each command once in a life, in the order of the log.",
    },
    About {
        name: "single_leader",
        number: "",
        kind: Kind::Safety,
        meaning: "Nobody hears of two leaders in one term, not even at different times.",
    },
    About {
        name: "no_lost_command",
        number: "",
        kind: Kind::Liveness,
        meaning: "Every command that a correct process is asked to append is eventually committed.",
    },
];

/// The checker of the property `name`, if there is one.
#[must_use]
pub fn checker<C: Payload>(name: &str) -> Option<Box<dyn Property<ReplicatedLog<C>>>> {
    Some(match name {
        "log_agreement" => Box::new(LogAgreement::<C>::new()),
        "log_order" => Box::new(LogOrder::default()),
        "single_leader" => Box::new(SingleLeader::default()),
        "no_lost_command" => Box::new(NoLostCommand::<C>::new()),
        _ => return None,
    })
}
