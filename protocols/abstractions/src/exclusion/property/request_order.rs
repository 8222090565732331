//! Request order: who asks first enters first (ME3).
//!
//! The literature asks it of requests of which one happened before the other (Lamport 1978; Coulouris et al. 2011, 15.2). No port
//! shows what a process has heard of, so this checker goes by time. An algorithm that keeps ME3 keeps this too if requests are
//! further apart than a message takes; of closer ones either may be the first.

use alloc::collections::BTreeMap;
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
    inside: Option<NodeId>,
    failures: FailurePattern,
    entries: u64,
}

impl Property<Exclusion> for RequestOrder {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Exclusion>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(node, _) | Fact::Indicated(node, _)
                if self.failures.has_failed(node) => {}
            Fact::Requested(node, Demand::Enter) if self.inside != Some(node) => {
                self.waiting.entry(node).or_insert(moment.at);
            }
            Fact::Indicated(node, Notice::Entered) => {
                self.entries += 1;
                self.inside = Some(node);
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
            Fact::Indicated(node, Notice::Exited) if self.inside == Some(node) => {
                self.inside = None;
            }
            Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => {
                self.waiting.remove(&node);
                self.inside.take_if(|inside| *inside == node);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.entries, "entry")
    }
}
