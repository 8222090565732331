//! Exports a trace as a Mermaid sequence diagram, which can be embedded in Markdown.

use std::collections::BTreeSet;
use std::fmt::Write;

use engine::trace::{Trace, TraceEvent, TraceEventKind};
use kernel::id::NodeId;

use crate::twins::Senders;

/// The size of the largest diagram that Mermaid renders by default (`maxTextSize`).
pub const MAX_BYTES: usize = 50_000;

/// Renders `events`. A message is drawn at its receive or drop event. If `events` contains only the
/// send, the message is drawn at the send with an open arrowhead.
#[must_use]
pub fn render(trace: &Trace, events: &[&TraceEvent]) -> String {
    let mut output = String::from("sequenceDiagram\n    %% made by Stormglass\n");
    let mut nodes = BTreeSet::new();
    for event in events {
        let peer = event.kind.fields().peer;
        nodes.extend([event.node].into_iter().chain(peer));
    }
    nodes.remove(&NodeId::ALL);
    for node in &nodes {
        let name = trace.node_name(*node);
        let _ = if trace.roles.is_empty() {
            writeln!(output, "    participant {node}")
        } else {
            writeln!(output, "    participant {node} as {}", escape(&name))
        };
    }
    let completed_messages: BTreeSet<u64> = events
        .iter()
        .filter(|event| !matches!(event.kind, TraceEventKind::Send { .. }))
        .filter_map(|event| event.kind.fields().msg)
        .collect();
    let twins = Senders::new(trace);
    for event in events {
        let fields = event.kind.fields();
        let node = event.node;
        let summary = fields.text.map_or("", |text| trace.string(text));
        let fault = fields.fault.map_or_else(String::new, |fault| trace.fault_description(fault));
        let (line, label) = match (&event.kind, fields.peer) {
            (TraceEventKind::Send { msg, .. }, _) if completed_messages.contains(msg) => continue,
            (TraceEventKind::Send { .. }, Some(to)) => {
                (format!("{node}-){to}"), summary.to_owned())
            }
            (TraceEventKind::Recv { .. }, Some(from)) => {
                (format!("{from}->>{node}"), summary.to_owned())
            }
            (TraceEventKind::Drop { reason, .. }, Some(peer)) => {
                let (from, to) = if reason.is_at_receiver() { (peer, node) } else { (node, peer) };
                (format!("{from}-x{to}"), format!("{summary} ({})", reason.as_str()))
            }
            (
                TraceEventKind::Crash(_)
                | TraceEventKind::Recover(_)
                | TraceEventKind::Fault(_)
                | TraceEventKind::FaultEnd(_)
                | TraceEventKind::Absent(_)
                | TraceEventKind::Join(_),
                _,
            ) => (note_over(node, &nodes), format!("{} {fault}", event.kind.name())),
            _ => (note_over(node, &nodes), format!("{} {summary}", event.kind.name())),
        };
        let _ = writeln!(output, "    {line}: {}", escape(&(label + &twins.suffix(event))));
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
fn escape(text: &str) -> String {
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
    use engine::trace::{DropReason, FaultNumber, StringId};
    use kernel::time::SimTime;

    #[test]
    fn messages_are_drawn_at_their_receive_or_drop() {
        let text = StringId(0);
        let to = NodeId(1);
        let from = NodeId(0);
        let reason = DropReason::Lost(FaultNumber::UNCOUNTED);
        let events = [
            (0, TraceEventKind::Send { msg: 1, to, text }),
            (0, TraceEventKind::Send { msg: 2, to, text }),
            (0, TraceEventKind::Send { msg: 3, to, text }),
            (0, TraceEventKind::Drop { msg: 2, peer: to, text, reason }),
            (1, TraceEventKind::Recv { msg: 1, from, sent: SimTime::ZERO, text }),
            (u32::MAX, TraceEventKind::Fault(FaultNumber(0))),
        ];
        let event = |(id, (node, kind)): (u64, (u32, TraceEventKind))| TraceEvent {
            id,
            cause: 0,
            at: SimTime::ZERO,
            node: NodeId(node),
            kind,
        };
        let trace = Trace {
            requests: Default::default(),
            values: Vec::new(),
            parts: Default::default(),
            whole_values: Default::default(),
            link_events: Vec::new(),
            choices: Default::default(),
            incomplete_writes: Vec::new(),
            delays: Default::default(),
            events: (1..).zip(events).map(event).collect(),
            strings: vec!["<b>;".into()],
            faults: vec![engine::trace::FaultName::new("faults[0]", "partition")],
            roles: vec!["client".into(), "server".into()],
            unrecorded_events: 0,
        };
        let shown: Vec<&TraceEvent> = trace.events.iter().collect();
        let b = "#60;b#62;#59;";
        let output = format!(
            "sequenceDiagram\n    %% made by Stormglass\n    participant n0 as n0 client\n    \
             participant n1 as n1 server\n    n0-)n1: {b}\n    n0-xn1: {b} (lost)\n    n0->>n1: \
             {b}\n    Note over n0,n1: fault faults[0]: partition\n"
        );
        assert_eq!(render(&trace, &shown), output);
    }
}
