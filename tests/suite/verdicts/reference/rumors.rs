//! An obligation of the system, and liveness on the state of a node.

use std::ops::Range;

use engine::trace::{TraceEvent, TraceEventKind as Kind};
use kernel::id::NodeId;
use kernel::port::Ind;
use stormglass::prelude::{Interface, Response};

use super::history::{Event, History, Moment, Time};
use super::obligations::{Condition, Deadlines, Source, Trigger};
use super::{Abstention, Evidence, Outcome, Verdict, earliest};
use crate::verdicts::assertion::Claim;
use crate::verdicts::rumors::{Output, Request};

/// The owner of an obligation of the system. No fault affects it.
const SYSTEM: NodeId = NodeId(u32::MAX);

pub fn check(claim: &Claim, deadlines: &Deadlines<'_>) -> Evidence {
    match claim.name() {
        "heard" => check_heard(deadlines),
        "rested" => check_rested(deadlines),
        _ => panic!("the reference does not support {claim:?}"),
    }
}

fn indication(event: &Event) -> Ind<Interface<Request, Output>> {
    event.value()
}

fn output(event: &Event) -> Output {
    indication(event).output().clone()
}

fn honest_outputs(history: &History) -> impl Iterator<Item = &Event> {
    history.outputs.iter().filter(|event| !history.faults.is_byzantine(event.node, event.moment))
}

fn responses(history: &History) -> Vec<(NodeId, Moment)> {
    let responses =
        honest_outputs(history).filter(|event| matches!(indication(event), Response(..)));
    responses.map(|event| (event.node, event.moment)).collect()
}

fn check_heard(deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let trigger = |event: &Event| {
        let Output::Accepted(rumor) = output(event) else { return None };
        let heard = honest_outputs(history).filter(|other| output(other) == Output::Heard(rumor));
        let source = Source::uniform(history, event.node, event.moment);
        Some(Trigger::single(source, SYSTEM, earliest(heard.map(|other| other.moment))))
    };
    let triggers = Vec::from_iter(honest_outputs(history).filter_map(trigger));
    let results = responses(history);
    let mut evidence = Deadlines { listed: &[SYSTEM], ..*deadlines }.check(&triggers, &results);
    evidence.violations.iter_mut().for_each(Vec::clear);
    evidence
}

fn check_rested(deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let triggers = triggers_of_state(history);
    let mut conditions = Vec::new();
    for (position, &since) in triggers.iter().enumerate() {
        let mut source = Source::none(since);
        source.until = triggers.get(position + 1).copied().unwrap_or(Moment::NEVER);
        for owner in history.correct_nodes(since) {
            conditions.push(Condition { owner, source, false_during: unrest(history, owner) });
        }
    }
    let mut evidence = deadlines.check_conditions(&conditions);
    let stop = Moment::before(history.stop);
    let is_listed = |node: &NodeId| deadlines.listed.contains(node);
    let owners = Vec::from_iter(history.correct_nodes(stop).filter(is_listed));
    let is_false_at_stop =
        |owner: &NodeId| unrest(history, *owner).iter().any(|period| period.contains(&stop.at));
    let next_trigger = earliest(triggers.iter().copied().filter(|trigger| *trigger > stop));
    let is_final = next_trigger == Moment::NEVER;
    let undecided = |other: Outcome| {
        let allowed = [Outcome::Holds, Outcome::Inconclusive, other];
        Verdict::abstain(Abstention::LengthOfContinuation, &allowed)
    };
    if owners.is_empty() {
        if deadlines.listed.iter().any(|node| fails_while_false(history, *node)) {
            evidence.otherwise = deadlines.without_obligations(&responses(history));
        }
    } else if owners.iter().any(is_false_at_stop) {
        // A trigger in the continuation moves the deadline of an open obligation.
        if !is_final {
            evidence.otherwise = undecided(Outcome::Violated);
        }
    } else if evidence.otherwise != Outcome::Holds.into() && is_inactive(deadlines, next_trigger) {
        // A later crash hides the timers and messages that it discards.
        evidence.otherwise =
            if is_final { Outcome::Holds.into() } else { undecided(Outcome::Holds) };
    }
    evidence
}

/// Returns whether a failure of a node has waived its obligation.
fn fails_while_false(history: &History, node: NodeId) -> bool {
    let failure = history.faults.faulty_from(node, Moment::before(0));
    let last = history.stop.min(history.faults.byzantine_from(node).at);
    unrest(history, node).iter().any(|period| period.start <= last && failure.at <= period.end)
}

/// Returns whether the run ends in a calm period, after which no timer fires and no message arrives.
fn is_inactive(deadlines: &Deadlines<'_>, next_trigger: Moment) -> bool {
    let History { stop, ref faults, ref trace, .. } = *deadlines.history;
    let correct = Vec::from_iter(deadlines.history.correct_nodes(Moment::before(stop)));
    let is_calm =
        faults.calm_periods(0, &correct, deadlines.hidden).iter().any(|calm| calm.contains(&stop));
    let is_activity = |event: &TraceEvent| {
        matches!(event.kind, Kind::Timer(_) | Kind::Recv { .. })
            && (Moment::before(stop)..next_trigger).contains(&Moment::of(event))
    };
    is_calm && !trace.events.iter().any(is_activity)
}

/// Returns the start, the requests, the failures of nodes and the restarts, in order.
fn triggers_of_state(history: &History) -> Vec<Moment> {
    let mut triggers = vec![Moment::START];
    triggers.extend(history.requests.iter().map(|request| request.moment));
    for &node in &history.nodes {
        triggers.extend(history.faults.failures(node).chain(history.faults.starts(node)));
    }
    triggers.retain(|trigger| (Moment::START..Moment::NEVER).contains(trigger));
    triggers.sort();
    triggers.dedup();
    triggers
}

/// Returns the periods in which a node is up and not at rest.
fn unrest(history: &History, node: NodeId) -> Vec<Range<Time>> {
    let moments = |value: bool| {
        let own = history.all_outputs.iter().filter(move |event| event.node == node);
        own.filter(move |event| output(event) == Output::Rested(value)).map(|event| event.moment)
    };
    let period = |start: Moment| {
        let rest = earliest(moments(true).filter(|moment| *moment > start));
        start.at..rest.min(history.faults.next_stop(node, start)).at
    };
    moments(false).map(period).collect()
}
