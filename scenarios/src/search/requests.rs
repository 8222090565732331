//! Expands the workload of a run into one job per request, so that requests can be removed individually.

use std::collections::BTreeMap;

use engine::trace::{Trace, TraceEventKind};
use kernel::time::SimDuration;

use crate::format::{RequestInterval, RequestSchedule, Scenario, ScriptedDelivery, WorkloadEntry};
use crate::syntax::resolved::RonValue;

/// Returns one job for each request up to the event `until`, with all times multiplied by the stretch factor.
///
/// A trace does not record which job issued a request. This function picks the job that shares the most words with the
/// request. In a tie, it prefers a job that was scheduled for the time of the request. Returns `None` if no job targets
/// the request's node.
pub(super) fn expand_workload(
    scenario: &Scenario,
    trace: &Trace,
    until: u64,
    stretch: u64,
) -> Option<RonValue> {
    let mut tree = scenario.tree();
    let RonValue::List(jobs) = tree.field_mut("workload")?.expand_default() else {
        return None;
    };
    let operations = jobs
        .iter_mut()
        .map(|job| job.field_mut("do").map(|it| it.without_defaults()));
    let operations: Vec<RonValue> = operations.collect::<Option<_>>()?;
    let (mut all, mut counts) = (Vec::new(), BTreeMap::new());
    for event in trace.events.iter().take_while(|event| event.id <= until) {
        let (TraceEventKind::Request(text) | TraceEventKind::Skip(text)) = event.kind else {
            continue;
        };
        let (at, summary) = (
            SimDuration::from_nanos(event.at.as_nanos()),
            trace.string(text),
        );
        let may_target_node = |job: &WorkloadEntry| {
            let contains_node =
                |(first, last): &(u32, u32)| (*first..=*last).contains(&event.node.0);
            let nodes = job.node.static_ranges(scenario.nodes);
            nodes.is_none_or(|all| all.iter().any(contains_node))
        };
        let jobs = scenario.workload.iter().enumerate();
        let jobs = jobs.filter(|(_, job)| may_target_node(job));
        // A request to a paused node is recorded later than it was due, so the time is only a tiebreaker.
        let (index, job) = jobs.max_by_key(|(index, job)| {
            (
                shared_words(&operations[*index].to_line(), summary),
                is_due(&job.schedule, at),
            )
        })?;
        let count: &mut u64 = counts.entry((index, event.node)).or_default();
        *count += 1;
        let mut operation = operations[index].clone();
        if scenario.protocol.entry.displays_operations && !summary.ends_with('…') {
            operation = RonValue::Leaf(summary.to_owned());
        } else if job.is_numbered && *count > 1 {
            add_number(&mut operation, *count, summary);
        }
        let fields = vec![
            (
                "at",
                RonValue::text(&at.saturating_mul(stretch).to_string()),
            ),
            ("node", RonValue::Leaf(event.node.0.to_string())),
            ("do", operation),
        ];
        all.push(RonValue::Struct(String::new(), fields));
    }
    Some(RonValue::List(all))
}

/// Removes the delivery at index `message` and sends the request of `job` directly to that message's receiver.
///
/// Returns `None` if the job does not target the sender of the message.
pub(super) fn redirect_request(
    tree: &RonValue,
    deliveries: &[ScriptedDelivery],
    message: usize,
    job: usize,
) -> Option<RonValue> {
    let (mut tree, mut deliveries) = (tree.clone(), deliveries.to_vec());
    let ScriptedDelivery { message, at } = deliveries.remove(message);
    let network = tree.field_mut("network")?;
    network.set("deliver", RonValue::texts(&deliveries));
    let RonValue::List(jobs) = tree.field_mut("workload")? else {
        return None;
    };
    let job = jobs.get_mut(job)?;
    if job.field_mut("node")?.to_line() != message.from.to_string() {
        return None;
    }
    job.set("node", RonValue::Leaf(message.to.to_string()));
    job.set("at", RonValue::text(&at?.to_string()));
    Some(tree)
}

fn is_due(schedule: &RequestSchedule, at: SimDuration) -> bool {
    match schedule {
        RequestSchedule::Once { at: once } => *once == at,
        RequestSchedule::Repeated {
            every: RequestInterval::Period(every),
            ramp: None,
            from,
            ..
        } => at >= *from && (at.as_nanos() - from.as_nanos()).is_multiple_of(every.as_nanos()),
        RequestSchedule::Repeated { .. } => true,
    }
}

/// Counts the words of an operation that occur in the summary of a request.
fn shared_words(operation: &str, summary: &str) -> usize {
    let words = operation.split(|c: char| !c.is_alphanumeric());
    words
        .filter(|word| !word.is_empty() && summary.contains(word))
        .count()
}

/// Appends `number` to the string argument of `operation` that appears with that number in `summary`. For example, if
/// `summary` is `Put("key", "new 2")`, the number is appended to the value, not to the key.
fn add_number(operation: &mut RonValue, number: u64, summary: &str) -> bool {
    let visit = |value| add_number(value, number, summary);
    match operation {
        RonValue::Leaf(text) => {
            let numbered = text
                .strip_suffix('"')
                .map(|text| format!("{text} {number}\""));
            // A long summary may be truncated before the number.
            let numbered = numbered.filter(|it| summary.contains(it) || summary.ends_with('…'));
            numbered.map(|numbered| *text = numbered).is_some()
        }
        RonValue::Struct(_, fields) => fields.iter_mut().rev().map(|(_, value)| value).any(visit),
        RonValue::Tuple(_, items) | RonValue::List(items) => items.iter_mut().rev().any(visit),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_value_but_not_key() {
        let numbered = |texts: &[&str], summary| {
            let mut operation =
                RonValue::List(texts.iter().map(|text| RonValue::text(text)).collect());
            add_number(&mut operation, 2, summary);
            operation.to_line()
        };
        assert_eq!(
            numbered(&["key", "new"], r#"Put("key", "new 2")"#),
            r#"["key", "new 2"]"#
        );
        assert_eq!(numbered(&["key"], r#"Get("key")"#), r#"["key"]"#);
    }
}
