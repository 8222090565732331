//! Abort-validity (NBAC2): nobody aborts for nothing.

use alloc::format;

use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::atomic_commit::port::{AtomicCommit, Outcome};
use crate::consensus::{Decide, Propose};

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct AbortValidity {
    failures: FailurePattern,
    /// Somebody has proposed to abort, has crashed or has failed.
    has_reason: bool,
    decisions: u64,
}

impl Property<AtomicCommit> for AbortValidity {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, AtomicCommit>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(_, Propose(Outcome::Abort))
            | Fact::Crashed(_)
            | Fact::Omitted(_)
            | Fact::Failed(_) => {
                self.has_reason = true;
            }
            Fact::Indicated(node, Decide(decision)) if !self.failures.has_failed(*node) => {
                self.decisions += 1;
                if *decision == Outcome::Abort && !self.has_reason {
                    let what = format!(
                        "node {} decided to abort, though nobody had proposed that or crashed",
                        node.0
                    );
                    return Err(Violation::new(moment, &[*node], what));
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
