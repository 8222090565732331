//! Atomic commit, as scenarios see it.

use abstractions::atomic_commit::property::{ASKABLE, checker};
use abstractions::atomic_commit::{AtomicCommit, Outcome};
use abstractions::consensus::Propose;
use abstractions::consensus::property::Measures;

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{Fields, Variation, one_of};

impl Family for AtomicCommit {
    const OPERATIONS: &'static [&'static str] = &["Propose"];
    const SAMPLE_OPERATIONS: &'static [Variation] =
        &[Variation::of(&["Propose(Commit)", "Propose(Abort)"])];
    const BETWEEN_PROCESSES: &'static [&'static str] = &["uniform_agreement", "commit_validity"];

    fn read(operation: &mut Fields<'_>) -> Option<Propose<Outcome>> {
        if operation.name() != "Propose" {
            return None;
        }
        operation.positional();
        let outcome = one_of([Outcome::Commit, Outcome::Abort]);
        let doc = "whether the node can commit";
        Some(Propose(operation.field("outcome", outcome, doc)))
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, overlay| {
            checker(name, overlay.nodes())
        })
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: Measures::METRICS,
            observer: |_, _| Box::new(Measures::default()),
        }]
    }
}
