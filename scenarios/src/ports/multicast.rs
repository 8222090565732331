//! Scenario bindings for multicast of strings.

use abstractions::multicast::property::{Dissemination, Latency, Promises, askable, checker};
use abstractions::multicast::{Broadcast, Multicast};
use sim_core::kernel::text::Text;

use super::{is_promised, judges};
use crate::format::{Fields, Variation, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl<G: Promises> PortSpec for Multicast<Text, G> {
    const OPERATIONS: &'static [&'static str] = &["Multicast"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Multicast("extra {n}")"#])];
    const DELIVERS: bool = true;
    const BETWEEN_PROCESSES: &'static [&'static str] = &["total_order", "consistency"];

    fn read(operation: &mut Fields<'_>) -> Option<Broadcast<Text>> {
        if operation.name() != "Multicast" {
            return None;
        }
        operation.positional();
        let payload = operation.field("payload", text(), "Message payload");
        Some(Broadcast(Text::from(payload.as_str())))
    }

    fn again(Broadcast(payload): &Broadcast<Text>, n: u64) -> Broadcast<Text> {
        Broadcast(Text::from(
            format!("{} {}", payload.as_str(), n + 1).as_str(),
        ))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        judges(askable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn promises(property: &str) -> bool {
        is_promised(property, G::PROMISED, askable::<G>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: Dissemination::<Text>::METRICS,
                observer: |overlay, period| Box::new(Dissemination::new(overlay.nodes(), period)),
            },
            MetricSpec {
                metrics: Latency::<Text>::METRICS,
                observer: |overlay, _| Box::new(Latency::new(overlay.nodes())),
            },
        ]
    }
}
