//! Exports a trace for Perfetto in the JSON Trace Event Format, with one track per node.
//!
//! Messages overlap in time, but the slices on a track must not. Each event is therefore a
//! one-nanosecond slice, and each message is a flow (an arrow) between two slices. Timestamps are
//! microseconds with up to three decimals.
//!
//! Perfetto nests slices that start at the same time and drops those deeper than 512 levels
//! (`kMaxDepth` in its `SliceTracker`). To stay below that limit, simultaneous events on a node are
//! split into batches of 500. Each batch is drawn one nanosecond after the previous one.

use std::collections::BTreeMap;

use engine::trace::{Trace, TraceEvent, TraceEventKind, text};
use kernel::id::NodeId;
use serde_json::json;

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
            let name =
                if node == NodeId::ALL { "cluster".to_owned() } else { trace.node_name(node) };
            json!({
                "ph": "M",
                "name": "thread_name",
                "pid": 1,
                "tid": track(node),
                "args": { "name": name },
            })
            .to_string()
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
        let ts = now.saturating_add(count / NESTING_MAX) as f64 / 1e3;
        let tid = track(record.node);
        let kind = record.kind.name();
        let fields = record.kind.fields();
        let summary = fields.text.map_or("", |text| trace.string(text));
        let line = text::line(trace, record).to_string();
        let slice = json!({
            "ph": "X", "pid": 1, "tid": tid, "ts": ts, "dur": 0.001,
            "cat": kind, "name": format!("{kind} {summary}").trim(),
            "args": { "event": record.id, "cause": record.cause, "line": line.trim() },
        });
        lines.push(slice.to_string());
        let (phase, msg) = match record.kind {
            TraceEventKind::Send { msg, .. } => ("s", msg),
            TraceEventKind::Recv { msg, .. } => ("f", msg),
            _ => continue,
        };
        let mut flow = json!({
            "ph": phase,
            "pid": 1,
            "tid": tid,
            "ts": ts,
            "cat": "message",
            "name": "message",
            "id": msg,
        });
        if phase == "f" {
            // Bind the end of the arrow to the enclosing slice instead of the next one.
            flow["bp"] = "e".into();
        }
        lines.push(flow.to_string());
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
    use engine::trace::StringId;
    use kernel::time::SimTime;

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
        let trace = Trace { events: (1..=1_001).map(record).collect(), ..Trace::default() };
        let events: Vec<&TraceEvent> = trace.events.iter().collect();
        let output = render(&trace, &events);
        let count_starting_at = |at: &str| output.matches(&format!("\"ts\":{at}}}")).count();
        assert_eq!(
            [count_starting_at("5.0"), count_starting_at("5.001"), count_starting_at("5.002")],
            [500, 500, 1]
        );
    }

    #[test]
    fn messages_are_flows_between_slices() {
        let text = StringId(0);
        let msg = 7;
        let to = NodeId(1);
        let from = NodeId(0);
        let sent = SimTime::from_nanos(1_500);
        let record = |id, at, node, kind| TraceEvent { id, cause: id - 1, at, node, kind };
        let recv = TraceEventKind::Recv { msg, from, sent, text };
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
        assert_eq!(output.lines().count(), 8);
        let output: serde_json::Value = serde_json::from_str(&output).unwrap();
        let select = |index: usize, keys: [&str; 4]| {
            json!(keys.map(|key| &output["traceEvents"][index][key]))
        };
        assert_eq!(select(2, ["ph", "tid", "ts", "dur"]), json!(["X", 1, 1.5, 0.001]));
        assert_eq!(output["traceEvents"][2]["name"], "send say \"hi\"");
        assert_eq!(select(3, ["ph", "tid", "ts", "id"]), json!(["s", 1, 1.5, 7]));
        assert_eq!(select(5, ["ph", "tid", "ts", "bp"]), json!(["f", 2, 1000.002, "e"]));
    }
}
