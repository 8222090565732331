//! A run whose parts lived apart: what each of them saw, put together and judged as one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{Disruptions, End, Moment};
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::{Counters, Ended, FaultCount, MarkCount, Outcome, Repair};
use sim_core::trace::{Record, TextId, Trace, What};

use super::cluster::watched;
use crate::format::{Scenario, Timing};
use crate::stage::{Seen, SeenFact};

/// One part of a run: what came of it, and what it saw.
#[derive(Clone, Debug)]
pub struct PartRun {
    /// What came of it; its trace has everything.
    pub outcome: Outcome,
    /// What it saw, in order.
    pub seen: Vec<Seen>,
}

/// Puts the parts of a run together and judges the whole. `ended` and `quiet_since` are those of the whole.
///
/// A witness has noted what the properties of each part were shown: see [`live`](super::live).
#[must_use]
pub fn join(
    scenario: &Scenario,
    parts: Vec<PartRun>,
    ended: Ended,
    quiet_since: Option<SimTime>,
) -> Outcome {
    let traces: Vec<Trace> = parts
        .iter()
        .map(|part| part.outcome.trace.clone().unwrap_or_default())
        .collect();
    let (trace, numbers) = merge(traces);
    // What has no event of its own in the trace, as the end of a process that was killed, stands behind what was before.
    let times: Vec<SimTime> = trace.records.iter().map(|record| record.at).collect();
    let behind = |at: SimTime| times.partition_point(|time| *time <= at) as u64;
    let renumbered = |moment: Moment| Moment {
        event: match numbers.get(&moment.event) {
            Some(event) => *event,
            None => behind(moment.at),
        },
        ..moment
    };
    // Where the traces are cut off nobody knows any more what came first: nothing is judged from there on.
    let cut = trace.left_out > 0;
    let known = |seen: &&Seen| !cut || numbers.contains_key(&seen.moment.event);
    let ended = if cut { Ended::Events } else { ended };
    let mut seen: Vec<Seen> = parts
        .iter()
        .flat_map(|part| &part.seen)
        .filter(known)
        .map(|seen| Seen {
            moment: renumbered(seen.moment),
            fact: seen.fact.clone(),
        })
        .collect();
    // In the order of the whole: it keeps causes before what they bring about.
    seen.sort_by_key(|seen| (seen.moment.event, seen.moment.at));
    add_downtimes(&mut seen);
    let at = parts.iter().map(|part| part.outcome.at).max();
    let at = at.unwrap_or(SimTime::ZERO);
    let repairs = seen
        .iter()
        .filter(|seen| matches!(seen.fact, SeenFact::Recovered(_) | SeenFact::Healed))
        .map(|seen| seen.moment.at);
    let stabilised = match scenario.timing {
        Timing::PartiallySynchronous { gst, .. } => Some(SimTime::ZERO.after(gst)),
        Timing::Asynchronous | Timing::Written { .. } => None,
    };
    let last_repair = repairs.chain(stabilised).max();
    let mut disruptions = Disruptions::new();
    for Seen { moment, fact } in &seen {
        if let SeenFact::Disrupted(until) = fact {
            disruptions.add(moment.at, *until);
        }
    }
    let end = End {
        at,
        complete: matches!(ended, Ended::Quiescent | Ended::Time),
        quiet_since,
        within: Span::ZERO,
        disruptions,
    };
    let verdicts = scenario.protocol.judge(&watched(scenario), &seen, &end);
    let to_crashed = to_crashed(&trace, &seen);
    let mut whole = Outcome {
        ended,
        at,
        events: trace.records.len() as u64 + trace.left_out,
        fingerprint: 0,
        counters: Counters::default(),
        marks: BTreeMap::new(),
        faults: Vec::new(),
        verdicts,
        crashed: crashed(&seen),
        in_flight: 0,
        levels: Vec::new(),
        last_repair: last_repair.map(|at| Repair { at, fault: None }),
        state: 0,
        trace: Some(trace),
    };
    for PartRun { outcome, .. } in parts {
        whole.fingerprint = whole.fingerprint.rotate_left(1) ^ outcome.fingerprint;
        whole.counters.add(&outcome.counters);
        for (name, mark) in outcome.marks {
            let first = renumbered(mark.first);
            let mark = MarkCount { first, ..mark };
            let sum = whole
                .marks
                .entry(name)
                .or_insert(MarkCount { count: 0, ..mark });
            if mark.first < sum.first {
                (sum.first, sum.node) = (mark.first, mark.node);
            }
            sum.count += mark.count;
        }
        whole.faults.resize(
            whole.faults.len().max(outcome.faults.len()),
            FaultCount::default(),
        );
        for (sum, fault) in whole.faults.iter_mut().zip(&outcome.faults) {
            sum.fired += fault.fired;
            sum.first = sum
                .first
                .into_iter()
                .chain(fault.first.map(renumbered))
                .min();
        }
    }
    // A process that was down has counted nothing.
    whole.counters.to_crashed += to_crashed;
    whole
}

/// Adds a disruption from each crash to the node's recovery.
///
/// A real process restarts later than planned, and one that was killed from outside had no plan.
fn add_downtimes(seen: &mut Vec<Seen>) {
    let mut recoveries = BTreeMap::new();
    for index in (0..seen.len()).rev() {
        let moment = seen[index].moment;
        match seen[index].fact {
            SeenFact::Recovered(node) => {
                recoveries.insert(node, moment.at);
            }
            SeenFact::Crashed(node) => {
                let is_away = index > 0 && seen[index - 1].fact == SeenFact::Away(node);
                if let Some(until) = recoveries.remove(&node).filter(|_| !is_away) {
                    let fact = SeenFact::Disrupted(until);
                    seen.insert(index, Seen { moment, fact });
                }
            }
            _ => (),
        }
    }
}

/// How many messages found their receiver down, or waited there when it crashed: those of which nobody ever heard again.
fn to_crashed(trace: &Trace, seen: &[Seen]) -> u64 {
    let crashed = seen.iter().filter_map(|seen| match seen.fact {
        SeenFact::Crashed(node) => Some(node),
        _ => None,
    });
    let crashed: BTreeSet<NodeId> = crashed.collect();
    let mut lost = BTreeMap::new();
    for record in &trace.records {
        match record.what {
            What::Send { msg, to, .. } if to != record.node => {
                lost.insert(msg, to);
            }
            What::Recv { msg, .. } | What::Drop { msg, .. } => {
                lost.remove(&msg);
            }
            _ => (),
        }
    }
    lost.values().filter(|to| crashed.contains(to)).count() as u64
}

/// Who is down at the end.
fn crashed(seen: &[Seen]) -> BTreeMap<NodeId, Moment> {
    let mut down = BTreeMap::new();
    for Seen { moment, fact } in seen {
        match fact {
            SeenFact::Crashed(node) => {
                down.insert(*node, *moment);
            }
            SeenFact::Recovered(node) => {
                down.remove(node);
            }
            _ => (),
        }
    }
    down
}

/// One trace of several: in the order of time as far as causes allow, for clocks of different hosts may disagree. Events and
/// messages get new numbers; the second gives those of the events.
fn merge(traces: Vec<Trace>) -> (Trace, BTreeMap<u64, u64>) {
    let mut whole = Trace::default();
    let mut known: BTreeMap<String, TextId> = BTreeMap::new();
    let mut events: BTreeMap<u64, u64> = BTreeMap::new();
    let mut messages: BTreeMap<u64, u64> = BTreeMap::new();
    let mut rest: Vec<(VecDeque<Record>, Vec<TextId>)> = Vec::new();
    for trace in traces {
        let texts = trace.texts.into_iter().map(|text| {
            *known.entry(text.clone()).or_insert_with(|| {
                whole.texts.push(text);
                TextId(u32::try_from(whole.texts.len() - 1).expect("fewer than 2^32 summaries"))
            })
        });
        let texts = texts.collect();
        if whole.faults.is_empty() {
            whole.faults = trace.faults;
        }
        whole.left_out += trace.left_out;
        rest.push((trace.records.into(), texts));
    }
    let all: BTreeSet<u64> = rest
        .iter()
        .flat_map(|(records, _)| records.iter().map(|record| record.id))
        .collect();
    loop {
        let head = |(place, (records, _)): (usize, &(VecDeque<Record>, Vec<TextId>))| {
            let record = records.front()?;
            // A cause that no part recorded is nothing to wait for.
            let waits = all.contains(&record.cause) && !events.contains_key(&record.cause);
            Some((waits, record.at, place))
        };
        let Some((_, at, place)) = rest.iter().enumerate().filter_map(head).min() else {
            break;
        };
        let (records, texts) = &mut rest[place];
        let Some(record) = records.pop_front() else {
            break;
        };
        let at = whole.records.last().map_or(at, |last| last.at.max(at));
        let id = whole.records.len() as u64 + 1;
        events.insert(record.id, id);
        // The numbers and texts of the whole.
        let mut what = record.what;
        if let Some(msg) = what.msg_mut() {
            let next = messages.len() as u64 + 1;
            *msg = *messages.entry(*msg).or_insert(next);
        }
        if let Some(text) = what.text_mut() {
            *text = texts.get(text.0 as usize).copied().unwrap_or(*text);
        }
        whole.records.push(Record {
            id,
            cause: events.get(&record.cause).copied().unwrap_or(0),
            at,
            node: record.node,
            what,
        });
    }
    (whole, events)
}
