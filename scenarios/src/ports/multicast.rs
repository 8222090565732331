//! Scenario bindings for multicast of strings.

use sim_core::kernel::text::Text;
use spec::multicast::property::{DeliveryLatency, Dissemination, Guarantees, assertable, checker};
use spec::multicast::{Multicast, MulticastPort};

use super::{build_property_specs, is_guaranteed};
use crate::format::{Fields, Variation, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Guarantees> PortSpec for MulticastPort<Text, G> {
    const OPERATIONS: &'static [&'static str] = &["Multicast"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Multicast("extra {n}")"#])];
    const AUTHENTICITY_PROPERTIES: &'static [&'static str] = &["no_creation", "integrity"];
    const HAS_DELIVERY_METRIC: bool = true;
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["total_order", "consistency"];

    fn read(operation: &mut Fields<'_>) -> Option<Multicast<Text>> {
        if operation.name() != "Multicast" {
            return None;
        }
        operation.positional();
        let payload = operation.field("payload", text(), "Message payload");
        Some(Multicast(Text::from(payload.as_str())))
    }

    fn nth_request(Multicast(payload): &Multicast<Text>, n: u64) -> Multicast<Text> {
        Multicast(Text::from(
            format!("{} {}", payload.as_str(), n + 1).as_str(),
        ))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(assertable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, G::GUARANTEED, assertable::<G>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: Dissemination::<Text>::METRICS,
                observer: |overlay, period| Box::new(Dissemination::new(overlay.nodes(), period)),
            },
            MetricSpec {
                metrics: DeliveryLatency::<Text>::METRICS,
                observer: |overlay, _| Box::new(DeliveryLatency::new(overlay.nodes())),
            },
        ]
    }
}
