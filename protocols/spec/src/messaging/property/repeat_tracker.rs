//! Detects when a node may repeat an indication. A node that finds a result on disk cannot know whether that result was
//! already reported.

use alloc::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{FailurePattern, Moment, Observation};

use crate::messaging::port::{MessageEvent, Messaging};

/// A record of the recoveries and takeovers in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct RepeatTracker {
    failures: FailurePattern,
    /// The epoch, node and moment of the `TookOver` event with the highest epoch. The node is the current leader, which
    /// is responsible for the results in the log.
    last_takeover: Option<(u32, NodeId, Moment)>,
    /// The former leaders, which were replaced by a node with a higher epoch.
    replaced: BTreeSet<NodeId>,
}

impl RepeatTracker {
    pub(super) fn observe(&mut self, moment: Moment, observation: &Observation<'_, Messaging>) {
        self.failures.observe(moment, observation);
        if let Observation::Indicated(node, MessageEvent::TookOver(epoch)) = *observation {
            let (old, new) = match self.last_takeover {
                Some(last) if last.0 > *epoch => (Some(node), last),
                last => (last.map(|last| last.1), (*epoch, node, moment)),
            };
            self.replaced.extend(old);
            self.replaced.remove(&new.1);
            self.last_takeover = Some(new);
        }
    }

    /// Returns whether the node is Byzantine or excluded, so that its indications must be ignored.
    pub(super) fn is_untrusted(&self, node: NodeId) -> bool {
        self.failures.is_untrusted(node)
    }

    /// Returns whether another node has replaced `node` as leader. The replaced node may be unaware of this.
    pub(super) fn is_replaced(&self, node: NodeId) -> bool {
        self.replaced.contains(&node)
    }

    /// Returns whether an indication from `node` at `now` may repeat an earlier one. This is the case if the node
    /// recovers or becomes leader at this instant, or if another node has replaced it as leader.
    pub(super) fn may_repeat(&self, node: NodeId, now: Moment) -> bool {
        let takes_over =
            |(_, last, since): &(u32, NodeId, Moment)| *last == node && since.at == now.at;
        self.failures.recovery_at(node, now).is_some()
            || self.is_replaced(node)
            || self.last_takeover.as_ref().is_some_and(takes_over)
    }
}
