//! What a link promises, and who checks it (CGR ch. 2.4).
//!
//! The books assume that messages are unique. Workloads repeat themselves, so a checker counts: two messages from the same
//! process to the same process that look alike are two messages.
//!
//! *Correct* is who has not crashed for good and has not begun to deviate: after its recovery a process is correct again.

mod book;
mod fair_loss;
mod fifo_delivery;
mod finite_duplication;
mod no_creation;
mod no_duplication;
mod reliable_delivery;
mod stubborn_delivery;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::{
    Authentic, FairLoss, Fifo, Guarantee, Link, Logged, Payload, Perfect, Stubborn,
};
use sim_core::kernel::property::{About, Adapted, Kind, Property};

use super::authenticated::AuthenticFairLoss;
use book::Book;
use fair_loss::FairDelivery;
pub use fair_loss::OFTEN;
use fifo_delivery::FifoDelivery;
use finite_duplication::FiniteDuplication;
use no_creation::NoCreation;
use no_duplication::NoDuplication;
use reliable_delivery::ReliableDelivery;
use stubborn_delivery::StubbornDelivery;

/// What passes through a link is the same whatever it guarantees: checkers look at this one, and are compiled once.
type Port<M> = Link<M, Perfect>;

/// A guarantee of a link, as the list of properties that make it up.
pub trait Promises: Guarantee {
    /// Its properties, with their numbers in the literature.
    const PROMISED: &'static [About];
    /// Whose messages must arrive.
    const SENDERS: Senders = Senders::Correct;
}

/// Whose messages reliable delivery is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Senders {
    /// Correct processes.
    Correct,
    /// Correct processes that never crashed: a logged link keeps what was received, not what is to be sent.
    NeverCrashed,
}

const FAIR_LOSS: About = About {
    name: "fair_loss",
    number: "FLL1",
    kind: Kind::Liveness,
    meaning: "If a correct process keeps sending a message to a correct process, copies of it keep arriving.",
};

const FINITE_DUPLICATION: About = About {
    name: "finite_duplication",
    number: "FLL2",
    kind: Kind::Liveness,
    meaning: "If a correct process stops sending a message, copies of it stop arriving.",
};

const STUBBORN_DELIVERY: About = About {
    name: "stubborn_delivery",
    number: "SL1",
    kind: Kind::Liveness,
    meaning: "If a correct process sends a message once to a correct process, that one delivers it again and again.",
};

const RELIABLE_DELIVERY: About = About {
    name: "reliable_delivery",
    number: "PL1",
    kind: Kind::Liveness,
    meaning: "If a correct process sends a message to a correct process, that one eventually delivers it.",
};

const NO_DUPLICATION: About = About {
    name: "no_duplication",
    number: "PL2",
    kind: Kind::Safety,
    meaning: "No message is delivered by a process more than once; what it says again in the instant of its recovery is its log, and does not count.",
};

const NO_CREATION: About = About {
    name: "no_creation",
    number: "PL3",
    kind: Kind::Safety,
    meaning: "If a message is delivered with a sender, that sender sent it before to who delivers it.",
};

const FIFO_DELIVERY: About = About {
    name: "fifo_delivery",
    number: "FPL4",
    kind: Kind::Safety,
    meaning: "If a process sends two messages to the same process, the later is not delivered before the earlier.",
};

const AUTHENTICITY: About = About {
    name: "authenticity",
    number: "AL3",
    kind: Kind::Safety,
    meaning: "If a message is delivered with a correct sender, that sender sent it before to who delivers it.",
};

const ALL: &[About] = &[
    FAIR_LOSS,
    FINITE_DUPLICATION,
    STUBBORN_DELIVERY,
    RELIABLE_DELIVERY,
    NO_DUPLICATION,
    NO_CREATION,
    FIFO_DELIVERY,
    AUTHENTICITY,
];

impl Promises for FairLoss {
    const PROMISED: &'static [About] =
        &[FAIR_LOSS, FINITE_DUPLICATION, NO_CREATION.numbered("FLL3")];
}

impl Promises for AuthenticFairLoss {
    const PROMISED: &'static [About] = &[FAIR_LOSS, FINITE_DUPLICATION, AUTHENTICITY];
}

impl Promises for Stubborn {
    const PROMISED: &'static [About] = &[STUBBORN_DELIVERY, NO_CREATION.numbered("SL2")];
}

impl Promises for Perfect {
    const PROMISED: &'static [About] = &[RELIABLE_DELIVERY, NO_DUPLICATION, NO_CREATION];
}

impl Promises for Logged {
    const PROMISED: &'static [About] = &[
        About {
            meaning: "If a process that never crashes sends a message to a correct process, that one eventually delivers it.",
            ..RELIABLE_DELIVERY.numbered("LPL1")
        },
        NO_DUPLICATION.numbered("LPL2"),
        NO_CREATION.numbered("LPL3"),
    ];
    const SENDERS: Senders = Senders::NeverCrashed;
}

impl Promises for Fifo {
    const PROMISED: &'static [About] = &[
        RELIABLE_DELIVERY.numbered("FPL1"),
        NO_DUPLICATION.numbered("FPL2"),
        NO_CREATION.numbered("FPL3"),
        FIFO_DELIVERY,
    ];
}

impl Promises for Authentic {
    const PROMISED: &'static [About] = &[
        RELIABLE_DELIVERY.numbered("AL1"),
        NO_DUPLICATION.numbered("AL2"),
        AUTHENTICITY,
    ];
}

/// All properties that can be asked of a link with the guarantee `Q`: those it promises, then those it does not.
pub fn askable<Q: Promises>() -> impl Iterator<Item = About> {
    About::askable(Q::PROMISED, ALL)
}

/// The checker of the property `name` over the processes of the `overlay`, if there is one.
#[must_use]
pub fn checker<M: Payload, Q: Promises>(
    name: &str,
    overlay: &Overlay,
) -> Option<Box<dyn Property<Link<M, Q>>>> {
    let (book, deliveries) = (Book::new(overlay), 0);
    let property: Box<dyn Property<Port<M>>> = match name {
        "fair_loss" => Box::new(FairDelivery(book)),
        "finite_duplication" => Box::new(FiniteDuplication(book)),
        "stubborn_delivery" => Box::new(StubbornDelivery(Book::new(overlay))),
        "reliable_delivery" => Box::new(ReliableDelivery {
            senders: Q::SENDERS,
            book: Book::new(overlay),
        }),
        "no_duplication" => Box::new(NoDuplication { book, deliveries }),
        "no_creation" | "authenticity" => Box::new(NoCreation {
            from_anybody: name == "no_creation",
            book,
            deliveries,
        }),
        "fifo_delivery" => Box::new(FifoDelivery::new(book)),
        _ => return None,
    };
    let through = Adapted::new(property, |transmit| Some(transmit), |arrival| Some(arrival));
    Some(Box::new(through))
}
