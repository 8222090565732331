//! Exports a trace for Perfetto in the JSON Trace Event Format, with one track per node.
//!
//! Messages overlap in time, but the slices on a track must not. Each event is therefore a one-nanosecond slice, and
//! each message is a flow (an arrow) between two slices. Timestamps are microseconds with three decimals.
//!
//! Perfetto nests slices that start at the same time and drops those deeper than 512 levels (`kMaxDepth` in its
//! `SliceTracker`). To stay below that limit, simultaneous events on a node are split into batches of 500. Each batch
//! is drawn one nanosecond after the previous one.

use std::collections::BTreeMap;
use std::fmt::Write;

use sim_core::kernel::id::NodeId;
use sim_core::trace::{Trace, TraceEvent, TraceEventKind, text};

use super::jsonl::write_escaped;

/// The maximum number of slices on a track that start at the same time.
const NESTING_MAX: u64 = 500;

/// Renders `events` as a Perfetto trace.
#[must_use]
pub fn render(trace: &Trace, events: &[&TraceEvent]) -> String {
    let mut output = String::from(
        "{\"displayTimeUnit\":\"ns\",\"otherData\":{\"program\":\"Stormglass\"},\"traceEvents\":[\n",
    );
    let mut nodes: Vec<NodeId> = events.iter().map(|record| record.node).collect();
    nodes.sort();
    nodes.dedup();
    let mut lines: Vec<String> = nodes
        .into_iter()
        .map(|node| {
            let name = if node == NodeId::ALL { "cluster".to_owned() } else { trace.node_name(node) };
            let track = track(node);
            format!("{{\"ph\":\"M\",\"name\":\"thread_name\",\"pid\":1,\"tid\":{track},\"args\":{{\"name\":\"{name}\"}}}}")
        })
        .collect();
    // The time of each node's latest event, and the number of earlier events at that same time.
    let mut latest: BTreeMap<NodeId, (u64, u64)> = BTreeMap::new();
    for record in events {
        let now = record.at.as_nanos();
        let count = match latest.get(&record.node) {
            Some((at, count)) if *at == now => count + 1,
            _ => 0,
        };
        latest.insert(record.node, (now, count));
        let at = now + count / NESTING_MAX;
        let location = format!(
            "\"pid\":1,\"tid\":{},\"ts\":{}.{:03}",
            track(record.node),
            at / 1_000,
            at % 1_000
        );
        let fields = record.kind.fields();
        let summary = fields.text.map_or("", |text| trace.string(text));
        let line = text::line(trace, record).to_string();
        let mut event = format!(
            "{{\"ph\":\"X\",\"dur\":0.001,{location},\"cat\":\"{}\",\"name\":\"",
            record.kind.name()
        );
        // Writing to a String cannot fail.
        let _ = write_escaped(
            &mut event,
            format!("{} {summary}", record.kind.name()).trim(),
        );
        let _ = write!(
            event,
            "\",\"args\":{{\"event\":{},\"cause\":{},\"line\":\"",
            record.id, record.cause
        );
        let _ = write_escaped(&mut event, line.trim());
        lines.push(event + "\"}}");
        let flow = match record.kind {
            TraceEventKind::Send { msg, .. } => Some(("s", msg)),
            TraceEventKind::Recv { msg, .. } => Some(("f\",\"bp\":\"e", msg)),
            _ => None,
        };
        if let Some((phase, msg)) = flow {
            lines.push(format!("{{\"ph\":\"{phase}\",{location},\"cat\":\"message\",\"name\":\"message\",\"id\":{msg}}}"));
        }
    }
    output.push_str(&lines.join(",\n"));
    output + "\n]}\n"
}

/// Returns the track ID of a node. Cluster-wide events use track 0.
fn track(node: NodeId) -> u32 {
    node.0.wrapping_add(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_core::kernel::time::SimTime;
    use sim_core::trace::StringId;

    /// Without the shift, Perfetto would drop the most deeply nested slices.
    #[test]
    fn simultaneous_events_respect_the_nesting_limit() {
        let record = |id| TraceEvent {
            id,
            cause: 0,
            at: SimTime::from_nanos(5_000),
            node: NodeId(0),
            kind: TraceEventKind::Request(StringId(0)),
        };
        let trace = Trace {
            events: (1..=1_001).map(record).collect(),
            ..Trace::default()
        };
        let events: Vec<&TraceEvent> = trace.events.iter().collect();
        let output = render(&trace, &events);
        let count_starting_at = |at: &str| output.matches(&format!("\"ts\":{at},")).count();
        assert_eq!(
            [
                count_starting_at("5.000"),
                count_starting_at("5.001"),
                count_starting_at("5.002")
            ],
            [500, 500, 1]
        );
    }

    #[test]
    fn messages_are_flows_between_slices() {
        let (text, msg) = (StringId(0), 7);
        let (to, from) = (NodeId(1), NodeId(0));
        let sent = SimTime::from_nanos(1_500);
        let record = |id, at, node, kind| TraceEvent {
            id,
            cause: id - 1,
            at,
            node,
            kind,
        };
        let recv = TraceEventKind::Recv {
            msg,
            from,
            sent,
            text,
        };
        let trace = Trace {
            events: vec![
                record(1, sent, from, TraceEventKind::Send { msg, to, text }),
                record(2, SimTime::from_nanos(1_000_002), to, recv),
            ],
            strings: vec!["say \"hi\"".into()],
            ..Trace::default()
        };
        let events: Vec<&TraceEvent> = trace.events.iter().collect();
        let output = render(&trace, &events);
        let lines: Vec<&str> = output.lines().collect();
        assert_eq!(lines.len(), 8);
        let slice = "{\"ph\":\"X\",\"dur\":0.001,\"pid\":1,\"tid\":1,\"ts\":1.500,\"cat\":\"send\",\"name\":\"send say \\\"hi\\\"\",";
        assert!(lines[3].starts_with(slice), "{}", lines[3]);
        let flow = "{\"ph\":\"s\",\"pid\":1,\"tid\":1,\"ts\":1.500,\"cat\":\"message\",\"name\":\"message\",\"id\":7},";
        assert_eq!(lines[4], flow);
        assert!(
            lines[6].starts_with("{\"ph\":\"f\",\"bp\":\"e\",\"pid\":1,\"tid\":2,\"ts\":1000.002,"),
            "{}",
            lines[6]
        );
    }
}
