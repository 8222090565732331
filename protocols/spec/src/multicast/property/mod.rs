//! Multicast properties and their checkers (CGR ch. 3).
//!
//! The textbook definitions assume that messages are unique, but workloads repeat payloads. The checkers therefore
//! count: two broadcasts of the same payload by the same process are two identical messages, and each may be delivered
//! once.
//!
//! A process is correct if it does not crash permanently and never deviates from its algorithm. At the instant of its
//! recovery, a process may replay earlier deliveries from its log. These do not count as new deliveries.
//!
//! The ordering properties are defined for the crash-stop model. A recovered process has lost its position in the
//! order, so it is no longer checked. Deliveries before a crash are checked, because the same run without that crash
//! would violate the order.
//!
//! FIFO and causal order also apply to a process that omits messages. They stop applying to the broadcasts of a process
//! once it recovers, joins or becomes Byzantine. Total order compares two processes only while neither has had any
//! fault.

mod agreement;
mod broadcast_order;
mod broadcast_queue;
mod common;
mod consistency;
mod dissemination;
#[cfg(test)]
mod harness;
mod latency;
mod message_table;
mod no_creation;
mod no_duplication;
#[cfg(test)]
mod tests;
mod total_order;
mod totality;
mod validity;

use alloc::boxed::Box;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{Adapted, Property, PropertyInfo, PropertyKind};

use super::port::{
    BestEffort, ByzantineReliable, CausalOrder, Consistent, FifoOrder, Multicast, Probabilistic,
    Reliable, TotalOrder, Uniform,
};
use agreement::Agreement;
use broadcast_order::BroadcastOrder;
use common::Port;
use consistency::Consistency;
pub use dissemination::Dissemination;
pub use latency::DeliveryLatency;
use message_table::MessageTable;
use no_creation::NoCreation;
use no_duplication::NoDuplication;
use total_order::TotalOrderChecker;
use totality::Totality;
pub use validity::RequiredReceivers;
use validity::Validity;

/// The properties that make up a multicast guarantee.
pub trait Guarantees: Guarantee {
    /// The guaranteed properties, with their numbers in the literature.
    const GUARANTEED: &'static [PropertyInfo];
    /// The processes that must deliver a message that a correct process broadcasts.
    const VALIDITY: RequiredReceivers;
}

impl Guarantees for BestEffort {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY_FOR_ALL.numbered("BEB1"),
        NO_DUPLICATION.numbered("BEB2"),
        NO_CREATION.numbered("BEB3"),
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::AllCorrect;
}

impl Guarantees for Reliable {
    const GUARANTEED: &'static [PropertyInfo] = &[VALIDITY, NO_DUPLICATION, NO_CREATION, AGREEMENT];
    const VALIDITY: RequiredReceivers = RequiredReceivers::Sender;
}

impl Guarantees for Uniform {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("URB1"),
        NO_DUPLICATION.numbered("URB2"),
        NO_CREATION.numbered("URB3"),
        UNIFORM_AGREEMENT,
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::Sender;
}

/// Probabilistic validity (PB1) can only be evaluated over many runs. A single run reports `delivery_ratio` instead.
impl Guarantees for Probabilistic {
    const GUARANTEED: &'static [PropertyInfo] =
        &[NO_DUPLICATION.numbered("PB2"), NO_CREATION.numbered("PB3")];
    const VALIDITY: RequiredReceivers = RequiredReceivers::AllCorrect;
}

impl Guarantees for FifoOrder {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("FRB1"),
        NO_DUPLICATION.numbered("FRB2"),
        NO_CREATION.numbered("FRB3"),
        AGREEMENT.numbered("FRB4"),
        FIFO_ORDER,
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::Sender;
}

impl Guarantees for CausalOrder {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("CRB1"),
        NO_DUPLICATION.numbered("CRB2"),
        NO_CREATION.numbered("CRB3"),
        AGREEMENT.numbered("CRB4"),
        CAUSAL_ORDER,
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::Sender;
}

impl Guarantees for TotalOrder {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("TOB1"),
        NO_DUPLICATION.numbered("TOB2"),
        NO_CREATION.numbered("TOB3"),
        AGREEMENT.numbered("TOB4"),
        TOTAL_ORDER,
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::Sender;
}

impl Guarantees for Consistent {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY_FOR_ALL.numbered("BCB1"),
        NO_DUPLICATION.numbered("BCB2"),
        INTEGRITY,
        CONSISTENCY,
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::AllCorrect;
}

impl Guarantees for ByzantineReliable {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY_FOR_ALL.numbered("BRB1"),
        NO_DUPLICATION.numbered("BRB2"),
        INTEGRITY.numbered("BRB3"),
        CONSISTENCY.numbered("BRB4"),
        TOTALITY,
    ];
    const VALIDITY: RequiredReceivers = RequiredReceivers::AllCorrect;
}

const VALIDITY_FOR_ALL: PropertyInfo = PropertyInfo {
    name: "validity",
    number: "BEB1",
    kind: PropertyKind::Liveness,
    description: "If a correct process broadcasts a message, every correct process eventually delivers it.",
};

const VALIDITY: PropertyInfo = PropertyInfo {
    name: "validity",
    number: "RB1",
    kind: PropertyKind::Liveness,
    description: "If a correct process broadcasts a message, it eventually delivers the message itself.",
};

const NO_DUPLICATION: PropertyInfo = PropertyInfo {
    name: "no_duplication",
    number: "RB2",
    kind: PropertyKind::Safety,
    description: "No message is delivered more than once. Repeating a logged delivery at recovery does not count.",
};

const NO_CREATION: PropertyInfo = PropertyInfo {
    name: "no_creation",
    number: "RB3",
    kind: PropertyKind::Safety,
    description: "If a process delivers a message with sender p, then p previously broadcast it.",
};

const AGREEMENT: PropertyInfo = PropertyInfo {
    name: "agreement",
    number: "RB4",
    kind: PropertyKind::Liveness,
    description: "If a correct process delivers a message, every correct process eventually delivers it.",
};

const UNIFORM_AGREEMENT: PropertyInfo = PropertyInfo {
    name: "uniform_agreement",
    number: "URB4",
    kind: PropertyKind::Liveness,
    description: "If any process, correct or faulty, delivers a message, every correct process eventually delivers it.",
};

const CONSISTENCY: PropertyInfo = PropertyInfo {
    name: "consistency",
    number: "BCB4",
    kind: PropertyKind::Safety,
    description: "No two correct processes deliver different messages for one broadcast, even if its sender is Byzantine.",
};

const FIFO_ORDER: PropertyInfo = PropertyInfo {
    name: "fifo_order",
    number: "FRB5",
    kind: PropertyKind::Safety,
    description: "If a process broadcasts one message before another, no correct process delivers the second unless it has delivered the first.",
};

const CAUSAL_ORDER: PropertyInfo = PropertyInfo {
    name: "causal_order",
    number: "CRB5",
    kind: PropertyKind::Safety,
    description: "No process delivers a message unless it has delivered every message that potentially caused it.",
};

const TOTAL_ORDER: PropertyInfo = PropertyInfo {
    name: "total_order",
    number: "TOB5",
    kind: PropertyKind::Safety,
    description: "If two correct processes deliver the same two messages, they deliver them in the same order.",
};

const INTEGRITY: PropertyInfo = PropertyInfo {
    name: "integrity",
    number: "BCB3",
    kind: PropertyKind::Safety,
    description: "If a correct process delivers a message with a correct sender p, then p previously broadcast it.",
};

const TOTALITY: PropertyInfo = PropertyInfo {
    name: "totality",
    number: "BRB5",
    kind: PropertyKind::Liveness,
    description: "If some correct process delivers a message, every correct process eventually delivers a message.",
};

/// Returns the properties that a scenario can assert for a multicast with guarantee `G`. The guaranteed properties come
/// first.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    PropertyInfo::assertable(
        G::GUARANTEED,
        &[
            VALIDITY_FOR_ALL,
            AGREEMENT,
            UNIFORM_AGREEMENT,
            FIFO_ORDER,
            CAUSAL_ORDER,
            TOTAL_ORDER,
            INTEGRITY,
            CONSISTENCY,
            TOTALITY,
        ],
    )
}

/// Returns the checker for the property `name` in a group of `nodes` processes, or `None` if the name is unknown.
#[must_use]
pub fn checker<P: Payload, G: Guarantees>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<Multicast<P, G>>>> {
    let property: Box<dyn Property<Port<P>>> = match name {
        "validity" => Box::new(Validity {
            receivers: G::VALIDITY,
            table: MessageTable::timed(nodes),
        }),
        "no_duplication" => Box::new(NoDuplication::new(MessageTable::new(nodes))),
        // The two properties differ only for Byzantine processes, which the checker ignores.
        "no_creation" | "integrity" => Box::new(NoCreation::new()),
        "agreement" | "uniform_agreement" => Box::new(Agreement {
            uniform: name == "uniform_agreement",
            table: MessageTable::timed(nodes),
        }),
        "consistency" => Box::new(Consistency::new(nodes)),
        "fifo_order" => Box::new(BroadcastOrder::fifo(nodes)),
        "causal_order" => Box::new(BroadcastOrder::causal(nodes)),
        "total_order" => Box::new(TotalOrderChecker::new(nodes)),
        "totality" => Box::new(Totality::new(nodes)),
        _ => return None,
    };
    let adapted = Adapted::new(property, |request| Some(request), |delivery| Some(delivery));
    Some(Box::new(adapted))
}
