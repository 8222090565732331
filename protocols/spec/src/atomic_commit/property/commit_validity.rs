//! The commit-validity property of atomic commit.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::atomic_commit::port::{AtomicCommit, TransactionOutcome};
use crate::consensus::{Decide, Propose};

/// Checker for commit-validity (NBAC3): a process decides to commit only if all processes have previously proposed to
/// commit.
///
/// Only the first proposal of each process counts. Decisions of Byzantine and excluded processes are ignored.
#[derive(Clone, Debug, Hash)]
pub struct CommitValidity {
    nodes: u32,
    failures: FailurePattern,
    /// The first proposal of each process.
    proposed: BTreeMap<NodeId, TransactionOutcome>,
    decisions: u64,
}

impl CommitValidity {
    /// Creates a checker for `nodes` processes.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        CommitValidity {
            nodes,
            failures: FailurePattern::new(),
            proposed: BTreeMap::new(),
            decisions: 0,
        }
    }
}

impl Property<AtomicCommit> for CommitValidity {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, AtomicCommit>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Requested(node, Propose(proposal)) => {
                self.proposed.entry(*node).or_insert(*proposal);
            }
            Observation::Indicated(node, Decide(decision))
                if !self.failures.is_untrusted(*node) =>
            {
                self.decisions += 1;
                let voted_commit =
                    |other: &NodeId| self.proposed.get(other) == Some(&TransactionOutcome::Commit);
                let other = (0..self.nodes)
                    .map(NodeId)
                    .find(|other| !voted_commit(other));
                if let (TransactionOutcome::Commit, Some(other)) = (decision, other) {
                    let message = format!(
                        "node {} decided to commit, but node {} had not voted to commit",
                        node.0, other.0
                    );
                    return Err(Violation::new(moment, &[*node, other], message));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.decisions, "decision")
    }
}
