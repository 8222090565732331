//! The `every_publish_answered` property.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};

use crate::messaging::MessageId;
use crate::messaging::port::{MessageEvent, Messaging};

/// Checks that every published message is eventually accepted or rejected.
///
/// The obligation is canceled if the producer crashes, omits a message or becomes Byzantine.
#[derive(Clone, Debug, Default, Hash)]
pub struct EveryPublishAnswered {
    failures: FailurePattern,
    published: Obligations<MessageId>,
    answered: u64,
}

impl Property<Messaging> for EveryPublishAnswered {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, MessageEvent::Published(id)) => {
                self.published.add(*id, moment, node, ());
            }
            Observation::Indicated(_, MessageEvent::Accepted(id) | MessageEvent::Rejected(id)) => {
                self.answered += u64::from(self.published.discharge(id, moment));
            }
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.published.cancel_for_node(node);
            }
            Observation::Omitted(node) => self.published.exempt(node),
            Observation::Disrupted(until) => self.published.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Absent(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let held = CheckResult::held(self.answered, "message");
        self.published
            .finish(end, "message", held, |id, _, status| {
                let status = status.describe("was answered", "was not answered");
                format!("{id} was published and {status}")
            })
    }
}
