//! Saga properties and their checkers.
//!
//! Sagas provide the ACID properties (Haerder and Reuter 1983) except isolation. A scenario can assert `isolation`, but
//! sagas do not guarantee it.

mod all_or_nothing;
mod integrity;
mod isolation;
mod saga_metrics;
mod termination;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::Sagas;
pub use all_or_nothing::AllOrNothing;
pub use integrity::Integrity;
pub use isolation::Isolation;
pub use saga_metrics::SagaMetrics;
pub use termination::Termination;

/// The properties that a scenario can assert for sagas.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo::new(
        "termination",
        PropertyKind::Liveness,
        "Every saga that has begun eventually commits or aborts.",
    ),
    PropertyInfo::new(
        "all_or_nothing",
        PropertyKind::Safety,
        "When a saga commits, all of its steps have been executed. When it aborts, all executed steps have been compensated.",
    ),
    PropertyInfo::new(
        "integrity",
        PropertyKind::Safety,
        "No service executes a step twice, or compensates a step that is not executed or already compensated.",
    ),
    PropertyInfo::new(
        "isolation",
        PropertyKind::Safety,
        "No step is rejected because of a step of another saga that is later compensated.",
    ),
];

/// Returns the checker for the property `name`, or `None` if the name is unknown.
#[must_use]
pub fn checker(name: &str) -> Option<Box<dyn Property<Sagas>>> {
    Some(match name {
        "termination" => Box::new(Termination::default()),
        "all_or_nothing" => Box::new(AllOrNothing::default()),
        "integrity" => Box::new(Integrity::default()),
        "isolation" => Box::new(Isolation::default()),
        _ => return None,
    })
}
