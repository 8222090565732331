//! The liveness property of mutual exclusion and leases.

use alloc::collections::BTreeSet;
use alloc::format;

use kernel::id::NodeId;
use kernel::property::{
    CheckResult, Exempt, FailurePattern, Moment, ObligationStatus, Obligations, Observation,
    Property, RunEnd, Violation,
};

use super::exclusive::{AccessEvent, AccessRequest, Exclusive};

/// Checker for eventual grant (ME2): every correct process that requests exclusive access is
/// eventually granted access.
///
/// A request is ignored if the process already has access or is already waiting. A pending request
/// is dropped if the process cancels it, crashes or becomes faulty. The time limit restarts at the
/// end of each temporary fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct EventualGrant {
    /// The pending request of each waiting process.
    waiting: Obligations<NodeId>,
    holders: BTreeSet<NodeId>,
    failures: FailurePattern,
    grants: u64,
}

impl<P: Exclusive> Property<P> for EventualGrant {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        self.waiting.observe(moment, observation, Exempt::Faulty);
        match *observation {
            Observation::Requested(node, _) | Observation::Indicated(node, _)
                if self.failures.is_untrusted(node) => {}
            Observation::Requested(node, request) => match P::classify_request(request) {
                Some(AccessRequest::Acquire) if !self.holders.contains(&node) => {
                    self.waiting.add(node, moment, node, ());
                }
                Some(AccessRequest::Cancel) => self.waiting.cancel_for_node(node),
                Some(AccessRequest::Acquire) | None => (),
            },
            Observation::Indicated(node, indication) => match P::classify_indication(indication) {
                AccessEvent::Granted => {
                    self.holders.insert(node);
                    self.grants += 1;
                    self.waiting.discharge(&node, moment);
                }
                AccessEvent::Ended => {
                    self.holders.remove(&node);
                }
            },
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.holders.remove(&node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let wording = P::WORDING;
        let requested = wording.requested;
        let granted = wording.acquired_short;
        let held = CheckResult::held(self.grants, wording.noun);
        self.waiting.finish(end, "", held, |node, _, status| {
            let node = node.named();
            match status {
                ObligationStatus::Pending => {
                    format!("{node} waited {requested} when the run ended")
                }
                ObligationStatus::Late(at) => {
                    format!("{node} asked {requested} and {granted} only at {at}ms")
                }
                _ => format!("{node} asked {requested} and never {granted}"),
            }
        })
    }
}
