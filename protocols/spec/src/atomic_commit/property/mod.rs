//! Properties of non-blocking atomic commit and their checkers (CGR module 6.6).

mod abort_validity;
mod commit_validity;

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::{AtomicCommit, TransactionOutcome};
use crate::consensus::property::{Agreement, Integrity, Termination, TerminationTrigger};
pub use abort_validity::AbortValidity;
pub use commit_validity::CommitValidity;

/// The properties of atomic commit that a scenario can assert.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo {
        name: "termination",
        number: "NBAC1",
        kind: PropertyKind::Liveness,
        description: "Once all correct processes have proposed, each of them eventually decides.",
    },
    PropertyInfo {
        name: "abort_validity",
        number: "NBAC2",
        kind: PropertyKind::Safety,
        description: "A process decides to abort only if some process has proposed that, or has crashed.",
    },
    PropertyInfo {
        name: "commit_validity",
        number: "NBAC3",
        kind: PropertyKind::Safety,
        description: "A process decides to commit only if all processes have proposed that.",
    },
    PropertyInfo {
        name: "integrity",
        number: "NBAC4",
        kind: PropertyKind::Safety,
        description: "No process decides twice. Repeating a logged decision at recovery does not count.",
    },
    PropertyInfo {
        name: "uniform_agreement",
        number: "NBAC5",
        kind: PropertyKind::Safety,
        description: "No two processes, correct or faulty, decide differently.",
    },
];

/// Returns the checker of the property `name` for `nodes` processes, or `None` if the name is unknown.
#[must_use]
pub fn checker(name: &str, nodes: u32) -> Option<Box<dyn Property<AtomicCommit>>> {
    Some(match name {
        "termination" => Box::new(Termination::new(nodes, TerminationTrigger::OnceAllProposed)),
        "abort_validity" => Box::new(AbortValidity::default()),
        "commit_validity" => Box::new(CommitValidity::new(nodes)),
        "integrity" => Box::new(Integrity::<TransactionOutcome>::new()),
        "uniform_agreement" => Box::new(Agreement::<TransactionOutcome>::uniform()),
        _ => return None,
    })
}
