//! Detects when a node may repeat an indication. A node that finds a result on disk cannot know whether that result was
//! already reported.

use alloc::collections::{BTreeMap, BTreeSet};

use kernel::id::NodeId;
use kernel::property::{FailurePattern, Moment, Observation};

use crate::MessageId;
use crate::port::{MessageEvent, Messaging};

/// A record of the recoveries and takeovers in a run. The partition `None` stands for a log with only one leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct RepeatTracker {
    failures: FailurePattern,
    partitions: BTreeMap<MessageId, u32>,
    /// The epoch, node and moment of each partition's `TookOver` event with the highest epoch. The node is the current
    /// leader, which is responsible for the results in the partition.
    last_takeovers: BTreeMap<Option<u32>, (u32, NodeId, Moment)>,
    /// The former leaders of each partition, which were replaced by a node with a higher epoch.
    replaced: BTreeSet<(Option<u32>, NodeId)>,
}

impl RepeatTracker {
    pub(super) fn observe(&mut self, moment: Moment, observation: &Observation<'_, Messaging>) {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Indicated(_, &MessageEvent::Partitioned { id, partition }) => {
                self.partitions.insert(id, partition);
            }
            // A Byzantine node's claim to lead must not excuse the duplicates of a correct leader.
            Observation::Indicated(node, _) if self.is_untrusted(node) => (),
            Observation::Indicated(node, &MessageEvent::TookOver { epoch, partition }) => {
                let (old, new) = match self.last_takeovers.get(&partition).copied() {
                    Some(last) if last.0 > epoch => (Some(node), last),
                    last => (last.map(|last| last.1), (epoch, node, moment)),
                };
                self.replaced.extend(old.map(|old| (partition, old)));
                self.replaced.remove(&(partition, new.1));
                self.last_takeovers.insert(partition, new);
            }
            _ => (),
        }
    }

    /// Returns the partition that the producer chose for a message, if any.
    pub(super) fn partition_of(&self, id: MessageId) -> Option<u32> {
        self.partitions.get(&id.in_queue(0)).copied()
    }

    /// Returns whether the node is Byzantine or excluded, so that its indications must be ignored.
    pub(super) fn is_untrusted(&self, node: NodeId) -> bool {
        self.failures.is_untrusted(node)
    }

    /// Returns whether another node has replaced `node` as the leader of `partition`. The replaced node may be unaware
    /// of this.
    pub(super) fn is_replaced(&self, node: NodeId, partition: Option<u32>) -> bool {
        self.replaced.contains(&(partition, node))
    }

    /// Returns whether an indication for the message `id` from `node` at `now` may repeat an earlier one. This is the
    /// case if the node recovers or becomes the leader of the message's partition at this instant, or if another node
    /// has replaced it as that leader.
    pub(super) fn may_repeat(&self, node: NodeId, id: MessageId, now: Moment) -> bool {
        let partition = self.partition_of(id);
        let takes_over =
            |(_, last, since): &(u32, NodeId, Moment)| *last == node && since.at == now.at;
        self.failures.recovery_at(node, now).is_some()
            || self.is_replaced(node, partition)
            || self.last_takeovers.get(&partition).is_some_and(takes_over)
    }
}
