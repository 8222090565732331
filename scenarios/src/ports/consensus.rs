//! Scenario bindings for consensus on strings and binary consensus.

use abstractions::consensus::property::{Measures, Promises, askable, checker};
use abstractions::consensus::{Bit, Consensus, Propose, Randomized, Uniform};
use sim_core::kernel::port::Payload;
use sim_core::kernel::text::Text;

use super::{is_promised, judges};
use crate::format::{Fields, Variation, one_of, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

const VALUE: &str = "Value to propose";

fn properties<V: Payload, G: Promises>() -> Vec<PropertySpec<Consensus<V, G>>> {
    judges(askable::<G>(), |name, overlay| {
        checker(name, overlay.nodes())
    })
}

fn observers<V: Payload, G: Promises>() -> Vec<MetricSpec<Consensus<V, G>>> {
    vec![MetricSpec {
        metrics: Measures::METRICS,
        observer: |_, _| Box::new(Measures::default()),
    }]
}

impl PortSpec for Consensus<Text, Uniform> {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[r#"Propose("extra {n}")"#])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["agreement", "uniform_agreement"];

    fn read(operation: &mut Fields<'_>) -> Option<Propose<Text>> {
        if operation.name() != "Propose" {
            return None;
        }
        operation.positional();
        let value = operation.field("value", text(), VALUE);
        Some(Propose(Text::from(value.as_str())))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        properties()
    }

    fn promises(property: &str) -> bool {
        is_promised(property, Uniform::PROMISED, askable::<Uniform>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        observers()
    }
}

impl PortSpec for Consensus<Bit, Randomized> {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Zero)", "Propose(One)"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["agreement", "uniform_agreement"];

    fn read(operation: &mut Fields<'_>) -> Option<Propose<Bit>> {
        if operation.name() != "Propose" {
            return None;
        }
        operation.positional();
        let bit = one_of([Bit::Zero, Bit::One]);
        Some(Propose(operation.field("value", bit, VALUE)))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        properties()
    }

    fn promises(property: &str) -> bool {
        is_promised(property, Randomized::PROMISED, askable::<Randomized>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        observers()
    }
}
