//! Scenario bindings for links that carry strings.

use sim_core::kernel::port::{Group, Link, Transmit};
use sim_core::kernel::text::Text;
use spec::link::property::{Guarantees, assertable, checker};

use super::{build_property_specs, is_guaranteed};
use crate::format::{Fields, Variation, node, text};
use crate::port_spec::{PortSpec, PropertySpec};

impl<Q: Guarantees> PortSpec for Link<Text, Q> {
    const OPERATIONS: &'static [&'static str] = &["Send", "SendToAll"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        r#"Send({node}, "extra {n}")"#,
        r#"SendToAll("extra {n}")"#,
    ])];
    const AUTHENTICITY_PROPERTIES: &'static [&'static str] = &["no_creation", "authenticity"];
    const HAS_DELIVERY_METRIC: bool = true;

    fn read(operation: &mut Fields<'_>) -> Option<Transmit<Text>> {
        operation.positional();
        let to = match operation.name() {
            "Send" => Group::One(operation.field("to", node(), "Destination node")),
            "SendToAll" => Group::All,
            _ => return None,
        };
        let msg = operation.field("message", text(), "Message payload");
        Some(Transmit {
            to,
            msg: Text::from(msg.as_str()),
        })
    }

    fn nth_request(Transmit { to, msg }: &Transmit<Text>, n: u64) -> Transmit<Text> {
        let msg = Text::from(format!("{} {}", msg.as_str(), n + 1).as_str());
        Transmit { to: *to, msg }
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<Q>(), checker)
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, Q::GUARANTEED, assertable::<Q>())
    }
}
