//! Agreement (C4) and uniform agreement (UC4, NBAC5): nobody decides differently.
//!
//! Until it crashes, a process counts as correct: without the crash the same run could have gone on.
//!
//! The property is checked on every prefix of the run: two processes must not both be correct after deciding differently.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use crate::consensus::port::Decide;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Agreement<V> {
    /// What a process decided counts after its crash, too.
    uniform: bool,
    failures: FailurePattern,
    /// The values that each process has decided, and when it last did. A second value also violates integrity.
    decided: BTreeMap<NodeId, BTreeMap<V, Moment>>,
}

impl<V> Agreement<V> {
    /// Among correct processes.
    #[must_use]
    pub const fn among_correct() -> Self {
        Agreement::new(false)
    }

    /// Among all that follow their algorithm as long as they are up.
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
    /// Does another one that counts contradict what this process has decided?
    fn judge(&self, node: NodeId) -> Result<(), Violation> {
        let counts = |node: NodeId| match self.uniform {
            true => !self.failures.has_failed(node),
            false => self.failures.is_correct(node),
        };
        let Some(own) = self.decided.get(&node).filter(|_| counts(node)) else {
            return Ok(());
        };
        let conflict = own.iter().find_map(|(value, at)| {
            let mut others = self.decided.iter();
            others.find_map(|(other, values)| {
                let theirs = values.iter().find(|(theirs, _)| *theirs != value)?;
                (*other != node && counts(*other)).then_some((value, at, other, theirs))
            })
        });
        let Some((value, at, other, (theirs, before))) = conflict else {
            return Ok(());
        };
        let (value, theirs) = (summary(value), summary(theirs));
        let what = format!(
            "node {} decided {value}, and node {} {theirs}",
            node.0, other.0
        );
        Err(Violation {
            before: Some(*before),
            ..Violation::new(*at, &[node, *other], what)
        })
    }
}

impl<V: Payload, P: Port<Indication = Decide<V>>> Property<P> for Agreement<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Indicated(node, Decide(value)) if !self.failures.has_failed(*node) => {
                let values = self.decided.entry(*node).or_default();
                values.insert(value.clone(), moment);
                self.judge(*node)
            }
            // It is correct again, and so is what it decided before.
            Fact::Recovered(node) if self.failures.is_correct(*node) => self.judge(*node),
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.decided.len() as u64, "decision")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broken::is_violated;
    use crate::consensus::property::checker;
    use crate::consensus::{Consensus, Uniform};

    type Port = Consensus<u8, Uniform>;

    const fn decide(node: u32, value: &'static Decide<u8>) -> (u64, Fact<'static, Port>) {
        (0, Fact::Indicated(NodeId(node), value))
    }

    #[test]
    fn a_second_decision_does_not_hide_the_first() {
        let facts = [
            decide(0, &Decide(1)),
            decide(0, &Decide(2)),
            decide(1, &Decide(2)),
        ];
        assert!(is_violated(checker("agreement", 2), &facts));
    }

    #[test]
    fn only_uniform_agreement_applies_to_a_process_that_omits_messages() {
        let facts = [
            decide(0, &Decide(1)),
            (0, Fact::Omitted(NodeId(1))),
            decide(1, &Decide(2)),
        ];
        assert!(!is_violated(checker("agreement", 2), &facts));
        assert!(is_violated(checker("uniform_agreement", 2), &facts));
    }
}
