//! Scenario bindings for events with logical timestamps.

use sim_core::kernel::text::Text;
use spec::clock::property::{assertable, checker};
use spec::clock::{AnyTime, Clocked, Request};
use spec::multicast::{BestEffort, Multicast, MulticastPort};

use super::build_property_specs;
use crate::format::{Fields, Variation, node, text};
use crate::port_spec::{PortSpec, PropertySpec};

type Unclocked = MulticastPort<Text, BestEffort>;

impl PortSpec for Clocked<Text, AnyTime, BestEffort> {
    const OPERATIONS: &'static [&'static str] = &["Multicast", "Send", "Local"];
    const SAMPLE_OPERATIONS: &'static [Variation] = Unclocked::SAMPLE_OPERATIONS;
    const AUTHENTICITY_PROPERTIES: &'static [&'static str] = Unclocked::AUTHENTICITY_PROPERTIES;
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &[
        "consistent_with_causality",
        "characterizes_causality",
        "total_order",
        "consistency",
    ];

    fn read(operation: &mut Fields<'_>) -> Option<Request<Text>> {
        match operation.name() {
            "Send" => {
                operation.positional();
                let to = operation.field("to", node(), "Destination node");
                let message = operation.field("message", text(), "Message payload");
                Some(Request::Send(to, Text::from(message.as_str())))
            }
            "Local" => {
                operation.positional();
                let label = operation.field("label", text(), "Name of the local event");
                Some(Request::Local(Text::from(label.as_str())))
            }
            _ => Unclocked::read(operation).map(Request::Multicast),
        }
    }

    fn nth_request(request: &Request<Text>, n: u64) -> Request<Text> {
        let numbered = |text: &Text| Unclocked::nth_request(&Multicast(text.clone()), n).0;
        match request {
            Request::Multicast(Multicast(text)) => Request::Multicast(Multicast(numbered(text))),
            Request::Send(to, text) => Request::Send(*to, numbered(text)),
            Request::Local(text) => Request::Local(numbered(text)),
        }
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
