//! The workload operations, properties and metrics of clock synchronization.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::port_spec::{Boundary, BoundaryOf, MetricSpec, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;

use crate::clock_sync::property::{ASSERTABLE, ClockSyncMetrics, checker};
use crate::clock_sync::{ClockSync, Synchronize};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Set the node's clock from the time server.
    Synchronize,
}

impl PortSpec for ClockSync {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Synchronize"])];

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(..) => Some(Boundary::StartUnlessOpen),
        Observation::Indicated(..) => Some(Boundary::End),
        _ => None,
    });

    fn request(Operation::Synchronize: Operation) -> Self::Request {
        Synchronize
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: ClockSyncMetrics::METRICS,
            observer: |_, _| Box::new(ClockSyncMetrics::default()),
        }]
    }
}
