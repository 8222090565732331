//! Properties of logical clocks and their checkers (Lamport 1978; Mattern 1989).
//!
//! The checkers compare timestamps with the true happens-before relation, which they derive from
//! the indications at the port. Each event of a process follows the previous event of that process,
//! and a receipt follows its send event. A process has a single history across all its
//! incarnations.
//!
//! The timestamps of a Byzantine process are not checked, but causality still passes through its
//! events.

mod causality;
mod clock_condition;

use alloc::boxed::Box;

use base::property_table::properties;
use clocks::Timestamp;
use kernel::port::Payload;
use kernel::property::{Adapted, Property, PropertyInfo};

use crate::clocked::port::{Clocked, Indication, Request};
use crate::property::{self as of_multicast, Guarantees};

pub use clock_condition::{ClockCondition, Rule};

/// Returns the properties that a scenario can assert for a timestamped multicast: first those of
/// the timestamps, then those of the multicast.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    let of_timestamps = OF_TIMESTAMPS.iter().copied();
    of_timestamps.chain(of_multicast::assertable::<G>())
}

properties! {
    const OF_TIMESTAMPS;
    fn timestamp_checker<P: Payload, T: Timestamp, G: Guarantees>() -> Clocked<P, T, G>;

    Safety consistent_with_causality [cross_node] => ClockCondition::new(Rule::Consistent),
        "Clock condition: if one event happened before another, it has the smaller timestamp.";
    Safety characterizes_causality [cross_node] => ClockCondition::new(Rule::Characterizes),
        "One event has a smaller timestamp than another if and only if it happened before the \
         other.";
}

/// Returns the checker of the property `name` for `nodes` processes, or `None` if the name is
/// unknown.
#[must_use]
pub fn checker<P: Payload, T: Timestamp, G: Guarantees>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<Clocked<P, T, G>>>> {
    timestamp_checker(name).or_else(|| {
        // Properties of the underlying multicast use the multicast checkers, which observe the
        // deliveries without timestamps.
        Some(Box::new(Adapted::new(
            of_multicast::checker::<P, G>(name, nodes)?,
            |request| match request {
                Request::Multicast(multicast) => Some(multicast),
                Request::Send(..) | Request::Local(_) => None,
            },
            |indication| match indication {
                Indication::Delivered { message, .. } => Some(message),
                _ => None,
            },
        )))
    })
}
