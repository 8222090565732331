//! Scenario bindings for sagas.

use abstractions::saga::property::{ASKABLE, Measures, checker};
use abstractions::saga::{Begin, SagaCluster, adapt_to_cluster};
use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;

use super::judges;
use crate::format::{Fields, Variation};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for SagaCluster {
    const OPERATIONS: &'static [&'static str] = &["Begin"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Begin"])];

    fn read(operation: &mut Fields<'_>) -> Option<Req<Self>> {
        (operation.name() == "Begin").then_some(Either::Left(Begin))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| {
            checker(name).map(adapt_to_cluster)
        })
    }

    /// Sagas do not guarantee isolation: the effects of each step are visible immediately.
    fn promises(property: &str) -> bool {
        property != "isolation"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: Measures::METRICS,
            observer: |_, _| adapt_to_cluster(Box::new(Measures::default())),
        }]
    }
}
