//! The workload operations, properties and metrics of leases.

use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::port_spec::{Boundary, BoundaryOf, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;

use crate::lease::property::{ASSERTABLE, checker};
use crate::lease::{Indication, Lease, Request};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Request the lease.
    Acquire,
    /// Release the lease before it expires.
    Release,
}

impl PortSpec for Lease {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Acquire", "Release"])];

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(_, Request::Acquire) => Some(Boundary::StartUnlessOpen),
        Observation::Indicated(_, Indication::Expired | Indication::Released) => {
            Some(Boundary::End)
        }
        _ => None,
    });

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Acquire => Request::Acquire,
            Operation::Release => Request::Release,
        }
    }

    fn is_result(indication: &Self::Indication) -> bool {
        *indication == Indication::Acquired
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }
}
