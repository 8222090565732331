//! Properties of consensus and their checkers (CGR 5.1, 5.2 and 5.5).
//!
//! The checkers observe only proposals and decisions, so they work for any port with `Propose` requests and `Decide`
//! indications.

mod agreement;
mod integrity;
mod metrics;
mod termination;
mod validity;

use alloc::boxed::Box;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::{Consensus, Randomized, Uniform};
pub use agreement::Agreement;
pub use integrity::Integrity;
pub use metrics::ConsensusMetrics;
pub use termination::{Termination, TerminationTrigger};
pub use validity::Validity;

/// The properties that make up a consensus guarantee.
pub trait Guarantees: Guarantee {
    /// The guaranteed properties, with their labels in the literature.
    const GUARANTEED: &'static [PropertyInfo];
}

impl Guarantees for Uniform {
    const GUARANTEED: &'static [PropertyInfo] = &[
        TERMINATION.numbered("UC1"),
        VALIDITY.numbered("UC2"),
        INTEGRITY.numbered("UC3"),
        UNIFORM_AGREEMENT,
    ];
}

impl Guarantees for Randomized {
    const GUARANTEED: &'static [PropertyInfo] = &[
        TERMINATION.numbered("RC1"),
        VALIDITY.numbered("RC2"),
        INTEGRITY.numbered("RC3"),
        AGREEMENT.numbered("RC4"),
    ];
}

/// Randomized consensus terminates with probability 1. A single run cannot show a probability, so uniform and
/// randomized consensus use the same check.
const TERMINATION: PropertyInfo = PropertyInfo {
    name: "termination",
    number: "C1",
    kind: PropertyKind::Liveness,
    description: "Once a correct process has proposed, every correct process eventually decides.",
};

const VALIDITY: PropertyInfo = PropertyInfo {
    name: "validity",
    number: "C2",
    kind: PropertyKind::Safety,
    description: "If a process decides a value, some process has proposed it.",
};

const INTEGRITY: PropertyInfo = PropertyInfo {
    name: "integrity",
    number: "C3",
    kind: PropertyKind::Safety,
    description: "No process decides twice. Repeating a logged decision at recovery does not count.",
};

const AGREEMENT: PropertyInfo = PropertyInfo {
    name: "agreement",
    number: "C4",
    kind: PropertyKind::Safety,
    description: "No two correct processes decide differently.",
};

const UNIFORM_AGREEMENT: PropertyInfo = PropertyInfo {
    name: "uniform_agreement",
    number: "UC4",
    kind: PropertyKind::Safety,
    description: "No two processes, correct or faulty, decide differently.",
};

/// Returns the properties that a scenario can assert for consensus: first those that `G` guarantees, then the others.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    PropertyInfo::assertable(G::GUARANTEED, &[AGREEMENT, UNIFORM_AGREEMENT])
}

/// Returns the checker of the property `name` for `nodes` processes, or `None` if the name is unknown.
#[must_use]
pub fn checker<V: Payload, G: Guarantee>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<Consensus<V, G>>>> {
    Some(match name {
        "termination" => Box::new(Termination::new(nodes, TerminationTrigger::OnceOneProposed)),
        "validity" => Box::new(Validity::<V>::new()),
        "integrity" => Box::new(Integrity::<V>::new()),
        "agreement" => Box::new(Agreement::<V>::among_correct()),
        "uniform_agreement" => Box::new(Agreement::<V>::uniform()),
        _ => return None,
    })
}
