//! Trace events as lines of colored text.

use engine::trace::{Trace, TraceEvent, TraceEventKind, text};
use frontend::console::{Console, Style, sanitize};

/// Formats one event in the color of its kind.
pub fn format_event(out: Console, trace: &Trace, trace_event: &TraceEvent) -> String {
    style_line(out, trace_event, &text::line(trace, trace_event).to_string())
}

/// Gives the line of an event the color of its kind.
pub fn style_line(out: Console, trace_event: &TraceEvent, line: &str) -> String {
    let line = sanitize(line.trim_end());
    let style = match trace_event.kind {
        TraceEventKind::Send { .. } => Style::Sent,
        TraceEventKind::Recv { .. } => Style::Received,
        TraceEventKind::Deliver(_) => Style::Success,
        TraceEventKind::Crash(_)
        | TraceEventKind::Recover(_)
        | TraceEventKind::Fault(_)
        | TraceEventKind::FaultEnd(_)
        | TraceEventKind::Absent(_)
        | TraceEventKind::Join(_)
        | TraceEventKind::Upgrade { .. }
        | TraceEventKind::Panic => Style::Failure,
        TraceEventKind::Drop { .. }
        | TraceEventKind::Duplicate { .. }
        | TraceEventKind::Corrupt { .. }
        | TraceEventKind::Hold { .. }
        | TraceEventKind::Skip(_) => Style::Warning,
        TraceEventKind::Arm(..)
        | TraceEventKind::Disarm(_)
        | TraceEventKind::Timer(_)
        | TraceEventKind::Log(_)
        | TraceEventKind::Persist(_) => Style::Dim,
        TraceEventKind::Request(_) | TraceEventKind::Mark(_) => Style::Bold,
    };
    out.style(style, line)
}
