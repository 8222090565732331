//! Exports a trace as a Graphviz graph, with an edge from each event to the events that it caused.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use super::{Trace, TraceEvent, text};
use crate::kernel::id::NodeId;

/// The maximum number of events to export. Larger graphs take minutes to lay out and are unreadable.
pub const EVENTS_MAX: usize = 2_000;

/// Renders the `shown` events, with one cluster per node. An event whose cause is not shown has no incoming edge.
#[must_use]
pub fn render(trace: &Trace, shown: &[&TraceEvent]) -> String {
    let mut output = String::from(
        "digraph run {\n    // made by Stormglass\n    node [shape=box, style=rounded, fontname=\"sans-serif\", fontsize=10]\n",
    );
    let mut nodes: BTreeMap<NodeId, Vec<&TraceEvent>> = BTreeMap::new();
    for record in shown {
        nodes.entry(record.node).or_default().push(record);
    }
    for (node, records) in &nodes {
        let _ = writeln!(
            output,
            "    subgraph cluster_{} {{\n        label=\"{}\"",
            node.0,
            escaped(&trace.node_name(*node))
        );
        for record in records {
            let line = text::line(trace, record).to_string();
            let words: Vec<&str> = line.split_whitespace().collect();
            let _ = writeln!(
                output,
                "        e{} [label=\"{}\"]",
                record.id,
                escaped(&words.join(" "))
            );
        }
        output.push_str("    }\n");
    }
    let shown_ids: BTreeSet<u64> = shown.iter().map(|record| record.id).collect();
    for record in shown
        .iter()
        .filter(|record| shown_ids.contains(&record.cause))
    {
        let _ = writeln!(output, "    e{} -> e{}", record.cause, record.id);
    }
    output + "}\n"
}

fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::time::SimTime;
    use crate::trace::{TextId, TraceEventKind};

    #[test]
    fn causes_are_edges() {
        let record = |id, cause, node| TraceEvent {
            id,
            cause,
            at: SimTime::ZERO,
            node: NodeId(node),
            what: TraceEventKind::Request(TextId(0)),
        };
        let trace = Trace {
            records: vec![record(1, 0, 0), record(2, 1, 1), record(3, 9, 1)],
            texts: vec!["say \"hi\"".into()],
            ..Trace::default()
        };
        let shown: Vec<&TraceEvent> = trace.records.iter().collect();
        let graph = render(&trace, &shown);
        assert!(
            graph.contains("e1 [label=\"0.000 n0 request say \\\"hi\\\"\"]"),
            "{graph}"
        );
        assert!(graph.ends_with("    }\n    e1 -> e2\n}\n"), "{graph}");
    }
}
