//! The data model of a trace and its events.

use std::collections::BTreeMap;
use std::fmt;

use kernel::driver::LinkEvent;
use kernel::env::ChoiceValue;
use kernel::id::NodeId;
use kernel::spelling::Part;
use kernel::summary::{MAX_SUMMARY_CHARS, summary};
use kernel::time::{SimDuration, SimTime};
use serde::{Deserialize, Serialize};

use super::FaultNumber;

/// An index into the string table of a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StringId(pub u32);

/// One event of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TraceEvent {
    /// The event ID. IDs start at 1 and count all events of the run, including those that are not
    /// recorded.
    pub id: u64,
    /// The ID of the event that caused this one, or 0 if the scenario caused it.
    pub cause: u64,
    /// The virtual time of the event.
    pub at: SimTime,
    /// The node on which the event occurred. For a message in flight, this is the sender.
    pub node: NodeId,
    /// The kind of the event and its details.
    pub kind: TraceEventKind,
}

/// The kind of a trace event and its details.
///
/// Messages are numbered separately from events, with one number per receiver of a group send.
/// Faults are identified by their index in [`Trace::faults`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TraceEventKind {
    /// The workload sent a request to the node.
    Request(StringId),
    /// The node's top layer emitted an indication.
    Deliver(StringId),
    /// The node sent a message.
    Send {
        /// The message number.
        msg: u64,
        /// The receiver.
        to: NodeId,
        /// The message summary.
        text: StringId,
    },
    /// The node received a message.
    Recv {
        /// The message number.
        msg: u64,
        /// The sender.
        from: NodeId,
        /// The time at which the message was sent.
        sent: SimTime,
        /// The message summary.
        text: StringId,
    },
    /// A message to or from the node was dropped.
    Drop {
        /// The message number.
        msg: u64,
        /// The other endpoint: the sender if the message was dropped at the receiver, and otherwise
        /// the receiver.
        peer: NodeId,
        /// The message summary.
        text: StringId,
        /// The reason for the drop.
        reason: DropReason,
    },
    /// The network duplicated a message that the node sent.
    Duplicate {
        /// The message number.
        msg: u64,
        /// The receiver.
        to: NodeId,
        /// The message summary.
        text: StringId,
        /// The number of the responsible fault.
        fault: FaultNumber,
    },
    /// The network corrupted a message that the node sent, and the corruption was not detected.
    Corrupt {
        /// The message number.
        msg: u64,
        /// The receiver.
        to: NodeId,
        /// The summary of the corrupted message.
        text: StringId,
        /// The number of the responsible fault.
        fault: FaultNumber,
    },
    /// A message that the node sent is held until a partition heals.
    Hold {
        /// The message number.
        msg: u64,
        /// The receiver.
        to: NodeId,
        /// The message summary.
        text: StringId,
        /// The number of the responsible fault.
        fault: FaultNumber,
    },
    /// A workload request was skipped because the node was down.
    Skip(StringId),
    /// The node crashed because of the given fault.
    Crash(FaultNumber),
    /// The node recovered from the given crash fault. In a new process of a real run, the number is
    /// [`FaultNumber::UNCOUNTED`].
    Recover(FaultNumber),
    /// A fault other than a crash fired. For a partition, the node is [`NodeId::ALL`], or the node
    /// that a mark selected.
    Fault(FaultNumber),
    /// The given fault ended.
    FaultEnd(FaultNumber),
    /// The node's protocol panicked, which ends the run.
    Panic,
    /// The node armed a timer.
    Arm(StringId, SimDuration),
    /// The node canceled a timer.
    Disarm(StringId),
    /// A timer fired.
    Timer(StringId),
    /// The node wrote to stable storage.
    Persist(StringId),
    /// The node recorded a mark.
    Mark(StringId),
    /// The node is not in the group, because it has left or has not joined yet. Holds the index of
    /// the responsible membership fault.
    Absent(FaultNumber),
    /// The node joined the group because of the given fault.
    Join(FaultNumber),
    /// The node logged a line, for example on the standard error of an external program.
    Log(StringId),
    /// An upgrade of the node has begun to drain it, or has selected its next version.
    Upgrade {
        /// The number of the fault.
        fault: FaultNumber,
        /// The stage, such as `to version 2`.
        text: StringId,
    },
}

/// The reason that a message was dropped. The field is the number of the responsible fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DropReason {
    /// The network lost the message at random.
    Lost(FaultNumber),
    /// A bit was flipped, and the message failed its checksum or could not be decoded.
    Corrupted(FaultNumber),
    /// The channel's queue was full.
    Overflow(FaultNumber),
    /// A partition separated the sender from the receiver.
    Partitioned(FaultNumber),
    /// The sender had a send omission fault.
    NotSent(FaultNumber),
    /// The receiver had a receive omission fault.
    NotReceived(FaultNumber),
    /// The receiver was down.
    Down(FaultNumber),
    /// The link is encrypted or assumed to be authenticated, so it rejected a message with a forged
    /// sender.
    ForgeryRejected(FaultNumber),
    /// The receiver is not a neighbor of the sender.
    NoChannel,
    /// The sender crashed while the message was in its transmit queue, or the crash lost the
    /// messages in flight.
    SenderCrashed(FaultNumber),
    /// The message exceeded [`MESSAGE_BYTES_MAX`](crate::sim::MESSAGE_BYTES_MAX).
    TooLarge,
}

impl DropReason {
    /// Returns whether the message was dropped at the receiver, rather than at the sender or in
    /// flight.
    #[must_use]
    pub const fn is_at_receiver(self) -> bool {
        matches!(self, DropReason::NotReceived(_) | DropReason::Down(_))
    }

    /// Returns the number of the responsible fault, if any.
    #[must_use]
    pub const fn fault(self) -> Option<FaultNumber> {
        match self {
            DropReason::Lost(fault)
            | DropReason::Corrupted(fault)
            | DropReason::Overflow(fault)
            | DropReason::Partitioned(fault)
            | DropReason::NotSent(fault)
            | DropReason::NotReceived(fault)
            | DropReason::Down(fault)
            | DropReason::SenderCrashed(fault)
            | DropReason::ForgeryRejected(fault) => Some(fault),
            DropReason::NoChannel | DropReason::TooLarge => None,
        }
    }

    /// Returns the short name used in exported traces.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            DropReason::Lost(_) => "lost",
            DropReason::Corrupted(_) => "corrupted",
            DropReason::Overflow(_) => "overflow",
            DropReason::Partitioned(_) => "partitioned",
            DropReason::NotSent(_) => "not sent",
            DropReason::NotReceived(_) => "not received",
            DropReason::Down(_) => "down",
            DropReason::ForgeryRejected(_) => "forgery_rejected",
            DropReason::NoChannel => "no channel",
            DropReason::TooLarge => "too large",
            DropReason::SenderCrashed(_) => "sender crashed",
        }
    }
}

impl TraceEventKind {
    /// Returns the name of this kind of event in a trace.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            TraceEventKind::Request(_) => "request",
            TraceEventKind::Deliver(_) => "output",
            TraceEventKind::Send { .. } => "send",
            TraceEventKind::Recv { .. } => "recv",
            TraceEventKind::Drop { .. } => "drop",
            TraceEventKind::Duplicate { .. } => "duplicate",
            TraceEventKind::Skip(_) => "skip",
            TraceEventKind::Corrupt { .. } => "corrupt",
            TraceEventKind::Hold { .. } => "hold",
            TraceEventKind::Crash(_) => "crash",
            TraceEventKind::Recover(_) => "recover",
            TraceEventKind::Fault(_) => "fault",
            TraceEventKind::FaultEnd(_) => "fault_end",
            TraceEventKind::Panic => "panic",
            TraceEventKind::Arm(..) => "set_timer",
            TraceEventKind::Disarm(_) => "cancel",
            TraceEventKind::Timer(_) => "timer",
            TraceEventKind::Persist(_) => "persist",
            TraceEventKind::Mark(_) => "mark",
            TraceEventKind::Absent(_) => "absent",
            TraceEventKind::Join(_) => "join",
            TraceEventKind::Log(_) => "log",
            TraceEventKind::Upgrade { .. } => "upgrade",
        }
    }

    /// All names that [`TraceEventKind::name`] can return.
    pub const NAMES: [&'static str; 23] = [
        "request",
        "output",
        "send",
        "recv",
        "drop",
        "duplicate",
        "corrupt",
        "hold",
        "skip",
        "crash",
        "recover",
        "fault",
        "fault_end",
        "panic",
        "set_timer",
        "cancel",
        "timer",
        "persist",
        "mark",
        "absent",
        "join",
        "log",
        "upgrade",
    ];

    /// Returns the ID of the event's summary string, if the event has a summary.
    pub const fn string_id_mut(&mut self) -> Option<&mut StringId> {
        match self {
            TraceEventKind::Request(text)
            | TraceEventKind::Deliver(text)
            | TraceEventKind::Skip(text)
            | TraceEventKind::Arm(text, _)
            | TraceEventKind::Disarm(text)
            | TraceEventKind::Timer(text)
            | TraceEventKind::Persist(text)
            | TraceEventKind::Log(text)
            | TraceEventKind::Mark(text)
            | TraceEventKind::Send { text, .. }
            | TraceEventKind::Recv { text, .. }
            | TraceEventKind::Drop { text, .. }
            | TraceEventKind::Duplicate { text, .. }
            | TraceEventKind::Corrupt { text, .. }
            | TraceEventKind::Upgrade { text, .. }
            | TraceEventKind::Hold { text, .. } => Some(text),
            TraceEventKind::Crash(_)
            | TraceEventKind::Recover(_)
            | TraceEventKind::Fault(_)
            | TraceEventKind::FaultEnd(_)
            | TraceEventKind::Absent(_)
            | TraceEventKind::Join(_)
            | TraceEventKind::Panic => None,
        }
    }

    /// Returns the message number, if this is a message event.
    pub const fn msg_mut(&mut self) -> Option<&mut u64> {
        match self {
            TraceEventKind::Send { msg, .. }
            | TraceEventKind::Recv { msg, .. }
            | TraceEventKind::Drop { msg, .. }
            | TraceEventKind::Duplicate { msg, .. }
            | TraceEventKind::Corrupt { msg, .. }
            | TraceEventKind::Hold { msg, .. } => Some(msg),
            _ => None,
        }
    }

    /// Returns whether this is a timer or stable storage event, which the `messages` trace level
    /// omits.
    #[must_use]
    pub const fn is_detail(&self) -> bool {
        matches!(
            self,
            TraceEventKind::Arm(..)
                | TraceEventKind::Disarm(_)
                | TraceEventKind::Timer(_)
                | TraceEventKind::Persist(_)
        )
    }
}

/// A recorded run: its events and the strings that they refer to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// The events in order.
    pub events: Vec<TraceEvent>,
    /// The string table of summaries, indexed by [`StringId`].
    pub strings: Vec<String>,
    /// The facts about the summarized values, indexed by [`StringId`]. Only a
    /// [typed](super::Recorder::typed) recording has them.
    #[serde(skip)]
    pub values: Vec<ValueInfo>,
    /// The values inside the summarized ones. Only the recording for an explanation has them.
    #[serde(skip)]
    pub parts: BTreeMap<StringId, Vec<Part>>,
    /// The texts of the values whose summaries are cut. Only a trace from a file has them.
    #[serde(skip)]
    pub whole_values: BTreeMap<StringId, String>,
    /// The events at the link layers, each with the ID of its step's input (0 at boot) and its
    /// node. Only a typed recording has them.
    #[serde(skip)]
    pub link_events: Vec<(u64, NodeId, LinkEvent)>,
    /// The random choices of each step, by the ID of its input (0 at boot) and its node, as in
    /// [`ChoiceRecord::log`](kernel::env::ChoiceRecord::log). Trailing zeros are omitted. Only a typed
    /// recording has them.
    #[serde(skip)]
    pub choices: BTreeMap<(u64, NodeId), Vec<ChoiceValue>>,
    /// The inputs of the steps whose last write had not completed when their node crashed. Only a
    /// typed recording has them.
    #[serde(skip)]
    pub incomplete_writes: Vec<u64>,
    /// The fault that delayed each message, by the ID of its send event. Only a typed recording has
    /// them.
    #[serde(skip)]
    pub delays: BTreeMap<u64, FaultNumber>,
    /// The origin of each workload request, by event ID. Trace files do not store them.
    #[serde(skip)]
    pub requests: BTreeMap<u64, RequestOrigin>,
    /// The name of each fault, by fault index.
    pub faults: Vec<FaultName>,
    /// The role of each node, such as `broker`. Empty if all nodes have the same role or the roles
    /// are unknown.
    pub roles: Vec<String>,
    /// The number of events omitted at the end because the recording limit was reached.
    pub unrecorded_events: u64,
}

/// The workload job that issued a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestOrigin {
    /// The index of the job.
    pub job: u32,
    /// The index of the request among those of the job.
    pub repetition: u64,
}

/// The name of a fault, which is displayed as `faults[0]: crash after 2 sends`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultName {
    /// The path of the fault in the scenario: `faults[0]`.
    pub id: String,
    /// The action and timing: `crash after 2 sends`. May be empty.
    pub description: String,
}

impl FaultName {
    /// Creates a name from its two parts.
    pub fn new(id: impl Into<String>, description: impl Into<String>) -> FaultName {
        FaultName { id: id.into(), description: description.into() }
    }
}

impl fmt::Display for FaultName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.description.as_str() {
            "" => f.write_str(&self.id),
            description => write!(f, "{}: {description}", self.id),
        }
    }
}

/// The facts about a value that analyses need, so that they do not depend on the wording of its
/// summary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueInfo {
    /// A message.
    Message {
        /// The name of its type or variant.
        kind: &'static str,
        /// The hash of its contents, without the headers of the links.
        payload: u64,
        /// The hash with those headers, some of which the summary omits.
        frame: u64,
    },
    /// A timer that is a tick.
    Tick,
    /// An indication that only feeds metrics.
    MetricSample,
    /// Any other value, with the name of its type or variant.
    Other(&'static str),
    /// A text that is not the summary of a value, or whose facts were not recorded.
    #[default]
    Unknown,
}

impl ValueInfo {
    /// Returns the kind of a message, or an empty string for any other value.
    #[must_use]
    pub const fn message_kind(self) -> &'static str {
        match self {
            ValueInfo::Message { kind, .. } => kind,
            _ => "",
        }
    }
}

impl Trace {
    /// Returns the facts about the value with the summary `id`.
    #[must_use]
    pub fn value(&self, id: StringId) -> ValueInfo {
        self.values.get(id.0 as usize).copied().unwrap_or_default()
    }

    /// Returns the kind of the message with the summary `id`, in a typed recording.
    #[must_use]
    pub fn message_kind(&self, id: StringId) -> &'static str {
        self.value(id).message_kind()
    }

    /// Returns the string for `id`, or an empty string if there is none.
    #[must_use]
    pub fn string(&self, id: StringId) -> &str {
        self.strings.get(id.0 as usize).map_or("", String::as_str)
    }

    /// Truncates the summaries of a typed recording to the length that other recordings have.
    pub fn truncate_summaries(&mut self) {
        for (text, value) in self.strings.iter_mut().zip(&self.values) {
            if *value != ValueInfo::Unknown {
                *text = summary(text);
            }
        }
    }

    /// Replaces the whole values of a trace file with their summaries, and keeps them in
    /// [`Trace::whole_values`].
    pub fn summarize_values(&mut self) {
        self.whole_values.clear();
        for event in &self.events {
            let is_value =
                !matches!(event.kind, TraceEventKind::Log(_) | TraceEventKind::Upgrade { .. });
            if is_value
                && let Some(id) = event.kind.fields().text
                && let Some(text) = self.strings.get_mut(id.0 as usize)
                && text.len() > MAX_SUMMARY_CHARS
                && text.chars().nth(MAX_SUMMARY_CHARS).is_some()
            {
                let short = summary(text);
                self.whole_values.insert(id, std::mem::replace(text, short));
            }
        }
    }

    /// Returns the description of the fault with the given number.
    #[must_use]
    pub fn fault_description(&self, fault: FaultNumber) -> String {
        self.faults.get(fault.index()).map_or_else(|| "the network".to_owned(), ToString::to_string)
    }

    /// Returns the ID of the fault with the given number, such as `faults[0]` or `network.loss`.
    #[must_use]
    pub fn fault_id(&self, fault: FaultNumber) -> &str {
        self.faults.get(fault.index()).map_or("the network", |name| &name.id)
    }

    /// Returns the display name of a node: `n0`, or `n0 broker` if the nodes have roles.
    #[must_use]
    pub fn node_name(&self, node: NodeId) -> String {
        match self.roles.get(node.0 as usize) {
            Some(role) => format!("{node} {role}"),
            None => node.to_string(),
        }
    }

    /// Returns the event with the given ID, if it was recorded.
    #[must_use]
    pub fn get(&self, id: u64) -> Option<&TraceEvent> {
        let index = self.events.binary_search_by_key(&id, |event| event.id).ok()?;
        self.events.get(index)
    }
}
