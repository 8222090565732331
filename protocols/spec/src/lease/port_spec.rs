//! The workload operations, properties and metrics of leases.

use crate::lease::property::{ASSERTABLE, checker};
use crate::lease::{Lease, Request};
use alloc::vec::Vec;
use sim_core::kernel::settings::Variation;

use crate::property_table::build_property_specs;
use sim_core::kernel::port_spec::{PortSpec, PropertySpec};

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

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Acquire => Request::Acquire,
            Operation::Release => Request::Release,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }
}
