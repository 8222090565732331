//! The workload operations, properties and metrics of sagas.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::either::Either;
use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::settings::Variation;

use crate::saga::property::{ASSERTABLE, SagaMetrics, checker};
use crate::saga::{Begin, SagaCluster, adapt_to_cluster};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Start a saga.
    Begin,
}

impl PortSpec for SagaCluster {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Begin"])];

    fn request(Operation::Begin: Operation) -> Self::Request {
        Either::Left(Begin)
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
