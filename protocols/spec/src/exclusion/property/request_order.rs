//! The ordering property of mutual exclusion.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::time::SimTime;

use crate::exclusion::port::{Exclusion, ExclusionIndication, ExclusionRequest};

/// Checker for request order (ME3): no process enters the critical section while another process that requested it at
/// an earlier time is still waiting.
///
/// The literature orders requests by happens-before (Lamport 1978; Coulouris et al. 2011, §15.2). The port does not
/// expose messages, so this checker orders requests by virtual time instead. An algorithm that satisfies ME3 passes
/// this check if requests are more than one message delay apart. If two requests are closer together, such an algorithm
/// may grant the later one first and fail the check.
#[derive(Clone, Debug, Default, Hash)]
pub struct RequestOrder {
    /// The request time of each waiting process.
    waiting: BTreeMap<NodeId, SimTime>,
    inside: BTreeSet<NodeId>,
    failures: FailurePattern,
    entries: u64,
}

impl Property<Exclusion> for RequestOrder {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Exclusion>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(node, _) | Observation::Indicated(node, _)
                if self.failures.is_untrusted(node) => {}
            Observation::Requested(node, ExclusionRequest::Enter)
                if !self.inside.contains(&node) =>
            {
                self.waiting.entry(node).or_insert(moment.at);
            }
            Observation::Indicated(node, ExclusionIndication::Entered) => {
                self.entries += 1;
                self.inside.insert(node);
                let requested_at = self.waiting.remove(&node);
                let first = self.waiting.iter().min_by_key(|(_, since)| **since);
                if let (Some(requested_at), Some((first, since))) = (requested_at, first)
                    && *since < requested_at
                {
                    let (node, before) = (node.0, first.0);
                    let message = format!(
                        "node {node} asked at {requested_at}ms and entered before node {before}, which had asked at {since}ms"
                    );
                    return Err(Violation::new(moment, &[*first, NodeId(node)], message));
                }
            }
            Observation::Indicated(node, ExclusionIndication::Exited) => {
                self.inside.remove(&node);
            }
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.waiting.remove(&node);
                self.inside.remove(&node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.entries, "entry")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exclusion::property::checker;
    use crate::test_support::is_violated;

    #[test]
    fn a_request_from_inside_is_ignored_even_if_two_processes_are_inside() {
        let ask = |node| Observation::Requested(NodeId(node), &ExclusionRequest::Enter);
        let enter = |node| Observation::Indicated(NodeId(node), &ExclusionIndication::Entered);
        let observations = [
            (0, enter(0)),
            (1, enter(1)),
            (2, ask(0)),
            (3, ask(2)),
            (4, enter(2)),
        ];
        assert!(!is_violated(checker("request_order"), &observations));
    }
}
