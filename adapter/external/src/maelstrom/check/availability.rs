//! The availability of the system to its clients. Safety checks cannot fail if no operation
//! succeeds.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::property::{CheckResult, RunEnd, Violation};
use kernel::summary::pluralize;
use kernel::time::format_instant;

use super::history::{Call, History};
use super::is_served;
use crate::maelstrom::Outcome;
use crate::maelstrom::outcome::TXN_CONFLICT;

/// Maximum number of clients whose counts a report lists.
const LISTED_MAX: usize = 8;

/// Returns the completed operations of each client, without the conflicts, which are neither
/// service nor an outage.
fn by_client(history: &History) -> BTreeMap<NodeId, Vec<&Call>> {
    let mut clients = BTreeMap::<_, Vec<_>>::new();
    for call in
        history.completed().filter(|it| it.outcome() != Some(&Outcome::Failed(TXN_CONFLICT)))
    {
        clients.entry(call.node).or_default().push(call);
    }
    clients
}

/// Returns each client's operations, and then its writes and its reads alone, because a system can
/// serve only one of the two.
fn by_client_and_class(history: &History) -> Vec<(NodeId, &'static str, Vec<&Call>)> {
    let clients = by_client(history);
    let mut classes = Vec::new();
    for (noun, is_write) in [("operation", None), ("write", Some(true)), ("read", Some(false))] {
        for (node, calls) in &clients {
            let is_member = |call: &&Call| is_write.is_none_or(|it| it == call.is_write());
            classes.push((*node, noun, calls.iter().copied().filter(is_member).collect()));
        }
    }
    classes
}

/// Finds a client whose last two writes, or last two reads, have failed after all faults. One can
/// fail because of a stale connection.
fn find_partial_outage(history: &History, end: &RunEnd) -> Option<(NodeId, &'static str)> {
    let stable = end.disruptions.stable_since(end.at);
    let has_failed = |call: &&Call| !is_served(call) && call.invoked.at >= stable;
    by_client_and_class(history).into_iter().find_map(|(node, noun, calls)| {
        let is_down = calls.last_chunk::<2>()?.iter().all(has_failed);
        (is_down && history.live_nodes.contains(&node)).then_some((node, noun))
    })
}

fn is_undisturbed(call: &Call, end: &RunEnd) -> bool {
    let start = call.invoked.at;
    let finish = call.end().at;
    end.disruptions.longest_wait(start, finish) == finish.since(start)
}

/// Lists the successes, errors and timeouts of each client, those with the most failures first.
/// Returns nothing if no operation has failed.
pub fn describe_clients(history: &History) -> Option<String> {
    let mut counts = BTreeMap::<NodeId, [u64; 3]>::new();
    for call in history.completed() {
        let column = if is_served(call) {
            0
        } else {
            1 + usize::from(call.outcome() == Some(&Outcome::TimedOut))
        };
        counts.entry(call.node).or_default()[column] += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, [_, errors, timeouts])| std::cmp::Reverse(errors + timeouts));
    counts.first().filter(|it| it.1[1..] != [0, 0])?;
    let line = |(node, [ok, errors, timeouts]): &(NodeId, [u64; 3])| {
        format!(
            "{}: {ok} ok, {}, {}",
            node.named(),
            pluralize(*errors, "error"),
            pluralize(*timeouts, "timeout")
        )
    };
    let more =
        (counts.len() > LISTED_MAX).then(|| format!("and {} more", counts.len() - LISTED_MAX));
    Some(Vec::from_iter(counts.iter().take(LISTED_MAX).map(line).chain(more)).join("; "))
}

/// Replaces a result that claims to have held if some client has failed without a fault, and has
/// never been served.
pub fn require_service(history: &History, end: &RunEnd, result: CheckResult) -> CheckResult {
    let is_unserved = |calls: &[&Call]| {
        !calls.iter().any(|it| is_served(it)) && calls.iter().any(|it| is_undisturbed(it, end))
    };
    match by_client(history).into_iter().find(|(_, calls)| is_unserved(calls)) {
        Some((node, _)) if matches!(result, CheckResult::Held(_)) => CheckResult::Pending(format!(
            "no operation at {} succeeded ({})",
            node.named(),
            describe_clients(history).unwrap_or_default()
        )),
        _ => result,
    }
}

/// Finds a client that ends the run without service, although no fault is in effect. Unlike
/// [`find_outage`], this needs no deadline, and therefore proves no violation. Also returns the
/// noun for the failed operations.
pub fn find_unrecovered(history: &History, end: &RunEnd) -> Option<(NodeId, &'static str)> {
    let clients = by_client(history);
    let stable = end.disruptions.stable_since(end.at);
    let is_unrecovered = |node: &NodeId| {
        let last = clients.get(node).and_then(|calls| calls.last());
        let is_waiting =
            || history.calls.iter().any(|it| it.node == *node && it.completion.is_none());
        match last {
            Some(call) if is_served(call) => call.end().at < stable && is_waiting(),
            Some(call) => call.end().at >= stable || is_waiting(),
            None => is_waiting(),
        }
    };
    let are_all_up = history.live_nodes.len() == history.nodes as usize;
    let total = history.live_nodes.iter().copied().find(is_unrecovered).map(|it| (it, "operation"));
    if are_all_up { total.or_else(|| find_partial_outage(history, end)) } else { None }
}

/// Finds a client whose operations keep failing for longer than the deadline.
///
/// The first operation after a restart can fail because of a stale connection, so two must fail in
/// a row after the deadline. A node that stays down is a fault without an end, and excuses any
/// outage.
pub fn find_outage(history: &History, end: &RunEnd) -> Result<(), Violation> {
    if history.live_nodes.len() < history.nodes as usize {
        return Ok(());
    }
    for (node, noun, calls) in by_client_and_class(history) {
        for failures in calls.split(|it| is_served(it)) {
            let Some(first) = failures.iter().min_by_key(|it| it.invoked.event) else { continue };
            let mut late = failures.iter().filter(|it| {
                it.invoked.at > end.deadline(first.invoked.at) && is_undisturbed(it, end)
            });
            let (Some(earlier), Some(last)) = (late.next(), failures.last()) else { continue };
            if late.any(|it| it.invoked.event > earlier.end().event) {
                let count = failures.len();
                let from = format_instant(first.invoked.at);
                let to = format_instant(last.end().at);
                let message =
                    format!("all {count} {noun}s at {} failed from {from} to {to}", node.named());
                let is_late = calls.last().is_some_and(|it| it.end().event > last.end().event);
                return Err(Violation {
                    is_late,
                    ..Violation::new(first.invoked, &[node], message).with_kind("outage")
                });
            }
        }
    }
    Ok(())
}

pub fn availability(history: &History, end: &RunEnd) -> Result<CheckResult, Violation> {
    find_outage(history, end)?;
    let clients = by_client(history);
    let stable = end.disruptions.stable_since(end.at);
    // Only its timeout would show that such an operation has failed.
    let is_stuck = |call: &&Call| {
        let is_overtaken = clients
            .get(&call.node)
            .into_iter()
            .flatten()
            .any(|it| is_served(it) && it.invoked.event > call.invoked.event);
        history.live_nodes.contains(&call.node)
            && end.has_passed(end.deadline(call.invoked.at))
            && !is_overtaken
    };
    if let Some(call) =
        history.calls.iter().filter(|it| it.completion.is_none() && !it.is_final).find(is_stuck)
    {
        return Ok(CheckResult::Pending(format!(
            "{call} has had no response since {}; a shorter `timeout` would decide this",
            format_instant(call.invoked.at)
        )));
    }
    let is_recovered =
        |calls: &[&Call]| calls.last().is_some_and(|it| is_served(it) && it.end().at >= stable);
    let total = clients
        .iter()
        .find(|(node, calls)| history.live_nodes.contains(node) && !is_recovered(calls))
        .map(|(node, _)| (*node, "operation"));
    Ok(match total.or_else(|| find_partial_outage(history, end)) {
        Some((node, noun)) => CheckResult::Pending(format!(
            "the last {noun} at {} failed, or preceded the end of a fault",
            node.named()
        )),
        None => CheckResult::held(clients.len() as u64, "client"),
    })
}
