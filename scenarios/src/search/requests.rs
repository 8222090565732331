//! The workload of a run, written out with a job for each request, so that each can be left out by itself.

use std::collections::BTreeMap;

use sim_core::kernel::time::Span;
use sim_core::trace::{Trace, What};

use crate::format::{Delivery, Interval, Job, Scenario, Schedule};
use crate::reader::resolved::Ron;

/// All that was asked up to the event `until`, `slower` times as late. A trace does not say which job made a request: this takes the job
/// that has most words in common with it, and prefers one that was due. None if no job asks that process.
pub(super) fn requests(scenario: &Scenario, trace: &Trace, until: u64, slower: u64) -> Option<Ron> {
    let mut tree = scenario.tree.clone();
    let Ron::List(jobs) = tree.field("workload")?.written() else {
        return None;
    };
    let operations = jobs
        .iter_mut()
        .map(|job| job.field("do").map(|it| it.without_defaults()));
    let operations: Vec<Ron> = operations.collect::<Option<_>>()?;
    let (mut all, mut counts) = (Vec::new(), BTreeMap::new());
    for record in trace.records.iter().take_while(|record| record.id <= until) {
        let (What::Request(text) | What::Skip(text)) = record.what else {
            continue;
        };
        let (at, summary) = (Span::from_nanos(record.at.as_nanos()), trace.text(text));
        let may_ask = |job: &Job| {
            let has = |(first, last): &(u32, u32)| (*first..=*last).contains(&record.node.0);
            let nodes = job.node.certain(scenario.nodes);
            nodes.is_none_or(|all| all.iter().any(has))
        };
        let jobs = scenario.workload.iter().enumerate();
        let jobs = jobs.filter(|(_, job)| may_ask(job));
        // A request that waited for a paused process comes later than it was due.
        let (place, job) = jobs.max_by_key(|(place, job)| {
            (
                shared_words(&operations[*place].line(), summary),
                is_due(&job.schedule, at),
            )
        })?;
        let count: &mut u64 = counts.entry((place, record.node)).or_default();
        *count += 1;
        let mut asked = operations[place].clone();
        if job.numbered && *count > 1 {
            add_number(&mut asked, *count, summary);
        }
        let fields = vec![
            ("at", Ron::text(&at.saturating_mul(slower).to_string())),
            ("node", Ron::Leaf(record.node.0.to_string())),
            ("do", asked),
        ];
        all.push(Ron::Struct(String::new(), fields));
    }
    Some(Ron::List(all))
}

/// The same scenario with a job in the place of a message that arrives, both given by their places; none if the job does not ask the
/// sender of that message.
pub(super) fn asked_at_receiver(tree: &Ron, message: usize, job: usize) -> Option<Ron> {
    let mut tree = tree.clone();
    let Ron::List(messages) = tree.field("network")?.field("deliver")? else {
        return None;
    };
    let Delivery { message, at } = messages
        .remove(message)
        .line()
        .trim_matches('"')
        .parse()
        .ok()?;
    let Ron::List(jobs) = tree.field("workload")? else {
        return None;
    };
    let job = jobs.get_mut(job)?;
    if job.field("node")?.line() != message.from.to_string() {
        return None;
    }
    job.set("node", Ron::Leaf(message.to.to_string()));
    job.set("at", Ron::text(&at?.to_string()));
    Some(tree)
}

fn is_due(schedule: &Schedule, at: Span) -> bool {
    match schedule {
        Schedule::Once { at: once } => *once == at,
        Schedule::Repeated {
            every: Interval::Period(every),
            ramp: None,
            from,
            ..
        } => at >= *from && (at.as_nanos() - from.as_nanos()).is_multiple_of(every.as_nanos()),
        Schedule::Repeated { .. } => true,
    }
}

/// How many words of an operation the summary of a request contains.
fn shared_words(operation: &str, summary: &str) -> usize {
    let words = operation.split(|c: char| !c.is_alphanumeric());
    words
        .filter(|word| !word.is_empty() && summary.contains(word))
        .count()
}

/// Numbers the text that the port has numbered in this summary: the value of `Put("key", "new 2")`, not its key.
fn add_number(asked: &mut Ron, number: u64, summary: &str) -> bool {
    let inside = |value| add_number(value, number, summary);
    match asked {
        Ron::Leaf(text) => {
            let numbered = text
                .strip_suffix('"')
                .map(|text| format!("{text} {number}\""));
            // A long summary is cut before its number.
            let numbered = numbered.filter(|it| summary.contains(it) || summary.ends_with('…'));
            numbered.map(|numbered| *text = numbered).is_some()
        }
        Ron::Struct(_, fields) => fields.iter_mut().rev().map(|(_, value)| value).any(inside),
        Ron::Tuple(_, items) | Ron::List(items) => items.iter_mut().rev().any(inside),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_numbered_and_its_key_is_not() {
        let numbered = |texts: &[&str], summary| {
            let mut asked = Ron::List(texts.iter().map(|text| Ron::text(text)).collect());
            add_number(&mut asked, 2, summary);
            asked.line()
        };
        assert_eq!(
            numbered(&["key", "new"], r#"Put("key", "new 2")"#),
            r#"["key", "new 2"]"#
        );
        assert_eq!(numbered(&["key"], r#"Get("key")"#), r#"["key"]"#);
    }
}
