//! What a figure that is too high is made of.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use abstractions::rpc::property::Availability;
use sim_core::kernel::id::NodeId;

use super::Reason;
use crate::metrics::{Figure, Metrics};

/// The kinds of messages behind a count of messages, or who did what is counted, and to whom.
pub(super) fn of(metrics: &Metrics, metric: &str) -> Option<Reason> {
    kinds(metrics, metric).or_else(|| pairs(metrics, metric))
}

/// Lists the unsuccessful calls by outcome, if `metric` is their success ratio.
pub(super) fn failed_calls(metrics: &Metrics, metric: &str) -> Option<Reason> {
    let part = |name: &&str| {
        let count = metrics.get(name).filter(|it| *it != Figure::Whole(0))?;
        Some(format!("{name} {count}"))
    };
    let parts: Vec<String> = Availability::FAILURES.iter().filter_map(part).collect();
    (metric == "success_ratio" && !parts.is_empty()).then(|| reason(parts.join(", ")))
}

/// Most kinds of messages that are told one by one.
const KINDS_MAX: usize = 8;

/// Most nodes of which it is told what they did to others.
const ACTORS_MAX: usize = 4;

/// The kinds of messages that make up a count of messages, the most frequent first.
fn kinds(metrics: &Metrics, metric: &str) -> Option<Reason> {
    let all = metrics.counters.kinds.iter().map(|(kind, _)| kind);
    let count = |kind| Some((kind, metrics.of_kind(metric, kind)?));
    let mut all: Vec<(&str, Figure)> = all.filter_map(count).collect();
    all.retain(|(_, count)| *count != Figure::Whole(0));
    all.sort_by(|(_, a), (_, b)| b.number().total_cmp(&a.number()));
    let mut parts: Vec<String> = all
        .iter()
        .take(KINDS_MAX)
        .map(|(kind, count)| format!("{kind} {count}"))
        .collect();
    if all.len() > KINDS_MAX {
        parts.push(format!("{} more kinds", all.len() - KINDS_MAX));
    }
    (!parts.is_empty()).then(|| reason(parts.join(", ")))
}

/// Who did what is counted, and to whom: `by node 2: 3 of node 0, 1 of node 1`, those who did most first.
fn pairs(metrics: &Metrics, metric: &str) -> Option<Reason> {
    let (_, pairs) = metrics.pairs().find(|(name, _)| *name == metric)?;
    let mut by: BTreeMap<NodeId, Vec<(NodeId, u64)>> = BTreeMap::new();
    for ((who, whom), count) in pairs {
        by.entry(*who).or_default().push((*whom, *count));
    }
    let mut by: Vec<_> = by.into_iter().collect();
    by.sort_by_key(|(_, of)| Reverse(of.iter().map(|(_, count)| count).sum::<u64>()));
    let told = by.iter().take(ACTORS_MAX).map(|(who, of)| {
        let of = of
            .iter()
            .map(|(whom, count)| format!("{count} of node {}", whom.0));
        format!("by node {}: {}", who.0, of.collect::<Vec<_>>().join(", "))
    });
    let mut told: Vec<String> = told.collect();
    if by.len() > ACTORS_MAX {
        told.push(format!("{} more nodes", by.len() - ACTORS_MAX));
    }
    (!told.is_empty()).then(|| reason(told.join("; ")))
}

/// A reason that is no event.
const fn reason(text: String) -> Reason {
    Reason {
        event: 0,
        text,
        cause: None,
        place: None,
    }
}
