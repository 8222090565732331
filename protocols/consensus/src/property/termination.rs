//! The termination property of consensus and atomic commit.

use alloc::collections::BTreeMap;
use alloc::format;

use kernel::id::NodeId;
use kernel::port::{Payload, Port};
use kernel::property::{
    CheckResult, FailurePattern, Ignored, Moment, ObligationSummary, Observation, Property, RunEnd,
    Violation,
};
use kernel::time::SimTime;

use crate::port::{Decide, Propose};

/// The condition under which all correct processes must decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TerminationTrigger {
    /// Some correct process has proposed, as in consensus. A crash erases the proposal of a
    /// process.
    OnceOneProposed,
    /// All correct processes have proposed, as in atomic commit. A proposal from any incarnation
    /// counts.
    OnceAllProposed,
}

/// Checker for termination (C1, NBAC1): every correct process eventually decides.
///
/// The time limit starts when the [`TerminationTrigger`] holds. A process that joins the group
/// later must decide only if it proposes, and its time limit starts at its own proposal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Termination {
    nodes: u32,
    trigger: TerminationTrigger,
    failures: FailurePattern,
    proposed: BTreeMap<NodeId, Ignored<Moment>>,
    decided: BTreeMap<NodeId, Ignored<SimTime>>,
}

impl Termination {
    /// Creates a checker for `nodes` processes.
    #[must_use]
    pub const fn new(nodes: u32, trigger: TerminationTrigger) -> Self {
        Termination {
            nodes,
            trigger,
            failures: FailurePattern::new(),
            proposed: BTreeMap::new(),
            decided: BTreeMap::new(),
        }
    }

    /// Returns the moment from which all correct processes must decide, or `None` if the trigger
    /// does not hold.
    fn triggered_at(&self) -> Option<Moment> {
        let mut correct = self.failures.correct(self.nodes);
        match self.trigger {
            TerminationTrigger::OnceOneProposed => {
                correct.filter_map(|node| self.proposed.get(&node).map(|at| at.0)).min()
            }
            TerminationTrigger::OnceAllProposed => correct
                .try_fold(None, |last, node| {
                    let proposed = self.proposed.get(&node).map(|at| at.0)?;
                    Some(last.max(Some(proposed)))
                })
                .flatten(),
        }
    }
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P>
    for Termination
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Requested(node, _) => {
                self.proposed.entry(*node).or_insert(Ignored(moment));
            }
            Observation::Indicated(node, _) => {
                self.decided.entry(*node).or_insert(Ignored(moment.at));
            }
            Observation::Crashed(node) if self.trigger == TerminationTrigger::OnceOneProposed => {
                self.proposed.remove(node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let Some(since) = self.triggered_at() else {
            return CheckResult::NotExercised;
        };
        let mut summary = ObligationSummary::default();
        for node in self.failures.correct(self.nodes) {
            // A process that joined later must decide only if it has proposed.
            let own = self.proposed.get(&node).map(|at| at.0);
            let mut start = [Some(since), own].into_iter().flatten();
            let is_member_since = |start: &_| self.failures.is_member_since(node, *start);
            let Some(since) = start.find(is_member_since) else {
                continue;
            };
            let status = end.obligation_status(since.at, self.decided.get(&node).map(|at| at.0));
            let describe =
                || format!("{} {}", node.named(), status.describe("decided", "did not decide"));
            summary.add(since, status, &[node], &describe);
        }
        let count = summary.count;
        summary.into_result("node", format!("{count} correct nodes decided"))
    }
}
