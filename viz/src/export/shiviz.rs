//! Exports a trace for ShiViz (Beschastnikh et al. 2016), which draws space-time diagrams in a
//! browser.
//!
//! The first line is the regular expression that ShiViz uses to parse the log. The second line, the
//! delimiter between runs, is empty. Each event then takes two lines: the node with its vector
//! clock, and the event's description. ShiViz requires a node's clock to advance by exactly one per
//! event, so the clocks count only the exported events.

use engine::trace::clocks::{self, VectorTimestamp};
use engine::trace::{Trace, TraceEvent, text};

/// The maximum number of events to export. Larger diagrams are unreadable.
pub const EVENTS_MAX: usize = 2_000;

/// The regular expression that ShiViz uses to parse events. It is the first line of the output.
pub const PATTERN: &str = r"(?<host>n\d+) (?<clock>{.*})\n(?<event>.*)";

/// Renders the node events that `filter` accepts.
#[must_use]
pub fn render(trace: &Trace, filter: impl Fn(&TraceEvent) -> bool) -> String {
    let mut output = format!("{PATTERN}\n\n");
    for (event, vector) in clocks::timestamps::<VectorTimestamp>(trace, &filter) {
        let Some(vector) = vector else {
            continue;
        };
        if !filter(event) {
            continue;
        }
        let counts = vector.entries().map(|(node, count)| format!("\"{node}\":{count}"));
        let counts: Vec<String> = counts.collect();
        let line = text::line(trace, event).to_string();
        let words: Vec<&str> = line.split_whitespace().collect();
        output.push_str(&format!("{} {{{}}}\n", event.node, counts.join(",")));
        output.push_str(&words.join(" "));
        output.push('\n');
    }
    output
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::trace::{FaultNumber, StringId, TraceEventKind};
    use kernel::id::NodeId;
    use kernel::time::SimTime;

    #[test]
    fn renders_pattern_and_two_lines_per_event() {
        let event = |id, node, kind| TraceEvent {
            id,
            cause: 0,
            at: SimTime::ZERO,
            node: NodeId(node),
            kind,
        };
        let text = StringId(0);
        let from = NodeId(0);
        let to = NodeId(1);
        let trace = Trace {
            events: vec![
                event(1, 0, TraceEventKind::Request(text)),
                event(2, 0, TraceEventKind::Send { msg: 1, to, text }),
                event(3, 0, TraceEventKind::Fault(FaultNumber(0))),
                event(4, 1, TraceEventKind::Recv { msg: 1, from, sent: SimTime::ZERO, text }),
            ],
            strings: vec!["hello".into()],
            ..Trace::default()
        };
        let output = "(?<host>n\\d+) (?<clock>{.*})\\n(?<event>.*)\n\n\
                   n0 {\"n0\":1}\n0.000 n0 request hello\n\
                   n0 {\"n0\":2}\n0.000 n0 send #1 -> n1 hello\n\
                   n1 {\"n0\":2,\"n1\":1}\n0.000 n1 recv #1 <- n0 hello (+0.000)\n";
        assert_eq!(render(&trace, |_| true), output);
        let receives = render(&trace, |event| event.id == 4);
        assert!(receives.contains("\nn1 {\"n1\":1}\n"), "{receives}");
    }
}
