//! The workload operations, properties and metrics of mutual exclusion.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::port_spec::{
    Boundary, BoundaryOf, Correlate, Correlation, MetricSpec, PortSpec, PropertySpec,
};
use kernel::property::Observation;
use kernel::settings::Variation;

use crate::exclusion::property::{ASSERTABLE, ExclusionMetrics, checker};
use crate::exclusion::{Exclusion, ExclusionIndication, ExclusionRequest};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Request entry to the critical section.
    Enter,
    /// Exit the critical section early.
    Exit,
}

/// The ID of every `Enter`. No request of a Python class has this number.
const ENTRY: u64 = u64::MAX;

impl PortSpec for Exclusion {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&["Enter", "Exit"])];

    /// A client thinks again when its node exits. A node ignores an `Enter` until then, so the exit
    /// ends those too.
    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        Observation::Requested(_, ExclusionRequest::Enter) => Some(Correlation::Started(ENTRY)),
        Observation::Requested(_, ExclusionRequest::Exit) => Some(Correlation::Unsupported),
        Observation::Indicated(_, ExclusionIndication::Exited) => {
            Some(Correlation::FinishedAll(ENTRY))
        }
        _ => None,
    });

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(_, ExclusionRequest::Enter) => Some(Boundary::StartUnlessOpen),
        Observation::Indicated(_, ExclusionIndication::Exited) => Some(Boundary::End),
        _ => None,
    });

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Enter => ExclusionRequest::Enter,
            Operation::Exit => ExclusionRequest::Exit,
        }
    }

    fn is_result(indication: &Self::Indication) -> bool {
        *indication == ExclusionIndication::Entered
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| checker(name))
    }

    /// Request order is not guaranteed, because a later request can be granted before an earlier
    /// one has reached any other node.
    fn guarantees(property: &str) -> bool {
        property != "request_order"
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: ExclusionMetrics::METRICS,
            observer: |_, _| Box::new(ExclusionMetrics::default()),
        }]
    }
}
