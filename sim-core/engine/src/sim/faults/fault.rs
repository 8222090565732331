//! Declarative fault definitions, each with a trigger, an action and a duration.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::random::{Probability, Sampler};
use kernel::time::SimDuration;

use super::partition::NetworkPartition;
use crate::sim::net::degradation::Degradation;

/// A fault to inject. Several faults can share a number, for example when one scenario fault
/// targets several nodes.
#[derive(Clone, Debug)]
pub struct Fault {
    /// Number that identifies the fault in traces and counters.
    pub number: u32,
    /// Condition that starts the fault.
    pub trigger: Trigger,
    /// Effect of the fault.
    pub action: Action,
    /// Duration of the fault.
    pub duration: FaultDuration,
}

impl Fault {
    /// Creates a fault that crashes `node` permanently.
    #[must_use]
    pub const fn crash(number: u32, node: NodeId, trigger: Trigger) -> Fault {
        Fault {
            number,
            trigger,
            action: Action::crash(node, false),
            duration: FaultDuration::Forever,
        }
    }
}

/// The condition that starts a fault. A trigger fires only once, when its condition is first met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// Fires before any node boots.
    Start,
    /// Fires at the given virtual time, before any requests at the same time.
    At(SimDuration),
    /// Fires as soon as the node has sent the given number of messages to other nodes, even in the
    /// middle of a multicast. With a count of 0, fires on the first attempt to send.
    AfterSends(NodeId, u64),
    /// Fires after `count` messages from other nodes have been received and handled.
    AfterReceives {
        /// The receiver, or `None` for any node.
        node: Option<NodeId>,
        /// If set, only messages whose summary matches this kind are counted.
        kind: Option<String>,
        /// Number of messages.
        count: u64,
    },
    /// Fires as soon as the node has completed the given number of durable writes, before the node
    /// executes its next effect.
    AfterWrites(NodeId, u64),
    /// Fires as soon as the node has executed the given number of effects of any kind, before the
    /// next one.
    AfterEffects(NodeId, u64),
    /// Fires when a mark has been emitted `count` times.
    OnMark {
        /// The node that emits the mark, or `None` for any node.
        node: Option<NodeId>,
        /// Name of the mark.
        name: String,
        /// Number of occurrences.
        count: u64,
    },
}

/// The effect of a fault.
#[derive(Clone, Debug)]
pub enum Action {
    /// Crashes the node (crash-stop, CGR 2.2.2). If the fault ends, the node restarts with a new
    /// program and boots from its disk (crash-recovery, CGR 2.2.4). If `disk_lost` is set, that
    /// disk is empty.
    Crash {
        /// The target node.
        node: NodeId,
        /// Whether the node also loses its stable storage.
        disk_lost: bool,
        /// The receivers that get none of the node's undelivered messages. A reliable link
        /// guarantees delivery only if the sender is correct (CGR 2.4.4, PL1).
        loses: NodeBitSet,
    },
    /// Adds loss or delay to channels from the node.
    Degrade {
        /// The sender.
        node: NodeId,
        /// The affected receivers, and the effect.
        degradation: Degradation,
    },
    /// Removes the node from the group gracefully. Unlike a crash, this runs the node's leave
    /// handler, which can notify other nodes.
    Leave(NodeId),
    /// Adds the node to the group. If the node has not left before, it is absent from the start of
    /// the run and boots for the first time when it joins. A node that rejoins gets a new program
    /// and boots from its disk.
    Join(NodeId),
    /// Pauses the node and queues its incoming events. A step that is in progress still completes.
    /// A crash ends the pause, so the node is not paused after a restart.
    Pause {
        /// The paused node.
        node: NodeId,
        /// Whether the node handles expired timers first when it resumes, like a runtime with a
        /// dedicated timer thread. Otherwise it processes its backlog in FIFO order.
        timers_first: bool,
    },
    /// Stops the node's application. See [`Kills`](kernel::env::Kills).
    Kill(NodeId),
    /// Damages a file of the node. The protocol implements this.
    CorruptFile(NodeId, kernel::env::FileCorruption),
    /// Adds a processing time to every event, during which the node is busy. If several such faults
    /// overlap, the latest one applies.
    Slow {
        /// The target node.
        node: NodeId,
        /// Distribution of the processing time per event.
        processing: Sampler,
    },
    /// Scales all durations that the node samples, such as RPC service times (a brownout). If
    /// several such faults overlap, the latest one applies.
    BrownOut {
        /// The target node.
        node: NodeId,
        /// Multiplier for the durations, in thousandths.
        permille: u32,
    },
    /// Makes the node drop some outgoing or incoming messages (omission faults, CGR 2.2.3).
    Omit {
        /// The target node.
        node: NodeId,
        /// Probability that an outgoing message is dropped.
        send: Probability,
        /// Probability that an incoming message is dropped. A message and its network duplicate are
        /// either both dropped or both received.
        receive: Probability,
    },
    /// Makes the node Byzantine by activating one of its behaviors.
    Byzantine {
        /// The target node.
        node: NodeId,
        /// Index of the behavior, which is its bit position in
        /// [`Adversary`](kernel::env::Adversary).
        behavior: u8,
    },
    /// Makes the node Byzantine by delaying all its outgoing messages.
    DelaySends {
        /// The target node.
        node: NodeId,
        /// Additional delay per message.
        delay: SimDuration,
    },
    /// Makes the node Byzantine by forging the sender of its messages.
    ForgeSender {
        /// The target node.
        node: NodeId,
        /// The node that the target impersonates.
        sender: NodeId,
    },
    /// Captures the messages that the node sends to some receivers. The fault fires once per
    /// captured copy. It is passive, so it affects no message and no deadline.
    Eavesdrop {
        /// The sender.
        node: NodeId,
        /// The receivers.
        to: NodeBitSet,
    },
    /// Injects a disk fault.
    Disk {
        /// The target node.
        node: NodeId,
        /// Kind of disk fault.
        kind: DiskFault,
    },
    /// Adds a constant offset to the node's wall clock.
    ClockSkew {
        /// The target node.
        node: NodeId,
        /// Offset in nanoseconds. A positive value puts the clock ahead of true time.
        offset: i64,
    },
    /// Makes the node's wall clock and monotonic clock run fast or slow. Pending timers keep their
    /// deadlines.
    ClockDrift {
        /// The target node.
        node: NodeId,
        /// Drift rate in parts per million. Must be greater than −1,000,000.
        ppm: i64,
    },
    /// Steps the node's wall clock forward or backward.
    ClockStep {
        /// The target node.
        node: NodeId,
        /// Step in nanoseconds. A positive value moves the clock forward.
        step: i64,
    },
    /// Partitions the network.
    Partition {
        /// The links that are blocked.
        partition: NetworkPartition,
        /// If set, the partition flaps: it blocks messages for the first duration, heals for the
        /// second duration, and repeats.
        flap: Option<(SimDuration, SimDuration)>,
    },
    /// Applies an action to the node that most recently emitted a mark. The node is selected when
    /// the fault begins. Does nothing if no node has emitted the mark.
    Targeted {
        /// Name of the mark.
        mark: String,
        /// The action to apply. The selected node replaces the action's target. For a partition,
        /// the node fills the empty side.
        action: Box<Action>,
    },
}

impl Action {
    /// Returns a crash that loses none of the messages in flight.
    #[must_use]
    pub const fn crash(node: NodeId, disk_lost: bool) -> Action {
        Action::Crash { node, disk_lost, loses: NodeBitSet(Vec::new()) }
    }

    /// Wraps `action` so that it targets the node that most recently emitted `mark`.
    #[must_use]
    pub fn targeting(mark: &str, action: Action) -> Action {
        Action::Targeted { mark: mark.to_owned(), action: Box::new(action) }
    }

    /// Returns the action without the selection of its target by a mark.
    pub(crate) fn untargeted(&self) -> &Action {
        if let Action::Targeted { action, .. } = self { action } else { self }
    }

    /// Returns the same action with a different target node.
    pub(super) fn with_target(mut self, target: NodeId) -> Action {
        match &mut self {
            Action::Crash { node, .. }
            | Action::Leave(node)
            | Action::Join(node)
            | Action::Pause { node, .. }
            | Action::Kill(node)
            | Action::CorruptFile(node, _)
            | Action::Slow { node, .. }
            | Action::BrownOut { node, .. }
            | Action::Omit { node, .. }
            | Action::Byzantine { node, .. }
            | Action::DelaySends { node, .. }
            | Action::ForgeSender { node, .. }
            | Action::Eavesdrop { node, .. }
            | Action::Degrade { node, .. }
            | Action::Disk { node, .. }
            | Action::ClockSkew { node, .. }
            | Action::ClockDrift { node, .. }
            | Action::ClockStep { node, .. } => *node = target,
            Action::Partition { partition, .. } => partition.set_target(target),
            Action::Targeted { .. } => unreachable!("targeted actions should not be nested"),
        }
        self
    }

    /// Returns the target node, or `None` if the action has no single fixed target.
    #[must_use]
    pub const fn target(&self) -> Option<NodeId> {
        match self {
            Action::Crash { node, .. }
            | Action::Leave(node)
            | Action::Join(node)
            | Action::Pause { node, .. }
            | Action::Kill(node)
            | Action::CorruptFile(node, _)
            | Action::Slow { node, .. }
            | Action::BrownOut { node, .. }
            | Action::Omit { node, .. }
            | Action::Byzantine { node, .. }
            | Action::DelaySends { node, .. }
            | Action::ForgeSender { node, .. }
            | Action::Eavesdrop { node, .. }
            | Action::Degrade { node, .. }
            | Action::Disk { node, .. }
            | Action::ClockSkew { node, .. }
            | Action::ClockDrift { node, .. }
            | Action::ClockStep { node, .. } => Some(*node),
            Action::Partition { .. } | Action::Targeted { .. } => None,
        }
    }

    /// Returns the properties of the action that the engine depends on.
    pub(crate) const fn traits(&self) -> ActionTraits {
        let (changes_node_status, can_wake_system) = match self {
            Action::Crash { .. } | Action::Kill(_) => (true, true),
            Action::CorruptFile(..) => (false, true),
            Action::Leave(_) | Action::Join(_) => (true, false),
            Action::Partition { .. } => (false, true),
            Action::Pause { .. }
            | Action::Slow { .. }
            | Action::BrownOut { .. }
            | Action::Omit { .. }
            | Action::Byzantine { .. }
            | Action::DelaySends { .. }
            | Action::ForgeSender { .. }
            | Action::Eavesdrop { .. }
            | Action::Degrade { .. }
            | Action::Disk { .. }
            | Action::ClockSkew { .. }
            | Action::ClockDrift { .. }
            | Action::ClockStep { .. }
            | Action::Targeted { .. } => (false, false),
        };
        ActionTraits { changes_node_status, can_wake_system }
    }
}

/// The properties of an [`Action`] that the engine depends on.
pub(crate) struct ActionTraits {
    /// Whether the action takes a node down or brings it up.
    pub(crate) changes_node_status: bool,
    /// Whether the end of the action can wake an idle system.
    pub(crate) can_wake_system: bool,
}

/// Returns the nodes that join without having left before, each with the number of the fault that
/// adds it. These nodes are not initial members.
pub(crate) fn late_joiners(faults: &[Fault]) -> BTreeMap<NodeId, u32> {
    let mut first_change: BTreeMap<NodeId, (SimDuration, Option<u32>)> = BTreeMap::new();
    for fault in faults {
        let (node, join_fault) = match fault.action {
            Action::Join(node) => (node, Some(fault.number)),
            Action::Leave(node) => (node, None),
            _ => continue,
        };
        // The time of an event-triggered fault is unknown, so sort it after all timed faults. For a
        // leave this is safe, because a node cannot leave before it has joined.
        let at = match fault.trigger {
            Trigger::Start => SimDuration::ZERO,
            Trigger::At(at) => at,
            _ => SimDuration::MAX,
        };
        let earliest = first_change.entry(node).or_insert((at, join_fault));
        if at < earliest.0 {
            *earliest = (at, join_fault);
        }
    }
    let changes = first_change.into_iter();
    changes.filter_map(|(node, (_, join_fault))| Some((node, join_fault?))).collect()
}

/// A failure mode of a disk.
#[derive(Clone, Debug)]
pub enum DiskFault {
    /// Writes have the given latency, during which the node is blocked.
    Slow(Sampler),
    /// The disk acknowledges writes before they are durable. A crash loses up to this many of the
    /// most recent writes.
    LosesWrites(u32),
    /// A crash tears the last write. The disk detects this on read, so the write is lost.
    TornWrite,
    /// The disk is full after this many more bytes. A node crashes when a write fails.
    Full(u64),
    /// Each write fails with this probability. A node crashes when a write fails.
    Fails(Probability),
}

/// The duration of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultDuration {
    /// The fault never ends. Instantaneous faults also use this variant.
    Forever,
    /// The fault ends at the given virtual time.
    Until(SimDuration),
    /// The fault ends the given duration after it began.
    For(SimDuration),
    /// The fault lasts for the given duration and belongs to a series that repeats forever. Its end
    /// does not count as a repair and extends no deadline.
    Recurring(SimDuration),
}

/// A set of nodes, stored as a bitset.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeBitSet(Vec<u64>);

impl NodeBitSet {
    /// Returns whether the set contains `node`.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.get(node.index() / 64).is_some_and(|word| word >> (node.0 % 64) & 1 == 1)
    }

    /// Returns whether the set has no nodes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    /// Inserts `node` if the set is empty, and otherwise removes it.
    pub(super) fn fill_or_exclude(&mut self, node: NodeId) {
        if self.is_empty() {
            *self = [node].into_iter().collect();
        } else if let Some(word) = self.0.get_mut(node.index() / 64) {
            *word &= !(1 << (node.0 % 64));
        }
    }
}

impl FromIterator<NodeId> for NodeBitSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> NodeBitSet {
        let mut words = Vec::new();
        for node in nodes {
            let index = node.index() / 64;
            if words.len() <= index {
                words.resize(index + 1, 0);
            }
            words[index] |= 1 << (node.0 % 64);
        }
        NodeBitSet(words)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejoining_node_is_an_initial_member() {
        let fault = |number, ms, action| Fault {
            number,
            trigger: Trigger::At(SimDuration::from_millis(ms)),
            action,
            duration: FaultDuration::Forever,
        };
        let [joiner, rejoining, short_lived] = [NodeId(1), NodeId(2), NodeId(3)];
        let triggered_leave = Fault {
            trigger: Trigger::AfterSends(short_lived, 5),
            ..fault(5, 0, Action::Leave(short_lived))
        };
        let faults = [
            fault(0, 9, Action::Join(rejoining)),
            fault(1, 5, Action::Leave(rejoining)),
            fault(2, 7, Action::Join(joiner)),
            fault(3, 8, Action::Leave(joiner)),
            fault(4, 9, Action::Join(short_lived)),
            triggered_leave,
        ];
        assert_eq!(late_joiners(&faults), BTreeMap::from([(joiner, 2), (short_lived, 4)]));
    }
}
