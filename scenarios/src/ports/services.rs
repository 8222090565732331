//! Scenario bindings for service graphs.

use sim_core::kernel::property::{Metric, Property};
use sim_core::kernel::settings::Settings;
use spec::rpc::property::{Availability, CallMetrics, Latency};
use spec::services::property::{ASSERTABLE, METRICS, OnRpc, Scope, Telemetry, checker};
use spec::services::{Invoke, Keys, ServiceGraph};

use super::build_property_specs;
use crate::format::Fields;
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for ServiceGraph {
    const OPERATIONS: &'static [&'static str] = &["Call"];
    const TIMED_PROPERTIES: &'static [&'static str] = &["deadline_respected"];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["at_most_once_effect"];
    const LABELED_METRICS: &'static [Metric] = METRICS;

    fn read(operation: &mut Fields<'_>) -> Option<Invoke> {
        (operation.name() == "Call").then(|| {
            operation.shorthand();
            Invoke::read(operation)
        })
    }

    fn nth_request(request: &Invoke, n: u64) -> Invoke {
        let keys = match request.keys {
            Keys::Sequential { count } => Keys::Constant {
                key: u32::try_from(n % u64::from(count)).unwrap_or(0),
            },
            keys => keys,
        };
        Invoke {
            keys,
            ..request.clone()
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }

    /// Without a label, the RPC metrics describe the calls of the workload.
    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: CallMetrics::METRICS,
                observer: |_, _| Box::new(OnRpc(CallMetrics::default())),
            },
            MetricSpec {
                metrics: Latency::METRICS,
                observer: |_, _| Box::new(OnRpc(Latency::default())),
            },
            MetricSpec {
                metrics: Availability::METRICS,
                observer: |_, _| Box::new(OnRpc(Availability::default())),
            },
        ]
    }

    fn labeled_observer(
        name: &'static str,
        base: &str,
        label: &str,
    ) -> Option<Box<dyn Property<Self>>> {
        Some(Box::new(Telemetry::new(name, base, Scope::new(label))?))
    }
}
