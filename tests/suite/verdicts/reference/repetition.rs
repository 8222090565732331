//! The properties of links that repeat messages (Cachin, Guerraoui and Rodrigues, 2.4.2 and 2.4.3).

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{TraceEvent, TraceEventKind as Kind};
use kernel::id::NodeId;
use kernel::port::{Arrival, Group, Transmit};
use kernel::text::Text;

use super::history::{History, Moment};
use super::obligations::{Deadlines, Source, Trigger};
use super::{Abstention, Evidence, Outcome, Verdict, earliest};
use crate::verdicts::assertion::Claim;

pub const PROPERTIES: [&str; 3] = ["fair_loss", "finite_duplication", "stubborn_delivery"];

/// The number of sends that stands for "infinitely often".
const MANY_SENDS: usize = 100;

/// The copies of one payload from one node to another.
struct Copies {
    from: NodeId,
    to: NodeId,
    sends: Vec<Moment>,
    deliveries: Vec<Moment>,
}

pub fn check(claim: &Claim, deadlines: &Deadlines<'_>) -> Evidence {
    let messages = messages(deadlines.history);
    match claim.name() {
        "fair_loss" => fair_loss(&messages, deadlines),
        "finite_duplication" => finite_duplication(&messages, deadlines),
        _ => stubborn_delivery(&messages, deadlines),
    }
}

fn messages(history: &History) -> Vec<Copies> {
    let mut messages: BTreeMap<(NodeId, NodeId, Text), Copies> = BTreeMap::new();
    for request in &history.requests {
        let Transmit { to: Group::One(to), msg } = request.value() else {
            panic!("no workload sends to a group");
        };
        let from = request.node;
        let none = Copies { from, to, sends: Vec::new(), deliveries: Vec::new() };
        messages.entry((from, to, msg)).or_insert(none).sends.push(request.moment);
    }
    for output in &history.all_outputs {
        let Arrival { from, msg } = output.value();
        if let Some(copies) = messages.get_mut(&(from, output.node, msg))
            && !history.faults.is_byzantine(output.node, output.moment)
        {
            copies.deliveries.push(output.moment);
        }
    }
    messages.into_values().collect()
}

fn next_after(moments: &[Moment], moment: Moment) -> Moment {
    earliest(moments.iter().copied().filter(|other| *other > moment))
}

fn last_before(moments: &[Moment], moment: Moment) -> Option<Moment> {
    moments.iter().copied().filter(|other| *other < moment).max()
}

fn results(history: &History) -> Vec<(NodeId, Moment)> {
    history.all_outputs.iter().map(|output| (output.node, output.moment)).collect()
}

fn fair_loss(messages: &[Copies], deadlines: &Deadlines<'_>) -> Evidence {
    let History { faults, stop, horizon, .. } = deadlines.history;
    let mut triggers = Vec::new();
    let mut violations = Vec::new();
    for Copies { from, to, sends, deliveries } in messages {
        let starts = faults.starts(*from).chain(faults.starts(*to));
        let repairs = Vec::from_iter(starts.chain(faults.repairs.iter().copied()));
        for &send in sends.iter().filter(|send| send.at <= *stop) {
            let count_since = |start: Option<Moment>| {
                sends.iter().filter(|other| start < Some(**other) && **other <= send).count()
            };
            let repaired = last_before(&repairs, send);
            let source = Source::correct(deadlines.history, *from, send);
            if count_since(repaired.max(last_before(deliveries, send))) == MANY_SENDS {
                let met = next_after(deliveries, send);
                let waived = source.until.min(faults.faulty_from(*to, send));
                let repair = next_after(&repairs, send);
                if repair >= met.min(waived) || repair.at > *horizon {
                    triggers.push(Trigger::single(source, *to, met));
                } else if deadlines.is_missed(*to, &[source], repair) {
                    violations.push(vec![*to]);
                }
            } else if count_since(repaired) == MANY_SENDS {
                triggers.push(Trigger::single(source, *to, send));
            }
        }
    }
    let mut evidence = deadlines.check(&triggers, &results(deadlines.history));
    evidence.violations.extend(violations);
    evidence
}

fn finite_duplication(messages: &[Copies], deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let is_correct = |copies: &Copies, moment| {
        [copies.from, copies.to].iter().all(|node| history.faults.is_correct(*node, moment))
    };
    let end = Moment::before(history.stop);
    let mut violations = Vec::new();
    let mut is_exercised = false;
    let mut has_waiver = false;
    for copies in messages.iter().filter(|copies| deadlines.listed.contains(&copies.to)) {
        is_exercised |= copies.sends[0] < end && is_correct(copies, end);
        for &delivery in copies.deliveries.iter().filter(|delivery| **delivery < end) {
            let Some(send) = last_before(&copies.sends, delivery) else { continue };
            let overdue =
                deadlines.overdue(copies.to, &Source::correct(history, copies.from, send));
            if !is_correct(copies, delivery) {
                has_waiver = true;
            } else if overdue.iter().any(|late| late.start < delivery.at && delivery.at <= late.end)
            {
                violations.push(vec![copies.to]);
            }
        }
    }
    let last_send = messages.iter().filter_map(|copies| last_before(&copies.sends, end)).max();
    Evidence { violations, otherwise: stays_true(last_send, is_exercised, has_waiver, deadlines) }
}

fn stubborn_delivery(messages: &[Copies], deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let end = Moment::before(history.stop);
    let mut violations = Vec::new();
    let mut last_first_send = None;
    let mut is_repeated = false;
    let mut has_waiver = false;
    let mut may_fail_later = false;
    for Copies { from, to, sends, deliveries } in messages {
        // A send starts a chain of obligations, which lasts until a waiver.
        let mut start = sends[0];
        while start < end {
            last_first_send = last_first_send.max(Some(start));
            let first = Source::volatile(history, *from, start);
            let waived = first.until.min(history.faults.faulty_from(*to, start));
            let copies =
                deliveries.iter().copied().filter(|copy| start < *copy && *copy < waived.min(end));
            let chain = Vec::from_iter([start].into_iter().chain(copies));
            is_repeated |= chain.len() > 2 && deadlines.listed.contains(to);
            has_waiver |= waived < end && deadlines.listed.contains(to);
            for since in chain {
                let source = Source::volatile(history, *from, since);
                let closed = next_after(deliveries, since).min(waived);
                let is_stuck = closed == Moment::NEVER && history.idle_since <= history.stop;
                if is_stuck || deadlines.is_missed(*to, &[source], closed.min(end)) {
                    violations.push(vec![*to]);
                }
                may_fail_later |=
                    deadlines.listed.contains(to) && deadlines.is_missed(*to, &[source], closed);
            }
            start = next_after(sends, waived);
        }
    }
    let mut otherwise = stays_true(last_first_send, is_repeated, has_waiver, deadlines);
    // The continuation can deliver a second copy.
    if !is_repeated
        && history.simulated.at > history.stop
        && messages.iter().any(|copies| copies.deliveries.len() > 1)
    {
        otherwise.allowed.insert(Outcome::Inconclusive);
        if otherwise.allowed.len() > 1 {
            otherwise.abstention = Some(Abstention::LengthOfContinuation);
        }
    }
    if may_fail_later {
        otherwise.allowed.insert(Outcome::Violated);
        otherwise.abstention = Some(Abstention::LengthOfContinuation);
    }
    Evidence { violations, otherwise }
}

/// Returns the verdict without a violation, for a property that must stay true after `trigger`.
fn stays_true(
    trigger: Option<Moment>,
    is_exercised: bool,
    has_waiver: bool,
    deadlines: &Deadlines<'_>,
) -> Verdict {
    let history = deadlines.history;
    let correct = Vec::from_iter(history.correct_nodes(Moment::before(history.stop)));
    let calm = history.faults.calm_periods(0, &correct, deadlines.hidden);
    let is_settled =
        is_silent_at_stop(history) && calm.iter().any(|period| period.contains(&history.stop));
    match trigger {
        _ if has_waiver && correct.is_empty() => Outcome::Inconclusive.into(),
        Some(trigger) if is_exercised && deadlines.has_lasted(trigger) => Outcome::Holds.into(),
        // The silence counts only if the run ends in it.
        Some(_) if is_exercised && is_settled && history.simulated.at > history.stop => {
            let possible = [Outcome::Holds, Outcome::Inconclusive];
            Verdict::abstain(Abstention::LengthOfContinuation, &possible)
        }
        Some(_) if is_exercised && is_settled => Outcome::Holds.into(),
        Some(_) if !is_exercised && has_waiver => deadlines.without_obligations(&results(history)),
        _ => Outcome::Inconclusive.into(),
    }
}

/// Returns whether no link has a timer, and no message is in flight, at `stop.at`.
fn is_silent_at_stop(history: &History) -> bool {
    let events = &history.trace.events;
    let (before, after) =
        events.split_at(events.partition_point(|event| event.at.as_nanos() <= history.stop));
    let mut armed = BTreeSet::new();
    for event in before {
        match event.kind {
            Kind::Arm(..) => _ = armed.insert(event.node),
            Kind::Timer(_) | Kind::Disarm(_) | Kind::Crash(_) | Kind::Absent(_) => {
                armed.remove(&event.node);
            }
            _ => (),
        }
    }
    let last = before.last().map_or(0, |event| event.id);
    let was_in_flight = |event: &TraceEvent| {
        matches!(event.kind, Kind::Recv { .. } | Kind::Drop { .. }) && event.cause <= last
    };
    armed.is_empty() && !after.iter().any(was_in_flight)
}
