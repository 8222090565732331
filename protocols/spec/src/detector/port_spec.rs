//! The workload operations, properties and metrics of failure detectors. They accept no requests, so there are no workload operations.

use crate::detector::Detector;
use crate::detector::property::{DetectorMetrics, Guarantees, assertable, checker};
use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use sim_core::kernel::either::Never;

use crate::property_table::{build_property_specs, is_guaranteed};
use sim_core::kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Guarantees> PortSpec for Detector<G> {
    type Operation = Never;

    fn request(operation: Never) -> Self::Request {
        match operation {}
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, G::GUARANTEED, assertable::<G>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: DetectorMetrics::METRICS,
            observer: |_, _| Box::new(DetectorMetrics::default()),
        }]
    }
}
