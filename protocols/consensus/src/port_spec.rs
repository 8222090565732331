//! The workload operations, properties and metrics of consensus on strings and binary consensus.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::{build_property_specs, is_guaranteed};
use kernel::port::Payload;
use kernel::port_spec::{Boundary, BoundaryOf, MetricSpec, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;
use kernel::text::Text;

use crate::property::{ConsensusMetrics, Guarantees, assertable, checker};
use crate::{Bit, Consensus, Propose, Randomized, Uniform};

fn properties<V: Payload, G: Guarantees>() -> Vec<PropertySpec<Consensus<V, G>>> {
    build_property_specs(assertable::<G>(), |name, overlay| checker(name, overlay.nodes()))
}

fn observers<V: Payload, G: Guarantees>() -> Vec<MetricSpec<Consensus<V, G>>> {
    vec![MetricSpec {
        metrics: ConsensusMetrics::METRICS,
        observer: |overlay, _| Box::new(ConsensusMetrics::new(overlay.nodes())),
    }]
}

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Propose a value to be decided.
    #[setting(omit_names)]
    Propose {
        /// Value to propose.
        value: Text,
    },
}

/// A workload operation of binary consensus.
#[derive(macros::Settings)]
pub enum BinaryOperation {
    /// Propose a value to be decided.
    #[setting(omit_names)]
    Propose {
        /// Value to propose.
        value: Bit,
    },
}

impl PortSpec for Consensus<Text, Uniform> {
    type Operation = Operation;

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[r#"Propose("extra {n}")"#])];

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(..) => Some(Boundary::StartShared),
        _ => None,
    });

    fn request(Operation::Propose { value }: Operation) -> Self::Request {
        Propose(value)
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
    type Operation = BinaryOperation;

    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Zero)", "Propose(One)"])];

    const BOUNDARY: Option<BoundaryOf<Self>> = Some(|observation| match observation {
        Observation::Requested(..) => Some(Boundary::StartShared),
        _ => None,
    });

    fn request(BinaryOperation::Propose { value }: BinaryOperation) -> Self::Request {
        Propose(value)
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
