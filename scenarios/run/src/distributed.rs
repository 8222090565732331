//! Merges the results of a run that was distributed over several OS processes, and checks them as
//! one run.

mod snapshots;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use engine::sim::{FaultCount, FaultRepair, RealTimeMetrics, SimOutcome, StopReason};
use engine::trace::{StringId, Trace, TraceEvent, TraceEventKind, ValueInfo};
use format::{Scenario, Timing};
use kernel::env::LinkEvent;
use kernel::id::NodeId;
use kernel::property::{CrashKind, Delayer, Moment, RunEnd};
use kernel::time::SimTime;
use registry::engine_builder::{EncodedObservation, MonitorConfig, RecordedObservation};

use super::execute::cluster::checks_and_metrics;
use super::execute::{real_time_schedule, window_boundaries};
use snapshots::merge_snapshots;

/// The outcome and the observations of one part of a distributed run.
#[derive(Clone, Debug)]
pub struct PartRun {
    /// The outcome of the part, including a full trace.
    pub outcome: SimOutcome,
    /// The observations of the part, in order.
    pub observations: Vec<RecordedObservation>,
}

/// The parts of a run. The observations of each part come from the `history` argument of
/// [`super::real_time_engine`].
#[derive(Clone, Debug)]
pub struct DistributedRun {
    /// One part for each OS process.
    pub parts: Vec<PartRun>,
    /// The reason that the whole run ended.
    pub stop_reason: StopReason,
    /// The time at which the whole system became idle, if it did.
    pub idle_since: Option<SimTime>,
}

impl DistributedRun {
    /// Merges the parts and checks the properties on the result.
    #[must_use]
    pub fn merge(&self, scenario: &Scenario) -> SimOutcome {
        match &self.parts[..] {
            // The engine of the only part has checked the properties itself.
            [only] => only.outcome.clone(),
            _ => merge_parts(scenario, self, &checks_and_metrics(scenario)),
        }
    }
}

/// Merges the parts of a run and checks the properties of `monitors` on the result.
pub(super) fn merge_parts(
    scenario: &Scenario,
    run: &DistributedRun,
    monitors: &MonitorConfig,
) -> SimOutcome {
    let _names = scenario.names.enter();
    let parts = &run.parts;
    let stop_reason = run.stop_reason;
    let idle_since = run.idle_since;
    let traces: Vec<Trace> =
        parts.iter().map(|part| part.outcome.trace.clone().unwrap_or_default()).collect();
    let (trace, event_numbers) = merge_traces(traces);
    // Some observations, such as the crash of a killed process, have no trace event. Attach each of
    // them to the last event that is not later than the observation.
    let times: Vec<SimTime> = trace.events.iter().map(|record| record.at).collect();
    let last_event_at = |end_time: SimTime| times.partition_point(|time| *time <= end_time) as u64;
    let renumber = |moment: Moment| Moment {
        event: match event_numbers.get(&moment.event) {
            Some(event) => *event,
            None => last_event_at(moment.at),
        },
        ..moment
    };
    // The order of events is unknown after the point where a trace is truncated, so later
    // observations are not checked.
    let is_truncated = trace.unrecorded_events > 0;
    let is_in_trace = |observed: &&RecordedObservation| {
        !is_truncated || event_numbers.contains_key(&observed.moment.event)
    };
    let stop_reason = if is_truncated { StopReason::Events } else { stop_reason };
    let mut observed: Vec<RecordedObservation> = parts
        .iter()
        .flat_map(|part| &part.observations)
        .filter(is_in_trace)
        .map(|observed| RecordedObservation {
            moment: renumber(observed.moment),
            observation: observed.observation.clone(),
        })
        .collect();
    // Use the order of the merged trace, in which causes precede their effects.
    observed.sort_by_key(|observed| (observed.moment.event, observed.moment.at));
    add_downtimes(&mut observed);
    let window_starts = real_time_schedule(scenario).into_iter().map(|at| RecordedObservation {
        moment: Moment { at: SimTime::ZERO, event: 0 },
        observation: EncodedObservation::WindowStart(at),
    });
    observed.splice(0..0, window_starts);
    let end_time = parts.iter().map(|part| part.outcome.end_time).max();
    let end_time = end_time.unwrap_or(SimTime::ZERO);
    let repairs = observed
        .iter()
        .filter(|observed| {
            matches!(
                observed.observation,
                EncodedObservation::Recovered(_) | EncodedObservation::Healed
            )
        })
        .map(|observed| observed.moment.at);
    let stabilized = match scenario.timing {
        Timing::PartiallySynchronous { gst, .. } => Some(SimTime::ZERO.after(gst)),
        Timing::Asynchronous => None,
    };
    let last_repair = repairs.chain(stabilized).max();
    let end = RunEnd {
        at: end_time,
        complete: matches!(stop_reason, StopReason::Quiescent | StopReason::Time),
        idle_since,
        inactive_since: None,
    };
    let verdicts = scenario.protocol.check_history(monitors, &observed, &end);
    let lost = lost_to_crashes(&trace, &observed);
    let mut times = real_time_schedule(scenario);
    times.retain(|at| *at < end_time);
    let mut later = window_boundaries(scenario);
    later.retain(|at| *at > end_time && stop_reason == StopReason::Quiescent);
    let all_times = [&times[..], &later].concat();
    let measurements = scenario.protocol.measure_history(monitors, &observed, &all_times);
    let mut snapshots = merge_snapshots(parts, &times, end_time, &later, &renumber);
    for snapshot in &mut snapshots {
        // A process that was down could not count the messages sent to it.
        snapshot.counters.to_crashed += lost.iter().filter(|at| **at <= snapshot.at).count() as u64;
    }
    let last = snapshots.remove(times.len());
    for (snapshot, measurements) in snapshots.iter_mut().zip(measurements) {
        snapshot.measurements = measurements;
    }
    let idle_snapshots = snapshots.split_off(times.len());
    let mut merged = SimOutcome {
        stop_reason,
        end_time,
        end,
        events: trace.events.len() as u64 + trace.unrecorded_events,
        fingerprint: 0,
        counters: last.counters,
        marks: last.marks,
        faults: Vec::new(),
        verdicts,
        crashed_nodes: crashed_at_end(&observed),
        outages: Vec::new(),
        has_workload_ended: parts.iter().all(|it| it.outcome.has_workload_ended),
        has_stalled_links: parts.iter().any(|it| it.outcome.has_stalled_links),
        in_flight: 0,
        gauges: last.gauges,
        samples: last.samples,
        real_time: RealTimeMetrics { snapshots, idle_snapshots, ..RealTimeMetrics::default() },
        last_repair: last_repair.map(|end_time| FaultRepair { at: end_time, fault: None }),
        blocked_client: parts.iter().filter_map(|it| it.outcome.blocked_client).max(),
        interleaving: engine::sim::InterleavingOutcome::default(),
        state_bytes: 0,
        trace: Some(trace),
    };
    for PartRun { outcome, .. } in parts {
        merged.fingerprint = merged.fingerprint.rotate_left(1) ^ outcome.fingerprint;
        merged.faults.resize(merged.faults.len().max(outcome.faults.len()), FaultCount::default());
        for (sum, fault) in merged.faults.iter_mut().zip(&outcome.faults) {
            sum.fired += fault.fired;
            sum.has_begun |= fault.has_begun;
            sum.first = sum.first.into_iter().chain(fault.first.map(renumber)).min();
        }
    }
    merged
}

/// Marks each crash that a restart follows as temporary, and adds a `Disrupted` observation that
/// lasts until the restart.
///
/// The planned downtime cannot be used: a real process restarts later than planned, and an external
/// kill is not planned at all.
fn add_downtimes(observed: &mut Vec<RecordedObservation>) {
    let mut recoveries = BTreeMap::new();
    for index in (0..observed.len()).rev() {
        let moment = observed[index].moment;
        match observed[index].observation {
            EncodedObservation::Recovered(node) => {
                recoveries.insert(node, moment.at);
            }
            EncodedObservation::Crashed(node, _) => {
                let has_left = index > 0
                    && observed[index - 1].observation == EncodedObservation::Absent(node);
                if let Some(until) = recoveries.remove(&node)
                    && !has_left
                {
                    observed[index].observation =
                        EncodedObservation::Crashed(node, CrashKind::Temporary);
                    let observation = EncodedObservation::Disrupted(until, Delayer::Downtime(node));
                    observed.insert(index, RecordedObservation { moment, observation });
                }
            }
            _ => (),
        }
    }
}

/// Returns the send times of the messages to crashed nodes that the trace shows neither as received
/// nor as dropped.
///
/// These messages arrived while the receiver was down, or were waiting in the receiver's queue when
/// it crashed.
fn lost_to_crashes(trace: &Trace, observed: &[RecordedObservation]) -> Vec<SimTime> {
    let crashed_nodes = observed.iter().filter_map(|observed| match observed.observation {
        EncodedObservation::Crashed(node, _) => Some(node),
        _ => None,
    });
    let crashed_nodes: BTreeSet<NodeId> = crashed_nodes.collect();
    let mut lost = BTreeMap::new();
    for record in &trace.events {
        match record.kind {
            TraceEventKind::Send { msg, to, .. } if to != record.node => {
                lost.insert(msg, (to, record.at));
            }
            TraceEventKind::Recv { msg, .. } | TraceEventKind::Drop { msg, .. } => {
                lost.remove(&msg);
            }
            _ => (),
        }
    }
    lost.into_values().filter(|(to, _)| crashed_nodes.contains(to)).map(|(_, at)| at).collect()
}

/// Returns the nodes that are down at the end of the run.
fn crashed_at_end(observed: &[RecordedObservation]) -> BTreeMap<NodeId, Moment> {
    let mut down = BTreeMap::new();
    for RecordedObservation { moment, observation } in observed {
        match observation {
            EncodedObservation::Crashed(node, _) => {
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

/// Merges traces in time order, except where clock skew between hosts would put an effect before
/// its cause.
///
/// Events and messages are renumbered. Also returns the map from old to new event numbers.
fn merge_traces(traces: Vec<Trace>) -> (Trace, BTreeMap<u64, u64>) {
    let mut merged = Trace::default();
    let mut string_ids: BTreeMap<(String, ValueInfo), StringId> = BTreeMap::new();
    let mut events: BTreeMap<u64, u64> = BTreeMap::new();
    let mut messages: BTreeMap<u64, u64> = BTreeMap::new();
    let mut remaining: Vec<(VecDeque<TraceEvent>, Vec<StringId>)> = Vec::new();
    for trace in traces {
        let mut values = trace.values.into_iter();
        let texts = trace.strings.into_iter().map(|text| {
            let value = values.next().unwrap_or_default();
            *string_ids.entry((text.clone(), value)).or_insert_with(|| {
                merged.strings.push(text);
                merged.values.push(value);
                StringId(
                    u32::try_from(merged.strings.len() - 1)
                        .expect("there should be fewer than 2^32 summaries"),
                )
            })
        });
        let texts = texts.collect();
        if merged.faults.is_empty() {
            merged.faults = trace.faults;
        }
        let first_link_event = merged.link_events.len();
        for (input, node, mut event) in trace.link_events {
            if let LinkEvent::Transmitted { messages, .. } = &mut event {
                messages.iter_mut().for_each(|number| *number += first_link_event);
            }
            merged.link_events.push((input, node, event));
        }
        merged.incomplete_writes.extend(trace.incomplete_writes);
        merged.unrecorded_events += trace.unrecorded_events;
        remaining.push((trace.events.into(), texts));
    }
    let all: BTreeSet<u64> =
        remaining.iter().flat_map(|(records, _)| records.iter().map(|record| record.id)).collect();
    loop {
        let head = |(index, (records, _)): (usize, &(VecDeque<TraceEvent>, Vec<StringId>))| {
            let record = records.front()?;
            // An event must wait until its cause has been merged, unless no part recorded that
            // cause.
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
        let at = merged.events.last().map_or(at, |last| last.at.max(at));
        let id = merged.events.len() as u64 + 1;
        events.insert(record.id, id);
        // Translate message numbers and text IDs to those of the merged trace.
        let mut kind = record.kind;
        if let Some(msg) = kind.msg_mut() {
            let next = messages.len() as u64 + 1;
            *msg = *messages.entry(*msg).or_insert(next);
        }
        if let Some(text) = kind.string_id_mut() {
            *text = texts.get(text.0 as usize).copied().unwrap_or(*text);
        }
        merged.events.push(TraceEvent {
            id,
            cause: events.get(&record.cause).copied().unwrap_or(0),
            at,
            node: record.node,
            kind,
        });
    }
    let inputs = merged.link_events.iter_mut().map(|(input, ..)| input);
    for input in inputs.chain(&mut merged.incomplete_writes).filter(|it| **it != 0) {
        *input = events.get(input).copied().unwrap_or(u64::MAX);
    }
    (merged, events)
}
