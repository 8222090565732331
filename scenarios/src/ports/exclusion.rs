//! Scenario bindings for mutual exclusion.

use spec::exclusion::property::{ASSERTABLE, ExclusionMetrics, checker};
use spec::exclusion::{Exclusion, ExclusionRequest};

use super::build_property_specs;
use crate::format::{Fields, Variation};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for Exclusion {
    const OPERATIONS: &'static [&'static str] = &["Enter", "Exit"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Enter", "Exit"])];
    const TIMED_PROPERTIES: &'static [&'static str] = &["request_order"];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["mutual_exclusion", "request_order"];

    fn read(operation: &mut Fields<'_>) -> Option<ExclusionRequest> {
        match operation.name() {
            "Enter" => Some(ExclusionRequest::Enter),
            "Exit" => Some(ExclusionRequest::Exit),
            _ => None,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }

    /// Request order is not guaranteed, because a later request can be granted before an earlier one has reached any
    /// other node.
    fn guarantees(property: &str) -> bool {
        property != "request_order"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: ExclusionMetrics::METRICS,
            observer: |_, _| Box::new(ExclusionMetrics::default()),
        }]
    }
}
