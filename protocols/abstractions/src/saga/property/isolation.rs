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
        // What somebody says again when it recovers is no news: others may take the room now.
        if self.failures.has_failed(node) || self.failures.recovery(node, moment).is_some() {
            return Ok(());
        }
        let done = self.done.entry(node).or_default();
        match *said {
            Progress::Done(saga) => {
                self.steps += 1;
                done.insert(saga, None);
            }
            Progress::Refused(saga) => {
                for refused in done.values_mut() {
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
