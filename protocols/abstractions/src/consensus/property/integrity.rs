//! Integrity (C3, NBAC4): nobody decides twice.
//!
//! In the instant of its recovery, a process may repeat its decision once.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Payload, Port};
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use crate::consensus::port::Decide;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct Integrity<V> {
    failures: FailurePattern,
    decided: BTreeMap<NodeId, Decision<V>>,
}

#[derive(Clone, Debug, Hash)]
struct Decision<V> {
    value: V,
    at: Moment,
    /// The process has said it in its present life.
    said: bool,
}

impl<V> Default for Integrity<V> {
    fn default() -> Self {
        Integrity::new()
    }
}

impl<V> Integrity<V> {
    /// For any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        Integrity {
            failures: FailurePattern::new(),
            decided: BTreeMap::new(),
        }
    }
}

impl<V: Payload, P: Port<Indication = Decide<V>>> Property<P> for Integrity<V> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match fact {
            Fact::Indicated(node, Decide(value)) if !self.failures.has_failed(*node) => {
                let recovers = self.failures.recovery(*node, moment).is_some();
                let Some(known) = self.decided.get_mut(node) else {
                    let decision = Decision {
                        value: value.clone(),
                        at: moment,
                        said: true,
                    };
                    self.decided.insert(*node, decision);
                    return Ok(());
                };
                let is_log = recovers && !known.said && known.value == *value;
                known.said = true;
                if !is_log {
                    let (first, second) = (summary(&known.value), summary(value));
                    let what = format!("node {} decided {first}, and then {second}", node.0);
                    return Err(Violation {
                        before: Some(known.at),
                        ..Violation::new(moment, &[*node], what)
                    });
                }
            }
            Fact::Crashed(node) => {
                if let Some(known) = self.decided.get_mut(node) {
                    known.said = false;
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.decided.len() as u64, "decision")
    }
}
