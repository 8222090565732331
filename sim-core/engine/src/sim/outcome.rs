//! The results of a run.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::{NodeId, VersionId};
use kernel::port::Port;
use kernel::property::{
    Caveat, CheckResult, Measurement, Moment, ObligationReport, Property, RunEnd, Violation,
};
use kernel::time::{SimDuration, SimTime};
use serde::{Deserialize, Serialize};

use super::gauges::GaugeStats;
use super::partition::NetworkPartition;
use super::samples::Samples;
use crate::trace::{FaultNumber, Trace};

/// The reason that a run stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum StopReason {
    /// No messages, timers or other events were pending, apart from futile retransmissions.
    Quiescent,
    /// The virtual time limit was reached.
    Time,
    /// The event limit was reached.
    Events,
    /// Messages in flight and node states exceeded the memory limit.
    Memory,
    /// The run had used the events that it gets after a violation. See
    /// [`ViolationLimit`](super::ViolationLimit).
    Violation,
    /// The user interrupted the run.
    Interrupted,
    /// The protocol panicked.
    Panicked,
}

impl StopReason {
    /// Returns whether the run ended at an arbitrary point, so that its metrics are partial.
    #[must_use]
    pub const fn is_cut_short(self) -> bool {
        !matches!(self, StopReason::Quiescent | StopReason::Time)
    }
}

impl std::str::FromStr for StopReason {
    type Err = serde::de::value::Error;

    /// Reads the serialized form, as in a table of runs.
    fn from_str(name: &str) -> Result<StopReason, Self::Err> {
        StopReason::deserialize(serde::de::value::StrDeserializer::new(name))
    }
}

/// Counters of a run. A multicast counts as one message per receiver other than the sender.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Messages sent to other nodes, excluding duplicates created by the network.
    pub messages: u64,
    /// Message counts by kind, with and without self-addressed messages.
    #[doc(hidden)]
    pub kinds: KindCounts,
    /// Messages sent, including those that a node sent to itself.
    pub messages_with_self: u64,
    /// Messages to other nodes that the protocol passed to its link layer. Excludes the link
    /// layer's retransmissions, acknowledgments and forwarded messages.
    pub sends: u64,
    /// Total size of the messages sent to other nodes, in bytes of the canonical encoding.
    pub bytes: u64,
    /// Messages received from other nodes, including duplicates.
    pub received: u64,
    /// Messages dropped by random loss.
    pub lost: u64,
    /// Corrupted messages that failed the checksum or could not be decoded.
    pub corrupted: u64,
    /// Messages dropped because the channel's queue was full.
    pub overflowed: u64,
    /// Messages dropped by a partition.
    pub partitioned: u64,
    /// Messages buffered until a partition healed.
    pub held: u64,
    /// Messages dropped by send or receive omission faults.
    pub omitted: u64,
    /// Messages with a forged sender that an authenticated link rejected.
    pub forgeries_rejected: u64,
    /// Messages addressed to a node that is not a neighbor.
    pub no_channel: u64,
    /// Messages dropped because they exceeded the maximum size.
    pub too_large: u64,
    /// Messages that needed more than one packet.
    pub fragmented: u64,
    /// Messages that arrived at a node that was down.
    pub to_crashed: u64,
    /// Messages that were still in a transmit queue when their sender crashed.
    pub from_crashed: u64,
    /// Duplicates created by the network.
    pub duplicated: u64,
    /// Frames transmitted. On a shared medium, a multicast is one frame. Otherwise each message is
    /// one frame.
    pub frames: u64,
    /// Writes to stable storage that became durable.
    pub writes: u64,
    /// Restarts after a crash.
    pub recoveries: u64,
    /// Workload requests delivered to running nodes.
    pub requests: u64,
    /// Workload requests skipped because the node was down.
    pub requests_to_crashed: u64,
    /// Indications emitted on the top-level port.
    pub indications: u64,
    /// Timers that fired.
    pub timers: u64,
    /// Longest causal chain of network messages that led to an indication. If all messages have the
    /// same delay, this equals the number of *communication steps* in the textbooks.
    pub depth: u32,
    /// Peak number of pending events.
    pub peak_pending: u64,
}

impl Counters {
    /// Adds the counters of another engine instance of the same run.
    pub fn add(&mut self, other: &Counters) {
        self.combine(other, |current, other| current + other);
        self.depth = self.depth.max(other.depth);
        self.peak_pending = self.peak_pending.max(other.peak_pending);
    }

    /// Subtracts an earlier snapshot of the same counters. The maxima `depth` and `peak_pending`
    /// are unchanged.
    pub fn subtract(&mut self, earlier: &Counters) {
        self.combine(earlier, |current, earlier| current - earlier);
    }

    fn combine(&mut self, other: &Counters, op: fn(u64, u64) -> u64) {
        let Counters {
            messages,
            kinds,
            messages_with_self,
            sends,
            bytes,
            received,
            lost,
            corrupted,
            overflowed,
            partitioned,
            held,
            omitted,
            forgeries_rejected,
            no_channel,
            too_large,
            fragmented,
            to_crashed,
            from_crashed,
            duplicated,
            frames,
            writes,
            recoveries,
            requests,
            requests_to_crashed,
            indications,
            timers,
            depth: _,
            peak_pending: _,
        } = other;
        for (kind, copies) in kinds.iter() {
            self.kinds.combine(kind, copies, op);
        }
        for (current, other) in [
            (&mut self.messages, messages),
            (&mut self.messages_with_self, messages_with_self),
            (&mut self.sends, sends),
            (&mut self.bytes, bytes),
            (&mut self.received, received),
            (&mut self.lost, lost),
            (&mut self.corrupted, corrupted),
            (&mut self.overflowed, overflowed),
            (&mut self.partitioned, partitioned),
            (&mut self.held, held),
            (&mut self.omitted, omitted),
            (&mut self.forgeries_rejected, forgeries_rejected),
            (&mut self.no_channel, no_channel),
            (&mut self.too_large, too_large),
            (&mut self.fragmented, fragmented),
            (&mut self.to_crashed, to_crashed),
            (&mut self.from_crashed, from_crashed),
            (&mut self.duplicated, duplicated),
            (&mut self.frames, frames),
            (&mut self.writes, writes),
            (&mut self.recoveries, recoveries),
            (&mut self.requests, requests),
            (&mut self.requests_to_crashed, requests_to_crashed),
            (&mut self.indications, indications),
            (&mut self.timers, timers),
        ] {
            *current = op(*current, *other);
        }
    }
}

/// The number of messages of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageCount {
    /// Messages to other nodes.
    pub to_others: u64,
    /// All messages, including those that a node sent to itself.
    pub with_self: u64,
}

impl MessageCount {
    const fn add(&mut self, increment: MessageCount) {
        self.to_others += increment.to_others;
        self.with_self += increment.with_self;
    }
}

/// Message counts by kind. See [`Digest::kind`](kernel::canonical::Digest::kind).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KindCounts {
    /// The counts, sorted by kind name. Lookups use a linear search, because there are few kinds
    /// and comparing the name pointers nearly always finds a match.
    counts: Vec<(&'static str, MessageCount)>,
}

impl KindCounts {
    /// Adds to the count of a kind. An empty kind is ignored.
    #[inline]
    pub fn add(&mut self, kind: &'static str, increment: MessageCount) {
        match self.counts.iter_mut().find(|(name, _)| std::ptr::eq(*name, kind)) {
            Some((_, count)) => count.add(increment),
            None => self.add_by_name(kind, increment),
        }
    }

    #[cold]
    fn add_by_name(&mut self, kind: &'static str, increment: MessageCount) {
        if kind.is_empty() {
            return;
        }
        match self.counts.binary_search_by_key(&kind, |(name, _)| name) {
            Ok(index) => self.counts[index].1.add(increment),
            Err(index) => self.counts.insert(index, (kind, increment)),
        }
    }

    fn combine(&mut self, kind: &'static str, other: MessageCount, op: fn(u64, u64) -> u64) {
        self.add(kind, MessageCount::default());
        if let Some((_, current)) = self.counts.iter_mut().find(|(name, _)| *name == kind) {
            current.to_others = op(current.to_others, other.to_others);
            current.with_self = op(current.with_self, other.with_self);
        }
    }

    /// Returns the count of a kind, or zero if it never occurred.
    #[must_use]
    pub fn get(&self, kind: &str) -> MessageCount {
        let entry = self.counts.iter().find(|(name, _)| *name == kind);
        entry.map_or(MessageCount::default(), |(_, copies)| *copies)
    }

    /// Iterates over all kinds, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, MessageCount)> + '_ {
        self.counts.iter().copied()
    }
}

/// Statistics on the effects of one fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCount {
    /// Whether the fault's trigger occurred. A fault that has begun may still have no effect.
    pub has_begun: bool,
    /// Number of times that the fault had an effect.
    pub fired: u64,
    /// Whether the fault first fired while the run continued after its stop time.
    pub fired_after_stop: bool,
    /// The first event in which the fault had an effect.
    pub first: Option<Moment>,
    /// The time at which a finite fault last starts or ends, if the run has not reached it.
    pub unreached_change: Option<SimTime>,
}

/// Statistics on the occurrences of one mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkCount {
    /// Number of times that the mark was emitted.
    pub count: u64,
    /// The first occurrence.
    pub first: Moment,
    /// The node of the first occurrence.
    pub node: NodeId,
    /// The latest occurrence, and its node.
    pub last: (Moment, NodeId),
}

/// The verdict on one property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertyVerdict {
    /// Result of the check.
    pub result: CheckResult,
    /// The event at which the property was violated, if the violation was detected during the run.
    pub violated_at: Option<Moment>,
    /// The outcomes of the obligations, if the property has a ledger.
    pub obligations: Option<ObligationReport>,
    /// The result of [`Property::parts`].
    pub parts: BTreeMap<String, bool>,
    /// The result of [`Property::caveats`].
    pub caveats: Vec<Caveat>,
    /// Whether a longer run could decide the property, because it only waits for a deadline.
    pub is_open: bool,
    /// Whether the run had to continue after its stop time to decide the property.
    pub is_continued: bool,
}

impl PropertyVerdict {
    /// Returns a verdict that was reached at the end of the run, without a ledger.
    #[must_use]
    pub const fn at_end(result: CheckResult) -> PropertyVerdict {
        PropertyVerdict {
            result,
            violated_at: None,
            obligations: None,
            parts: BTreeMap::new(),
            caveats: Vec::new(),
            is_open: false,
            is_continued: false,
        }
    }

    /// Returns the verdict on a violation that a checker reported at `moment`.
    #[must_use]
    pub fn violated(moment: Moment, violation: Violation) -> PropertyVerdict {
        PropertyVerdict {
            violated_at: Some(moment),
            ..PropertyVerdict::at_end(CheckResult::Violated(violation))
        }
    }

    /// Computes the final verdict of a property that was not violated during the run.
    pub fn from_property<P: Port>(property: &mut dyn Property<P>, end: &RunEnd) -> PropertyVerdict {
        let verdict = PropertyVerdict::at_end(property.finish(end));
        let obligations = property.judge().map(|it| it.report().clone());
        PropertyVerdict {
            obligations,
            parts: property.parts(),
            caveats: property.caveats(),
            ..verdict
        }
    }
}

/// The end of the last fault or unstable period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultRepair {
    /// Time of the repair.
    pub at: SimTime,
    /// Number of the fault that ended, or `None` if the repair is the global stabilization time.
    pub fault: Option<FaultNumber>,
}

/// Counters and metrics at one point during a run.
#[derive(Clone, Debug)]
pub struct MetricsSnapshot {
    /// Time of the snapshot. All events up to this time have been processed.
    pub at: SimTime,
    /// Number of events so far.
    pub events: u64,
    /// Cumulative counters.
    pub counters: Counters,
    /// Number of message copies in flight.
    pub in_flight: u64,
    /// Gauge statistics since the previous snapshot.
    pub gauges: Vec<(&'static str, GaugeStats)>,
    /// The samples since the previous snapshot.
    pub samples: Samples,
    /// Metrics collected at the top-level port.
    pub measurements: Vec<Measurement>,
    /// The marks emitted so far, by name.
    pub marks: BTreeMap<&'static str, MarkCount>,
}

/// The metrics that an engine measures on its own in real time. In a simulation, the driver pauses
/// the engine instead.
#[derive(Clone, Debug, Default)]
pub struct RealTimeMetrics {
    /// The scheduled snapshots before the end of the run.
    pub snapshots: Vec<MetricsSnapshot>,
    /// The snapshots at the scheduled times after the end of a run that went idle.
    pub idle_snapshots: Vec<MetricsSnapshot>,
    /// The gauges in the nanosecond after the end. An idle instance keeps these values while the
    /// other instances continue.
    pub final_gauges: Vec<(&'static str, GaugeStats)>,
}

/// The period from a crash until the node emits its [recovery mark](super::Setup::recovery_mark).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The crashed node.
    pub node: NodeId,
    /// The number of the fault.
    pub fault: FaultNumber,
    /// The event of the crash.
    pub start: u64,
    /// The event of the mark, or `None` if the node never recovered.
    pub end: Option<u64>,
}

/// A period in which a closed-loop client issued no requests, because it waited for a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlockedClient {
    /// The length of the period.
    pub duration: SimDuration,
    /// The time of the request.
    pub since: SimTime,
    /// The client's node.
    pub node: NodeId,
}

/// The upgrade of one node, which has then started in the new version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionChange {
    /// The node.
    pub node: NodeId,
    /// The time at which the node stopped for the upgrade.
    pub at: SimTime,
    /// The new version.
    pub version: VersionId,
    /// The number of the upgrade.
    pub fault: FaultNumber,
}

/// The results of a simulation run.
#[derive(Clone, Debug)]
pub struct SimOutcome {
    /// Reason that the run stopped.
    pub stop_reason: StopReason,
    /// Virtual time of the last event. If the time limit stopped the run, this is the time limit.
    pub end_time: SimTime,
    /// The end of the run, as the checkers saw it.
    pub end: RunEnd,
    /// Number of events, as numbered in the trace.
    pub events: u64,
    /// A 64-bit hash of all events.
    pub fingerprint: u64,
    /// Final counters.
    pub counters: Counters,
    /// Mark statistics, by name.
    pub marks: BTreeMap<&'static str, MarkCount>,
    /// Fault statistics, indexed by fault number.
    pub faults: Vec<FaultCount>,
    /// Verdicts on the properties, in the order in which they were added.
    pub verdicts: Vec<PropertyVerdict>,
    /// Whether the run ended idle while links were retransmitting to peers that they can never
    /// reach, or has suspended such retransmissions.
    pub has_stalled_links: bool,
    /// The longest time that a lost call waited for its retransmission by an assumed TCP connection.
    pub longest_resend_timeout: SimDuration,
    /// The time from which the counters omit suspended retransmissions.
    pub first_suspension: Option<SimTime>,
    /// Whether the nodes have received every request that a longer run would issue.
    pub has_workload_ended: bool,
    /// Number of message copies still in flight.
    pub in_flight: u64,
    /// Gauge statistics since the last [`MetricsSnapshot`].
    pub gauges: Vec<(&'static str, GaugeStats)>,
    /// The samples since the last [`MetricsSnapshot`].
    pub samples: Samples,
    /// The metrics that only a real-time run has.
    pub real_time: RealTimeMetrics,
    /// The last repair, if any fault or unstable period ended.
    pub last_repair: Option<FaultRepair>,
    /// Nodes that crashed and did not recover, each with its crash event.
    pub crashed_nodes: BTreeMap<NodeId, Moment>,
    /// The nodes that are not correct, as the checkers define it, and will not start again.
    pub faulty_nodes: BTreeSet<NodeId>,
    /// The links that faults have cut permanently.
    pub permanent_cuts: Vec<NetworkPartition>,
    /// The upgrades of single nodes, in the order of their restarts.
    pub version_changes: Vec<VersionChange>,
    /// The pairs of different versions that have sent and received a message. In real time, they
    /// are not known.
    pub version_contacts: Option<BTreeSet<(VersionId, VersionId)>>,
    /// The outages in the order of their crashes, if the setup has a recovery mark.
    pub outages: Vec<Outage>,
    /// The longest wait of a closed-loop client, if it was long enough to distort the metrics.
    pub blocked_client: Option<BlockedClient>,
    /// The number of requests of each closed loop, by the position of its job.
    pub client_requests: BTreeMap<usize, u64>,
    /// The way in which the run followed its interleaving, if it has one.
    pub interleaving: super::InterleavingOutcome,
    /// The last measured size of all node states and the overlay, in bytes.
    pub state_bytes: u64,
    /// The trace, if one was recorded.
    pub trace: Option<Trace>,
}
