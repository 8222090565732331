//! Exports a trace as JSON Lines, with one object per event. Times are integer nanoseconds.
//!
//! Every object has the fields `id`, `cause` (null if the scenario caused the event), `t` (virtual time), `node` and
//! `kind`. Depending on the kind, it also has `text`, `msg`, `to`, `from`, `sent`, `reason`, `fault` or `duration`.

use std::fmt::{self, Write};

use sim_core::kernel::id::NodeId;
use sim_core::trace::{Trace, TraceEvent, TraceEventKind};

/// Writes one event as a JSON object, without a newline.
///
/// # Errors
/// Returns any error from `out`.
pub fn write(out: &mut impl Write, trace: &Trace, event: &TraceEvent) -> fmt::Result {
    write!(out, "{{\"id\":{},\"cause\":", event.id)?;
    if event.cause == 0 {
        out.write_str("null")?
    } else {
        write!(out, "{}", event.cause)?
    }
    write!(out, ",\"t\":{},\"node\":", event.at.as_nanos())?;
    if event.node == NodeId::ALL {
        out.write_str("null")?;
    } else {
        write!(out, "{}", event.node.0)?;
    }
    write!(out, ",\"kind\":\"{}\"", event.kind.name())?;
    match event.kind {
        TraceEventKind::Request(text)
        | TraceEventKind::Skip(text)
        | TraceEventKind::Deliver(text)
        | TraceEventKind::Disarm(text)
        | TraceEventKind::Timer(text)
        | TraceEventKind::Persist(text)
        | TraceEventKind::Mark(text) => {
            write_string_field(out, "text", trace.string(text))?;
        }
        TraceEventKind::Arm(text, duration) => {
            write_string_field(out, "text", trace.string(text))?;
            write!(out, ",\"duration\":{}", duration.as_nanos())?;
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
        } => {
            write!(out, ",\"msg\":{msg},\"to\":{}", to.0)?;
            write_fault_field(out, fault)?;
            write_string_field(out, "text", trace.string(text))?;
        }
        TraceEventKind::Send { msg, to, text } => {
            write!(out, ",\"msg\":{msg},\"to\":{}", to.0)?;
            write_string_field(out, "text", trace.string(text))?;
        }
        TraceEventKind::Recv {
            msg,
            from,
            sent,
            text,
        } => {
            write!(
                out,
                ",\"msg\":{msg},\"from\":{},\"sent\":{}",
                from.0,
                sent.as_nanos()
            )?;
            write_string_field(out, "text", trace.string(text))?;
        }
        TraceEventKind::Drop {
            msg,
            peer,
            text,
            reason,
        } => {
            let peer_key = if reason.is_at_receiver() {
                "from"
            } else {
                "to"
            };
            write!(
                out,
                ",\"msg\":{msg},\"{peer_key}\":{},\"reason\":\"{}\"",
                peer.0,
                reason.as_str()
            )?;
            if let Some(fault) = reason.fault() {
                write_fault_field(out, fault)?;
            }
            write_string_field(out, "text", trace.string(text))?;
        }
        TraceEventKind::Panic => (),
        TraceEventKind::Crash(fault)
        | TraceEventKind::Recover(fault)
        | TraceEventKind::Fault(fault)
        | TraceEventKind::FaultEnd(fault)
        | TraceEventKind::Absent(fault)
        | TraceEventKind::Join(fault) => {
            write_fault_field(out, fault)?;
            write_string_field(out, "text", trace.fault_description(fault))?;
        }
    }
    out.write_char('}')
}

/// Renders the whole trace, one line per event.
#[must_use]
pub fn render(trace: &Trace) -> String {
    let mut text = String::new();
    for event in &trace.events {
        // Writing to a String cannot fail.
        let _ = write(&mut text, trace, event);
        text.push('\n');
    }
    text
}

/// Writes the `fault` field. Omits it if the network model, rather than a fault, caused the event.
fn write_fault_field(out: &mut impl Write, fault: u32) -> fmt::Result {
    if fault == u32::MAX {
        return Ok(());
    }
    write!(out, ",\"fault\":{fault}")
}

fn write_string_field(out: &mut impl Write, name: &str, value: &str) -> fmt::Result {
    write!(out, ",\"{name}\":\"")?;
    write_escaped(out, value)?;
    out.write_char('"')
}

/// Writes `value` with JSON string escapes, without the surrounding quotes.
pub(super) fn write_escaped(out: &mut impl Write, value: &str) -> fmt::Result {
    for c in value.chars() {
        match c {
            '"' | '\\' => write!(out, "\\{c}")?,
            c if c < ' ' => write!(out, "\\u{:04x}", u32::from(c))?,
            c => out.write_char(c)?,
        }
    }
    Ok(())
}
