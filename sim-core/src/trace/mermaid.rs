//! Exports a trace as a Mermaid sequence diagram, which can be embedded in Markdown.

use std::collections::BTreeSet;
use std::fmt::Write;

use super::{Trace, TraceEvent, TraceEventKind};
use crate::kernel::id::NodeId;

/// The size of the largest diagram that Mermaid renders by default (`maxTextSize`).
pub const BYTES_MAX: usize = 50_000;

/// Renders the `shown` events. A message is drawn at its receive or drop event. If only its send is shown, it is drawn
/// there with an open arrowhead.
#[must_use]
pub fn render(trace: &Trace, shown: &[&TraceEvent]) -> String {
    let mut output = String::from("sequenceDiagram\n    %% made by Stormglass\n");
    let mut nodes = BTreeSet::new();
    for record in shown {
        let peer = record.what.fields().peer;
        nodes.extend([record.node].into_iter().chain(peer));
    }
    nodes.remove(&NodeId::ALL);
    for node in &nodes {
        let name = trace.node_name(*node);
        let _ = match trace.roles.is_empty() {
            true => writeln!(output, "    participant {node}"),
            false => writeln!(output, "    participant {node} as {}", escaped(&name)),
        };
    }
    let ended: BTreeSet<u64> = shown
        .iter()
        .filter(|record| !matches!(record.what, TraceEventKind::Send { .. }))
        .filter_map(|record| record.what.fields().msg)
        .collect();
    for record in shown {
        let fields = record.what.fields();
        let node = record.node;
        let summary = fields.text.map_or("", |text| trace.text(text));
        let fault = fields
            .fault
            .map_or("", |fault| trace.fault_description(fault));
        let (line, label) = match (&record.what, fields.peer) {
            (TraceEventKind::Send { msg, .. }, _) if ended.contains(msg) => continue,
            (TraceEventKind::Send { .. }, Some(to)) => {
                (format!("{node}-){to}"), summary.to_owned())
            }
            (TraceEventKind::Recv { .. }, Some(from)) => {
                (format!("{from}->>{node}"), summary.to_owned())
            }
            (TraceEventKind::Drop { why: reason, .. }, Some(peer)) => {
                let (from, to) = match reason.is_at_receiver() {
                    true => (peer, node),
                    false => (node, peer),
                };
                (
                    format!("{from}-x{to}"),
                    format!("{summary} ({})", reason.as_str()),
                )
            }
            (
                TraceEventKind::Crash(_)
                | TraceEventKind::Recover(_)
                | TraceEventKind::Fault(_)
                | TraceEventKind::Over(_)
                | TraceEventKind::Away(_)
                | TraceEventKind::Join(_),
                _,
            ) => (
                note_over(node, &nodes),
                format!("{} {fault}", record.what.kind()),
            ),
            _ => (
                note_over(node, &nodes),
                format!("{} {summary}", record.what.kind()),
            ),
        };
        let _ = writeln!(output, "    {line}: {}", escaped(&label));
    }
    output
}

/// Returns the prefix of a note over one participant, or over all of them for a cluster-wide event.
fn note_over(node: NodeId, nodes: &BTreeSet<NodeId>) -> String {
    match (nodes.first(), nodes.last()) {
        (Some(first), Some(last)) if node == NodeId::ALL => format!("Note over {first},{last}"),
        _ => format!("Note over {node}"),
    }
}

/// Replaces characters that are special in Mermaid or HTML with numeric entities.
fn escaped(text: &str) -> String {
    let mut output = String::new();
    for c in text.trim().chars() {
        match c {
            '#' | ';' | '<' | '>' | '&' | '%' | '\\' => {
                let _ = write!(output, "#{};", u32::from(c));
            }
            c if c.is_control() => output.push(' '),
            c => output.push(c),
        }
    }
    output
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::time::SimTime;
    use crate::trace::{DropReason, TextId};

    #[test]
    fn messages_are_drawn_at_their_receive_or_drop() {
        let (text, to) = (TextId(0), NodeId(1));
        let (from, sent) = (NodeId(0), SimTime::ZERO);
        let reason = DropReason::Lost(u32::MAX);
        let events = [
            (0, TraceEventKind::Send { msg: 1, to, text }),
            (0, TraceEventKind::Send { msg: 2, to, text }),
            (0, TraceEventKind::Send { msg: 3, to, text }),
            (
                0,
                TraceEventKind::Drop {
                    msg: 2,
                    peer: to,
                    text,
                    why: reason,
                },
            ),
            (
                1,
                TraceEventKind::Recv {
                    msg: 1,
                    from,
                    sent,
                    text,
                },
            ),
            (u32::MAX, TraceEventKind::Fault(0)),
        ];
        let record = |(id, (node, kind)): (u64, (u32, TraceEventKind))| TraceEvent {
            id,
            cause: 0,
            at: SimTime::ZERO,
            node: NodeId(node),
            what: kind,
        };
        let trace = Trace {
            records: (1..).zip(events).map(record).collect(),
            texts: vec!["<b>;".into()],
            faults: vec!["faults[0]: partition".into()],
            roles: vec!["client".into(), "server".into()],
            left_out: 0,
        };
        let shown: Vec<&TraceEvent> = trace.records.iter().collect();
        let b = "#60;b#62;#59;";
        let output = format!(
            "sequenceDiagram\n    %% made by Stormglass\n    participant n0 as n0 client\n    participant n1 as n1 server\n    n0-)n1: {b}\n    n0-xn1: {b} (lost)\n    n0->>n1: {b}\n    \
             Note over n0,n1: fault faults[0]: partition\n"
        );
        assert_eq!(render(&trace, &shown), output);
    }
}
