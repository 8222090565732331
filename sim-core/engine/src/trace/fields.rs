//! A flat view of an event, with the same optional fields for every kind.

use kernel::id::NodeId;
use kernel::time::SimDuration;

use super::{DropReason, FaultNumber, StringId, TraceEventKind};

/// The fields of an event. Fields that do not apply to the event's kind are `None`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventFields {
    /// The summary of the payload, timer or mark.
    pub text: Option<StringId>,
    /// The message number.
    pub msg: Option<u64>,
    /// The other endpoint of the message.
    pub peer: Option<NodeId>,
    /// The index of the responsible fault, or [`u32::MAX`] for network behavior without a named
    /// fault.
    pub fault: Option<FaultNumber>,
    /// The reason that the message was dropped.
    pub reason: Option<DropReason>,
    /// The duration of the armed timer.
    pub duration: Option<SimDuration>,
}

impl TraceEventKind {
    /// Returns the fields of this event.
    #[must_use]
    pub fn fields(&self) -> EventFields {
        let with_text = |text| EventFields { text: Some(text), ..EventFields::default() };
        let message =
            |msg, peer, text| EventFields { msg: Some(msg), peer: Some(peer), ..with_text(text) };
        match *self {
            TraceEventKind::Request(text)
            | TraceEventKind::Skip(text)
            | TraceEventKind::Deliver(text)
            | TraceEventKind::Disarm(text)
            | TraceEventKind::Timer(text)
            | TraceEventKind::Persist(text)
            | TraceEventKind::Log(text)
            | TraceEventKind::Mark(text) => with_text(text),
            TraceEventKind::Arm(text, duration) => {
                EventFields { duration: Some(duration), ..with_text(text) }
            }
            TraceEventKind::Send { msg, to, text } => message(msg, to, text),
            TraceEventKind::Recv { msg, from, text, .. } => message(msg, from, text),
            TraceEventKind::Drop { msg, peer, text, reason } => EventFields {
                fault: reason.fault(),
                reason: Some(reason),
                ..message(msg, peer, text)
            },
            TraceEventKind::Duplicate { msg, to, text, fault }
            | TraceEventKind::Corrupt { msg, to, text, fault }
            | TraceEventKind::Hold { msg, to, text, fault } => {
                EventFields { fault: Some(fault), ..message(msg, to, text) }
            }
            TraceEventKind::Recover(FaultNumber::UNCOUNTED) => EventFields::default(),
            TraceEventKind::Crash(fault)
            | TraceEventKind::Recover(fault)
            | TraceEventKind::Fault(fault)
            | TraceEventKind::FaultEnd(fault)
            | TraceEventKind::Absent(fault)
            | TraceEventKind::Join(fault) => {
                EventFields { fault: Some(fault), ..EventFields::default() }
            }
            TraceEventKind::Upgrade { fault, text } => {
                EventFields { fault: Some(fault), ..with_text(text) }
            }
            TraceEventKind::Panic => EventFields::default(),
        }
    }
}
