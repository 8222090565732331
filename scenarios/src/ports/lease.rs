//! Scenario bindings for leases.

use spec::lease::property::{ASSERTABLE, checker};
use spec::lease::{Lease, Request};

use super::build_property_specs;
use crate::format::{Fields, Variation};
use crate::port_spec::{PortSpec, PropertySpec};

impl PortSpec for Lease {
    const OPERATIONS: &'static [&'static str] = &["Acquire", "Release"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Acquire", "Release"])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["mutual_exclusion"];

    fn read(operation: &mut Fields<'_>) -> Option<Request> {
        match operation.name() {
            "Acquire" => Some(Request::Acquire),
            "Release" => Some(Request::Release),
            _ => None,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }
}
