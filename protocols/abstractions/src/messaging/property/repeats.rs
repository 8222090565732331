//! Who says again what was said: it finds on its disk that something is done, and cannot know whether anybody has heard of it.

use alloc::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{Fact, FailurePattern, Moment};

use crate::messaging::port::{Messaging, Progress};

/// Who recovers, or takes over from another, and when.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Repeats {
    failures: FailurePattern,
    /// Who answers for the results in a log, since when, and the number with which it took over.
    last: Option<(u32, NodeId, Moment)>,
    /// Who did so before.
    replaced: BTreeSet<NodeId>,
}

impl Repeats {
    pub(super) fn see(&mut self, moment: Moment, fact: &Fact<'_, Messaging>) {
        self.failures.see(moment, fact);
        if let Fact::Indicated(node, Progress::TookOver(number)) = *fact {
            let (old, new) = match self.last {
                Some(last) if last.0 > *number => (Some(node), last),
                last => (last.map(|last| last.1), (*number, node, moment)),
            };
            self.replaced.extend(old);
            self.replaced.remove(&new.1);
            self.last = Some(new);
        }
    }

    /// Is this process Byzantine, so that nothing is to be believed that it says?
    pub(super) fn has_failed(&self, node: NodeId) -> bool {
        self.failures.has_failed(node)
    }

    /// Has another taken over from this process? It may not have heard of that.
    pub(super) fn is_replaced(&self, node: NodeId) -> bool {
        self.replaced.contains(&node)
    }

    /// May what this process says now have been said before?
    pub(super) fn may_repeat(&self, node: NodeId, now: Moment) -> bool {
        let takes_over =
            |(_, last, since): &(u32, NodeId, Moment)| *last == node && since.at == now.at;
        self.failures.recovery(node, now).is_some()
            || self.is_replaced(node)
            || self.last.as_ref().is_some_and(takes_over)
    }
}
