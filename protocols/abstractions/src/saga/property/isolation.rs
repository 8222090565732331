//! Isolation: nobody goes by what is taken back later.
//!
//! Source: Adya 1999, G1a (aborted reads). Sagas do not promise it (Garcia-Molina and Salem 1987).

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::saga::port::{Progress, SagaId, Sagas};

/// The checker. A service refuses a step if others take its room: it goes by all of these.
#[derive(Clone, Debug, Default, Hash)]
pub struct Isolation {
    failures: FailurePattern,
    /// The steps that take room at each service, with the first saga that was refused because of them.
    done: BTreeMap<NodeId, BTreeMap<SagaId, Option<(SagaId, Moment)>>>,
    steps: u64,
}

impl Property<Sagas> for Isolation {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Sagas>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let Fact::Indicated(node, said) = *fact else {
            return Ok(());
        };
        if self.failures.has_failed(node) {
            return Ok(());
        }
        let done = self.done.entry(node).or_default();
        match *said {
            Progress::Done(saga) => {
                self.steps += u64::from(!done.contains_key(&saga));
                done.entry(saga).or_default();
            }
            // A recovering service repeats an old refusal. Other sagas may hold the capacity by now.
            Progress::Refused(_) if self.failures.recovery(node, moment).is_some() => (),
            Progress::Refused(saga) => {
                for (_, refused) in done.iter_mut().filter(|(other, _)| **other != saga) {
                    refused.get_or_insert((saga, moment));
                }
            }
            Progress::Compensated(saga) => {
                if let Some(Some((refused, since))) = done.remove(&saga) {
                    let what = format!(
                        "node {} had refused saga {refused} because of saga {saga}, whose step it compensated",
                        node.0
                    );
                    return Err(Violation {
                        before: Some(since),
                        ..Violation::new(moment, &[node], what)
                    });
                }
            }
            Progress::Begun { .. } | Progress::Ended(..) => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.steps, "step")
    }
}
