//! Formats a trace as text in fixed columns, one event per line. Snapshot tests use this format.

use std::fmt::{self, Display};

use super::{DropReason, Trace, TraceEvent, TraceEventKind};

/// Formats one event without its ID: the time in milliseconds, the node, the kind and the details.
#[must_use]
pub fn line<'a>(trace: &'a Trace, record: &'a TraceEvent) -> impl Display + 'a {
    Line { trace, record }
}

struct Line<'a> {
    trace: &'a Trace,
    record: &'a TraceEvent,
}

impl Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Line { trace, record } = *self;
        let kind = match record.what {
            TraceEventKind::Crash(_) => "CRASH",
            TraceEventKind::Recover(_) => "RECOVER",
            TraceEventKind::Away(_) => "AWAY",
            TraceEventKind::Join(_) => "JOIN",
            TraceEventKind::Fault(_) => "FAULT",
            TraceEventKind::Over(_) => "OVER",
            TraceEventKind::Panic => "PANIC",
            ref other => other.kind(),
        };
        write!(
            f,
            "{:>10}  {:<4} {kind:<9}  ",
            record.at.to_string(),
            record.node.to_string()
        )?;
        match record.what {
            TraceEventKind::Request(text)
            | TraceEventKind::Skip(text)
            | TraceEventKind::Deliver(text)
            | TraceEventKind::Disarm(text)
            | TraceEventKind::Timer(text)
            | TraceEventKind::Persist(text)
            | TraceEventKind::Mark(text) => f.write_str(trace.text(text)),
            TraceEventKind::Arm(text, duration) => {
                write!(f, "{} for {}", trace.text(text), duration.rounded())
            }
            TraceEventKind::Send { msg, to, text } => {
                write!(f, "#{msg} -> {to}  {}", trace.text(text))
            }
            TraceEventKind::Recv {
                msg, from, text, ..
            } if from == record.node => {
                write!(f, "#{msg} <- itself  {}", trace.text(text))
            }
            TraceEventKind::Recv {
                msg,
                from,
                sent,
                text,
            } => {
                let latency = record.at.since(sent).as_nanos();
                write!(
                    f,
                    "#{msg} <- {from}  {}   (+{}.{:03})",
                    trace.text(text),
                    latency / 1_000_000,
                    latency / 1_000 % 1_000
                )
            }
            TraceEventKind::Duplicate {
                msg,
                to,
                text,
                fault,
            }
            | TraceEventKind::Corrupt {
                msg,
                to,
                text,
                fault,
            }
            | TraceEventKind::Hold {
                msg,
                to,
                text,
                fault,
            } => write!(
                f,
                "#{msg} -> {to}  {}   ({})",
                trace.text(text),
                trace.fault_id(fault)
            ),
            TraceEventKind::Drop {
                msg,
                peer,
                text,
                why: reason,
            } => {
                let arrow = if reason.is_at_receiver() { "<-" } else { "->" };
                let text = trace.text(text);
                write!(f, "#{msg} {arrow} {peer}  {text}   (")?;
                match reason {
                    DropReason::Lost(fault)
                    | DropReason::Corrupted(fault)
                    | DropReason::NotSent(fault)
                    | DropReason::NotReceived(fault) => f.write_str(trace.fault_id(fault))?,
                    DropReason::Overflow(fault) => {
                        write!(f, "queue full: {}", trace.fault_id(fault))?
                    }
                    DropReason::Refused(fault) => write!(f, "refused: {}", trace.fault_id(fault))?,
                    DropReason::Cut(fault) => write!(f, "cut: {}", trace.fault_id(fault))?,
                    DropReason::Down(fault) => {
                        write!(f, "{} is down: {}", record.node, trace.fault_id(fault))?
                    }
                    DropReason::NoChannel => write!(f, "{peer} is not a neighbor")?,
                }
                f.write_str(")")
            }
            TraceEventKind::Crash(fault)
            | TraceEventKind::Recover(fault)
            | TraceEventKind::Fault(fault)
            | TraceEventKind::Over(fault)
            | TraceEventKind::Away(fault)
            | TraceEventKind::Join(fault) => f.write_str(trace.fault_description(fault)),
            TraceEventKind::Panic => f.write_str("the protocol panicked"),
        }
    }
}

/// Renders the whole trace, one line per event.
#[must_use]
pub fn render(trace: &Trace) -> String {
    let mut text = String::new();
    for record in &trace.records {
        text.push_str(line(trace, record).to_string().trim_end());
        text.push('\n');
    }
    if trace.left_out > 0 {
        text.push_str(&format!(
            "… and {} more events, not recorded\n",
            trace.left_out
        ));
    }
    text
}
