//! Replicated log properties and their checkers.

mod log_agreement;
mod log_metrics;
mod log_order;
mod no_lost_command;
mod single_leader;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::ReplicatedLog;
pub use log_agreement::LogAgreement;
pub use log_metrics::LogMetrics;
pub use log_order::LogOrder;
pub use no_lost_command::NoLostCommand;
pub use single_leader::SingleLeader;

/// The properties that a scenario can assert for a replicated log.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo {
        name: "log_agreement",
        number: "",
        kind: PropertyKind::Safety,
        description: "No two processes commit different commands at one index, and none skips a command that another commits, in any incarnation.",
    },
    PropertyInfo {
        name: "log_order",
        number: "",
        kind: PropertyKind::Safety,
        description: "Within one incarnation, a process commits each command once and in log order.",
    },
    PropertyInfo {
        name: "single_leader",
        number: "",
        kind: PropertyKind::Safety,
        description: "No two different leaders are ever reported for one term.",
    },
    PropertyInfo {
        name: "no_lost_command",
        number: "",
        kind: PropertyKind::Liveness,
        description: "Every command that is submitted to a correct process is eventually committed.",
    },
];

/// Returns the checker for the property `name`, or `None` if the name is unknown.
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
