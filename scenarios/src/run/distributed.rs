//! Merges the results of a run that was distributed over several OS processes, and checks them as one run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{Disruptions, Moment, RunEnd};
use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::sim::{Counters, FaultCount, FaultRepair, MarkCount, SimOutcome, StopReason};
use sim_core::trace::{TextId, Trace, TraceEvent, TraceEventKind};

use super::cluster::checks_and_metrics;
use crate::format::{Scenario, Timing};
use crate::stage::{EncodedObservation, RecordedObservation};

/// The outcome and the observations of one part of a distributed run.
#[derive(Clone, Debug)]
pub struct PartRun {
    /// The outcome of the part, including a full trace.
    pub outcome: SimOutcome,
    /// The observations of the part, in order.
    pub observations: Vec<RecordedObservation>,
}

/// Merges the parts of a run and checks the properties on the result. `ended` and `quiet_since` describe the whole run.
///
/// The observations of each part come from its witness. See [`super::real_time_engine`].
#[must_use]
pub fn merge_parts(
    scenario: &Scenario,
    parts: Vec<PartRun>,
    stop_reason: StopReason,
    idle_since: Option<SimTime>,
) -> SimOutcome {
    let traces: Vec<Trace> = parts
        .iter()
        .map(|part| part.outcome.trace.clone().unwrap_or_default())
        .collect();
    let (trace, numbers) = merge_traces(traces);
    // An observation without its own trace event, such as the crash of a killed process, is placed after the last
    // event that is not later than it.
    let times: Vec<SimTime> = trace.records.iter().map(|record| record.at).collect();
    let last_event_at = |at: SimTime| times.partition_point(|time| *time <= at) as u64;
    let renumbered = |moment: Moment| Moment {
        event: match numbers.get(&moment.event) {
            Some(event) => *event,
            None => last_event_at(moment.at),
        },
        ..moment
    };
    // The order of events is unknown after the point where a trace is truncated, so later observations are not
    // checked.
    let is_truncated = trace.left_out > 0;
    let known =
        |seen: &&RecordedObservation| !is_truncated || numbers.contains_key(&seen.moment.event);
    let stop_reason = if is_truncated {
        StopReason::Events
    } else {
        stop_reason
    };
    let mut seen: Vec<RecordedObservation> = parts
        .iter()
        .flat_map(|part| &part.observations)
        .filter(known)
        .map(|seen| RecordedObservation {
            moment: renumbered(seen.moment),
            fact: seen.fact.clone(),
        })
        .collect();
    // Use the order of the merged trace, in which causes precede their effects.
    seen.sort_by_key(|seen| (seen.moment.event, seen.moment.at));
    add_downtimes(&mut seen);
    let at = parts.iter().map(|part| part.outcome.at).max();
    let at = at.unwrap_or(SimTime::ZERO);
    let repairs = seen
        .iter()
        .filter(|seen| {
            matches!(
                seen.fact,
                EncodedObservation::Recovered(_) | EncodedObservation::Healed
            )
        })
        .map(|seen| seen.moment.at);
    let stabilized = match scenario.timing {
        Timing::PartiallySynchronous { gst, .. } => Some(SimTime::ZERO.after(gst)),
        Timing::Asynchronous | Timing::Written { .. } => None,
    };
    let last_repair = repairs.chain(stabilized).max();
    let mut disruptions = Disruptions::new();
    for RecordedObservation { moment, fact } in &seen {
        if let EncodedObservation::Disrupted(until) = fact {
            disruptions.add(moment.at, *until);
        }
    }
    let end = RunEnd {
        at,
        complete: matches!(stop_reason, StopReason::Quiescent | StopReason::Time),
        idle_since,
        within: SimDuration::ZERO,
        disruptions,
    };
    let verdicts = scenario
        .protocol
        .check(&checks_and_metrics(scenario), &seen, &end);
    let lost = count_lost_to_crashes(&trace, &seen);
    let mut merged = SimOutcome {
        stop_reason,
        at,
        events: trace.records.len() as u64 + trace.left_out,
        fingerprint: 0,
        counters: Counters::default(),
        marks: BTreeMap::new(),
        faults: Vec::new(),
        verdicts,
        crashed: crashed_at_end(&seen),
        in_flight: 0,
        gauges: Vec::new(),
        last_repair: last_repair.map(|at| FaultRepair { at, fault: None }),
        state_bytes: 0,
        trace: Some(trace),
    };
    for PartRun { outcome, .. } in parts {
        merged.fingerprint = merged.fingerprint.rotate_left(1) ^ outcome.fingerprint;
        merged.counters.add(&outcome.counters);
        for (name, mark) in outcome.marks {
            let first = renumbered(mark.first);
            let mark = MarkCount { first, ..mark };
            let sum = merged
                .marks
                .entry(name)
                .or_insert(MarkCount { count: 0, ..mark });
            if mark.first < sum.first {
                (sum.first, sum.node) = (mark.first, mark.node);
            }
            sum.count += mark.count;
        }
        merged.faults.resize(
            merged.faults.len().max(outcome.faults.len()),
            FaultCount::default(),
        );
        for (sum, fault) in merged.faults.iter_mut().zip(&outcome.faults) {
            sum.fired += fault.fired;
            sum.first = sum
                .first
                .into_iter()
                .chain(fault.first.map(renumbered))
                .min();
        }
    }
    // A process that was down could not count the messages sent to it.
    merged.counters.to_crashed += lost;
    merged
}

/// Adds a disruption from each crash to the node's recovery.
///
/// The planned downtime cannot be used: a real process restarts later than planned, and an external kill is not planned
/// at all.
fn add_downtimes(seen: &mut Vec<RecordedObservation>) {
    let mut recoveries = BTreeMap::new();
    for index in (0..seen.len()).rev() {
        let moment = seen[index].moment;
        match seen[index].fact {
            EncodedObservation::Recovered(node) => {
                recoveries.insert(node, moment.at);
            }
            EncodedObservation::Crashed(node) => {
                let is_away = index > 0 && seen[index - 1].fact == EncodedObservation::Away(node);
                if let Some(until) = recoveries.remove(&node).filter(|_| !is_away) {
                    let fact = EncodedObservation::Disrupted(until);
                    seen.insert(index, RecordedObservation { moment, fact });
                }
            }
            _ => (),
        }
    }
}

/// Counts the messages that were sent to a node that crashed and that were neither received nor dropped.
///
/// These messages arrived while the receiver was down, or were queued there when it crashed.
fn count_lost_to_crashes(trace: &Trace, seen: &[RecordedObservation]) -> u64 {
    let crashed_nodes = seen.iter().filter_map(|seen| match seen.fact {
        EncodedObservation::Crashed(node) => Some(node),
        _ => None,
    });
    let crashed_nodes: BTreeSet<NodeId> = crashed_nodes.collect();
    let mut lost = BTreeMap::new();
    for record in &trace.records {
        match record.what {
            TraceEventKind::Send { msg, to, .. } if to != record.node => {
                lost.insert(msg, to);
            }
            TraceEventKind::Recv { msg, .. } | TraceEventKind::Drop { msg, .. } => {
                lost.remove(&msg);
            }
            _ => (),
        }
    }
    lost.values()
        .filter(|to| crashed_nodes.contains(to))
        .count() as u64
}

/// Returns the nodes that are down at the end of the run.
fn crashed_at_end(seen: &[RecordedObservation]) -> BTreeMap<NodeId, Moment> {
    let mut down = BTreeMap::new();
    for RecordedObservation { moment, fact } in seen {
        match fact {
            EncodedObservation::Crashed(node) => {
                down.insert(*node, *moment);
            }
            EncodedObservation::Recovered(node) => {
                down.remove(node);
            }
            _ => (),
        }
    }
    down
}

/// Merges traces in time order, except where clock skew between hosts would put an effect before its cause.
///
/// Events and messages are renumbered. Also returns the map from old to new event numbers.
fn merge_traces(traces: Vec<Trace>) -> (Trace, BTreeMap<u64, u64>) {
    let mut merged = Trace::default();
    let mut known: BTreeMap<String, TextId> = BTreeMap::new();
    let mut events: BTreeMap<u64, u64> = BTreeMap::new();
    let mut messages: BTreeMap<u64, u64> = BTreeMap::new();
    let mut remaining: Vec<(VecDeque<TraceEvent>, Vec<TextId>)> = Vec::new();
    for trace in traces {
        let texts = trace.texts.into_iter().map(|text| {
            *known.entry(text.clone()).or_insert_with(|| {
                merged.texts.push(text);
                TextId(
                    u32::try_from(merged.texts.len() - 1)
                        .expect("there should be fewer than 2^32 summaries"),
                )
            })
        });
        let texts = texts.collect();
        if merged.faults.is_empty() {
            merged.faults = trace.faults;
        }
        merged.left_out += trace.left_out;
        remaining.push((trace.records.into(), texts));
    }
    let all: BTreeSet<u64> = remaining
        .iter()
        .flat_map(|(records, _)| records.iter().map(|record| record.id))
        .collect();
    loop {
        let head = |(index, (records, _)): (usize, &(VecDeque<TraceEvent>, Vec<TextId>))| {
            let record = records.front()?;
            // Do not wait for a cause that no part recorded.
            let is_blocked = all.contains(&record.cause) && !events.contains_key(&record.cause);
            Some((is_blocked, record.at, index))
        };
        let Some((_, at, index)) = remaining.iter().enumerate().filter_map(head).min() else {
            break;
        };
        let (records, texts) = &mut remaining[index];
        let Some(record) = records.pop_front() else {
            break;
        };
        let at = merged.records.last().map_or(at, |last| last.at.max(at));
        let id = merged.records.len() as u64 + 1;
        events.insert(record.id, id);
        // Translate message numbers and text IDs to those of the merged trace.
        let mut kind = record.what;
        if let Some(msg) = kind.msg_mut() {
            let next = messages.len() as u64 + 1;
            *msg = *messages.entry(*msg).or_insert(next);
        }
        if let Some(text) = kind.text_mut() {
            *text = texts.get(text.0 as usize).copied().unwrap_or(*text);
        }
        merged.records.push(TraceEvent {
            id,
            cause: events.get(&record.cause).copied().unwrap_or(0),
            at,
            node: record.node,
            what: kind,
        });
    }
    (merged, events)
}
