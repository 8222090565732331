//! Checks that the vector clocks of a trace agree with its causal links, for every event.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use scenarios::run::Run;
use sim_core::kernel::id::NodeId;
use sim_core::trace::clocks::{LamportTimestamp, VectorTimestamp, is_node_event, timestamps};
use sim_core::trace::{Trace, TraceEvent, TraceEventKind};

/// Maximum number of events per run that are compared pairwise.
const EVENTS_MAX: usize = 256;

/// Checks the vector clocks of a run. Returns `false` if the run has no trace.
///
/// Happens-before is computed without clocks, by backward reachability: from an event to its predecessor on the same
/// node, and from a receive along its causes to the send.
pub fn check(run: &Run) -> Result<bool, String> {
    let Some(trace) = &run.trace else {
        return Ok(false);
    };
    let events: Vec<(&TraceEvent, VectorTimestamp)> = timestamps(trace, |_| true)
        .filter_map(|(record, time)| Some((record, time?)))
        .take(EVENTS_MAX)
        .collect();
    let numbers = timestamps::<LamportTimestamp>(trace, |_| true).filter_map(|(_, time)| time);
    let numbers: Vec<LamportTimestamp> = numbers.take(EVENTS_MAX).collect();
    let pasts = pasts(trace, &events);
    for (place, (new, vector)) in events.iter().enumerate() {
        for (before, (old, earlier)) in events[..place].iter().enumerate() {
            let truth = pasts[place][before].then_some(Ordering::Less);
            let claim = earlier.partial_cmp(vector);
            if claim != truth {
                let (old, new) = (old.id, new.id);
                return Err(format!(
                    "events {old} and {new}: {truth:?}, but {earlier} and {vector} say {claim:?}"
                ));
            }
            if truth.is_some() && numbers[before] >= numbers[place] {
                return Err(format!(
                    "event {} has no larger number than its past",
                    new.id
                ));
            }
        }
    }
    Ok(true)
}

/// Returns the causal history of each event.
fn pasts(trace: &Trace, events: &[(&TraceEvent, VectorTimestamp)]) -> Vec<Vec<bool>> {
    let places: BTreeMap<u64, usize> = (0..)
        .zip(events)
        .map(|(place, (record, _))| (record.id, place))
        .collect();
    let mut last: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut pasts: Vec<Vec<bool>> = Vec::new();
    for (place, (record, _)) in events.iter().enumerate() {
        assert!(is_node_event(&record.what));
        let before = last.insert(record.node, place);
        let send = send_of(trace, record).and_then(|id| places.get(&id).copied());
        let mut past = vec![false; events.len()];
        for earlier in [before, send].into_iter().flatten() {
            for (all, its) in past.iter_mut().zip(&pasts[earlier]) {
                *all |= its;
            }
            past[earlier] = true;
        }
        pasts.push(past);
    }
    pasts
}

/// Follows the causes of a receive event back to the send.
fn send_of(trace: &Trace, receipt: &TraceEvent) -> Option<u64> {
    let mut record = receipt;
    if !matches!(record.what, TraceEventKind::Recv { .. }) {
        return None;
    }
    while !matches!(record.what, TraceEventKind::Send { .. }) {
        record = trace.get(record.cause)?;
    }
    Some(record.id)
}
