//! Scenario bindings for mutual exclusion.

use abstractions::exclusion::property::{ASKABLE, Measures, checker};
use abstractions::exclusion::{Exclusion, ExclusionRequest};

use super::judges;
use crate::format::{Fields, Variation};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for Exclusion {
    const OPERATIONS: &'static [&'static str] = &["Enter", "Exit"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Enter", "Exit"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["mutual_exclusion", "request_order"];

    fn read(operation: &mut Fields<'_>) -> Option<ExclusionRequest> {
        match operation.name() {
            "Enter" => Some(ExclusionRequest::Enter),
            "Exit" => Some(ExclusionRequest::Exit),
            _ => None,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| checker(name))
    }

    /// The order of requests that have not reached any other node yet is not guaranteed.
    fn promises(property: &str) -> bool {
        property != "request_order"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: Measures::METRICS,
            observer: |_, _| Box::new(Measures::default()),
        }]
    }
}
