//! The workload operations, properties and metrics of service graphs.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::either::Either;
use kernel::port_spec::{
    Correlate, Explainer, MetricSpec, PortSpec, PropertySpec, RequestSpan, ViolatedBound,
};
use kernel::property::{Metric, Observation, Property};
use rpc::property::{CallCounts, CallMetrics, Latency};

use super::critical_path::{CriticalPath, request_span};
use crate::property::{ASSERTABLE, METRICS, OnRpc, Scope, Telemetry, checker};
use crate::{Indication, Invoke, Keys, ServiceGraph};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Call an endpoint of a service.
    Call(Invoke),
}

impl PortSpec for ServiceGraph {
    type Operation = Operation;

    const RESULT_KINDS: &'static [&'static str] = &["Finished"];

    const LABELED_METRICS: &'static [Metric] = METRICS;

    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        Observation::Indicated(_, Indication::Rpc(Either::Left(event))) => {
            Some(event.correlation())
        }
        _ => None,
    });

    fn request(Operation::Call(request): Operation) -> Self::Request {
        request
    }

    fn nth_request(request: &Invoke, n: u64) -> Invoke {
        let keys = match request.keys {
            Keys::Sequential { count } => {
                Keys::Constant { key: u32::try_from(n % u64::from(count)).unwrap_or(0) }
            }
            keys => keys,
        };
        Invoke { keys, ..request.clone() }
    }

    fn is_result(indication: &Self::Indication) -> bool {
        matches!(
            indication,
            Indication::Rpc(Either::Left(rpc::CallEvent::Finished {
                outcome: rpc::CallOutcome::Success(_),
                ..
            }))
        )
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
                metrics: CallCounts::METRICS,
                observer: |_, _| Box::new(OnRpc(CallCounts::default())),
            },
        ]
    }

    fn is_metric_sample(indication: &Indication) -> bool {
        matches!(
            indication,
            Indication::Called(_)
                | Indication::Served(_)
                | Indication::Capacity(_)
                | Indication::Usage(_)
                | Indication::Peak(_)
        )
    }

    const SPAN: Option<fn(&Self::Indication) -> Option<RequestSpan>> = Some(request_span);

    fn explainer(bound: &ViolatedBound<'_>) -> Option<Box<dyn Explainer<Self>>> {
        Some(Box::new(CriticalPath::new(bound)?))
    }

    fn labeled_observer(
        name: &'static str,
        base: &str,
        label: &str,
    ) -> Option<Box<dyn Property<Self>>> {
        Some(Box::new(Telemetry::new(name, base, Scope::new(label))?))
    }
}
