//! The properties of broadcast, sets and counters, which are eventually consistent.

use std::collections::{BTreeMap, BTreeSet};

use kernel::property::{CheckResult, RunEnd, Violation};
use kernel::property::{Operations, Sample};
use kernel::summary::{node_list, pluralize};

use super::history::{Call, History};
use crate::maelstrom::{Operation, Reply};

/// Maximum number of optional additions whose subsets are enumerated.
const ENUMERATED_MAX: usize = 16;

/// Returns the successful reads, in the order of their completions.
fn reads(history: &History) -> impl DoubleEndedIterator<Item = &Call> + Clone {
    history.completed().filter(|call| call.operation == Operation::Read && call.reply().is_some())
}

/// Returns the acknowledged broadcasts with their messages, in the order of their completions.
fn broadcasts(history: &History) -> impl Iterator<Item = (&Call, i64)> {
    history.completed().filter_map(|call| match (&call.operation, call.reply()) {
        (Operation::Broadcast(message), Some(_)) => Some((call, *message)),
        _ => None,
    })
}

fn contains(read: &Call, message: i64) -> bool {
    matches!(
        read.reply(),
        Some(Reply::Elements(elements)) if elements.binary_search(&message).is_ok()
    )
}

/// Returns whether `read` started after the deadline of `update`. A restarted node gets a new
/// deadline.
pub fn is_due(read: &Call, update: &Call, end: &RunEnd) -> bool {
    read.invoked.at > end.deadline(update.end().at).max(end.deadline(read.node_started))
}

pub fn no_creation(history: &History, _: &RunEnd) -> Result<CheckResult, Violation> {
    let mut first_broadcast = BTreeMap::new();
    for call in history.calls.iter().filter(|call| !call.has_failed()) {
        if let Operation::Broadcast(message) = call.operation {
            first_broadcast.entry(message).or_insert(call.invoked.event);
        }
    }
    let mut count = 0;
    for read in reads(history) {
        let Some(Reply::Elements(elements)) = read.reply() else {
            continue;
        };
        let is_unknown =
            |it: &&i64| first_broadcast.get(it).is_none_or(|event| *event > read.end().event);
        if let Some(message) = elements.iter().find(is_unknown) {
            return Err(read.violation(format_args!(
                "returned {message}, which was never broadcast or was rejected"
            )));
        }
        count += 1;
    }
    Ok(CheckResult::held(count, "read"))
}

pub fn convergence(history: &History, end: &RunEnd) -> Result<CheckResult, Violation> {
    if history.calls.iter().any(|call| matches!(call.operation, Operation::Send(..))) {
        return super::kafka::convergence(history, end);
    }
    let is_counter = history.calls.iter().any(|call| matches!(call.operation, Operation::Add(_)));
    let is_update =
        |call: &&Call| matches!(call.operation, Operation::Add(_) | Operation::Broadcast(_));
    let updates = history.completed().filter(is_update).filter(|call| call.reply().is_some());
    let Some(last_update) = updates.clone().next_back() else {
        return Ok(CheckResult::NotExercised);
    };
    let reads_requested = history.calls.iter().filter(|call| call.operation == Operation::Read);
    let readers: BTreeSet<_> =
        reads_requested.filter_map(|call| history.live_nodes.get(&call.node).copied()).collect();
    if readers.is_empty() {
        return Ok(CheckResult::NotExercised);
    }
    let mut lagging = readers.clone();
    if is_counter {
        for read in reads(history).filter(|read| readers.contains(&read.node)) {
            let last_due = updates.clone().rfind(|update| is_due(read, update, end));
            if let Some(update) = last_due
                && let Err(expected) = check_counter(history, read, |add| is_due(read, add, end))
            {
                let value = read.reply().unwrap_or(&Reply::Done);
                let problem = format_args!(
                    "returned{value} after the deadline of {update}, but the sum is {expected}"
                );
                return Err(read.conflict(update, problem));
            }
            if read.invoked.event > last_update.end().event
                && check_counter(history, read, |_| true).is_ok()
            {
                lagging.remove(&read.node);
            }
        }
    } else {
        check_broadcasts(history, end)?;
        lagging.retain(|node| {
            let last_read = reads(history).rfind(|read| read.node == *node);
            !last_read
                .is_some_and(|read| broadcasts(history).all(|(_, message)| contains(read, message)))
        });
    }
    if !lagging.is_empty() {
        super::availability::find_outage(history, end)?;
    }
    Ok(match Vec::from_iter(lagging) {
        nodes if nodes.is_empty() => CheckResult::Held(format!(
            "{} reached {}",
            pluralize(updates.count() as u64, "update"),
            pluralize(readers.len() as u64, "node")
        )),
        nodes => CheckResult::Pending(format!(
            "no read at {} succeeded after the deadline",
            node_list(&nodes)
        )),
    })
}

fn check_broadcasts(history: &History, end: &RunEnd) -> Result<(), Violation> {
    let reads: Vec<&Call> =
        reads(history).filter(|read| history.live_nodes.contains(&read.node)).collect();
    let mut missed = broadcasts(history).filter_map(|(update, message)| {
        let stale =
            reads.iter().filter(|read| !contains(read, message) && is_due(read, update, end));
        let nodes: BTreeSet<_> = stale.map(|read| read.node).collect();
        (!nodes.is_empty()).then(|| (update, message, Vec::from_iter(nodes)))
    });
    let Some((update, message, nodes)) = missed.next() else {
        return Ok(());
    };
    let others = match missed.count() {
        0 => String::new(),
        count => format!(" (and {})", pluralize(count as u64, "more message")),
    };
    let has_arrived = |node| {
        reads.iter().rfind(|read| read.node == node).is_some_and(|read| contains(read, message))
    };
    let text = format!(
        "{update} was acknowledged, but was missing at {} after the deadline{others}",
        node_list(&nodes)
    );
    Err(Violation {
        is_late: nodes.iter().copied().all(has_arrived),
        ..Violation::new(update.end(), &nodes, text)
    })
}

/// Checks that a read returned the sum of the acknowledged additions that `is_required` selects,
/// plus any subset of the other additions. If there are many subsets, only their range is checked.
/// Returns the expected value as the error.
fn check_counter(
    history: &History,
    read: &Call,
    is_required: impl Fn(&Call) -> bool,
) -> Result<(), String> {
    let mut required = 0;
    let mut optional = Vec::new();
    for call in history.calls.iter().take_while(|call| call.invoked.event < read.end().event) {
        match call.operation {
            Operation::Add(delta) if call.reply().is_some() && is_required(call) => {
                required += delta
            }
            Operation::Add(delta) if !call.has_failed() => optional.push(delta),
            _ => (),
        }
    }
    let [min, max] = [i64::min, i64::max]
        .map(|bound| required + optional.iter().map(|it| bound(*it, 0)).sum::<i64>());
    let sums = (optional.len() <= ENUMERATED_MAX).then(|| {
        let add = |sums: BTreeSet<i64>, delta: &i64| {
            sums.iter().flat_map(|sum| [*sum, sum + delta]).collect()
        };
        optional.iter().fold(BTreeSet::from([required]), add)
    });
    match (read.reply(), sums) {
        (Some(Reply::Number(value)), None) if (min..=max).contains(value) => Ok(()),
        (Some(Reply::Number(value)), Some(sums)) if sums.contains(value) => Ok(()),
        _ if min == max => Err(min.to_string()),
        (_, Some(sums)) => Err(format!("one of {} values from {min} to {max}", sums.len())),
        _ => Err(format!("from {min} to {max}")),
    }
}

/// Records, for each acknowledged broadcast, the time until the start of the last read that missed
/// it. A broadcast fails if the last read of some node missed it.
pub fn record_stable_latencies(history: &History, table: &mut Operations<()>) {
    let last_reads: BTreeMap<_, _> = reads(history)
        .filter(|it| history.live_nodes.contains(&it.node))
        .map(|it| (it.node, it))
        .collect();
    for (update, message) in broadcasts(history) {
        if last_reads
            .values()
            .any(|read| read.invoked.event > update.end().event && !contains(read, message))
        {
            table.record(update.end().at, update.end(), [Sample::Failed]);
            continue;
        }
        let stale = reads(history).filter(|read| !contains(read, message));
        let last =
            stale.map(|read| read.invoked).chain([update.end()]).max_by_key(|moment| moment.event);
        table.record(update.end().at, last.unwrap_or(update.end()), [Sample::Elapsed]);
    }
}
