//! Scenario bindings for clock synchronization.

use spec::clock_sync::property::{ASSERTABLE, ClockSyncMetrics, checker};
use spec::clock_sync::{ClockSync, Synchronize};

use super::build_property_specs;
use crate::format::{Fields, Variation};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for ClockSync {
    const TIMED_PROPERTIES: &'static [&'static str] = &["bounded_error"];
    const OPERATIONS: &'static [&'static str] = &["Synchronize"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Synchronize"])];

    fn read(operation: &mut Fields<'_>) -> Option<Synchronize> {
        (operation.name() == "Synchronize").then_some(Synchronize)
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
