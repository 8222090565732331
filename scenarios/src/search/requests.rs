//! Expands the workload of a run into one job per request, so that requests can be removed individually.

use std::collections::BTreeMap;

use sim_core::kernel::time::SimDuration;
use sim_core::trace::{Trace, TraceEventKind};

use crate::format::{RequestInterval, RequestSchedule, Scenario, ScriptedDelivery, WorkloadEntry};
use crate::reader::resolved::RonValue;

/// Returns one job for each request up to the event `until`, with all times multiplied by the stretch factor.
///
/// A trace does not record which job issued a request. This function picks the job that shares the most words with the
/// request, and breaks ties in favor of a job that was due. Returns `None` if no job targets the request's node.
pub(super) fn expand_workload(
    scenario: &Scenario,
    trace: &Trace,
    until: u64,
    stretch: u64,
) -> Option<RonValue> {
    let mut tree = scenario.tree.clone();
    let RonValue::List(jobs) = tree.field("workload")?.written() else {
        return None;
    };
    let operations = jobs
        .iter_mut()
        .map(|job| job.field("do").map(|it| it.without_defaults()));
    let operations: Vec<RonValue> = operations.collect::<Option<_>>()?;
    let (mut all, mut counts) = (Vec::new(), BTreeMap::new());
    for record in trace.records.iter().take_while(|record| record.id <= until) {
        let (TraceEventKind::Request(text) | TraceEventKind::Skip(text)) = record.what else {
            continue;
        };
        let (at, summary) = (
            SimDuration::from_nanos(record.at.as_nanos()),
            trace.text(text),
        );
        let may_target_node = |job: &WorkloadEntry| {
            let has = |(first, last): &(u32, u32)| (*first..=*last).contains(&record.node.0);
            let nodes = job.node.static_ranges(scenario.nodes);
            nodes.is_none_or(|all| all.iter().any(has))
        };
        let jobs = scenario.workload.iter().enumerate();
        let jobs = jobs.filter(|(_, job)| may_target_node(job));
        // A request to a paused node is recorded later than it was due, so the time is only a tiebreaker.
        let (index, job) = jobs.max_by_key(|(index, job)| {
            (
                shared_words(&operations[*index].line(), summary),
                is_due(&job.schedule, at),
            )
        })?;
        let count: &mut u64 = counts.entry((index, record.node)).or_default();
        *count += 1;
        let mut operation = operations[index].clone();
        if job.numbered && *count > 1 {
            add_number(&mut operation, *count, summary);
        }
        let fields = vec![
            (
                "at",
                RonValue::text(&at.saturating_mul(stretch).to_string()),
            ),
            ("node", RonValue::Leaf(record.node.0.to_string())),
            ("do", operation),
        ];
        all.push(RonValue::Struct(String::new(), fields));
    }
    Some(RonValue::List(all))
}

/// Removes the delivery at index `message` and sends the request of `job` directly to that message's receiver.
///
/// Returns `None` if the job does not target the sender of the message.
pub(super) fn redirect_request(tree: &RonValue, message: usize, job: usize) -> Option<RonValue> {
    let mut tree = tree.clone();
    let RonValue::List(messages) = tree.field("network")?.field("deliver")? else {
        return None;
    };
    let ScriptedDelivery { message, at } = messages
        .remove(message)
        .line()
        .trim_matches('"')
        .parse()
        .ok()?;
    let RonValue::List(jobs) = tree.field("workload")? else {
        return None;
    };
    let job = jobs.get_mut(job)?;
    if job.field("node")?.line() != message.from.to_string() {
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

/// Appends `number` to the string argument that is numbered in `summary`: the value of `Put("key", "new 2")`, not its
/// key.
fn add_number(operation: &mut RonValue, number: u64, summary: &str) -> bool {
    let inside = |value| add_number(value, number, summary);
    match operation {
        RonValue::Leaf(text) => {
            let numbered = text
                .strip_suffix('"')
                .map(|text| format!("{text} {number}\""));
            // A long summary may be truncated before the number.
            let numbered = numbered.filter(|it| summary.contains(it) || summary.ends_with('…'));
            numbered.map(|numbered| *text = numbered).is_some()
        }
        RonValue::Struct(_, fields) => fields.iter_mut().rev().map(|(_, value)| value).any(inside),
        RonValue::Tuple(_, items) | RonValue::List(items) => items.iter_mut().rev().any(inside),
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
            operation.line()
        };
        assert_eq!(
            numbered(&["key", "new"], r#"Put("key", "new 2")"#),
            r#"["key", "new 2"]"#
        );
        assert_eq!(numbered(&["key"], r#"Get("key")"#), r#"["key"]"#);
    }
}
