//! Finds the first point at which two runs diverge.
//!
//! Different seeds give different delays from the first message on, so the comparison ignores times and message
//! numbers. It compares the event sequence of each node with that of the same node in the other run.

use std::collections::BTreeMap;

use super::{Trace, TraceEvent, TraceEventKind, text};
use crate::kernel::id::NodeId;
use crate::kernel::time::SimTime;

/// Returns the earliest pair of differing events, one from each run, or `None` if every node has the same events in
/// both runs. An element of the pair is `None` if the node has no further events in that run.
#[must_use]
pub fn first_difference<'t>(
    one: &'t Trace,
    other: &'t Trace,
) -> Option<[Option<&'t TraceEvent>; 2]> {
    let (first_by_node, mut second_by_node) = (by_node(one), by_node(other));
    let mut first: Option<[Option<&TraceEvent>; 2]> = None;
    let mut consider = |pair: [Option<&'t TraceEvent>; 2]| {
        // Keep the earliest difference in either run, because later ones may be its consequences.
        let at = |pair: &[Option<&TraceEvent>; 2]| pair.iter().flatten().map(|it| it.at).min();
        if first
            .as_ref()
            .is_none_or(|earliest| at(&pair) < at(earliest))
        {
            first = Some(pair);
        }
    };
    for (node, mine) in first_by_node {
        let theirs = second_by_node.remove(&node).unwrap_or_default();
        let same =
            |(x, y): &(&&TraceEvent, &&TraceEvent)| normalized(one, x) == normalized(other, y);
        let index = mine.iter().zip(&theirs).take_while(same).count();
        let pair = [mine.get(index).copied(), theirs.get(index).copied()];
        if pair.iter().any(Option::is_some) {
            consider(pair);
        }
    }
    for theirs in second_by_node.values() {
        consider([None, theirs.first().copied()]);
    }
    first
}

fn by_node(trace: &Trace) -> BTreeMap<NodeId, Vec<&TraceEvent>> {
    let mut all: BTreeMap<_, Vec<&TraceEvent>> = BTreeMap::new();
    for record in &trace.records {
        all.entry(record.node).or_default().push(record);
    }
    all
}

/// Formats an event with its times and message number set to zero.
fn normalized(trace: &Trace, record: &TraceEvent) -> String {
    let mut record = *record;
    record.at = SimTime::ZERO;
    if let Some(msg) = record.what.msg_mut() {
        *msg = 0;
    }
    if let TraceEventKind::Recv { sent, .. } = &mut record.what {
        *sent = SimTime::ZERO;
    }
    text::line(trace, &record).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::TextId;

    /// Returns a trace in which node 0 sends to nodes 1 and 2 and receives their responses in the given order.
    fn run(delays: [u64; 2], responders: &[u32]) -> Trace {
        let text = TextId(0);
        let mut records = vec![];
        let mut add = |at: u64, node: u32, kind: TraceEventKind| {
            let id = records.len() as u64 + 1;
            let (at, node) = (SimTime::from_nanos(at), NodeId(node));
            records.push(TraceEvent {
                id,
                cause: 0,
                at,
                node,
                what: kind,
            });
        };
        for (to, msg) in [(1, 1), (2, 2)] {
            let to = NodeId(to);
            add(0, 0, TraceEventKind::Send { msg, to, text });
        }
        for (index, from) in responders.iter().enumerate() {
            let (from, sent) = (NodeId(*from), SimTime::ZERO);
            let msg = index as u64 + 3;
            let kind = TraceEventKind::Recv {
                msg,
                from,
                sent,
                text,
            };
            add(delays[index], 0, kind);
        }
        let texts = vec!["Ask".into()];
        Trace {
            records,
            texts,
            ..Trace::default()
        }
    }

    #[test]
    fn ignores_timing_but_detects_reordering() {
        let (quick, slow) = (run([5, 7], &[1, 2]), run([50, 90], &[1, 2]));
        assert_eq!(first_difference(&quick, &slow), None);
        let reordered = run([6, 8], &[2, 1]);
        let ids =
            first_difference(&quick, &reordered).map(|pair| pair.map(|it| it.map(|it| it.id)));
        assert_eq!(ids, Some([Some(3), Some(3)]));
        let silent = run([6, 0], &[1]);
        let ids = first_difference(&quick, &silent).map(|pair| pair.map(|it| it.map(|it| it.id)));
        assert_eq!(ids, Some([Some(4), None]));
    }
}
