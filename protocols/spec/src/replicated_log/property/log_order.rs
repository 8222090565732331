//! The `log_order` property.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};

use crate::replicated_log::port::{LogIndication, ReplicatedLog};

/// Checks that the indexes that a replica commits or restores strictly increase within each incarnation. Each entry is
/// therefore reported at most once and in log order.
#[derive(Clone, Debug, Default, Hash)]
pub struct LogOrder {
    failures: FailurePattern,
    /// The last index that each replica reported in its current incarnation.
    last: BTreeMap<NodeId, u64>,
    count: u64,
}

impl<C: Payload> Property<ReplicatedLog<C>> for LogOrder {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, ReplicatedLog<C>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let (node, index) = match observation {
            Observation::Indicated(node, _) if self.failures.is_untrusted(*node) => return Ok(()),
            Observation::Indicated(
                node,
                LogIndication::Committed { index, .. } | LogIndication::Restored { index, .. },
            ) => (*node, *index),
            Observation::Crashed(node) => {
                self.last.remove(node);
                return Ok(());
            }
            _ => return Ok(()),
        };
        self.count += 1;
        match self.last.insert(node, index) {
            Some(last) if index <= last => {
                let description = format!("node {} committed index {index} after {last}", node.0);
                Err(Violation::new(moment, &[node], description))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.count, "commit")
    }
}
