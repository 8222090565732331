//! Finds the first point at which two runs diverge.
//!
//! Different seeds give different delays from the first message on, so the comparison ignores times
//! and message numbers. For each node, it compares the two event sequences.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::{Trace, TraceEvent, TraceEventKind, text};

/// Returns the earliest pair of differing events, one from each run, or `None` if every node has
/// the same events in both runs. An element of the pair is `None` if the node has no further events
/// in that run.
#[must_use]
pub fn first_difference<'t>(
    left: &'t Trace,
    right: &'t Trace,
) -> Option<[Option<&'t TraceEvent>; 2]> {
    let left_by_node = events_by_node(left);
    let mut right_by_node = events_by_node(right);
    let mut first: Option<[Option<&TraceEvent>; 2]> = None;
    let mut consider = |pair: [Option<&'t TraceEvent>; 2]| {
        // Keep the difference that occurs earliest in virtual time, because later differences may
        // be its consequences.
        let at = |pair: &[Option<&TraceEvent>; 2]| pair.iter().flatten().map(|it| it.at).min();
        if first.as_ref().is_none_or(|earliest| at(&pair) < at(earliest)) {
            first = Some(pair);
        }
    };
    for (node, left_events) in left_by_node {
        let right_events = right_by_node.remove(&node).unwrap_or_default();
        let is_same = |(x, y): &(&&TraceEvent, &&TraceEvent)| {
            normalized_line(left, x) == normalized_line(right, y)
        };
        let index = left_events.iter().zip(&right_events).take_while(is_same).count();
        let pair = [left_events.get(index).copied(), right_events.get(index).copied()];
        if pair.iter().any(Option::is_some) {
            consider(pair);
        }
    }
    for right_events in right_by_node.values() {
        consider([None, right_events.first().copied()]);
    }
    first
}

fn events_by_node(trace: &Trace) -> BTreeMap<NodeId, Vec<&TraceEvent>> {
    let mut groups: BTreeMap<_, Vec<&TraceEvent>> = BTreeMap::new();
    for event in &trace.events {
        groups.entry(event.node).or_default().push(event);
    }
    groups
}

/// Formats an event with its times and message number set to zero.
fn normalized_line(trace: &Trace, event: &TraceEvent) -> String {
    let mut event = *event;
    event.at = SimTime::ZERO;
    if let Some(msg) = event.kind.msg_mut() {
        *msg = 0;
    }
    if let TraceEventKind::Recv { sent, .. } = &mut event.kind {
        *sent = SimTime::ZERO;
    }
    text::line(trace, &event).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::StringId;

    /// Returns a trace in which node 0 sends to nodes 1 and 2 and receives their responses in the
    /// given order.
    fn run(delays: [u64; 2], responders: &[u32]) -> Trace {
        let text = StringId(0);
        let mut events = vec![];
        let mut add = |at: u64, node: u32, kind: TraceEventKind| {
            let id = events.len() as u64 + 1;
            let at = SimTime::from_nanos(at);
            let node = NodeId(node);
            events.push(TraceEvent { id, cause: 0, at, node, kind });
        };
        for (to, msg) in [(1, 1), (2, 2)] {
            let to = NodeId(to);
            add(0, 0, TraceEventKind::Send { msg, to, text });
        }
        for (index, from) in responders.iter().enumerate() {
            let from = NodeId(*from);
            let msg = index as u64 + 3;
            let kind = TraceEventKind::Recv { msg, from, sent: SimTime::ZERO, text };
            add(delays[index], 0, kind);
        }
        let strings = vec!["Ask".into()];
        Trace { events, strings, ..Trace::default() }
    }

    #[test]
    fn ignores_timing_but_detects_reordering() {
        let quick = run([5, 7], &[1, 2]);
        let slow = run([50, 90], &[1, 2]);
        assert_eq!(first_difference(&quick, &slow), None);
        let reordered = run([6, 8], &[2, 1]);
        let ids =
            first_difference(&quick, &reordered).map(|pair| pair.map(|it| it.map(|it| it.id)));
        assert_eq!(ids, Some([Some(3), Some(3)]));
        let one_response = run([6, 0], &[1]);
        let ids =
            first_difference(&quick, &one_response).map(|pair| pair.map(|it| it.map(|it| it.id)));
        assert_eq!(ids, Some([Some(4), None]));
    }
}
