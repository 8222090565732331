//! Properties of logical clocks and their checkers (Lamport 1978; Mattern 1989).
//!
//! The checkers compare timestamps with the true happens-before relation, which they derive from the indications at the
//! port. Each event of a process follows the previous event of that process, and a delivery follows its broadcast. A
//! process has a single history across all its incarnations.
//!
//! The timestamps of a Byzantine process are not checked, but causality still passes through its events.

mod causality;
mod clock_condition;

use alloc::boxed::Box;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{Adapted, Property, PropertyInfo, PropertyKind};

use super::Timestamp;
use super::port::{Clocked, Indication};
use crate::multicast::property::{self as of_multicast, Guarantees};
pub use clock_condition::{ClockCondition, Rule};

const CONSISTENT: PropertyInfo = PropertyInfo {
    name: "consistent_with_causality",
    number: "",
    kind: PropertyKind::Safety,
    description: "Clock condition: if one event happened before another, it has the smaller timestamp.",
};

const CHARACTERIZES: PropertyInfo = PropertyInfo {
    name: "characterizes_causality",
    number: "",
    kind: PropertyKind::Safety,
    description: "One event has a smaller timestamp than another if and only if it happened before the other.",
};

/// Returns the properties that a scenario can assert for a timestamped multicast: first those of the timestamps, then
/// those of the multicast.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    [CONSISTENT, CHARACTERIZES]
        .into_iter()
        .chain(of_multicast::assertable::<G>())
}

/// Returns the checker of the property `name` for `nodes` processes, or `None` if the name is unknown.
#[must_use]
pub fn checker<P: Payload, T: Timestamp, G: Guarantees>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<Clocked<P, T, G>>>> {
    Some(match name {
        "consistent_with_causality" => Box::new(ClockCondition::new(Rule::Consistent)),
        "characterizes_causality" => Box::new(ClockCondition::new(Rule::Characterizes)),
        // Properties of the underlying multicast use the multicast checkers, which observe the deliveries without
        // timestamps.
        name => {
            let property = of_multicast::checker::<P, G>(name, nodes)?;
            Box::new(Adapted::new(
                property,
                |request| Some(request),
                |indication| match indication {
                    Indication::Delivered { message, .. } => Some(message),
                    Indication::Broadcast(_) => None,
                },
            ))
        }
    })
}
