//! Exports a trace as JSON Lines, with one object per event. Times are integer nanoseconds.
//!
//! Every object has the fields `id`, `cause` (null if the scenario caused the event), `t` (virtual
//! time), `node` and `kind`. Depending on the kind, it also has `text`, `msg`, `to`, `from`,
//! `sent`, `reason`, `fault` or `duration`.

use std::fmt::{self, Write};

use engine::trace::{FaultNumber, Trace, TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use serde::Serialize;

/// The JSON object of one event, with the fields in output order.
#[derive(Serialize)]
struct JsonEvent<'t> {
    id: u64,
    cause: Option<u64>,
    t: u64,
    node: Option<u32>,
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    msg: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sent: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<FaultNumber>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<&'t str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    duration: Option<u64>,
}

/// Writes one event as a JSON object, without a newline.
///
/// # Errors
/// Returns any error from `out`.
pub fn write(out: &mut impl Write, trace: &Trace, event: &TraceEvent) -> fmt::Result {
    let fields = event.kind.fields();
    let peer = fields.peer.map(|peer| peer.0);
    let (to, from, sent) = match event.kind {
        TraceEventKind::Recv { sent, .. } => (None, peer, Some(sent.as_nanos())),
        TraceEventKind::Drop { reason, .. } if reason.is_at_receiver() => (None, peer, None),
        _ => (peer, None, None),
    };
    let fault_name = fields.fault.map(|fault| trace.fault_description(fault));
    let summary = fields.text.map(|text| trace.string(text));
    let object = JsonEvent {
        id: event.id,
        cause: (event.cause > 0).then_some(event.cause),
        t: event.at.as_nanos(),
        node: (event.node != NodeId::ALL).then_some(event.node.0),
        kind: event.kind.name(),
        msg: fields.msg,
        to,
        from,
        sent,
        reason: fields.reason.map(|reason| reason.as_str()),
        // Network behavior without a named fault has no index.
        fault: fields.fault.filter(|fault| *fault != FaultNumber::UNCOUNTED),
        text: summary.or(fault_name.as_deref()),
        duration: fields.duration.map(SimDuration::as_nanos),
    };
    out.write_str(&serde_json::to_string(&object).map_err(|_| fmt::Error)?)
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
