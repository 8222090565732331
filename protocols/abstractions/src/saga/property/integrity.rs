//! Integrity: each step has its effect once, and is taken back once.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::saga::port::{Progress, SagaId, Sagas};

/// The checker. It remembers every step.
#[derive(Clone, Debug, Default, Hash)]
pub struct Integrity {
    failures: FailurePattern,
    /// Since when a step is done; or, if that is true, compensated.
    steps: BTreeMap<(NodeId, SagaId), (Moment, bool)>,
}

impl Property<Sagas> for Integrity {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Sagas>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let (node, saga, compensates) = match *fact {
            Fact::Indicated(node, Progress::Done(saga)) => (node, *saga, false),
            Fact::Indicated(node, Progress::Compensated(saga)) => (node, *saga, true),
            _ => return Ok(()),
        };
        let known = self.steps.get(&(node, saga)).copied();
        let says_again = known.is_some_and(|(_, was_compensated)| was_compensated == compensates)
            && self.failures.recovery(node, moment).is_some();
        if self.failures.has_failed(node) || says_again {
            return Ok(());
        }
        let what = match (known, compensates) {
            (None, false) | (Some((_, false)), true) => {
                self.steps.insert((node, saga), (moment, compensates));
                return Ok(());
            }
            (None, true) => format!("compensated its step of saga {saga}, and had not done it"),
            (Some((_, true)), true) => format!("compensated its step of saga {saga} again"),
            (Some(_), false) => format!("did its step of saga {saga} again"),
        };
        Err(Violation {
            before: known.map(|(since, _)| since),
            ..Violation::new(moment, &[node], format!("node {} {what}", node.0))
        })
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.steps.len() as u64, "step")
    }
}
