//! The `every_reply_received` property.

use alloc::format;

use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Obligations, Observation, Property, RunEnd, Violation,
};

use crate::messaging::MessageId;
use crate::messaging::port::{MessageEvent, Messaging};

/// Checks that a producer eventually receives a reply to each of its requests and correlates it with the request.
///
/// The property applies to producers that are correct at the end of the run, including those that crashed and
/// recovered. A request that the broker rejects needs no reply.
#[derive(Clone, Debug, Default, Hash)]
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
            Observation::Byzantine(node) | Observation::Excluded(node) => {
                self.requested.cancel_for_node(node)
            }
            Observation::Omitted(node) => self.requested.exempt(node),
            Observation::Disrupted(until) => self.requested.suspend(moment, until),
            Observation::Requested(..)
            | Observation::Indicated(..)
            | Observation::Recovered(_)
            | Observation::Healed
            | Observation::Absent(_)
            | Observation::Crashed(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let failures = &self.failures;
        self.requested
            .retain(|_, obligation| failures.is_correct(obligation.node));
        let held = CheckResult::held(self.replied, "request");
        self.requested
            .finish(end, "request", held, |id, node, status| {
                let status = status.describe("received the reply", "did not receive a reply");
                format!("{id} was a request, and node {} {status}", node.node.0)
            })
    }
}
