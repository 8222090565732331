//! Properties of leases and their checkers.

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::Lease;
use crate::exclusion::property::{EventualGrant, MutualExclusion};

/// The properties of a lease that a scenario can assert.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo {
        name: "mutual_exclusion",
        number: "ME1",
        kind: PropertyKind::Safety,
        description: "At most one process holds the lease at any time.",
    },
    PropertyInfo {
        name: "eventual_grant",
        number: "ME2",
        kind: PropertyKind::Liveness,
        description: "Every correct process that requests the lease eventually acquires it.",
    },
];

/// Returns the checker of the property `name`, or `None` if the name is unknown.
#[must_use]
pub fn checker(name: &str) -> Option<Box<dyn Property<Lease>>> {
    Some(match name {
        "mutual_exclusion" => Box::new(MutualExclusion::<Lease>::new()),
        "eventual_grant" => Box::new(EventualGrant::<Lease>::new()),
        _ => return None,
    })
}
