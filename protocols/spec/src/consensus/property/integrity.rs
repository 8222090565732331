//! The integrity property of consensus and atomic commit.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use crate::consensus::port::Decide;

/// Checker for integrity (C3, NBAC4): no process decides twice.
///
/// At the instant of its recovery, a process may replay the same decision once from its log. Decisions of Byzantine and
/// excluded processes are ignored.
#[derive(Clone, Debug, Hash)]
pub struct Integrity<V> {
    failures: FailurePattern,
    decided: BTreeMap<NodeId, Decision<V>>,
}

#[derive(Clone, Debug, Hash)]
struct Decision<V> {
    value: V,
    at: Moment,
    /// Whether the process has reported the decision in its current incarnation.
    reported: bool,
}

impl<V> Default for Integrity<V> {
    fn default() -> Self {
        Integrity::new()
    }
}

impl<V> Integrity<V> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Integrity {
            failures: FailurePattern::new(),
            decided: BTreeMap::new(),
        }
    }
}

impl<V: Payload, P: Port<Indication = Decide<V>>> Property<P> for Integrity<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Indicated(node, Decide(value)) if !self.failures.is_untrusted(*node) => {
                let is_recovering = self.failures.recovery_at(*node, moment).is_some();
                let Some(previous) = self.decided.get_mut(node) else {
                    let decision = Decision {
                        value: value.clone(),
                        at: moment,
                        reported: true,
                    };
                    self.decided.insert(*node, decision);
                    return Ok(());
                };
                let is_replay = is_recovering && !previous.reported && previous.value == *value;
                previous.reported = true;
                if !is_replay {
                    let (first, second) = (summary(&previous.value), summary(value));
                    let message = format!("node {} decided {first}, and then {second}", node.0);
                    return Err(Violation {
                        conflicts_with: Some(previous.at),
                        ..Violation::new(moment, &[*node], message)
                    });
                }
            }
            Observation::Crashed(node) => {
                if let Some(previous) = self.decided.get_mut(node) {
                    previous.reported = false;
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.decided.len() as u64, "decision")
    }
}
