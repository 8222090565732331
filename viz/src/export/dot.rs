//! Exports a trace as a Graphviz graph, with an edge from each event to the events that it caused.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use engine::trace::{Trace, TraceEvent, text};
use kernel::id::NodeId;

/// The maximum number of events to export. Larger graphs take minutes to lay out and are
/// unreadable.
pub const MAX_EVENTS: usize = 2_000;

/// Renders `events`, with one cluster per node. An event has no incoming edge if its cause is not
/// in `events`.
#[must_use]
pub fn render(trace: &Trace, events: &[&TraceEvent]) -> String {
    let mut output = String::from(
        "digraph run {\n    // made by Stormglass\n    node [shape=box, style=rounded, \
         fontname=\"sans-serif\", fontsize=10]\n",
    );
    let mut nodes: BTreeMap<NodeId, Vec<&TraceEvent>> = BTreeMap::new();
    for event in events {
        nodes.entry(event.node).or_default().push(event);
    }
    for (node, node_events) in &nodes {
        let _ = writeln!(
            output,
            "    subgraph cluster_{} {{\n        label=\"{}\"",
            node.0,
            escape(&trace.node_name(*node))
        );
        for event in node_events {
            let line = text::line(trace, event).to_string();
            let words: Vec<&str> = line.split_whitespace().collect();
            let _ =
                writeln!(output, "        e{} [label=\"{}\"]", event.id, escape(&words.join(" ")));
        }
        output.push_str("    }\n");
    }
    let event_ids: BTreeSet<u64> = events.iter().map(|event| event.id).collect();
    for event in events.iter().filter(|event| event_ids.contains(&event.cause)) {
        let _ = writeln!(output, "    e{} -> e{}", event.cause, event.id);
    }
    output + "}\n"
}

fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"")
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::trace::{StringId, TraceEventKind};
    use kernel::time::SimTime;

    #[test]
    fn causes_are_edges() {
        let event = |id, cause, node| TraceEvent {
            id,
            cause,
            at: SimTime::ZERO,
            node: NodeId(node),
            kind: TraceEventKind::Request(StringId(0)),
        };
        let trace = Trace {
            events: vec![event(1, 0, 0), event(2, 1, 1), event(3, 9, 1)],
            strings: vec!["say \"hi\"".into()],
            ..Trace::default()
        };
        let events: Vec<&TraceEvent> = trace.events.iter().collect();
        let graph = render(&trace, &events);
        assert!(graph.contains("e1 [label=\"0.000 n0 request say \\\"hi\\\"\"]"), "{graph}");
        assert!(graph.ends_with("    }\n    e1 -> e2\n}\n"), "{graph}");
    }
}
