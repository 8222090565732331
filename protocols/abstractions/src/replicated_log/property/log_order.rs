//! Log order: commands come in the order of the log, each once.

use alloc::collections::BTreeMap;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::replicated_log::port::{Notice, ReplicatedLog};

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct LogOrder {
    failures: FailurePattern,
    /// The last index of each process in its present life.
    last: BTreeMap<NodeId, u64>,
    count: u64,
}

impl<C: Payload> Property<ReplicatedLog<C>> for LogOrder {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, ReplicatedLog<C>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let (node, index) = match fact {
            Fact::Indicated(node, _) if self.failures.has_failed(*node) => return Ok(()),
            Fact::Indicated(
                node,
                Notice::Committed { index, .. } | Notice::Restored { index, .. },
            ) => (*node, *index),
            Fact::Crashed(node) => {
                self.last.remove(node);
                return Ok(());
            }
            _ => return Ok(()),
        };
        self.count += 1;
        match self.last.insert(node, index) {
            Some(last) if index <= last => {
                let what = format!("node {} says {index} after {last}", node.0);
                Err(Violation::new(moment, &[node], what))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.count, "commitment")
    }
}
