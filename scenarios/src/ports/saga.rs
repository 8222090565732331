//! Scenario bindings for sagas.

use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;
use spec::saga::property::{ASSERTABLE, SagaMetrics, checker};
use spec::saga::{Begin, SagaCluster, adapt_to_cluster};

use super::build_property_specs;
use crate::format::{Fields, Variation};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for SagaCluster {
    const OPERATIONS: &'static [&'static str] = &["Begin"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Begin"])];

    fn read(operation: &mut Fields<'_>) -> Option<Req<Self>> {
        (operation.name() == "Begin").then_some(Either::Left(Begin))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| {
            checker(name).map(adapt_to_cluster)
        })
    }

    /// Sagas do not guarantee isolation: the effects of each step are visible immediately.
    fn guarantees(property: &str) -> bool {
        property != "isolation"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: SagaMetrics::METRICS,
            observer: |_, _| adapt_to_cluster(Box::new(SagaMetrics::default())),
        }]
    }
}
