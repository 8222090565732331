//! The `every_reply_received` property.

use alloc::format;

use kernel::property::{
    CheckResult, Description, Exempt, FailurePattern, Moment, Obligations, Observation, Property,
    RunEnd, Violation,
};

use crate::MessageId;
use crate::port::{MessageEvent, Messaging};

/// Checks that a producer eventually receives a reply to each of its requests and correlates it
/// with the request.
///
/// The property applies to producers that are correct at the end of the run, including those that
/// crashed and recovered. A request that the broker rejects needs no reply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct EveryReplyReceived {
    failures: FailurePattern,
    requested: Obligations<MessageId>,
    replied: u64,
}

impl Property<Messaging> for EveryReplyReceived {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Messaging>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        self.requested.observe(moment, observation, Exempt::UntrustedOrOmitting);
        match *observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(node) => (),
            Observation::Indicated(node, MessageEvent::Requested(id)) => {
                self.requested.add(*id, moment, node, ());
            }
            Observation::Indicated(_, MessageEvent::Replied(id)) => {
                self.replied += u64::from(self.requested.discharge(id, moment));
            }
            Observation::Indicated(_, MessageEvent::Rejected(id)) => {
                self.requested.discharge(id, moment);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let failures = &self.failures;
        self.requested.retain(|_, obligation| failures.is_correct(obligation.node));
        let held = CheckResult::held(self.replied, "request");
        self.requested.finish(end, "request", held, |id, node, status| {
            let status = status.describe("received the reply", "did not receive a reply");
            Description::about(
                id,
                format!("{id} was a request, and {} {status}", node.node.named()),
            )
        })
    }
}
