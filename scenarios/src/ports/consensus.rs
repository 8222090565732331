//! Scenario bindings for consensus on strings and binary consensus.

use sim_core::kernel::port::Payload;
use sim_core::kernel::text::Text;
use spec::consensus::property::{ConsensusMetrics, Guarantees, assertable, checker};
use spec::consensus::{Bit, Consensus, Propose, Randomized, Uniform};

use super::{build_property_specs, is_guaranteed};
use crate::format::{Fields, Variation, one_of, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

const VALUE_DOC: &str = "Value to propose";

fn properties<V: Payload, G: Guarantees>() -> Vec<PropertySpec<Consensus<V, G>>> {
    build_property_specs(assertable::<G>(), |name, overlay| {
        checker(name, overlay.nodes())
    })
}

fn observers<V: Payload, G: Guarantees>() -> Vec<MetricSpec<Consensus<V, G>>> {
    vec![MetricSpec {
        metrics: ConsensusMetrics::METRICS,
        observer: |_, _| Box::new(ConsensusMetrics::default()),
    }]
}

impl PortSpec for Consensus<Text, Uniform> {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[r#"Propose("extra {n}")"#])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["agreement", "uniform_agreement"];

    fn read(operation: &mut Fields<'_>) -> Option<Propose<Text>> {
        if operation.name() != "Propose" {
            return None;
        }
        operation.positional();
        let value = operation.field("value", text(), VALUE_DOC);
        Some(Propose(Text::from(value.as_str())))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        properties()
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, Uniform::GUARANTEED, assertable::<Uniform>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        observers()
    }
}

impl PortSpec for Consensus<Bit, Randomized> {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Zero)", "Propose(One)"])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] = &["agreement", "uniform_agreement"];

    fn read(operation: &mut Fields<'_>) -> Option<Propose<Bit>> {
        if operation.name() != "Propose" {
            return None;
        }
        operation.positional();
        let bit = one_of([Bit::Zero, Bit::One]);
        Some(Propose(operation.field("value", bit, VALUE_DOC)))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        properties()
    }

    fn guarantees(property: &str) -> bool {
        is_guaranteed(property, Randomized::GUARANTEED, assertable::<Randomized>())
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        observers()
    }
}
