//! Scenario bindings for failure detectors. They accept no requests, so there are no workload operations.

use abstractions::detector::Detector;
use abstractions::detector::property::{DetectorMetrics, Promises, askable, checker};
use sim_core::kernel::either::Never;

use super::{is_promised, judges};
use crate::format::Fields;
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Promises> PortSpec for Detector<G> {
    const OPERATIONS: &'static [&'static str] = &[];

    fn read(_: &mut Fields<'_>) -> Option<Never> {
        None
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(askable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn promises(property: &str) -> bool {
        is_promised(property, G::PROMISED, askable::<G>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: DetectorMetrics::METRICS,
            observer: |_, _| Box::new(DetectorMetrics::default()),
        }]
    }
}
