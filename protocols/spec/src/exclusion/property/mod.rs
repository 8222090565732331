//! Properties of mutual exclusion and their checkers.

mod eventual_grant;
mod exclusive;
mod metrics;
mod mutual_exclusion;
mod request_order;

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::Exclusion;
pub use eventual_grant::EventualGrant;
pub use exclusive::{AccessEvent, AccessRequest, Exclusive, Wording};
pub use metrics::ExclusionMetrics;
pub use mutual_exclusion::MutualExclusion;
pub use request_order::RequestOrder;

/// The properties of mutual exclusion that a scenario can assert.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo {
        name: "mutual_exclusion",
        number: "ME1",
        kind: PropertyKind::Safety,
        description: "At most one process is in the critical section at any time.",
    },
    PropertyInfo {
        name: "eventual_grant",
        number: "ME2",
        kind: PropertyKind::Liveness,
        description: "Every correct process that requests the critical section eventually enters it.",
    },
    PropertyInfo {
        name: "request_order",
        number: "ME3",
        kind: PropertyKind::Safety,
        description: "Processes enter in the order of their requests. This holds only if each request reaches the other \
            processes before the next one is made.",
    },
];

/// Returns the checker of the property `name`, or `None` if the name is unknown.
#[must_use]
pub fn checker(name: &str) -> Option<Box<dyn Property<Exclusion>>> {
    Some(match name {
        "mutual_exclusion" => Box::new(MutualExclusion::<Exclusion>::new()),
        "eventual_grant" => Box::new(EventualGrant::<Exclusion>::new()),
        "request_order" => Box::new(RequestOrder::default()),
        _ => return None,
    })
}
