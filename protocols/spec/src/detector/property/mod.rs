//! Properties of failure detectors and their checkers (CGR §2.6).
//!
//! A process is correct if it is up and has never omitted a message or deviated from its algorithm. The checkers ignore
//! the suspicions of a Byzantine process, and suspecting such a process is never a violation. A crash erases the
//! suspicions of the crashed process.

mod eventual_strong_accuracy;
mod metrics;
mod strong_accuracy;
mod strong_completeness;
mod suspicions;

use alloc::boxed::Box;

use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::{Accurate, Detector, EventuallyAccurate};
pub use eventual_strong_accuracy::EventualStrongAccuracy;
pub use metrics::DetectorMetrics;
pub use strong_accuracy::StrongAccuracy;
pub use strong_completeness::StrongCompleteness;

/// The properties that make up a failure detector guarantee.
pub trait Guarantees: Guarantee {
    /// The guaranteed properties, with their labels in the literature.
    const GUARANTEED: &'static [PropertyInfo];
}

impl Guarantees for Accurate {
    const GUARANTEED: &'static [PropertyInfo] = &[STRONG_COMPLETENESS, STRONG_ACCURACY];
}

impl Guarantees for EventuallyAccurate {
    const GUARANTEED: &'static [PropertyInfo] = &[
        STRONG_COMPLETENESS.numbered("EPFD1"),
        EVENTUAL_STRONG_ACCURACY,
    ];
}

const STRONG_COMPLETENESS: PropertyInfo = PropertyInfo {
    name: "strong_completeness",
    number: "PFD1",
    kind: PropertyKind::Liveness,
    description: "Eventually every process that crashes is permanently suspected by every correct process.",
};

const STRONG_ACCURACY: PropertyInfo = PropertyInfo {
    name: "strong_accuracy",
    number: "PFD2",
    kind: PropertyKind::Safety,
    description: "If a process is suspected by any process, it has crashed.",
};

const EVENTUAL_STRONG_ACCURACY: PropertyInfo = PropertyInfo {
    name: "eventual_strong_accuracy",
    number: "EPFD2",
    kind: PropertyKind::Liveness,
    description: "Once the system has been free of temporary faults for some time, no correct process is suspected by any correct process.",
};

/// Returns the properties that a scenario can assert for a failure detector: first those that `G` guarantees, then the
/// others.
pub fn assertable<G: Guarantees>() -> impl Iterator<Item = PropertyInfo> {
    PropertyInfo::assertable(G::GUARANTEED, &[STRONG_ACCURACY, EVENTUAL_STRONG_ACCURACY])
}

/// Returns the checker of the property `name` for `nodes` processes, or `None` if the name is unknown.
#[must_use]
pub fn checker<G: Guarantees>(name: &str, nodes: u32) -> Option<Box<dyn Property<Detector<G>>>> {
    Some(match name {
        "strong_completeness" => Box::new(StrongCompleteness::new(nodes)),
        "strong_accuracy" => Box::new(StrongAccuracy::default()),
        "eventual_strong_accuracy" => Box::new(EventualStrongAccuracy::new(nodes)),
        _ => return None,
    })
}
