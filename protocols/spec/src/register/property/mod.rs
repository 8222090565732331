//! Properties of replicated registers, and their checkers.
//!
//! The checkers observe only requests and indications, so they identify a write by its value. If a value was written
//! more than once, the checkers cannot determine which of those writes a process observed, and do not report violations
//! that depend on this.
//!
//! A write that is requested at a Byzantine process never completes, and may take effect at any later time.

mod calls;
mod content;
mod convergence;
mod linearizability;
mod metrics;
mod no_lost_update;
mod read_order;
mod regularity;
mod termination;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::{Atomic, EventuallyConsistent, Register};
pub use convergence::Convergence;
pub use linearizability::{Linearizability, SequentialRegister};
pub use metrics::RegisterMetrics;
pub use no_lost_update::{NoLostUpdate, WriteScope};
pub use read_order::ReadOrder;
pub use regularity::Regularity;
pub use termination::Termination;

/// A register guarantee, defined by a list of properties.
pub trait Guarantees: Guarantee {
    /// The properties that the guarantee consists of.
    const GUARANTEED: &'static [PropertyInfo];
}

impl Guarantees for EventuallyConsistent {
    const GUARANTEED: &'static [PropertyInfo] = ASSERTABLE;
}

impl Guarantees for Atomic {
    const GUARANTEED: &'static [PropertyInfo] = &[TERMINATION.numbered("NNAR1"), LINEARIZABILITY];
}

const TERMINATION: PropertyInfo = PropertyInfo {
    name: "termination",
    number: "ONRR1",
    kind: PropertyKind::Liveness,
    description: "Every operation that a correct process invokes eventually completes.",
};

const REGULARITY: PropertyInfo = PropertyInfo {
    name: "regularity",
    number: "ONRR2",
    kind: PropertyKind::Safety,
    description: "A read returns the last value written, or the value of a concurrent write.",
};

const READ_ORDER: PropertyInfo = PropertyInfo {
    name: "read_order",
    number: "ONAR3",
    kind: PropertyKind::Safety,
    description: "No read returns an older value than a read that completed before it began.",
};

const LINEARIZABILITY: PropertyInfo = PropertyInfo {
    name: "linearizability",
    number: "NNAR2",
    kind: PropertyKind::Safety,
    description: "Every operation appears to take effect atomically between its invocation and its response.",
};

/// Returns all properties that a scenario can assert for a register with the guarantee `G`. The guaranteed properties
/// come first.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    const OTHERS: &[PropertyInfo] = &[TERMINATION, REGULARITY, READ_ORDER, LINEARIZABILITY];
    let is_known = |name| {
        let known = G::GUARANTEED.iter().chain(OTHERS);
        known.into_iter().any(|info| info.name == name)
    };
    let converging = ASSERTABLE.iter().filter(move |info| !is_known(info.name));
    PropertyInfo::assertable(G::GUARANTEED, OTHERS).chain(converging.copied())
}

/// The properties of an eventually consistent register.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo {
        name: "no_lost_update",
        number: "",
        kind: PropertyKind::Safety,
        description: "No write is overridden by a value that its writer had already seen.",
    },
    PropertyInfo {
        name: "own_writes",
        number: "",
        kind: PropertyKind::Safety,
        description: "No write is overridden by an earlier write of the same process.",
    },
    PropertyInfo {
        name: "convergence",
        number: "",
        kind: PropertyKind::Liveness,
        description: "After the last write, all correct processes eventually hold the same value.",
    },
];

/// Returns the checker for the property `name` on `nodes` replicas, or `None` if the name is unknown.
#[must_use]
pub fn checker<V: Payload, G: Guarantee>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<Register<V, G>>>> {
    Some(match name {
        "termination" => Box::new(Termination::<V>::new()),
        "regularity" => Box::new(Regularity::<V>::new()),
        "read_order" => Box::new(ReadOrder::<V>::new()),
        "linearizability" => Box::new(Linearizability::<V>::new()),
        "no_lost_update" => Box::new(NoLostUpdate::new(WriteScope::Any)),
        "own_writes" => Box::new(NoLostUpdate::new(WriteScope::Own)),
        "convergence" => Box::new(Convergence::new(nodes)),
        _ => return None,
    })
}
