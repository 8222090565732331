//! Request order: who asks first enters first (ME3).
//!
//! The literature asks it of requests of which one happened before the other (Lamport 1978; Coulouris et al. 2011, 15.2). No port
//! shows what a process has heard of, so this checker goes by time. An algorithm that keeps ME3 keeps this too if requests are
//! further apart than a message takes; of closer ones either may be the first.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::time::SimTime;

use crate::exclusion::port::{Demand, Exclusion, Notice};

/// The checker.
#[derive(Clone, Debug, Default, Hash)]
pub struct RequestOrder {
    /// Who waits, since when.
    waiting: BTreeMap<NodeId, SimTime>,
    inside: BTreeSet<NodeId>,
    failures: FailurePattern,
    entries: u64,
}

impl Property<Exclusion> for RequestOrder {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Exclusion>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(node, _) | Fact::Indicated(node, _)
                if self.failures.has_failed(node) => {}
            Fact::Requested(node, Demand::Enter) if !self.inside.contains(&node) => {
                self.waiting.entry(node).or_insert(moment.at);
            }
            Fact::Indicated(node, Notice::Entered) => {
                self.entries += 1;
                self.inside.insert(node);
                let asked = self.waiting.remove(&node);
                let first = self.waiting.iter().min_by_key(|(_, since)| **since);
                if let (Some(asked), Some((first, since))) = (asked, first)
                    && *since < asked
                {
                    let (node, before) = (node.0, first.0);
                    let what = format!(
                        "node {node} asked at {asked}ms and entered before node {before}, which had asked at {since}ms"
                    );
                    return Err(Violation::new(moment, &[*first, NodeId(node)], what));
                }
            }
            Fact::Indicated(node, Notice::Exited) => {
                self.inside.remove(&node);
            }
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.waiting.remove(&node);
                self.inside.remove(&node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.entries, "entry")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broken::is_violated;
    use crate::exclusion::property::checker;

    #[test]
    fn a_request_from_inside_is_ignored_even_if_two_processes_are_inside() {
        let ask = |node| Fact::Requested(NodeId(node), &Demand::Enter);
        let enter = |node| Fact::Indicated(NodeId(node), &Notice::Entered);
        let facts = [
            (0, enter(0)),
            (1, enter(1)),
            (2, ask(0)),
            (3, ask(2)),
            (4, enter(2)),
        ];
        assert!(!is_violated(checker("request_order"), &facts));
    }
}
