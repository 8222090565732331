//! Multicasts of texts, as scenarios see them.

use abstractions::multicast::property::{Latency, Promises, Spread, askable, checker};
use abstractions::multicast::{Cast, Multicast};
use sim_core::kernel::text::Text;

use super::{is_promised, judges};
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation, text};

impl<G: Promises> Family for Multicast<Text, G> {
    const OPERATIONS: &'static [&'static str] = &["Multicast"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&[r#"Multicast("extra {n}")"#])];
    const DELIVERS: bool = true;
    const BETWEEN_PROCESSES: &'static [&'static str] = &["total_order", "consistency"];

    fn read(operation: &mut Fields<'_>) -> Option<Cast<Text>> {
        if operation.name() != "Multicast" {
            return None;
        }
        operation.positional();
        let payload = operation.field("payload", text(), "what everybody is to deliver");
        Some(Cast(Text::from(payload.as_str())))
    }

    fn again(Cast(payload): &Cast<Text>, n: u64) -> Cast<Text> {
        Cast(Text::from(
            format!("{} {}", payload.as_str(), n + 1).as_str(),
        ))
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(askable::<G>(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn promises(property: &str) -> bool {
        is_promised(property, G::PROMISED, askable::<G>())
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![
            Observer {
                metrics: Spread::<Text>::METRICS,
                observer: |overlay, period| Box::new(Spread::new(overlay.nodes(), period)),
            },
            Observer {
                metrics: Latency::<Text>::METRICS,
                observer: |overlay, _| Box::new(Latency::new(overlay.nodes())),
            },
        ]
    }
}
