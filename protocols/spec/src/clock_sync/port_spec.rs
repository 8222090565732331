//! The workload operations, properties and metrics of clock synchronization.

use crate::clock_sync::property::{ASSERTABLE, ClockSyncMetrics, checker};
use crate::clock_sync::{ClockSync, Synchronize};
use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use sim_core::kernel::settings::Variation;

use crate::property_table::build_property_specs;
use sim_core::kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Set the node's clock from the time server.
    Synchronize,
}

impl PortSpec for ClockSync {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Synchronize"])];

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
