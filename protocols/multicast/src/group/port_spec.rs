//! The workload operations, properties and metrics of group communication.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::port_spec::PayloadScope;
use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::settings::Variation;
use kernel::text::Text;

use crate::group::property::{ASSERTABLE, GroupMetrics, checker};
use crate::group::{GroupCommunication, GroupMessage, GroupRequest, Mode};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Send a message to the whole group.
    Multicast {
        /// Message payload.
        payload: Text,
        /// Destination group. Default: all nodes.
        group: Option<Text>,
    },
    /// Send a message to one member of the group.
    Anycast {
        /// Message payload.
        payload: Text,
        /// Destination group. Default: all nodes.
        group: Option<Text>,
    },
    /// Start the election of a coordinator.
    Elect,
}

impl PortSpec for GroupCommunication {
    type Operation = Operation;

    const RESULT_KINDS: &'static [&'static str] = &["Deliver"];

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Multicast("extra {n}")"#, r#"Anycast("extra {n}")"#, "Elect"])];

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Multicast { payload, group } => {
                GroupRequest::Send(GroupMessage { mode: Mode::Multicast, group, payload })
            }
            Operation::Anycast { payload, group } => {
                GroupRequest::Send(GroupMessage { mode: Mode::Anycast, group, payload })
            }
            Operation::Elect => GroupRequest::Elect,
        }
    }

    const PAYLOAD_SCOPE: PayloadScope = PayloadScope::Node;

    fn payload(request: &mut GroupRequest) -> Option<&mut Text> {
        match request {
            GroupRequest::Send(GroupMessage { payload, .. }) => Some(payload),
            _ => None,
        }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: GroupMetrics::METRICS,
            observer: |_, _| Box::new(GroupMetrics::default()),
        }]
    }
}
