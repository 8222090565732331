//! Detects when a node may repeat an indication. A node that finds a result on disk cannot know whether that result was
//! already reported.

use alloc::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{FailurePattern, Moment, Observation};

use crate::messaging::port::{MessageEvent, Messaging};

/// A record of the recoveries and takeovers in a run.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Repeats {
    failures: FailurePattern,
    /// The epoch, node and moment of the takeover with the highest epoch. That node is responsible for the results in
    /// the log.
    last: Option<(u32, NodeId, Moment)>,
    /// The nodes that have been replaced by a takeover with a higher epoch.
    replaced: BTreeSet<NodeId>,
}

impl Repeats {
    pub(super) fn see(&mut self, moment: Moment, fact: &Observation<'_, Messaging>) {
        self.failures.observe(moment, fact);
        if let Observation::Indicated(node, MessageEvent::TookOver(number)) = *fact {
            let (old, new) = match self.last {
                Some(last) if last.0 > *number => (Some(node), last),
                last => (last.map(|last| last.1), (*number, node, moment)),
            };
            self.replaced.extend(old);
            self.replaced.remove(&new.1);
            self.last = Some(new);
        }
    }

    /// Returns whether the node is Byzantine or excluded, so that its indications must be ignored.
    pub(super) fn has_failed(&self, node: NodeId) -> bool {
        self.failures.is_untrusted(node)
    }

    /// Returns whether another node has taken over from this node. The replaced node may be unaware of the takeover.
    pub(super) fn is_replaced(&self, node: NodeId) -> bool {
        self.replaced.contains(&node)
    }

    /// Returns whether an indication from this node at `now` may repeat an earlier one. This is the case if the node
    /// recovers or takes over at this instant, or if it has been replaced.
    pub(super) fn may_repeat(&self, node: NodeId, now: Moment) -> bool {
        let takes_over =
            |(_, last, since): &(u32, NodeId, Moment)| *last == node && since.at == now.at;
        self.failures.recovery_at(node, now).is_some()
            || self.is_replaced(node)
            || self.last.as_ref().is_some_and(takes_over)
    }
}
