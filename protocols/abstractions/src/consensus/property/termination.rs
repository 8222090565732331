//! Termination (C1, NBAC1): everybody decides in the end.
//!
//! In consensus, a crash erases the proposal of a process; in atomic commit it does not. A process that joins later has to decide only if
//! it proposes.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{
    End, Fact, FailurePattern, Finding, Moment, Property, Settlement, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::consensus::port::{Decide, Propose};

/// From when on decisions are due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Due {
    /// Once a correct process has proposed. Who crashes has forgotten what it proposed.
    OnceOneProposed,
    /// Once all correct processes have proposed, in whichever of their lives.
    OnceAllProposed,
}

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Termination {
    nodes: u32,
    due: Due,
    failures: FailurePattern,
    proposed: BTreeMap<NodeId, Moment>,
    decided: BTreeMap<NodeId, SimTime>,
}

impl Termination {
    /// For so many processes.
    #[must_use]
    pub const fn new(nodes: u32, due: Due) -> Self {
        Termination {
            nodes,
            due,
            failures: FailurePattern::new(),
            proposed: BTreeMap::new(),
            decided: BTreeMap::new(),
        }
    }

    /// Since when all correct processes have to decide, if they have to.
    fn since(&self) -> Option<Moment> {
        let mut correct = self.failures.correct(self.nodes);
        match self.due {
            Due::OnceOneProposed => correct
                .filter_map(|node| self.proposed.get(&node).copied())
                .min(),
            Due::OnceAllProposed => correct
                .try_fold(None, |last, node| {
                    let proposed = self.proposed.get(&node).copied()?;
                    Some(last.max(Some(proposed)))
                })
                .flatten(),
        }
    }
}

impl<V: Payload, P: Port<Request = Propose<V>, Indication = Decide<V>>> Property<P>
    for Termination
{
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(node, _) => {
                self.proposed.entry(*node).or_insert(moment);
            }
            Fact::Indicated(node, _) => {
                self.decided.entry(*node).or_insert(moment.at);
            }
            Fact::Crashed(node) if self.due == Due::OnceOneProposed => {
                self.proposed.remove(node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let Some(since) = self.since() else {
            return Finding::NotExercised;
        };
        let mut settlement = Settlement::default();
        for node in self.failures.correct(self.nodes) {
            // Who joined later owes a decision only if it has proposed itself.
            let own = self.proposed.get(&node).copied();
            let mut asked = [Some(since), own].into_iter().flatten();
            let is_bound = |asked: &_| self.failures.is_member_since(node, *asked);
            let Some(since) = asked.find(is_bound) else {
                continue;
            };
            let fate = end.fate(since.at, self.decided.get(&node).copied());
            let what = || format!("node {} {}", node.0, fate.told("decided", "did not decide"));
            settlement.add(since, fate, &[node], &what);
        }
        let count = settlement.count;
        settlement.finding("node", format!("{count} correct nodes decided"))
    }
}
