//! The saga `isolation` property.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::saga::port::{SagaEvent, SagaId, Sagas};

/// Checks that no service rejects a step because of another saga's step that it later compensates.
///
/// Such a rejection is an aborted read (G1a in Adya 1999). Sagas do not guarantee this property (Garcia-Molina and
/// Salem 1987). A service rejects a step when other steps use all of its capacity, so a rejection depends on every
/// uncompensated step at that service.
#[derive(Clone, Debug, Default, Hash)]
pub struct Isolation {
    failures: FailurePattern,
    /// The steps that use capacity at each service, each with the first saga that was rejected because of it.
    done: BTreeMap<NodeId, BTreeMap<SagaId, Option<(SagaId, Moment)>>>,
    steps: u64,
}

impl Property<Sagas> for Isolation {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, Sagas>) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        let Observation::Indicated(node, said) = *fact else {
            return Ok(());
        };
        if self.failures.is_untrusted(node) {
            return Ok(());
        }
        let done = self.done.entry(node).or_default();
        match *said {
            SagaEvent::Done(saga) => {
                self.steps += u64::from(!done.contains_key(&saga));
                done.entry(saga).or_default();
            }
            // A recovering service repeats an old rejection. Other sagas may hold the capacity by now.
            SagaEvent::Refused(_) if self.failures.recovery_at(node, moment).is_some() => (),
            SagaEvent::Refused(saga) => {
                for (_, refused) in done.iter_mut().filter(|(other, _)| **other != saga) {
                    refused.get_or_insert((saga, moment));
                }
            }
            SagaEvent::Compensated(saga) => {
                if let Some(Some((refused, since))) = done.remove(&saga) {
                    let what = format!(
                        "node {} rejected saga {refused} because of saga {saga}, whose step it later compensated",
                        node.0
                    );
                    return Err(Violation {
                        conflicts_with: Some(since),
                        ..Violation::new(moment, &[node], what)
                    });
                }
            }
            SagaEvent::Begun { .. } | SagaEvent::Ended(..) => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.steps, "step")
    }
}
