//! Agreement (C4) and uniform agreement (UC4, NBAC5): nobody decides differently.
//!
//! Until it crashes, a process counts as correct: without the crash the same run could have gone on.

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
    /// The last decision of each process.
    decided: BTreeMap<NodeId, (V, Moment)>,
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
        let Some((value, at)) = self.decided.get(&node) else {
            return Ok(());
        };
        let counts = |other: NodeId| match self.uniform {
            true => !self.failures.has_failed(other),
            false => self.failures.is_correct(other),
        };
        let mut others = self.decided.iter();
        let differs =
            |(other, (theirs, _)): &(&NodeId, &(V, Moment))| theirs != value && counts(**other);
        let Some((other, (theirs, before))) = others.find(differs) else {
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
                self.decided.insert(*node, (value.clone(), moment));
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
