//! Faults, as specified in a scenario. The parser, the planner and search share these types.

pub(crate) mod byzantine;
pub(crate) mod chaos;
pub(crate) mod clocks;
pub(crate) mod partitions;
pub(crate) mod triggers;
pub(crate) mod upgrade;
pub(crate) mod value;
pub(crate) mod versions;

use FaultEnd::{Heal, Instant, Never, Optional, Required, Restart, Window};
use FaultStart::{AtTime, OnTrigger, OptionalTime, OptionalTrigger, Simultaneous};
use engine::sim::{FaultDuration, Repetition};
use kernel::id::NodeId;
use kernel::random::{Delay, Probability};
use kernel::time::SimDuration;
use registry::ConfiguredProtocol;
use serde::ser::SerializeStructVariant;
use serde::{Serialize, Serializer};

use crate::FaultFamily;
use crate::faults::byzantine::{BEHAVIORS, BEHAVIORS_MAX, BehaviorSpec};
use crate::faults::clocks::{Drift, Skew, parse_drift, parse_skew, report_zero};
use crate::faults::partitions::{parse_groups, require_nodes};
use crate::faults::triggers::{
    FaultEnd, FaultInfo, FaultStart, TriggerEvent, TriggerSpec, check_mark_exists, parse_end,
    parse_trigger,
};
use crate::faults::upgrade::{Downtime, Rollout, SettingChanges, check_rollout};
use crate::faults::value::{FaultFields, FaultValue, NodeFilter, declare_keywords, plain_values};
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{list, optional};
use crate::syntax::message_text::{join_names, sanitize_input};
use crate::syntax::node_names::NodeNames;
use crate::syntax::scalars::{integer, number, probability, signed_time, size, time};
use crate::syntax::serialize::to_line;
use crate::syntax::source_span::SourceSpan;
use crate::syntax::units::{Offset, format_size};
use crate::values::delay::delay_distribution;
use crate::values::nodes::{NodeSet, fault_targets, node, nodes};
use crate::values::reduce::{Reduce, Selector, irreducible};

/// A fault of a scenario. Its ID is `faults[index]`. Dereferences to its [`FaultDefinition`].
#[derive(Clone, Debug, PartialEq, derive_more::Deref)]
pub struct FaultSpec {
    /// The zero-based index in the file's `faults` list. Removing a fault with `--without` does not
    /// renumber the others.
    pub index: usize,
    /// The kind and timing of the fault.
    #[deref]
    pub definition: FaultDefinition,
    /// The source location of the fault.
    pub span: SourceSpan,
}

/// A kind of fault with its timing. The parser reads these values, and a search generates and edits
/// them.
#[derive(Clone, Debug, PartialEq, derive_more::Display)]
#[display("{}", to_line(&NamedFault { fault: self, names: &NodeNames::default() }))]
pub struct FaultDefinition {
    /// The kind of fault and its parameters.
    pub kind: FaultKind,
    /// The repetition of the fault, if any.
    pub repetition: Option<Repetition>,
    /// The trigger that activates the fault, or `None` if it is active from the start.
    /// [`FaultInfo`] describes which kinds take a trigger.
    pub trigger: Option<TriggerSpec>,
    /// The duration or end time of the fault.
    pub end: FaultDuration,
}

impl FaultDefinition {
    /// Returns whether the fault stays next to an interleaving, whose steps replace the other faults.
    #[must_use]
    pub fn has_no_steps(&self) -> bool {
        let traits = self.kind.traits();
        traits.has_no_steps || traits.is_partition && self.end == FaultDuration::Forever
    }

    /// Returns whether the fault is an upgrade whose targets have their new version from the start.
    #[must_use]
    pub const fn is_initial_upgrade(&self) -> bool {
        self.kind.is_upgrade() && matches!(self.trigger, Some(TriggerSpec::At(SimDuration::ZERO)))
    }

    /// Creates a fault that is active for the whole run.
    pub const fn new(kind: FaultKind) -> FaultDefinition {
        FaultDefinition { kind, repetition: None, trigger: None, end: FaultDuration::Forever }
    }

    /// Sets the trigger.
    pub fn starting(mut self, trigger: TriggerSpec) -> FaultDefinition {
        self.trigger = Some(trigger);
        self
    }

    /// Ends the fault `duration` after it starts.
    pub const fn lasting(mut self, duration: SimDuration) -> FaultDefinition {
        self.end = FaultDuration::For(duration);
        self
    }

    /// Ends the fault at the time `end`.
    pub const fn until(mut self, end: SimDuration) -> FaultDefinition {
        self.end = FaultDuration::Until(end);
        self
    }

    /// Returns the earliest time at which the fault can start.
    pub const fn earliest_start(&self) -> SimDuration {
        match self.trigger {
            Some(TriggerSpec::At(at) | TriggerSpec::Between(at, _)) => at,
            _ => SimDuration::ZERO,
        }
    }

    /// Returns the end time of a fault that starts at a fixed time and does not repeat.
    pub fn fixed_end(&self) -> Option<SimDuration> {
        match self.end {
            FaultDuration::Forever => None,
            FaultDuration::Until(at) => Some(at),
            FaultDuration::For(length) | FaultDuration::Recurring(length) => {
                Some(self.earliest_start().saturating_add(length))
            }
            FaultDuration::ForUntil(length, until) => {
                Some(self.earliest_start().saturating_add(length).min(until))
            }
        }
    }
}

/// A fault that is serialized with the names of its targets.
pub(crate) struct NamedFault<'f> {
    pub(crate) fault: &'f FaultDefinition,
    pub(crate) names: &'f NodeNames,
}

impl Serialize for NamedFault<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let FaultDefinition { kind, repetition, trigger, end } = self.fault;
        let out = serializer.serialize_struct_variant("Fault", 0, kind.name(), 1)?;
        let mut fields = FaultFields { out, names: self.names };
        kind.write_fields(&mut fields)?;
        trigger.write("at", &mut fields)?;
        match (end, kind.info().end) {
            (FaultDuration::Forever, _) | (_, Never) => {}
            (FaultDuration::Until(at), _) => fields.add("until", at)?,
            (FaultDuration::For(length) | FaultDuration::Recurring(length), _) => {
                fields.add("for", length)?;
            }
            (FaultDuration::ForUntil(length, until), _) => {
                fields.add("for", length)?;
                fields.add("until", until)?;
            }
        }
        if let Some(Repetition { every, until, count }) = repetition {
            every.write("every", &mut fields)?;
            until.write("until", &mut fields)?;
            count.write("count", &mut fields)?;
        }
        fields.out.end()
    }
}

impl Reduce for FaultSpec {
    fn reduce(&mut self, selector: &mut Selector) {
        if self.is_initial_upgrade()
            && let FaultKind::Upgrade { node, downtime, drain, .. } = &mut self.definition.kind
        {
            // Neither has an effect.
            selector.reset(downtime, Downtime::DEFAULT);
            selector.reset(drain, SimDuration::ZERO);
            return node.reduce(selector);
        }
        let FaultDefinition { kind, repetition, trigger, end } = &mut self.definition;
        repetition.reduce(selector);
        kind.reduce(selector);
        trigger.reduce(selector);
        end.reduce(selector);
    }

    fn is_removable(&self) -> bool {
        self.kind.own_attackers().is_none()
    }
}

declare_keywords! {
    /// A kind of fault with its parameters.
    pub enum FaultKind in FAULTS: FaultInfo = {
        noun: "fault",
        list_command: "list faults",
        example_template: "faults: [..]",
    }
    /// A node crashes, either permanently or until it restarts from its disk
    Crash("Crash(node: 0, at: \"5ms\", for: \"1s\")", timing(OnTrigger, Restart)) {
        /// Nodes to crash
        node: NodeSet = fault_targets(),
        /// State of the disks after the crash. It is parsed after the timing, because it requires a
        /// restart.
        disk: DiskAfterCrash => |_| DiskAfterCrash::Durable,
        /// Receivers that get none of the node's undelivered messages. Default: none.
        loses: LostReceivers => |_| LostReceivers(None),
    }
    /// A server or a service is killed, but its machine keeps its writes and refuses connections
    Kill("Kill(node: 0, at: \"5s\", for: \"1s\")", timing(OnTrigger, Restart)) {
        /// Nodes whose processes are killed
        node: NodeSet = fault_targets(),
    }
    // Each target stops as in a `Kill`, or as in a `Crash` if the protocol has no `Kill`.
    /// Nodes restart from their disks in another version, one at a time, or boot in it at time zero
    Upgrade("Upgrade(node: All, set: {\"protocol.relay\": false}, at: \"1s\", for: \"100ms\")", timing(OnTrigger, FaultEnd::Downtime)) {
        /// Nodes to upgrade
        node: Rollout => Rollout::parse,
        /// Settings of the new version
        set: SettingChanges => SettingChanges::declare,
        /// Downtime of each node, and the pause before the next one
        downtime: Downtime => Downtime::parse,
        /// Time for which each node keeps running before it stops. Meanwhile, the callers of a
        /// service take it out of rotation.
        drain: SimDuration = time(); or SimDuration::ZERO,
    }
    /// A file of a real server is damaged, as by a faulty disk
    CorruptFile("CorruptFile(node: 0, at: \"5s\", path: \"wal\", damage: Truncate)", timing(OnTrigger, Instant)) {
        /// Nodes whose files are damaged
        node: NodeSet = fault_targets(),
        /// A file, or a directory from which a random file is chosen. A relative path starts at
        /// `/data`.
        path: String = crate::syntax::scalars::text(); or "/data".to_owned(),
        /// The change, which is at a random position
        damage: FileDamage = FILE_DAMAGES.choice(); or FileDamage::FlipBit,
    }
    // The node keeps its disk contents in case it rejoins.
    /// A node leaves the group, and notifies its peers if the protocol supports that
    Leave("Leave(node: 3, at: \"5s\")", timing(OnTrigger, Never)) {
        /// Nodes that leave the group
        node: NodeSet = fault_targets(),
    }
    // If no earlier fault makes the node leave, it starts the run outside the group.
    /// A node joins the group for the first time, or rejoins after leaving
    Join("Join(node: 3, at: \"10s\")", timing(AtTime, Never)) {
        /// Nodes that join the group
        node: NodeSet = nodes(),
    }
    // No node leaves after the end, but absent nodes still rejoin.
    /// Nodes leave and rejoin at random times
    Churn(
        "Churn(node: 4..=7, session_length: Exponential(mean: \"30s\"), downtime: \
         Exponential(mean: \"10s\"), until: \"5min\")",
        timing(OptionalTime, Window)
    ) {
        /// Nodes that leave and rejoin. All of them are members initially.
        node: NodeSet = nodes(),
        /// Distribution of session lengths
        session_length: Delay = delay_distribution(),
        /// Distribution of downtimes
        downtime: Delay = delay_distribution(),
        /// Probability that a node crashes instead of leaving gracefully, so that its peers must
        /// detect the failure
        crashes: Probability = probability(); or Probability::NEVER,
    }
    /// A node stops processing events temporarily, and incoming events are queued
    Pause("Pause(node: 1, at: \"2ms\", for: \"500ms\")", timing(OnTrigger, Required)) {
        /// Nodes to pause. Their incoming events are queued.
        node: NodeSet = fault_targets(),
        /// Order in which queued events are processed after the pause
        resume_order: ResumeOrder = RESUME_ORDERS.choice(); or ResumeOrder::InOrder,
    }
    /// A node takes time to process each event
    Slow("Slow(node: 1, processing: Exponential(mean: \"20ms\"))", ONGOING) {
        /// Nodes to slow down
        node: NodeSet = fault_targets(),
        /// Processing time per event
        processing: Delay = delay_distribution(),
    }
    /// A node's service times increase by a factor
    BrownOut("BrownOut(node: 0, factor: 4, at: \"2s\", for: \"5s\")", ONGOING) {
        /// Nodes whose service times increase
        node: NodeSet = fault_targets(),
        /// Multiplier for service times, such as the time to handle a call
        factor: f64 = number(1.0..=1000.0),
    }
    // At least one of the probabilities is positive.
    /// A node drops messages that it sends or receives
    Omission("Omission(node: 2, send: 0.3, receive: 0.1, until: \"5s\")", ONGOING) {
        /// Nodes that drop messages
        node: NodeSet = fault_targets(),
        /// Probability of dropping an outgoing message
        send: Probability = probability(); or Probability::NEVER,
        /// Probability of dropping an incoming message
        receive: Probability = probability(); or Probability::NEVER,
    }
    /// An adversary controls a node
    Byzantine("Byzantine(node: 7, behavior: [Silent(to: [0, 1]), Replay()], at: \"1ms\")", timing(OptionalTrigger, Never)) {
        /// Nodes that the adversary controls
        node: NodeSet = nodes(),
        // The list has 1 to 64 entries.
        /// Behaviors of the Byzantine nodes
        behavior: Vec<BehaviorSpec> = list(BEHAVIORS.form_with(BehaviorSpec::parse)).required(),
    }
    // The attacker has no keys. The fault fires once per captured message.
    /// A passive attacker captures messages, and can read them unless the links are encrypted
    Eavesdrop("Eavesdrop(from: 0, to: [1, 2], at: \"1ms\", for: \"1s\")", ONGOING) {
        /// Senders whose messages are captured
        from: NodeSet = fault_targets(); or NodeSet::All,
        /// Receivers whose messages from these senders are captured
        to: NodeSet = nodes(); or NodeSet::All,
    }
    /// Every disk write takes time
    SlowDisk("SlowDisk(node: All, latency: Uniform(min: \"1ms\", max: \"20ms\"))", ONGOING) {
        /// Nodes with slow disks
        node: NodeSet = fault_targets(),
        /// Latency of one write
        latency: Delay = delay_distribution(),
    }
    /// A disk acknowledges writes before they are durable, so a crash loses the most recent writes
    LostWrites("LostWrites(node: 0, writes: 2), Crash(node: 0, at: \"5ms\", for: \"1s\")", ONGOING) {
        /// Nodes whose disks lose acknowledged writes
        node: NodeSet = fault_targets(),
        /// Number of most recent writes that a crash loses
        writes: u64 = integer(1..=u64::MAX),
    }
    /// A disk has limited capacity, and a failed write stops the process
    FullDisk("FullDisk(node: 0, capacity: \"4KiB\")", ONGOING) {
        /// Nodes with limited disk space. A failed write stops the process.
        node: NodeSet = fault_targets(),
        /// Disk capacity
        capacity: DiskCapacity => |f| DiskCapacity(f.field("capacity", size(), "Disk capacity")),
    }
    /// Disk writes fail at random, and a failed write stops the process
    FailingDisk("FailingDisk(node: 0, p: 0.01)", ONGOING) {
        /// Nodes with failing disks. A failed write stops the process.
        node: NodeSet = fault_targets(),
        // Always positive.
        /// Probability that a write fails
        p: Probability = probability(),
    }
    /// A wall clock has a constant offset
    Skew("Skew(node: All, within: \"50ms\")", ONGOING) {
        /// Nodes with skewed wall clocks
        node: NodeSet = nodes(),
        /// Clock offset
        offset: Skew => parse_skew,
    }
    /// A clock runs too fast or too slow
    Drift("Drift(node: 0, ppm: -200)", ONGOING) {
        /// Nodes whose clocks drift
        node: NodeSet = fault_targets(),
        /// Drift rate
        rate: Drift => parse_drift,
    }
    // The offset is permanent, and never zero.
    /// A wall clock jumps forward or backward
    Step("Step(node: 0, by: \"-500ms\", at: \"1s\")", timing(OnTrigger, Instant)) {
        /// Nodes whose wall clocks jump
        node: NodeSet = fault_targets(),
        /// Size of the jump. Positive values move the clock forward.
        by: Offset = signed_time(),
    }
    /// Nodes in different groups cannot communicate
    Partition("Partition(groups: [0..=3, 4..=7], at: \"1s\", until: \"3s\")", PARTITION) {
        /// At least two groups. Nodes that are in no group are unaffected.
        groups: Vec<NodeSet> => parse_groups,
    }
    /// Messages are blocked in one direction only (asymmetric partition)
    OneWay("OneWay(from: 0, to: [1, 2], at: \"0s\", for: \"2s\")", PARTITION) {
        /// Senders whose messages are dropped
        from: NodeSet = fault_targets(),
        /// Receivers that the senders cannot reach
        to: NodeSet = fault_targets(),
    }
    // At least one of `loss`, `duplicate` and `delay` is set.
    /// The network loses, duplicates or delays messages for a while, but no node is faulty
    Degrade("Degrade(from: 0, to: [1, 2], delay: \"300ms\", at: \"1ms\", for: \"2s\")", ONGOING) {
        /// Senders of the affected channels
        from: NodeSet = fault_targets(); or NodeSet::All,
        /// Receivers of the affected channels
        to: NodeSet = nodes(); or NodeSet::All,
        /// Probability that a packet is lost, in addition to the loss of `network`. Assumed links
        /// allow no loss.
        loss: Probability = probability(); or Probability::NEVER,
        /// Probability that a message arrives twice. Assumed links allow no duplicates.
        duplicate: Probability = probability(); or Probability::NEVER,
        /// Distribution of the delay that is added to each message, even beyond the bound of
        /// partial synchrony
        delay: Option<Delay> = optional(delay_distribution()),
    }
    // Requires at least 3 nodes.
    /// Two halves of the cluster can reach one bridge node, but not each other
    Bridge("Bridge(node: 4, at: \"1s\", until: \"3s\")", PARTITION) {
        /// Node that both halves can reach
        node: NodeId = node(),
    }
    // The nodes form a ring, and each can reach only its nearest neighbors. Requires at least 4
    // nodes.
    /// Every node can reach a majority, but no two nodes reach the same majority
    MajorityRing("MajorityRing(at: \"1s\", until: \"3s\")", PARTITION) {
    }
    /// A node is disconnected from all other nodes
    Isolate("Isolate(node: 2, at: \"0s\", until: \"4s\", for: \"300ms\", every: \"500ms\")", PARTITION) {
        /// Nodes to isolate
        node: NodeSet = fault_targets(),
    }
}

impl FaultKind {
    /// Returns the nodes that this fault marks as Byzantine because their own code misbehaves. No
    /// rerun removes such a mark, which would turn their lies into violations.
    #[must_use]
    pub fn own_attackers(&self) -> Option<&NodeSet> {
        match self {
            FaultKind::Byzantine { node, behavior } if behavior.contains(&BehaviorSpec::Own {}) => {
                Some(node)
            }
            _ => None,
        }
    }

    /// Returns the properties of this kind of fault.
    pub fn traits(&self) -> FaultTraits {
        let mut traits = FaultTraits::default();
        match self {
            FaultKind::Pause { .. }
            | FaultKind::Slow { .. }
            | FaultKind::BrownOut { .. }
            | FaultKind::SlowDisk { .. } => {
                (traits.delays_timers, traits.delays_receipt) = (true, true)
            }
            FaultKind::Drift { .. } => {
                traits.delays_timers = true;
                traits.has_no_steps = true;
            }
            FaultKind::Degrade { .. } => traits.delays_receipt = !self.loses_or_duplicates(),
            FaultKind::Omission { .. } => traits.makes_node_faulty = true,
            FaultKind::Byzantine { .. } => {
                traits.makes_node_faulty = true;
                traits.has_no_steps = true;
            }
            FaultKind::LostWrites { .. } => {
                traits.loses_writes = true;
                traits.has_no_steps = true;
            }
            FaultKind::Leave { .. }
            | FaultKind::Join { .. }
            | FaultKind::Churn { .. }
            | FaultKind::FullDisk { .. }
            | FaultKind::FailingDisk { .. }
            | FaultKind::Eavesdrop { .. }
            | FaultKind::Crash { disk: DiskAfterCrash::Lost, .. }
            | FaultKind::CorruptFile { .. }
            | FaultKind::Kill { .. }
            | FaultKind::Upgrade { .. }
            | FaultKind::Step { .. }
            | FaultKind::Skew { .. } => traits.has_no_steps = true,
            FaultKind::Partition { .. }
            | FaultKind::OneWay { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. } => traits.is_partition = true,
            FaultKind::Crash { .. } => {}
        }
        traits
    }

    /// Returns whether this is a `Degrade` that assumed links do not allow.
    pub fn loses_or_duplicates(&self) -> bool {
        matches!(self, FaultKind::Degrade { loss, duplicate, .. }
            if !loss.is_never() || !duplicate.is_never())
    }

    /// Returns the start and end rules.
    pub fn info(&self) -> FaultInfo {
        FAULTS.value_of(self.name()).0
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

    /// Returns all node sets in the fault, each with the name of its field. The targets come first.
    pub fn node_sets(&self) -> Vec<(&'static str, NodeSet)> {
        let mut all = Vec::new();
        self.clone().retain_nodes(&mut |name, set| {
            all.push((name, set.clone()));
            true
        });
        all
    }

    /// Returns the mark that selects the fault's target at run time, if the target is `Marked(..)`.
    #[must_use]
    pub fn target_mark(&self) -> Option<String> {
        self.node_sets().into_iter().find_map(|(_, set)| match set {
            NodeSet::Marked(name) => Some(name),
            _ => None,
        })
    }

    /// Returns the family of random faults that this one belongs to, if any. `end` is the end of
    /// the fault.
    pub fn family(&self, end: FaultDuration) -> Option<FaultFamily> {
        Some(match self {
            FaultKind::Crash { .. } if end == FaultDuration::Forever => FaultFamily::Crashes,
            FaultKind::Crash { .. } | FaultKind::Churn { .. } | FaultKind::Kill { .. } => {
                FaultFamily::Restarts
            }
            FaultKind::Byzantine { .. } => FaultFamily::Byzantine,
            FaultKind::Pause { .. } | FaultKind::Slow { .. } | FaultKind::BrownOut { .. } => {
                FaultFamily::Pauses
            }
            FaultKind::Degrade { .. } if !self.loses_or_duplicates() => FaultFamily::Delays,
            FaultKind::Degrade { .. } | FaultKind::Omission { .. } => FaultFamily::Losses,
            FaultKind::Skew { .. } | FaultKind::Drift { .. } | FaultKind::Step { .. } => {
                FaultFamily::Clocks
            }
            FaultKind::SlowDisk { .. }
            | FaultKind::LostWrites { .. }
            | FaultKind::FullDisk { .. }
            | FaultKind::CorruptFile { .. }
            | FaultKind::FailingDisk { .. } => FaultFamily::Disks,
            FaultKind::Partition { .. }
            | FaultKind::OneWay { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. } => FaultFamily::Partitions,
            FaultKind::Leave { .. }
            | FaultKind::Join { .. }
            | FaultKind::Upgrade { .. }
            | FaultKind::Eavesdrop { .. } => return None,
        })
    }

    /// Returns whether this fault is `Upgrade(..)`.
    #[must_use]
    pub const fn is_upgrade(&self) -> bool {
        matches!(self, FaultKind::Upgrade { .. })
    }

    /// Returns the changes to the protocol's settings, if this fault has any.
    pub(crate) const fn setting_changes_mut(&mut self) -> Option<&mut SettingChanges> {
        match self {
            FaultKind::Upgrade { set, .. } => Some(set),
            _ => None,
        }
    }
}

/// The properties of a kind of fault that verdicts, explanations and the shrinker depend on.
#[derive(Clone, Copy, Debug, Default)]
pub struct FaultTraits {
    /// Whether the fault affects links instead of nodes.
    pub is_partition: bool,
    /// Whether the target counts against the protocol's fault tolerance even while it is up.
    pub makes_node_faulty: bool,
    /// Whether the target's timers can fire late.
    pub delays_timers: bool,
    /// Whether the target can handle incoming messages late.
    pub delays_receipt: bool,
    /// Whether a crash of the target can lose acknowledged writes.
    pub(crate) loses_writes: bool,
    /// Whether the shrinker keeps the fault next to an interleaving, whose steps replace the other
    /// faults.
    pub has_no_steps: bool,
}

/// The order in which a node processes the events that were queued while it was paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ResumeOrder {
    /// Arrival order.
    InOrder,
    /// Timers first, as in a runtime with a dedicated timer thread.
    TimersFirst,
}

options! {
    RESUME_ORDERS: ResumeOrder = {
        example_template: "faults: [Pause(node: 1, at: \"1s\", for: \"1s\", resume_order: ..)]",
    }
    /// Process events in arrival order
    "InOrder" => ResumeOrder::InOrder,
    /// Process timers before messages, as in a runtime with a dedicated timer thread
    "TimersFirst" => ResumeOrder::TimersFirst,
}

/// The change that `CorruptFile` makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum FileDamage {
    /// One bit is inverted.
    FlipBit,
    /// The end of the file is removed.
    Truncate,
}

options! {
    FILE_DAMAGES: FileDamage = {
        example_template: "faults: [CorruptFile(node: 0, at: \"1s\", damage: ..)]",
    }
    /// One bit is inverted
    "FlipBit" => FileDamage::FlipBit,
    /// The end of the file is removed
    "Truncate" => FileDamage::Truncate,
}

/// The state of a node's disk after a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum DiskAfterCrash {
    /// The disk keeps its contents.
    Durable,
    /// The disk is wiped.
    Lost,
}

impl Reduce for DiskAfterCrash {
    fn reduce(&mut self, selector: &mut Selector) {
        selector.reset(self, DiskAfterCrash::Durable);
    }
}

impl FaultValue for DiskAfterCrash {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        // A crash without a restart does not accept this field, not even with its default value.
        if *self == DiskAfterCrash::Lost { out.add(name, self) } else { Ok(()) }
    }
}

/// The receivers that get none of a crashed node's undelivered messages.
#[derive(Clone, Debug, PartialEq)]
pub struct LostReceivers(pub Option<NodeSet>);

fn parse_lost_receivers(f: &mut Fields<'_>) -> LostReceivers {
    let doc = "Receivers that get none of the node's undelivered messages, even over reliable \
        links. Default: none.";
    LostReceivers(f.optional("loses", nodes(), doc))
}

impl Reduce for LostReceivers {
    fn reduce(&mut self, selector: &mut Selector) {
        Reduce::reduce(&mut self.0, selector);
    }
}

impl FaultValue for LostReceivers {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        self.0.write(name, out)
    }

    /// A crash keeps its meaning without any receivers.
    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        self.0.take_if(|nodes| !filter(name, nodes));
        true
    }
}

/// The capacity of a disk in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskCapacity(pub u64);

plain_values! {
    FileDamage => |damage| damage,
    ResumeOrder => |order| order,
    DiskCapacity => |capacity| format_size(capacity.0),
}

irreducible!(FileDamage, ResumeOrder, DiskCapacity);

/// An optional trigger and an optional end. By default, the fault lasts for the whole run.
const ONGOING: FaultInfo = timing(OptionalTrigger, Optional);

const PARTITION: FaultInfo = timing(Simultaneous, Heal);

const fn timing(start: FaultStart, end: FaultEnd) -> FaultInfo {
    FaultInfo { start, end }
}

options! {
    DISKS: DiskAfterCrash = {
        example_template: "faults: [Crash(node: 0, at: \"1s\", until: \"2s\", disk: ..)]",
    }
    /// The disk keeps its contents
    "Durable" => DiskAfterCrash::Durable,
    /// The disk is empty when the node restarts
    "Lost" => DiskAfterCrash::Lost,
}

/// Returns the name and metadata of each kind of fault.
pub fn fault_kinds() -> impl Iterator<Item = (&'static str, FaultInfo)> {
    FAULTS.names().zip(FAULTS.values.iter().map(|(info, _)| *info))
}

/// Parses the `faults` list. `changes` has the settings of its upgrades.
pub(crate) fn parse_faults(
    f: &mut Fields<'_>,
    protocol: Option<&ConfiguredProtocol>,
    changes: Vec<SettingChanges>,
) -> Vec<FaultSpec> {
    let marks = protocol.map(|protocol| protocol.entry.mark_names());
    let messages = protocol.and_then(|protocol| protocol.entry.message_kinds());
    let kinds = FAULTS.form_with(|f| parse_fault(f, marks.as_deref(), messages.as_deref()));
    let doc = "Faults to inject. Each has the ID `faults[i]`.";
    let mut faults = f.field("faults", list(kinds), doc);
    for (fault, index) in faults.iter_mut().zip(f.retained_indices("faults")) {
        fault.index = index;
    }
    let upgrades = faults.iter_mut().filter_map(|it| it.definition.kind.setting_changes_mut());
    for (placeholder, changes) in upgrades.zip(changes) {
        *placeholder = changes;
    }
    check_behavior_limits(f, &faults);
    faults
}

/// Maximum number of copies of one message. With several `Flood` behaviors, the total is the
/// product of their `copies` values.
const COPIES_MAX: u64 = 10_000;

/// Checks the limits on `Flood` copies and on the number of behaviors. The behavior limit covers
/// all faults, because a process tracks its behaviors in one bit mask.
fn check_behavior_limits(f: &mut Fields<'_>, faults: &[FaultSpec]) {
    let mut behavior_count = 0;
    let mut copies = 1_u64;
    for fault in faults {
        if let FaultKind::Byzantine { behavior: behaviors, .. } = &fault.kind {
            behavior_count += behaviors.len();
            for behavior in behaviors {
                if let BehaviorSpec::Flood { copies: factor, .. } = behavior {
                    copies = copies.saturating_mul(*factor);
                }
                if let BehaviorSpec::Twins { first: Some(first), second: Some(second) } = behavior {
                    check_sides(f, fault.span, [first, second]);
                }
            }
            if copies > COPIES_MAX {
                let title =
                    format!("the combined `Flood` behaviors send each message {copies} times");
                let diagnostic = Diagnostic::error(Code::S105, fault.span, title);
                return f.report(diagnostic.label(format!("the limit is {COPIES_MAX}")));
            }
            if behavior_count > BEHAVIORS_MAX {
                let title =
                    format!("this fault brings the total number of behaviors to {behavior_count}");
                let diagnostic = Diagnostic::error(Code::S105, fault.span, title);
                return f.report(
                    diagnostic.label(format!("the limit is {BEHAVIORS_MAX} per scenario")),
                );
            }
        }
    }
}

/// Checks that no node is on the sides of both twins.
fn check_sides(f: &mut Fields<'_>, span: SourceSpan, sides: [&NodeSet; 2]) {
    let [first, second] = sides.map(|it| it.static_ranges(f.cluster_size()).unwrap_or_default());
    let shared = first.iter().find_map(|(low, high)| {
        let other = second.iter().find(|it| it.0 <= *high && *low <= it.1)?;
        Some(other.0.max(*low))
    });
    if let Some(node) = shared {
        let title = format!("node {node} is in both `first` and `second`");
        let help = "omit it from both, so that it exchanges messages with both copies";
        f.report(Diagnostic::error(Code::S106, span, title).help(help, Vec::new()));
    }
}

fn parse_fault(
    f: &mut Fields<'_>,
    marks: Option<&[&'static str]>,
    messages: Option<&[&'static str]>,
) -> FaultSpec {
    let errors_before = f.cx.diagnostic_count();
    let mut kind = FaultKind::parse(f);
    if !f.is_describing() {
        check_fields(f, &kind, f.cx.diagnostic_count() == errors_before);
    }
    let mut info = kind.info();
    if let Some(mark) = kind.target_mark() {
        // The target is unknown until the fault fires, so the trigger cannot depend on the target's
        // own events.
        info.start = FaultStart::Simultaneous;
        check_mark_exists(f, &mark, marks);
    }
    let trigger = parse_trigger(f, &info, marks);
    if let Some(TriggerSpec::When(TriggerEvent::AfterRecv { kind, .. })) = &trigger
        && let Some(messages) = messages
        && f.cx.diagnostic_count() == errors_before
        && !messages.contains(&kind.as_str())
    {
        let title = format!("`{}` is not a message kind", sanitize_input(kind));
        let diagnostic = Diagnostic::error(Code::S130, f.span_of("when"), title)
            .label("this trigger can never fire");
        f.report(
            diagnostic.note(format!("the protocol and its links send: {}", join_names(messages))),
        );
    }
    if let FaultKind::Upgrade { node, drain, .. } = &kind
        && f.cx.diagnostic_count() == errors_before
    {
        check_rollout(f, node, *drain, trigger.as_ref());
    }
    if !f.is_describing() && f.cx.diagnostic_count() == errors_before {
        check_own_attackers(f, &kind, trigger.is_some());
    }
    let (end, repetition) = parse_end(f, &info, trigger.as_ref());
    if let FaultKind::Crash { disk, loses, .. } = &mut kind {
        *disk = parse_disk_after_crash(f);
        *loses = parse_lost_receivers(f);
    }
    FaultSpec {
        index: 0,
        definition: FaultDefinition { kind, repetition, trigger, end },
        span: f.span(),
    }
}

/// Checks that `behavior: Own` only marks fixed nodes, from the start.
fn check_own_attackers(f: &Fields<'_>, kind: &FaultKind, has_trigger: bool) {
    let (Some(nodes), FaultKind::Byzantine { behavior, .. }) = (kind.own_attackers(), kind) else {
        return;
    };
    let (span, title, help) = if behavior.len() > 1 {
        let help = "list the other behaviors in a second `Byzantine` fault";
        (f.span_of("behavior"), "`Own` must be the only behavior of its fault", help)
    } else if has_trigger {
        (f.span(), "a node with `behavior: Own` is faulty from the start", "remove `at` or `when`")
    } else if nodes.static_ranges(f.cluster_size()).is_none() {
        let help = "name the nodes whose class or settings misbehave";
        (f.span_of("node"), "`behavior: Own` needs fixed nodes", help)
    } else {
        return;
    };
    f.report(Diagnostic::error(Code::S106, span, title).help(help, Vec::new()));
}

/// Checks the constraints that the forms of the fields cannot express. Unless `is_valid` is set,
/// some fields are placeholders.
fn check_fields(f: &mut Fields<'_>, kind: &FaultKind, is_valid: bool) {
    let error = |code, field, title| Diagnostic::error(code, f.span_of(field), title);
    match kind {
        FaultKind::Omission { send, receive, .. }
            if is_valid && send.is_never() && receive.is_never() =>
        {
            let title = "this `Omission` never drops a message";
            let diagnostic =
                Diagnostic::error(Code::S103, f.span(), title).label("both probabilities are zero");
            let help = "set `send` or `receive` to a probability greater than zero";
            f.report(diagnostic.help(help, Vec::new()));
        }
        FaultKind::Degrade { delay: None, .. } if is_valid && !kind.loses_or_duplicates() => {
            let diagnostic =
                Diagnostic::error(Code::S103, f.span(), "this `Degrade` has no effect");
            let help = "add `loss: 0.3` or `delay: \"200ms\"`";
            f.report(
                diagnostic.label("no loss, no duplicates and no delay").help(help, Vec::new()),
            );
        }
        FaultKind::Byzantine { behavior, .. } if is_valid && behavior.is_empty() => {
            let title = "`Byzantine` requires at least one behavior";
            let diagnostic = error(Code::S103, "behavior", title).label("empty list");
            let help = "add a behavior, such as `behavior: [Silent()]`";
            f.report(diagnostic.help(help, Vec::new()));
        }
        FaultKind::FailingDisk { p, .. } if is_valid && p.is_never() && f.has("p") => {
            f.report_zero("p", "this disk never fails");
        }
        FaultKind::Step { by, .. } if is_valid && by.as_nanos() == 0 && f.has("by") => {
            report_zero(f, "by")
        }
        FaultKind::OneWay { from: NodeSet::Marked(_), to: NodeSet::Marked(_), .. } => {
            let title = "only one of `from` and `to` can use `Marked`";
            f.report(error(Code::S103, "to", title).label("specify these nodes by ID"));
        }
        FaultKind::Bridge { .. } => require_nodes(f, 3),
        FaultKind::MajorityRing { .. } => require_nodes(f, 4),
        _ => {}
    }
}

/// Parses the `disk` field of a crash. The field is valid only if the node restarts.
fn parse_disk_after_crash(f: &mut Fields<'_>) -> DiskAfterCrash {
    let doc = "State of the disk after the crash. Default: `Durable`.";
    let disks = DISKS.form_with(|f| *DISKS.value_of(f.name()));
    let explicit_disk = f.optional("disk", disks, doc);
    let restarts = f.has("until") || f.has("for");
    if explicit_disk.is_some() && !restarts {
        let title = "`disk` has no effect because this node never restarts";
        let diagnostic = Diagnostic::error(Code::S103, f.span_of("disk"), title);
        let help = "add `for: \"1s\"` to restart the node 1s after the crash";
        f.report(diagnostic.label("unused field").help(help, Vec::new()));
    }
    explicit_disk.unwrap_or(DiskAfterCrash::Durable)
}
