//! The validity property of consensus.

use alloc::collections::BTreeSet;
use alloc::format;

use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use crate::consensus::port::{Decide, Propose};

/// Checker for validity (C2): if a process decides a value, some process has previously proposed that value.
///
/// Decisions of Byzantine and excluded processes are ignored.
#[derive(Clone, Debug, Hash)]
pub struct Validity<V> {
    failures: FailurePattern,
    proposed: BTreeSet<V>,
    decisions: u64,
}

impl<V> Default for Validity<V> {
    fn default() -> Self {
        Validity::new()
    }
}

impl<V> Validity<V> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Validity {
            failures: FailurePattern::new(),
            proposed: BTreeSet::new(),
            decisions: 0,
        }
    }
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P>
    for Validity<V>
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Requested(_, Propose(value)) => {
                self.proposed.insert(value.clone());
            }
            Observation::Indicated(node, Decide(value)) if !self.failures.is_untrusted(*node) => {
                if !self.proposed.contains(value) {
                    let value = summary(value);
                    let message =
                        format!("node {} decided {value}, which no node proposed", node.0);
                    return Err(Violation::new(moment, &[*node], message));
                }
                self.decisions += 1;
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.decisions, "decision")
    }
}
