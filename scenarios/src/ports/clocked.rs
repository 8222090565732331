//! Scenario bindings for multicast with clock timestamps on sends and deliveries.

use sim_core::kernel::text::Text;
use spec::clock::property::{assertable, checker};
use spec::clock::{AnyTime, Clocked};
use spec::multicast::{BestEffort, Broadcast, Multicast};

use super::build_property_specs;
use crate::format::{Fields, Variation};
use crate::port_spec::{PortSpec, PropertySpec};

type Unclocked = Multicast<Text, BestEffort>;

impl PortSpec for Clocked<Text, AnyTime, BestEffort> {
    const OPERATIONS: &'static [&'static str] = Unclocked::OPERATIONS;
    const SAMPLE_OPERATIONS: &'static [Variation] = Unclocked::SAMPLE_OPERATIONS;
    const AUTHENTICITY_PROPERTIES: &'static [&'static str] = Unclocked::AUTHENTICITY_PROPERTIES;
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &[
        "consistent_with_causality",
        "characterizes_causality",
        "total_order",
        "consistency",
    ];

    fn read(operation: &mut Fields<'_>) -> Option<Broadcast<Text>> {
        Unclocked::read(operation)
    }

    fn nth_request(request: &Broadcast<Text>, n: u64) -> Broadcast<Text> {
        Unclocked::nth_request(request, n)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<BestEffort>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn guarantees(property: &str) -> bool {
        Unclocked::guarantees(property)
    }
}
