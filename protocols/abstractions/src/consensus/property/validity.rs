//! Validity (C2): nobody decides what nobody has proposed.

use alloc::collections::BTreeSet;
use alloc::format;

use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use crate::consensus::port::{Decide, Propose};

/// The checker.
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
    /// For any number of processes.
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
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Requested(_, Propose(value)) => {
                self.proposed.insert(value.clone());
            }
            Fact::Indicated(node, Decide(value)) if !self.failures.has_failed(*node) => {
                if !self.proposed.contains(value) {
                    let value = summary(value);
                    let what = format!("node {} decided {value}, which nobody proposed", node.0);
                    return Err(Violation::new(moment, &[*node], what));
                }
                self.decisions += 1;
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.decisions, "decision")
    }
}
