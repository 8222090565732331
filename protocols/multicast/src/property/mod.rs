//! Multicast properties and their checkers (CGR ch. 3).
//!
//! The textbook definitions assume that messages are unique, but workloads repeat payloads. The
//! checkers therefore count: two multicasts of the same payload by the same process are two
//! identical messages, and each may be delivered once.
//!
//! At the instant of its recovery, a process may replay earlier deliveries from its log. These do
//! not count as new deliveries. The ordering properties hold across restarts.

mod common;
mod completion;
mod consistency;
mod delivery;
mod dissemination;
#[cfg(test)]
mod harness;
mod latency;
mod message_table;
mod multicast_order;
mod multicast_queue;
mod no_creation;
mod no_duplication;
#[cfg(test)]
mod tests;
mod total_order;
mod totality;

use alloc::boxed::Box;

use base::property_table::properties;
use kernel::port::{Guarantee, Payload};
use kernel::property::{Adapted, Property, PropertyInfo, eventually};

use super::port::{
    BestEffort, ByzantineReliable, CausalOrder, Consistent, FifoOrder, MulticastPort,
    Probabilistic, Reliable, TotalOrder, Uniform,
};
use common::Port;
pub use completion::Completion;
use consistency::Consistency;
use delivery::{Agreement, Validity};
pub use dissemination::Dissemination;
pub use latency::DeliveryLatency;
use message_table::MessageTable;
use multicast_order::MulticastOrder;
use no_creation::no_creation;
use no_duplication::NoDuplication;
use total_order::TotalOrderChecker;
use totality::Totality;

/// The properties that make up a multicast guarantee.
pub trait Guarantees: Guarantee {
    /// The guaranteed properties, with their numbers in the literature.
    const GUARANTEED: &'static [PropertyInfo];
}

impl Guarantees for BestEffort {
    const GUARANTEED: &'static [PropertyInfo] =
        &[VALIDITY, NO_DUPLICATION.numbered("BEB2"), NO_CREATION.numbered("BEB3")];
}

impl Guarantees for Reliable {
    const GUARANTEED: &'static [PropertyInfo] =
        &[VALIDITY.numbered("RB1"), NO_DUPLICATION, NO_CREATION, AGREEMENT];
}

impl Guarantees for Uniform {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("URB1"),
        NO_DUPLICATION.numbered("URB2"),
        NO_CREATION.numbered("URB3"),
        UNIFORM_AGREEMENT,
    ];
}

/// Probabilistic validity (PB1) can only be evaluated over many runs. A single run reports
/// `delivery_ratio` instead.
impl Guarantees for Probabilistic {
    const GUARANTEED: &'static [PropertyInfo] =
        &[NO_DUPLICATION.numbered("PB2"), NO_CREATION.numbered("PB3")];
}

impl Guarantees for FifoOrder {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("FRB1"),
        NO_DUPLICATION.numbered("FRB2"),
        NO_CREATION.numbered("FRB3"),
        AGREEMENT.numbered("FRB4"),
        FIFO_ORDER,
    ];
}

impl Guarantees for CausalOrder {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("CRB1"),
        NO_DUPLICATION.numbered("CRB2"),
        NO_CREATION.numbered("CRB3"),
        AGREEMENT.numbered("CRB4"),
        CAUSAL_ORDER,
    ];
}

impl Guarantees for TotalOrder {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("TOB1"),
        NO_DUPLICATION.numbered("TOB2"),
        NO_CREATION.numbered("TOB3"),
        AGREEMENT.numbered("TOB4"),
        TOTAL_ORDER,
    ];
}

impl Guarantees for Consistent {
    const GUARANTEED: &'static [PropertyInfo] =
        &[VALIDITY.numbered("BCB1"), NO_DUPLICATION.numbered("BCB2"), INTEGRITY, CONSISTENCY];
}

impl Guarantees for ByzantineReliable {
    const GUARANTEED: &'static [PropertyInfo] = &[
        VALIDITY.numbered("BRB1"),
        NO_DUPLICATION.numbered("BRB2"),
        INTEGRITY.numbered("BRB3"),
        CONSISTENCY.numbered("BRB4"),
        TOTALITY,
    ];
}

/// Returns the properties that a scenario can assert for a multicast with guarantee `G`. The
/// guaranteed properties come first.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    // The first entry, `no_creation`, can be asserted only if it is guaranteed.
    PropertyInfo::assertable(G::GUARANTEED, &ALL[1..])
}

properties! {
    const ALL;
    fn port_checker<P: Payload>(nodes: u32) -> Port<P>;

    Safety no_creation("RB3") [detecting_forgery] as NO_CREATION => no_creation(),
        "If a process delivers a message with sender p, then p previously multicast it.";
    Safety no_duplication("RB2") as NO_DUPLICATION => NoDuplication::new(MessageTable::new(nodes)),
        "No message is delivered more than once. Repeating a logged delivery at recovery does not \
         count.";
    Liveness validity("BEB1") as VALIDITY =>
        eventually(Validity::new(nodes)),
        "If a correct process multicasts a message, every correct process eventually delivers it.";
    Liveness agreement("RB4") as AGREEMENT =>
        eventually(Agreement { uniform: false, table: MessageTable::new(nodes) }),
        "If a correct process delivers a message, every correct process eventually delivers it.";
    Liveness uniform_agreement("URB4") as UNIFORM_AGREEMENT =>
        eventually(Agreement { uniform: true, table: MessageTable::new(nodes) }),
        "If any process, correct or faulty, delivers a message, every correct process eventually \
         delivers it.";
    Safety fifo_order("FRB5") as FIFO_ORDER => MulticastOrder::fifo(nodes),
        "If a process multicasts one message before another, no process delivers the \
         second unless it has delivered the first.";
    Safety causal_order("CRB5") as CAUSAL_ORDER => MulticastOrder::causal(nodes),
        "No process delivers a message unless it has delivered every message that potentially \
         caused it.";
    Safety total_order("TOB5") [pairwise] as TOTAL_ORDER => TotalOrderChecker::new(nodes),
        "If two correct processes deliver the same two messages, they deliver them in the same \
         order.";
    // This differs from `no_creation` only for Byzantine processes, which the checker ignores.
    Safety integrity("BCB3") [detecting_forgery] as INTEGRITY => no_creation(),
        "If a correct process delivers a message with a correct sender p, then p previously \
         multicast it.";
    Safety consistency("BCB4") [pairwise] as CONSISTENCY => Consistency::new(nodes),
        "No two correct processes deliver different messages for one multicast, even if its sender \
         is Byzantine.";
    Liveness totality("BRB5") as TOTALITY => eventually(Totality::new(nodes)),
        "If some correct process delivers a message, every correct process eventually delivers a \
         message.";
}

/// Returns the checker for the property `name` in a group of `nodes` processes, or `None` if the
/// name is unknown.
#[must_use]
pub fn checker<P: Payload, G: Guarantees>(
    name: &str,
    nodes: u32,
) -> Option<Box<dyn Property<MulticastPort<P, G>>>> {
    let property = port_checker::<P>(name, nodes)?;
    let adapted = Adapted::new(property, |request| Some(request), |delivery| Some(delivery));
    Some(Box::new(adapted))
}
