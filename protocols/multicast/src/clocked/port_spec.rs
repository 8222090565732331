//! The workload operations, properties and metrics of events with logical timestamps.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use clocks::AnyTime;
use kernel::id::NodeId;
use kernel::port_spec::{Boundary, BoundaryOf, PayloadScope, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;
use kernel::text::Text;
use serde::Serialize;

use super::Indication;
use crate::clocked::property::{assertable, checker};
use crate::clocked::{Clocked, Request};
use crate::{BestEffort, Multicast, MulticastPort};

type Unclocked = MulticastPort<Text, BestEffort>;

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Send a message to the whole group.
    #[setting(omit_names)]
    Multicast {
        /// Message payload.
        payload: Text,
    },
    /// Send a message to one node.
    #[setting(omit_names)]
    Send {
        /// Destination node.
        to: NodeId,
        /// Message payload.
        message: Text,
    },
    /// Record a local event.
    #[setting(omit_names)]
    Local {
        /// Name of the local event.
        label: Text,
    },
}

impl PortSpec for Clocked<Text, AnyTime, BestEffort> {
    type Operation = Operation;

    const RESULT_KINDS: &'static [&'static str] = &["Delivered", "Received", "Local"];

    const SAMPLE_OPERATIONS: &'static [Variation] = Unclocked::SAMPLE_OPERATIONS;

    fn output_fields(indication: &Indication<Text, AnyTime>) -> impl Serialize {
        #[derive(Serialize)]
        #[serde(untagged)]
        enum Time<'a> {
            Count(u64),
            Vector(BTreeMap<NodeId, u32>),
            Other(&'a AnyTime),
        }

        #[derive(Serialize)]
        struct Fields<'a> {
            payload: &'a Text,
            #[serde(skip_serializing_if = "Option::is_none")]
            origin: Option<NodeId>,
            timestamp: Time<'a>,
        }

        let (payload, origin) = match indication {
            Indication::Multicast(it) | Indication::Sent(it) | Indication::Local(it) => {
                (&it.payload, None)
            }
            Indication::Delivered { message, .. } | Indication::Received { message, .. } => {
                (&message.payload, Some(message.origin))
            }
        };
        let timestamp = match indication.timestamp() {
            AnyTime::Lamport(time) => Time::Count(time.count),
            AnyTime::Vector(time) => Time::Vector(time.entries().collect()),
            other => Time::Other(other),
        };
        Fields { payload, origin, timestamp }
    }

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(_, Request::Local(_)) => None,
        Observation::Requested(..) => Some(Boundary::Start),
        _ => None,
    });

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
