//! Formats a trace as text in fixed columns, one event per line. Snapshot tests use this format.

use std::fmt::{self, Display};

use kernel::id::NodeId;

use super::{DropReason, FaultNumber, Trace, TraceEvent, TraceEventKind};

/// Formats one event without its ID: the time in milliseconds, the node, the kind and the details.
#[must_use]
pub fn line<'a>(trace: &'a Trace, event: &'a TraceEvent) -> impl Display + 'a {
    let send = match event.kind {
        TraceEventKind::Recv { .. } => trace.get(event.cause),
        _ => None,
    };
    let send = send.filter(|send| matches!(send.kind, TraceEventKind::Send { .. }));
    line_with_sender(trace, event, send.map(|send| send.node))
}

/// Like [`line()`], with the whole text of its value. Returns `None` if the line already has it.
#[must_use]
pub fn whole_line(trace: &Trace, event: &TraceEvent) -> Option<String> {
    let id = event.kind.fields().text?;
    let whole = trace.whole_values.get(&id)?;
    Some(line(trace, event).to_string().replacen(trace.string(id), whole, 1))
}

/// Like [`line()`], for an event whose causes are not in `trace`. `sender` is the node that sent
/// the event's message. The line of a received message names that node if the message claims
/// another sender.
#[must_use]
pub fn line_with_sender<'a>(
    trace: &'a Trace,
    event: &'a TraceEvent,
    sender: Option<NodeId>,
) -> impl Display + 'a {
    Line { trace, event, sender }
}

struct Line<'a> {
    trace: &'a Trace,
    event: &'a TraceEvent,
    sender: Option<NodeId>,
}

impl Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Line { trace, event, sender } = *self;
        let kind = match event.kind {
            TraceEventKind::Crash(_) => "CRASH",
            TraceEventKind::Recover(_) => "RECOVER",
            TraceEventKind::Absent(_) => "ABSENT",
            TraceEventKind::Join(_) => "JOIN",
            TraceEventKind::Fault(_) => "FAULT",
            TraceEventKind::FaultEnd(_) => "FAULT END",
            TraceEventKind::Upgrade { .. } => "UPGRADE",
            TraceEventKind::Panic => "PANIC",
            ref other => other.name(),
        };
        write!(f, "{:>10}  {:<4} {kind:<9}  ", event.at.to_string(), event.node.to_string())?;
        match event.kind {
            TraceEventKind::Request(text)
            | TraceEventKind::Skip(text)
            | TraceEventKind::Deliver(text)
            | TraceEventKind::Disarm(text)
            | TraceEventKind::Timer(text)
            | TraceEventKind::Persist(text)
            | TraceEventKind::Log(text)
            | TraceEventKind::Mark(text) => f.write_str(trace.string(text)),
            TraceEventKind::Arm(text, duration) => {
                write!(f, "{} for {}", trace.string(text), duration.rounded())
            }
            TraceEventKind::Send { msg, to, text } => {
                write!(f, "#{msg} -> {to}  {}", trace.string(text))
            }
            TraceEventKind::Recv { msg, from, text, .. }
                if from == event.node && sender.is_none_or(|sender| sender == from) =>
            {
                write!(f, "#{msg} <- itself  {}", trace.string(text))
            }
            TraceEventKind::Recv { msg, from, sent, text } => {
                let latency = event.at.since(sent).as_nanos();
                match sender.filter(|sender| *sender != from) {
                    Some(forger) => write!(f, "#{msg} <- {forger} posing as {from}")?,
                    None => write!(f, "#{msg} <- {from}")?,
                }
                write!(
                    f,
                    "  {}   (+{}.{:03})",
                    trace.string(text),
                    latency / 1_000_000,
                    latency / 1_000 % 1_000
                )
            }
            TraceEventKind::Duplicate { msg, to, text, fault }
            | TraceEventKind::Corrupt { msg, to, text, fault }
            | TraceEventKind::Hold { msg, to, text, fault } => {
                write!(f, "#{msg} -> {to}  {}   ({})", trace.string(text), trace.fault_id(fault))
            }
            TraceEventKind::Drop { msg, peer, text, reason } => {
                let arrow = if reason.is_at_receiver() { "<-" } else { "->" };
                let text = trace.string(text);
                write!(f, "#{msg} {arrow} {peer}  {text}   (")?;
                match reason {
                    DropReason::Lost(fault)
                    | DropReason::Corrupted(fault)
                    | DropReason::NotSent(fault)
                    | DropReason::NotReceived(fault) => f.write_str(trace.fault_id(fault))?,
                    DropReason::Overflow(fault) => {
                        write!(f, "queue full: {}", trace.fault_id(fault))?
                    }
                    DropReason::ForgeryRejected(fault) => {
                        write!(f, "forgery rejected: {}", trace.fault_id(fault))?
                    }
                    DropReason::Partitioned(fault) => {
                        write!(f, "partitioned: {}", trace.fault_id(fault))?
                    }
                    DropReason::Down(fault) => {
                        write!(f, "{} is down: {}", event.node, trace.fault_id(fault))?
                    }
                    DropReason::SenderCrashed(fault) => {
                        write!(f, "the sender crashed: {}", trace.fault_id(fault))?
                    }
                    DropReason::TooLarge => f.write_str("larger than 64KiB")?,
                    DropReason::NoChannel => write!(f, "{peer} is not a neighbor")?,
                }
                f.write_str(")")
            }
            TraceEventKind::Recover(FaultNumber::UNCOUNTED) => f.write_str("a new process"),
            TraceEventKind::Crash(fault)
            | TraceEventKind::Recover(fault)
            | TraceEventKind::Fault(fault)
            | TraceEventKind::FaultEnd(fault)
            | TraceEventKind::Absent(fault)
            | TraceEventKind::Join(fault) => f.write_str(&trace.fault_description(fault)),
            TraceEventKind::Upgrade { fault, text } => {
                write!(f, "{}   ({})", trace.string(text), trace.fault_id(fault))
            }
            TraceEventKind::Panic => f.write_str("the handler failed"),
        }
    }
}

/// Renders the whole trace, one line per event.
#[must_use]
pub fn render(trace: &Trace) -> String {
    let mut text = String::new();
    for event in &trace.events {
        text.push_str(line(trace, event).to_string().trim_end());
        text.push('\n');
    }
    if trace.unrecorded_events > 0 {
        text.push_str(&format!("… {} more events were not recorded\n", trace.unrecorded_events));
    }
    text
}
