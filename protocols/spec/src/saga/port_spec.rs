//! The workload operations, properties and metrics of sagas.

use crate::saga::property::{ASSERTABLE, SagaMetrics, checker};
use crate::saga::{Begin, SagaCluster, adapt_to_cluster};
use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use sim_core::kernel::either::Either;
use sim_core::kernel::settings::Variation;

use crate::property_table::build_property_specs;
use sim_core::kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};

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
