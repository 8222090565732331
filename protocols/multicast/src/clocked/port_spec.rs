//! The workload operations, properties and metrics of events with logical timestamps.

use alloc::vec::Vec;

use base::clock::AnyTime;
use base::property_table::build_property_specs;
use kernel::id::NodeId;
use kernel::port_spec::PayloadScope;
use kernel::port_spec::{PortSpec, PropertySpec};
use kernel::settings::Variation;
use kernel::text::Text;

use crate::clocked::property::{assertable, checker};
use crate::clocked::{Clocked, Request};
use crate::{BestEffort, Multicast, MulticastPort};

type Unclocked = MulticastPort<Text, BestEffort>;

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Send a message to the whole group.
    #[setting(positional)]
    Multicast {
        /// Message payload.
        payload: Text,
    },
    /// Send a message to one node.
    #[setting(positional)]
    Send {
        /// Destination node.
        to: NodeId,
        /// Message payload.
        message: Text,
    },
    /// Record a local event.
    #[setting(positional)]
    Local {
        /// Name of the local event.
        label: Text,
    },
}

impl PortSpec for Clocked<Text, AnyTime, BestEffort> {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = Unclocked::SAMPLE_OPERATIONS;

    fn request(operation: Operation) -> Self::Request {
        match operation {
            Operation::Multicast { payload } => Request::Multicast(Multicast(payload)),
            Operation::Send { to, message } => Request::Send(to, message),
            Operation::Local { label } => Request::Local(label),
        }
    }

    const PAYLOAD_SCOPE: PayloadScope = PayloadScope::Node;

    fn payload(request: &mut Request<Text>) -> Option<&mut Text> {
        let (Request::Multicast(Multicast(text)) | Request::Send(_, text) | Request::Local(text)) =
            request;
        Some(text)
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<BestEffort>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn guarantees(property: &str) -> bool {
        Unclocked::guarantees(property)
    }
}
