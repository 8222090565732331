//! Checks that the vector clocks of a trace agree with its causal links, for every event.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use engine::trace::clocks::{LamportTimestamp, VectorTimestamp, is_node_event, timestamps};
use engine::trace::{Trace, TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use run::Run;

/// Maximum number of events per run that are compared pairwise.
const EVENTS_MAX: usize = 256;

/// Checks the vector clocks of a run. Returns `false` if the run has no trace.
///
/// The happens-before relation is computed without clocks, by searching backward. Each event leads
/// to the previous event on its node, and each receive also leads to the matching send.
pub fn check(run: &Run) -> Result<bool, String> {
    let Some(trace) = &run.trace else {
        return Ok(false);
    };
    let events: Vec<(&TraceEvent, VectorTimestamp)> = timestamps(trace, |_| true)
        .filter_map(|(event, time)| Some((event, time?)))
        .take(EVENTS_MAX)
        .collect();
    let lamport_timestamps =
        timestamps::<LamportTimestamp>(trace, |_| true).filter_map(|(_, time)| time);
    let lamport_timestamps: Vec<LamportTimestamp> = lamport_timestamps.take(EVENTS_MAX).collect();
    let histories = causal_histories(trace, &events);
    for (index, (new, vector)) in events.iter().enumerate() {
        for (predecessor, (old, earlier)) in events[..index].iter().enumerate() {
            let expected = histories[index][predecessor].then_some(Ordering::Less);
            let actual = earlier.partial_cmp(vector);
            if actual != expected {
                let old = old.id;
                let new = new.id;
                return Err(format!(
                    "events {old} and {new} should be ordered {expected:?}, but timestamps \
                     {earlier} and {vector} give {actual:?}"
                ));
            }
            if expected.is_some() && lamport_timestamps[predecessor] >= lamport_timestamps[index] {
                return Err(format!(
                    "the Lamport timestamp of event {} does not exceed those of its causal \
                     predecessors",
                    new.id
                ));
            }
        }
    }
    Ok(true)
}

/// Returns the causal history of each event.
fn causal_histories(trace: &Trace, events: &[(&TraceEvent, VectorTimestamp)]) -> Vec<Vec<bool>> {
    let index_by_id: BTreeMap<u64, usize> =
        (0..).zip(events).map(|(index, (event, _))| (event.id, index)).collect();
    let mut last_on_node: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut histories: Vec<Vec<bool>> = Vec::new();
    for (index, (event, _)) in events.iter().enumerate() {
        assert!(is_node_event(&event.kind));
        let predecessor = last_on_node.insert(event.node, index);
        let send = find_send(trace, event).and_then(|id| index_by_id.get(&id).copied());
        let mut history = vec![false; events.len()];
        for earlier in [predecessor, send].into_iter().flatten() {
            for (in_history, in_earlier_history) in history.iter_mut().zip(&histories[earlier]) {
                *in_history |= in_earlier_history;
            }
            history[earlier] = true;
        }
        histories.push(history);
    }
    histories
}

/// Follows the causes of a receive event back to the send.
fn find_send(trace: &Trace, receipt: &TraceEvent) -> Option<u64> {
    let mut event = receipt;
    if !matches!(event.kind, TraceEventKind::Recv { .. }) {
        return None;
    }
    while !matches!(event.kind, TraceEventKind::Send { .. }) {
        event = trace.get(event.cause)?;
    }
    Some(event.id)
}
