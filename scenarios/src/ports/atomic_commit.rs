//! Scenario bindings for atomic commit.

use abstractions::atomic_commit::property::{ASKABLE, checker};
use abstractions::atomic_commit::{AtomicCommit, TransactionOutcome};
use abstractions::consensus::Propose;
use abstractions::consensus::property::Measures;

use super::judges;
use crate::format::{Fields, Variation, one_of};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

impl PortSpec for AtomicCommit {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Commit)", "Propose(Abort)"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["uniform_agreement", "commit_validity"];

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
        judges(ASKABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: Measures::METRICS,
            observer: |_, _| Box::new(Measures::default()),
        }]
    }
}
