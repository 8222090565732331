//! Commit-validity (NBAC3): each process has a veto.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::atomic_commit::port::{AtomicCommit, Outcome};
use crate::consensus::{Decide, Propose};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct CommitValidity {
    nodes: u32,
    failures: FailurePattern,
    /// What each process proposed first.
    proposed: BTreeMap<NodeId, Outcome>,
    decisions: u64,
}

impl CommitValidity {
    /// For so many processes.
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
    fn see(&mut self, moment: Moment, fact: &Fact<'_, AtomicCommit>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(node, Propose(proposal)) => {
                self.proposed.entry(*node).or_insert(*proposal);
            }
            Fact::Indicated(node, Decide(decision)) if !self.failures.has_failed(*node) => {
                self.decisions += 1;
                let agrees = |other: &NodeId| self.proposed.get(other) == Some(&Outcome::Commit);
                let other = (0..self.nodes).map(NodeId).find(|other| !agrees(other));
                if let (Outcome::Commit, Some(other)) = (decision, other) {
                    let what = format!(
                        "node {} decided to commit, and node {} had not proposed that",
                        node.0, other.0
                    );
                    return Err(Violation::new(moment, &[*node, other], what));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.decisions, "decision")
    }
}
