//! Scenario bindings for leases.

use abstractions::lease::property::{ASKABLE, checker};
use abstractions::lease::{Lease, Request};

use super::judges;
use crate::format::{Fields, Variation};
use crate::port_spec::{PortSpec, PropertySpec};

impl PortSpec for Lease {
    const OPERATIONS: &'static [&'static str] = &["Acquire", "Release"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Acquire", "Release"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["mutual_exclusion"];

    fn read(operation: &mut Fields<'_>) -> Option<Request> {
        match operation.name() {
            "Acquire" => Some(Request::Acquire),
            "Release" => Some(Request::Release),
            _ => None,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| checker(name))
    }
}
