//! Declarative fault definitions, each with a target, an effect and a schedule.

use std::collections::BTreeMap;
use std::sync::Arc;

use kernel::id::{NodeId, VersionId};
use kernel::random::{Probability, Sampler};
use kernel::time::{SimDuration, SimTime};

use super::schedule::{FaultDuration, Schedule, Trigger};
use crate::sim::net::degradation::Degradation;
use crate::sim::node_set::NodeBitSet;
use crate::sim::partition::NetworkPartition;
use crate::trace::FaultNumber;

/// A fault to inject. Several faults can share a number, for example when one scenario fault
/// targets several nodes.
#[derive(Clone, Debug)]
pub struct Fault {
    /// Number that identifies the fault in traces and counters.
    pub number: FaultNumber,
    /// The node or the network that the fault affects.
    pub target: Target,
    /// The change that each activation makes.
    pub effect: FaultEffect,
    /// The times of the activations.
    pub schedule: Schedule,
}

impl Fault {
    /// Creates a fault that crashes `node` permanently.
    #[must_use]
    pub const fn crash(number: FaultNumber, node: NodeId, trigger: Trigger) -> Fault {
        Fault {
            number,
            target: Target::Node(node),
            effect: FaultEffect::crash(false),
            schedule: Schedule::once(trigger, FaultDuration::Forever),
        }
    }

    /// Panics unless the engine can execute the fault.
    pub(super) fn validate(&self) {
        let is_global = matches!(self.effect, FaultEffect::Partition(_) | FaultEffect::Drain(_));
        assert!(is_global || self.target != Target::Network, "this fault needs a target node");
        assert!(self.schedule.has_disjoint_activations(), "the activations of a fault overlap");
    }
}

/// The target of a fault. It is resolved at each activation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// A fixed node.
    Node(NodeId),
    /// The node that most recently emitted this mark. An activation does nothing if no node has
    /// emitted it.
    LastToMark(String),
    /// The network. Only a partition or a drain can have this target.
    Network,
}

impl Target {
    /// Returns the target node if it is fixed.
    #[must_use]
    pub const fn node(&self) -> Option<NodeId> {
        match self {
            Target::Node(node) => Some(*node),
            Target::LastToMark(_) | Target::Network => None,
        }
    }
}

/// The effect of a fault on its target.
#[derive(Clone, Debug)]
pub enum FaultEffect {
    /// Crashes the node (crash-stop, CGR 2.2.2). If the fault ends, the node restarts with a new
    /// program and boots from its disk (crash-recovery, CGR 2.2.4). If `disk_lost` is set, that
    /// disk is empty. If crashes overlap, the node restarts when the last one ends.
    Crash {
        /// Whether the node also loses its stable storage.
        disk_lost: bool,
        /// The receivers that get none of the node's undelivered messages. A reliable link
        /// guarantees delivery only if the sender is correct (CGR 2.4.4, PL1).
        loses: NodeBitSet,
    },
    /// Adds loss or delay to channels from the node.
    Degrade(Degradation),
    /// Removes the node from the group gracefully. Unlike a crash, this runs the node's leave
    /// handler, which can notify other nodes.
    Leave,
    /// Adds the node to the group. If the node has not left before, it is absent from the start of
    /// the run and boots for the first time when it joins. A node that rejoins gets a new program
    /// and boots from its disk.
    Join,
    /// Pauses the node and queues its incoming events. A step that is in progress still completes.
    /// A crash ends the pause, so the node is not paused after a restart.
    Pause {
        /// Whether the node handles expired timers first when it resumes, like a runtime with a
        /// dedicated timer thread. Otherwise it processes its backlog in FIFO order.
        timers_first: bool,
    },
    /// Stops the node's application. See [`Kills`](kernel::driver::Kills).
    Kill,
    /// Selects the version in which the node next starts. With [`Trigger::Start`], that is its
    /// first boot. Otherwise, a `Crash` or a `Kill` with the same number must follow.
    Upgrade {
        /// The new version, indexed by the present one. It is `None` if the settings are invalid,
        /// which ends the run without a verdict.
        successors: Arc<[Option<VersionId>]>,
    },
    /// Takes a node out of the rotation of all callers. See
    /// [`HostEnv::draining`](kernel::driver::HostEnv::draining).
    Drain(NodeId),
    /// Damages a file of the node. The protocol implements this.
    CorruptFile(kernel::driver::FileCorruption),
    /// Adds a processing time to every event, during which the node is busy. The times of
    /// overlapping faults add up.
    Slow {
        /// Distribution of the processing time per event.
        processing: Sampler,
    },
    /// Scales all durations that the node samples, such as RPC service times (a brownout). The
    /// factors of overlapping faults multiply.
    BrownOut {
        /// Multiplier for the durations, in thousandths.
        permille: u32,
    },
    /// Makes the node drop some outgoing or incoming messages (omission faults, CGR 2.2.3).
    Omit {
        /// Probability that an outgoing message is dropped.
        send: Probability,
        /// Probability that an incoming message is dropped. A message and its network duplicate are
        /// either both dropped or both received.
        receive: Probability,
    },
    /// Makes the node Byzantine by activating one of its behaviors.
    Byzantine {
        /// Index of the behavior, which is its bit position in
        /// [`Adversary`](kernel::driver::Adversary).
        behavior: u8,
    },
    /// Makes the node Byzantine by delaying all its outgoing messages.
    DelaySends {
        /// Additional delay per message.
        delay: SimDuration,
    },
    /// Makes the node Byzantine by forging the sender of its messages.
    ForgeSender {
        /// The node that the target impersonates.
        sender: NodeId,
    },
    /// Captures the messages that the node sends to some receivers. The fault fires once per
    /// captured copy. It is passive, so it affects no message and no deadline.
    Eavesdrop {
        /// The receivers.
        to: NodeBitSet,
    },
    /// Injects a disk fault.
    Disk(DiskFault),
    /// Adds a constant offset to the node's wall clock.
    ClockSkew {
        /// Offset in nanoseconds. A positive value puts the clock ahead of true time.
        offset: i64,
    },
    /// Makes the node's wall clock and monotonic clock run fast or slow. Pending timers keep their
    /// deadlines.
    ClockDrift {
        /// Drift rate in parts per million. Must be greater than −1,000,000.
        ppm: i64,
    },
    /// Steps the node's wall clock forward or backward.
    ClockStep {
        /// Step in nanoseconds. A positive value moves the clock forward.
        step: i64,
    },
    /// Partitions the network. If the target is a node, it fills the empty side of the partition.
    Partition(NetworkPartition),
}

impl FaultEffect {
    /// Returns a crash that loses none of the messages in flight.
    #[must_use]
    pub const fn crash(disk_lost: bool) -> FaultEffect {
        FaultEffect::Crash { disk_lost, loses: NodeBitSet::EMPTY }
    }

    /// Returns whether the effect takes a node down or brings it up.
    pub(crate) const fn changes_node_status(&self) -> bool {
        matches!(
            self,
            FaultEffect::Crash { .. } | FaultEffect::Kill | FaultEffect::Leave | FaultEffect::Join
        )
    }
}

/// Returns the nodes that join without having left before, each with the number of the fault that
/// adds it. These nodes are not initial members.
pub(crate) fn late_joiners(faults: &[Fault]) -> BTreeMap<NodeId, FaultNumber> {
    let mut first_change: BTreeMap<NodeId, (SimTime, Option<FaultNumber>)> = BTreeMap::new();
    for fault in faults {
        let (node, join_fault) = match (&fault.target, &fault.effect) {
            (Target::Node(node), FaultEffect::Join) => (*node, Some(fault.number)),
            (Target::Node(node), FaultEffect::Leave) => (*node, None),
            _ => continue,
        };
        // The time of an event-triggered fault is unknown, so sort it after all timed faults. For a
        // leave this is safe, because a node cannot leave before it has joined.
        let at = fault.schedule.first_start().unwrap_or(SimTime::from_nanos(u64::MAX));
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
    /// The disk is full after this many more bytes. A node crashes when a write fails.
    Full(u64),
    /// Each write fails with this probability. A node crashes when a write fails.
    Fails(Probability),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejoining_node_is_an_initial_member() {
        let fault = |number, start, effect, node| Fault {
            number,
            target: Target::Node(node),
            effect,
            schedule: Schedule::once(start, FaultDuration::Forever),
        };
        let at = |ms| Trigger::At(SimDuration::from_millis(ms));
        let [joiner, rejoining, short_lived] = [NodeId(1), NodeId(2), NodeId(3)];
        let faults = [
            fault(FaultNumber(0), at(9), FaultEffect::Join, rejoining),
            fault(FaultNumber(1), at(5), FaultEffect::Leave, rejoining),
            fault(FaultNumber(2), at(7), FaultEffect::Join, joiner),
            fault(FaultNumber(3), at(8), FaultEffect::Leave, joiner),
            fault(FaultNumber(4), at(9), FaultEffect::Join, short_lived),
            fault(
                FaultNumber(5),
                Trigger::AfterSends(short_lived, 5),
                FaultEffect::Leave,
                short_lived,
            ),
        ];
        assert_eq!(
            late_joiners(&faults),
            BTreeMap::from([(joiner, FaultNumber(2)), (short_lived, FaultNumber(4))])
        );
    }
}
