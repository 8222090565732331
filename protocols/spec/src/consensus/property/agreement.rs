//! The agreement and uniform agreement properties of consensus and atomic commit.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use crate::consensus::port::Decide;

/// Checker for agreement (C4): no two correct processes decide differently. Uniform agreement (UC4, NBAC5) also covers
/// processes that crash or omit messages. Byzantine and excluded processes are always ignored.
///
/// The property is checked on every prefix of the run. A process counts as correct until it crashes, because the run up
/// to then could also have continued without the crash. The process is correct again after it recovers.
#[derive(Clone, Debug, Hash)]
pub struct Agreement<V> {
    /// Whether the decisions of processes that crash or omit messages also count.
    uniform: bool,
    failures: FailurePattern,
    /// The values that each process has decided, each with the moment of its latest decision. A process has several
    /// values only if it has violated integrity.
    decided: BTreeMap<NodeId, BTreeMap<V, Moment>>,
}

impl<V> Agreement<V> {
    /// Creates a checker for agreement among correct processes.
    #[must_use]
    pub const fn among_correct() -> Self {
        Agreement::new(false)
    }

    /// Creates a checker for uniform agreement, which covers all processes that are neither Byzantine nor excluded.
    #[must_use]
    pub const fn uniform() -> Self {
        Agreement::new(true)
    }

    const fn new(uniform: bool) -> Self {
        Agreement {
            uniform,
            failures: FailurePattern::new(),
            decided: BTreeMap::new(),
        }
    }
}

impl<V: Payload> Agreement<V> {
    /// Returns a violation if `node` and another process that the property covers have decided differently.
    fn check(&self, node: NodeId) -> Result<(), Violation> {
        let is_covered = |node: NodeId| match self.uniform {
            true => !self.failures.is_untrusted(node),
            false => self.failures.is_correct(node),
        };
        let Some(own) = self.decided.get(&node).filter(|_| is_covered(node)) else {
            return Ok(());
        };
        let conflict = own.iter().find_map(|(value, at)| {
            let mut others = self.decided.iter();
            others.find_map(|(other, values)| {
                let theirs = values.iter().find(|(theirs, _)| *theirs != value)?;
                (*other != node && is_covered(*other)).then_some((value, at, other, theirs))
            })
        });
        let Some((value, at, other, (theirs, before))) = conflict else {
            return Ok(());
        };
        let (value, theirs) = (summary(value), summary(theirs));
        let message = format!(
            "node {} decided {value}, and node {} {theirs}",
            node.0, other.0
        );
        Err(Violation {
            conflicts_with: Some(*before),
            ..Violation::new(*at, &[node, *other], message)
        })
    }
}

impl<V: Payload, P: Port<Indication = Decide<V>>> Property<P> for Agreement<V> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match observation {
            Observation::Indicated(node, Decide(value)) if !self.failures.is_untrusted(*node) => {
                let values = self.decided.entry(*node).or_default();
                values.insert(value.clone(), moment);
                self.check(*node)
            }
            // The process is correct again, so its earlier decisions count again.
            Observation::Recovered(node) if self.failures.is_correct(*node) => self.check(*node),
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.decided.len() as u64, "decision")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::property::checker;
    use crate::consensus::{Consensus, Uniform};
    use crate::test_support::is_violated;

    type Port = Consensus<u8, Uniform>;

    const fn decide(node: u32, value: &'static Decide<u8>) -> (u64, Observation<'static, Port>) {
        (0, Observation::Indicated(NodeId(node), value))
    }

    #[test]
    fn a_second_decision_does_not_hide_the_first() {
        let observations = [
            decide(0, &Decide(1)),
            decide(0, &Decide(2)),
            decide(1, &Decide(2)),
        ];
        assert!(is_violated(checker("agreement", 2), &observations));
    }

    #[test]
    fn only_uniform_agreement_applies_to_a_process_that_omits_messages() {
        let observations = [
            decide(0, &Decide(1)),
            (0, Observation::Omitted(NodeId(1))),
            decide(1, &Decide(2)),
        ];
        assert!(!is_violated(checker("agreement", 2), &observations));
        assert!(is_violated(checker("uniform_agreement", 2), &observations));
    }
}
