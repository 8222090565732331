//! What a replicated register promises, and who checks it.
//!
//! The checkers see what was asked and what was shown, so they tell writes by their values: a value that was written more
//! than once is never held against anybody.
//!
//! A write that is requested at a Byzantine process never completes, and may take effect at any later time.

mod calls;
mod convergence;
mod linearizability;
mod measures;
mod no_lost_update;
mod read_order;
mod regularity;
mod termination;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{About, Kind, Property};
use sim_core::kernel::summary::summary;

use super::port::{Atomic, Converging, Register};
pub use convergence::Convergence;
pub use linearizability::{Cell, Linearizability};
pub use measures::Measures;
pub use no_lost_update::{NoLostUpdate, Whose};
pub use read_order::ReadOrder;
pub use regularity::Regularity;
pub use termination::Termination;

/// A guarantee of a register, as the list of properties that make it up.
pub trait Promises: Guarantee {
    /// Its properties.
    const PROMISED: &'static [About];
}

impl Promises for Converging {
    const PROMISED: &'static [About] = ASKABLE;
}

impl Promises for Atomic {
    const PROMISED: &'static [About] = &[TERMINATION.numbered("NNAR1"), LINEARIZABILITY];
}

const TERMINATION: About = About {
    name: "termination",
    number: "ONRR1",
    kind: Kind::Liveness,
    meaning: "Every operation that a correct process is asked for is eventually answered.",
};

const REGULARITY: About = About {
    name: "regularity",
    number: "ONRR2",
    kind: Kind::Safety,
    meaning: "A read returns the last value written, or one that is being written meanwhile.",
};

const READ_ORDER: About = About {
    name: "read_order",
    number: "ONAR3",
    kind: Kind::Safety,
    meaning: "No read returns an older value than a read that was over before it began.",
};

const LINEARIZABILITY: About = About {
    name: "linearizability",
    number: "NNAR2",
    kind: Kind::Safety,
    meaning: "Every operation seems to take effect at one instant between its beginning and its end.",
};

/// All properties that can be asked of a register with the guarantee `G`: those it promises, then the others.
pub fn askable<G: Promises>() -> impl Iterator<Item = About> {
    const OTHERS: &[About] = &[TERMINATION, REGULARITY, READ_ORDER, LINEARIZABILITY];
    let is_known = |name| {
        let known = G::PROMISED.iter().chain(OTHERS);
        known.into_iter().any(|about| about.name == name)
    };
    let converging = ASKABLE.iter().filter(move |about| !is_known(about.name));
    About::askable(G::PROMISED, OTHERS).chain(converging.copied())
}

/// The promises of a register whose replicas converge.
pub const ASKABLE: &[About] = &[
    About {
        name: "no_lost_update",
        number: "",
        kind: Kind::Safety,
        meaning: "No write gives way to a value that its writer had seen before it wrote.",
    },
    About {
        name: "own_writes",
        number: "",
        kind: Kind::Safety,
        meaning: "No write gives way to an earlier write of the same process.",
    },
    About {
        name: "convergence",
        number: "",
        kind: Kind::Liveness,
        meaning: "After the last write all correct processes eventually show the same.",
    },
];

/// The checker of the property `name` over `nodes` replicas, if there is one.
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
        "no_lost_update" => Box::new(NoLostUpdate::new(Whose::Anybody)),
        "own_writes" => Box::new(NoLostUpdate::new(Whose::Own)),
        "convergence" => Box::new(Convergence::new(nodes)),
        _ => return None,
    })
}

/// A content, for people.
fn shown<V: Payload>(content: &[V]) -> String {
    match content {
        [] => "nothing".into(),
        content => {
            let values: Vec<String> = content.iter().map(summary).collect();
            values.join(" | ")
        }
    }
}
