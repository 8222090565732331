//! Scenario bindings for failure detectors. They accept no requests, so there are no workload operations.

use sim_core::kernel::either::Never;
use spec::detector::Detector;
use spec::detector::property::{DetectorMetrics, Guarantees, assertable, checker};

use super::{build_property_specs, is_guaranteed};
use crate::format::Fields;
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Guarantees> PortSpec for Detector<G> {
    const OPERATIONS: &'static [&'static str] = &[];

    fn read(_: &mut Fields<'_>) -> Option<Never> {
        None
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
