//! Exports a trace as OpenTelemetry spans in OTLP JSON, for tools such as Jaeger and Grafana Tempo.
//!
//! Each request starts an OpenTelemetry trace, each message is a span from its send to its receive,
//! and each node is a service. A message's parent span is the message or request that caused it.
//! Virtual time zero maps to the Unix epoch.
//!
//! Source: *OpenTelemetry Protocol Specification* 1.5, JSON Protobuf Encoding.

use std::collections::BTreeMap;

use engine::trace::{Trace, TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use serde_json::{Value, json};

/// A span ID, which is the ID of the event that started the span.
type SpanId = u64;

/// The span of a request or a message.
struct OtlpSpan<'t> {
    start_event: &'t TraceEvent,
    /// The ID of the root event of the span's OpenTelemetry trace.
    root: u64,
    /// The span that caused this one, or 0 if there is none.
    parent: SpanId,
    end: u64,
    /// The reason that the message was dropped, or `None` if it was not dropped.
    error: Option<String>,
    /// The indications and marks that the span caused, each as (time, kind, summary).
    events: Vec<(u64, &'static str, &'t str)>,
}

/// Renders the requests and messages among `events`. `run_id` makes the trace IDs unique across
/// runs.
#[must_use]
pub fn render(trace: &Trace, events: &[&TraceEvent], run_id: u64) -> String {
    let spans = spans(trace);
    let mut services: BTreeMap<NodeId, Vec<String>> = BTreeMap::new();
    for event in events {
        if let Some(span) = spans.get(&event.id) {
            services
                .entry(event.node)
                .or_default()
                .push(span_to_json(trace, span, run_id).to_string());
        }
    }
    // The envelope is text, so that each span has its own line and only one span is in memory as a
    // `Value`.
    let services = services.into_iter().map(|(node, spans)| {
        format!(
            "{{\"resource\":{{\"attributes\":[{}]}},\
                \"scopeSpans\":[{{\"scope\":{{\"name\":\"stormglass\"}},\"spans\":[\n{}\n]}}]}}",
            attribute("service.name", &trace.node_name(node)),
            spans.join(",\n")
        )
    });
    let services: Vec<String> = services.collect();
    format!("{{\"resourceSpans\":[{}]}}\n", services.join(","))
}

/// Returns all spans of a run, keyed by span ID.
fn spans(trace: &Trace) -> BTreeMap<SpanId, OtlpSpan<'_>> {
    let mut spans: BTreeMap<SpanId, OtlpSpan<'_>> = BTreeMap::new();
    // The root event and the enclosing span of each event.
    let mut contexts: BTreeMap<u64, (u64, SpanId)> = BTreeMap::new();
    let mut sent: BTreeMap<u64, SpanId> = BTreeMap::new();
    for event in &trace.events {
        let at = event.at.as_nanos();
        let (root, parent) = *contexts.get(&event.cause).unwrap_or(&(event.id, 0));
        let mut enclosing_span = parent;
        let mut end_span = |msg: u64, error: Option<String>| {
            let id = *sent.get(&msg)?;
            let span = spans.get_mut(&id)?;
            // Only the first copy of a duplicated message ends the span.
            if span.end == u64::MAX {
                span.end = at;
                span.error = error;
            }
            Some(id)
        };
        match event.kind {
            TraceEventKind::Recv { msg, .. } => {
                enclosing_span = end_span(msg, None).unwrap_or(parent)
            }
            TraceEventKind::Drop { msg, reason, .. } => {
                let fault =
                    reason.fault().map_or_else(String::new, |fault| trace.fault_description(fault));
                let error = format!("{} {fault}", reason.as_str());
                end_span(msg, Some(error.trim_end().to_owned()));
            }
            TraceEventKind::Request(_) | TraceEventKind::Send { .. } => {
                enclosing_span = event.id;
                if let TraceEventKind::Send { msg, .. } = event.kind {
                    sent.insert(msg, event.id);
                }
                let span = OtlpSpan {
                    start_event: event,
                    root,
                    parent,
                    end: if matches!(event.kind, TraceEventKind::Request(_)) {
                        at
                    } else {
                        u64::MAX
                    },
                    error: None,
                    events: Vec::new(),
                };
                spans.insert(event.id, span);
            }
            TraceEventKind::Deliver(text) | TraceEventKind::Mark(text) => {
                if let Some(span) = spans.get_mut(&parent) {
                    span.events.push((at, event.kind.name(), trace.string(text)));
                }
            }
            _ => (),
        }
        contexts.insert(event.id, (root, enclosing_span));
        // A request's span lasts until the last event that it caused.
        if let Some(first) = spans.get_mut(&root)
            && matches!(first.start_event.kind, TraceEventKind::Request(_))
        {
            first.end = at;
        }
    }
    let end = trace.events.last().map_or(0, |event| event.at.as_nanos());
    for span in spans.values_mut().filter(|span| span.end == u64::MAX) {
        span.end = end;
    }
    spans
}

fn span_to_json(trace: &Trace, span: &OtlpSpan<'_>, run_id: u64) -> Value {
    let TraceEvent { id, at, kind: what, .. } = *span.start_event;
    let fields = what.fields();
    let text = fields.text.map_or("", |text| trace.string(text));
    // The span name is the message kind or the requested operation.
    let name = text.split(['{', '(', ' ']).next().filter(|name| !name.is_empty());
    let mut attributes = vec![attribute("text", text), attribute("event", &id.to_string())];
    if let (Some(msg), Some(to)) = (fields.msg, fields.peer) {
        attributes.push(attribute("message", &format!("#{msg}")));
        attributes.push(attribute("to", &to.to_string()));
    }
    let events = span.events.iter().map(|(at, kind, text)| {
        json!({
            "timeUnixNano": at.to_string(),
            "name": kind,
            "attributes": [attribute("text", text)],
        })
    });
    let mut object = json!({
        "traceId": format!("{run_id:016x}{:016x}", span.root),
        "spanId": format!("{id:016x}"),
        "name": name.unwrap_or(what.name()),
        "kind": 1,
        "startTimeUnixNano": at.as_nanos().to_string(),
        "endTimeUnixNano": span.end.to_string(),
        "attributes": attributes,
        "events": events.collect::<Value>(),
        "status": {},
    });
    if span.parent > 0 {
        object["parentSpanId"] = format!("{:016x}", span.parent).into();
    }
    if let Some(error) = &span.error {
        object["status"] = json!({ "code": 2, "message": error });
    }
    object
}

fn attribute(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::trace::{DropReason, FaultNumber, StringId};
    use kernel::time::SimTime;

    #[test]
    fn response_span_is_a_child_of_the_request_span() {
        let text = StringId(0);
        let n0 = NodeId(0);
        let n1 = NodeId(1);
        let event = |id, cause, node, kind| TraceEvent {
            id,
            cause,
            at: SimTime::from_nanos(id * 10),
            node,
            kind,
        };
        let reason = DropReason::Partitioned(FaultNumber(0));
        let trace = Trace {
            events: vec![
                event(1, 0, n0, TraceEventKind::Request(text)),
                event(2, 1, n0, TraceEventKind::Send { msg: 1, to: n1, text }),
                event(
                    3,
                    2,
                    n1,
                    TraceEventKind::Recv { msg: 1, from: n0, sent: SimTime::ZERO, text },
                ),
                event(4, 3, n1, TraceEventKind::Send { msg: 2, to: n0, text }),
                event(5, 4, n1, TraceEventKind::Drop { msg: 2, peer: n0, text, reason }),
            ],
            strings: vec!["Call(\"x\")".into()],
            faults: vec![engine::trace::FaultName::new("faults[0]", "partition")],
            ..Trace::default()
        };
        let spans = spans(&trace);
        let fields = |id| {
            let span: &OtlpSpan<'_> = &spans[&id];
            (span.root, span.parent, span.end, span.error.as_deref())
        };
        assert_eq!(fields(1), (1, 0, 50, None));
        assert_eq!(fields(2), (1, 1, 30, None));
        assert_eq!(fields(4), (1, 2, 50, Some("partitioned faults[0]: partition")));
        let events: Vec<&TraceEvent> = trace.events.iter().collect();
        let output: Value = serde_json::from_str(&render(&trace, &events, 255)).unwrap();
        let span = &output["resourceSpans"][1]["scopeSpans"][0]["spans"][0];
        assert_eq!(span["traceId"], "00000000000000ff0000000000000001");
        assert_eq!(span["spanId"], "0000000000000004");
        assert_eq!(span["parentSpanId"], "0000000000000002");
        assert_eq!(span["name"], "Call");
        assert_eq!(span["attributes"][0]["value"]["stringValue"], "Call(\"x\")");
    }
}
