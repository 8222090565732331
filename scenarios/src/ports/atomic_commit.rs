//! Scenario bindings for atomic commit.

use spec::atomic_commit::property::{ASSERTABLE, checker};
use spec::atomic_commit::{AtomicCommit, TransactionOutcome};
use spec::consensus::Propose;
use spec::consensus::property::ConsensusMetrics;

use super::build_property_specs;
use crate::format::{Fields, Variation, one_of};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for AtomicCommit {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Commit)", "Propose(Abort)"])];
    const CROSS_NODE_PROPERTIES: &'static [&'static str] =
        &["uniform_agreement", "commit_validity"];

    fn read(operation: &mut Fields<'_>) -> Option<Propose<TransactionOutcome>> {
        if operation.name() != "Propose" {
            return None;
        }
        operation.positional();
        let outcome = one_of([TransactionOutcome::Commit, TransactionOutcome::Abort]);
        let doc = "Whether the node can commit";
        Some(Propose(operation.field("outcome", outcome, doc)))
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: ConsensusMetrics::METRICS,
            observer: |_, _| Box::new(ConsensusMetrics::default()),
        }]
    }
}
