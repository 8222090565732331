//! Faults, as specified in a scenario.

use super::chaos::ChaosSettings;
use super::nodes::NodeSet;
use super::triggers::TriggerSpec;
use crate::syntax::source_span::SourceSpan;
use crate::syntax::units::Offset;
use sim_core::kernel::random::{Delay, Probability};
use sim_core::kernel::time::SimDuration;
use sim_core::sim::FaultDuration;

/// A fault to inject. Its ID is `faults[index]`.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultSpec {
    /// The zero-based index in the file's `faults` list. Removing a fault with `--without` does not renumber the
    /// others.
    pub index: usize,
    /// The kind of fault and its parameters.
    pub kind: FaultKind,
    /// The period at which the fault repeats, measured from one activation to the next.
    pub every: Option<SimDuration>,
    /// The time at which the fault stops repeating.
    pub repeat_until: Option<SimDuration>,
    /// The trigger that activates the fault, or `None` if it is active from the start. [`FaultInfo`] describes which
    /// kinds take a trigger.
    pub trigger: Option<TriggerSpec>,
    /// The duration or end time of the fault.
    pub end: FaultDuration,
    /// The fault as one line of RON, with all defaults filled in. The fault's random draws are keyed by this text.
    pub text: String,
    /// The source location of the fault.
    pub span: SourceSpan,
}

/// A kind of fault with its parameters.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultKind {
    /// The nodes crash and lose their volatile state. When the fault ends, they restart from their disks.
    Crash {
        /// The target nodes.
        node: NodeSet,
        /// The state of the disks after the crash.
        disk: DiskAfterCrash,
    },
    /// The nodes leave the group. They keep their disk contents in case they rejoin.
    Leave {
        /// The target nodes.
        node: NodeSet,
    },
    /// The nodes join the group. If no earlier fault makes a node leave, that node starts the run outside the group.
    Join {
        /// The target nodes.
        node: NodeSet,
    },
    /// The nodes repeatedly leave and rejoin. All of them are members initially.
    Churn {
        /// The target nodes.
        node: NodeSet,
        /// The distribution of session lengths.
        session_length: Delay,
        /// The distribution of downtimes.
        downtime: Delay,
        /// The probability that a node crashes instead of leaving gracefully.
        crash_probability: Probability,
        /// The start of the first session. No node leaves earlier.
        from: SimDuration,
        /// The time after which no node leaves. Absent nodes still rejoin.
        until: Option<SimDuration>,
    },
    /// The nodes stop processing events. Incoming events are queued until the fault ends.
    Pause {
        /// The target nodes.
        node: NodeSet,
        /// The order in which queued events are processed after the pause.
        resume_order: ResumeOrder,
    },
    /// The nodes take time to process each event.
    Slow {
        /// The target nodes.
        node: NodeSet,
        /// The processing time per event.
        processing: Delay,
    },
    /// All service times on the nodes increase, such as the time to handle a call.
    BrownOut {
        /// The target nodes.
        node: NodeSet,
        /// The multiplier for service times, in thousandths. At least 1000.
        factor_permille: u32,
    },
    /// The nodes drop messages that they send or receive. At least one of the probabilities is positive.
    Omission {
        /// The target nodes.
        node: NodeSet,
        /// The probability of dropping an outgoing message.
        send: Probability,
        /// The probability of dropping an incoming message.
        receive: Probability,
    },
    /// An adversary controls the nodes. This fault is permanent.
    Byzantine {
        /// The target nodes.
        node: NodeSet,
        /// The behaviors of the nodes. The list has 1 to 64 entries.
        behaviors: Vec<BehaviorSpec>,
    },
    /// Disk writes take time.
    SlowDisk {
        /// The target nodes.
        node: NodeSet,
        /// The latency of one write.
        latency: Delay,
    },
    /// The disk acknowledges writes before they are durable, so a crash loses the most recent writes.
    LostWrites {
        /// The target nodes.
        node: NodeSet,
        /// The number of lost writes. At least 1.
        count: u64,
    },
    /// The last write before a crash is torn.
    TornWrite {
        /// The target nodes.
        node: NodeSet,
    },
    /// Writes fail once the disk is full. A failed write stops the process.
    FullDisk {
        /// The target nodes.
        node: NodeSet,
        /// The disk capacity in bytes.
        capacity: u64,
    },
    /// Writes may fail. A failed write stops the process.
    FailingDisk {
        /// The target nodes.
        node: NodeSet,
        /// The probability that a write fails. Always positive.
        p: Probability,
    },
    /// Wall clocks have a constant offset for the whole run.
    Skew {
        /// The target nodes.
        node: NodeSet,
        /// The clock offset.
        offset: Skew,
    },
    /// Clocks run too fast or too slow.
    Drift {
        /// The target nodes.
        node: NodeSet,
        /// The drift rate.
        rate: Drift,
    },
    /// Wall clocks jump. The offset is permanent.
    Step {
        /// The target nodes.
        node: NodeSet,
        /// The size of the jump. Never zero.
        by: Offset,
    },
    /// Nodes in different groups cannot communicate. Nodes that are in no group are unaffected.
    Partition {
        /// The groups. There are at least two.
        groups: Vec<NodeSet>,
        /// The flapping pattern, if the partition is intermittent.
        flap: Option<Flap>,
    },
    /// An asymmetric partition, which blocks messages in one direction only.
    OneWay {
        /// The senders whose messages are dropped.
        from: NodeSet,
        /// The receivers that the senders cannot reach.
        to: NodeSet,
        /// The flapping pattern, if the partition is intermittent.
        flap: Option<Flap>,
    },
    /// The cluster splits into two halves that can both reach one bridge node but cannot reach each other. Requires at
    /// least 3 nodes.
    Bridge {
        /// The bridge node.
        node: u32,
        /// The flapping pattern, if the partition is intermittent.
        flap: Option<Flap>,
    },
    /// The nodes form a ring. Each node can reach only its nearest neighbors, just enough of them to form a majority.
    /// No two nodes see the same majority. Requires at least 4 nodes.
    MajorityRing {
        /// The flapping pattern, if the partition is intermittent.
        flap: Option<Flap>,
    },
    /// Each target node is disconnected from all other nodes.
    Isolate {
        /// The target nodes.
        node: NodeSet,
        /// The flapping pattern, if the partition is intermittent.
        flap: Option<Flap>,
    },
    /// A placeholder that a search replaces with random faults. It has no effect in a single run.
    Chaos(ChaosSettings),
}

/// The order in which a node processes the events that were queued while it was paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResumeOrder {
    /// Arrival order.
    InOrder,
    /// Timers first, as in a runtime with a dedicated timer thread.
    TimersFirst,
}

/// The state of a node's disk after a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAfterCrash {
    /// The disk keeps its contents.
    Durable,
    /// The disk is wiped.
    Lost,
}

/// A behavior of a Byzantine node. An empty list of message kinds matches all kinds.
#[derive(Clone, Debug, PartialEq)]
pub enum BehaviorSpec {
    /// Drops outgoing messages.
    Silent {
        /// The message kinds to drop.
        kinds: Vec<String>,
        /// The receivers whose messages are dropped.
        to: NodeSet,
    },
    /// Sends conflicting messages to different nodes.
    Equivocate {
        /// The message kinds to alter.
        kinds: Vec<String>,
        /// The original value and its replacement. `None` flips a bit instead.
        values: Option<[String; 2]>,
        /// The receivers of the altered message. `All` stands for the second half of the nodes.
        to: NodeSet,
    },
    /// Corrupts outgoing messages.
    Mutate {
        /// The message kinds to corrupt.
        kinds: Vec<String>,
    },
    /// Resends earlier messages.
    Replay {
        /// The message kinds to replay.
        kinds: Vec<String>,
    },
    /// Delays outgoing messages.
    Delay {
        /// The added delay. Always positive.
        by: SimDuration,
    },
    /// Impersonates another node.
    Forge {
        /// The node to impersonate.
        sender: u32,
    },
    /// Sends each message multiple times.
    Flood {
        /// The number of copies of each message. At least 2.
        copies: u64,
        /// The message kinds to duplicate.
        kinds: Vec<String>,
    },
}

impl BehaviorSpec {
    /// Returns the behavior's keyword in scenario files.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            BehaviorSpec::Silent { .. } => "Silent",
            BehaviorSpec::Equivocate { .. } => "Equivocate",
            BehaviorSpec::Mutate { .. } => "Mutate",
            BehaviorSpec::Replay { .. } => "Replay",
            BehaviorSpec::Delay { .. } => "Delay",
            BehaviorSpec::Forge { .. } => "Forge",
            BehaviorSpec::Flood { .. } => "Flood",
        }
    }
}

/// The offset of a skewed clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skew {
    /// A fixed, nonzero offset.
    By(Offset),
    /// A random offset for each node, in either direction. Holds the maximum offset, which is positive.
    Within(SimDuration),
}

/// The drift rate of a clock in parts per million. A clock with +100 gains 100 µs per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    /// A fixed, nonzero rate. It is greater than -1,000,000, so the clock never stops.
    Ppm(i32),
    /// A random rate for each node, in either direction, up to this bound. The bound is from 1 to 999,999.
    Within(u32),
}

/// The pattern of a flapping partition. The links start down, then alternate between up and down. Both durations are
/// positive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flap {
    /// The time for which the links are down in each cycle.
    pub down: SimDuration,
    /// The time for which the links are up in each cycle.
    pub up: SimDuration,
}

/// The ways in which a kind of fault can start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultStart {
    /// Requires a trigger.
    OnTrigger,
    /// Requires a time as its trigger.
    AtTime,
    /// Requires a trigger, and starts on all nodes simultaneously. The trigger is a time or an event on any node.
    Simultaneous,
    /// Starts on a trigger if one is given, and otherwise at the start of the run.
    OptionalTrigger,
    /// Always starts at the start of the run.
    AtStart,
}

/// The ways in which a kind of fault can end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultEnd {
    /// Requires an end: either a time in the named field, or a duration in `for`.
    Required(&'static str),
    /// Takes an optional end: either a time in the named field, or a duration in `for`.
    Optional(&'static str),
    /// Never ends.
    Never,
}

/// The start and end rules for a kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultInfo {
    /// The ways in which the fault can start.
    pub start: FaultStart,
    /// The ways in which the fault can end.
    pub end: FaultEnd,
}

impl FaultKind {
    /// Returns the fault's keyword in scenario files, which is the name of the enum variant.
    #[must_use]
    pub fn name(&self) -> String {
        let text = format!("{self:?}");
        text.chars()
            .take_while(char::is_ascii_alphanumeric)
            .collect()
    }

    /// Returns the name in lowercase words for use in messages, such as `crash` or `slow disk`.
    #[must_use]
    pub fn display_name(&self) -> String {
        let mut words = String::new();
        for c in self.name().chars() {
            if c.is_ascii_uppercase() && !words.is_empty() {
                words.push(' ');
            }
            words.push(c.to_ascii_lowercase());
        }
        words
    }

    /// Returns the target nodes, or `None` for partitions and `Chaos`.
    #[must_use]
    pub const fn nodes(&self) -> Option<&NodeSet> {
        match self {
            FaultKind::Crash { node, .. }
            | FaultKind::Leave { node }
            | FaultKind::Join { node }
            | FaultKind::Churn { node, .. }
            | FaultKind::Pause { node, .. }
            | FaultKind::Slow { node, .. }
            | FaultKind::BrownOut { node, .. }
            | FaultKind::Omission { node, .. }
            | FaultKind::Byzantine { node, .. }
            | FaultKind::SlowDisk { node, .. }
            | FaultKind::LostWrites { node, .. }
            | FaultKind::TornWrite { node }
            | FaultKind::FullDisk { node, .. }
            | FaultKind::FailingDisk { node, .. }
            | FaultKind::Skew { node, .. }
            | FaultKind::Drift { node, .. }
            | FaultKind::Step { node, .. } => Some(node),
            FaultKind::Partition { .. }
            | FaultKind::OneWay { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. }
            | FaultKind::Chaos(_) => None,
        }
    }

    /// Returns the settings if this fault is `Chaos(..)`.
    #[must_use]
    pub const fn chaos(&self) -> Option<&ChaosSettings> {
        match self {
            FaultKind::Chaos(settings) => Some(settings),
            _ => None,
        }
    }

    /// Returns the mark that selects the fault's target at run time, if the target is `Marked(..)`.
    #[must_use]
    pub fn target_mark(&self) -> Option<&str> {
        let sets = match self {
            FaultKind::OneWay { from, to, .. } => [Some(from), Some(to)],
            FaultKind::Isolate { node, .. } => [Some(node), None],
            kind => [kind.nodes(), None],
        };
        sets.into_iter().flatten().find_map(|set| match set {
            NodeSet::Marked(name) => Some(name.as_str()),
            _ => None,
        })
    }

    /// Returns the flapping pattern if this fault is a flapping partition.
    #[must_use]
    pub const fn flap(&self) -> Option<Flap> {
        match self {
            FaultKind::Partition { flap, .. }
            | FaultKind::OneWay { flap, .. }
            | FaultKind::Bridge { flap, .. }
            | FaultKind::MajorityRing { flap }
            | FaultKind::Isolate { flap, .. } => *flap,
            _ => None,
        }
    }
}
