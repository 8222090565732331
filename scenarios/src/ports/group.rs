//! Scenario bindings for group communication.

use sim_core::kernel::text::Text;
use spec::group::property::{ASSERTABLE, GroupMetrics, checker};
use spec::group::{GroupCommunication, GroupMessage, GroupRequest, Mode};

use super::build_property_specs;
use crate::format::{Fields, Variation, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for GroupCommunication {
    const OPERATIONS: &'static [&'static str] = &["Multicast", "Anycast", "Elect"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        r#"Multicast("extra {n}")"#,
        r#"Anycast("extra {n}")"#,
        "Elect",
    ])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] =
        &["single_receiver", "group_order", "unique_coordinator"];

    fn read(operation: &mut Fields<'_>) -> Option<GroupRequest> {
        let mode = match operation.name() {
            "Multicast" => Mode::Multicast,
            "Anycast" => Mode::Anycast,
            "Elect" => return Some(GroupRequest::Elect),
            _ => return None,
        };
        operation.shorthand();
        let payload = operation.field("payload", text(), "Message payload");
        let group = operation.optional("group", text(), "Destination group. Default: all nodes.");
        Some(GroupRequest::Send(GroupMessage {
            mode,
            group: group.as_deref().map(Text::from),
            payload: Text::from(payload.as_str()),
        }))
    }

    fn nth_request(request: &GroupRequest, n: u64) -> GroupRequest {
        let mut request = request.clone();
        if let GroupRequest::Send(GroupMessage { payload, .. }) = &mut request {
            *payload = Text::from(format!("{} {}", payload.as_str(), n + 1).as_str());
        }
        request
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
