//! The abort-validity property of atomic commit.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::atomic_commit::port::{AtomicCommit, TransactionOutcome};
use crate::consensus::{Decide, Propose};

/// Checker for abort-validity (NBAC2): a process decides to abort only if some process has previously proposed to
/// abort, crashed, omitted a message or become Byzantine.
///
/// Decisions of Byzantine and excluded processes are ignored.
#[derive(Clone, Debug, Default, Hash)]
pub struct AbortValidity {
    failures: FailurePattern,
    /// Whether some process has proposed to abort or has failed.
    may_abort: bool,
    decisions: u64,
}

impl Property<AtomicCommit> for AbortValidity {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, AtomicCommit>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Requested(_, Propose(TransactionOutcome::Abort))
            | Observation::Crashed(_)
            | Observation::Omitted(_)
            | Observation::Byzantine(_) => {
                self.may_abort = true;
            }
            Observation::Indicated(node, Decide(decision))
                if !self.failures.is_untrusted(*node) =>
            {
                self.decisions += 1;
                if *decision == TransactionOutcome::Abort && !self.may_abort {
                    let message = format!(
                        "node {} decided to abort, although no node had voted to abort or crashed",
                        node.0
                    );
                    return Err(Violation::new(moment, &[*node], message));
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
