//! What stamps promise, and who holds them against the truth (Lamport 1978; Mattern 1989).
//!
//! The truth is happens-before among the events that bear stamps, taken from the edges of the port alone: what a process
//! says comes after what it said before, and a delivery comes after its cast. A process has one history, over all its lives.
//!
//! The stamps of a Byzantine process are not checked, but causality still passes through its events.

mod causality;
mod clock_condition;

use alloc::boxed::Box;

use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{About, Adapted, Kind, Property};

use super::Timestamp;
use super::port::{Clocked, Said};
use crate::multicast::property::{self as of_multicast, Promises};
pub use clock_condition::{ClockCondition, Rule};

const CONSISTENT: About = About {
    name: "consistent_with_causality",
    number: "",
    kind: Kind::Safety,
    meaning: "If one event happened before another, their stamps say so: the clock condition.",
};

const CHARACTERIZES: About = About {
    name: "characterizes_causality",
    number: "",
    kind: Kind::Safety,
    meaning: "The stamps of two events say that one happened before the other if, and only if, it did.",
};

/// All properties that can be asked of a multicast with stamps: those of its stamps, then those of the multicast.
pub fn askable<G: Promises>() -> impl Iterator<Item = About> {
    [CONSISTENT, CHARACTERIZES]
        .into_iter()
        .chain(of_multicast::askable::<G>())
}

/// The checker of the property `name` over a group of `nodes`, if there is one.
#[must_use]
pub fn checker<P: Payload, T: Timestamp, G: Promises>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<Clocked<P, T, G>>>> {
    Some(match name {
        "consistent_with_causality" => Box::new(ClockCondition::new(Rule::Consistent)),
        "characterizes_causality" => Box::new(ClockCondition::new(Rule::Characterizes)),
        // What the multicast underneath promises: its own checkers, shown what it delivered without the stamps.
        name => {
            let property = of_multicast::checker::<P, G>(name, nodes)?;
            Box::new(Adapted::new(
                property,
                |cast| Some(cast),
                |said| match said {
                    Said::Delivered { message, .. } => Some(message),
                    Said::Cast(_) => None,
                },
            ))
        }
    })
}
