//! Removes a fault from a scenario that lists its deliveries, while the same messages arrive at the
//! same times.
//!
//! A list refers to a message by its number. A fault that causes an extra message shifts the later
//! numbers, so that it appears to be needed. The messages are therefore matched by their content
//! and by the step that sent them.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{Trace, TraceEventKind, ValueInfo};
use format::{MessageSelector, RonValue, ScriptedDelivery, TraceLevel};
use kernel::time::SimTime;

use super::shrink::Shrinker;

/// Maximum number of deliveries that are matched.
const DELIVERIES_MAX: usize = 100;

/// Maximum number of deliveries for which a fault is also removed together with a request, and the
/// number of such pairs.
const PAIRED_DELIVERIES_MAX: usize = 30;
const PAIRS_MAX: usize = 24;

/// A message to another node.
struct Sent {
    selector: MessageSelector,
    content: ValueInfo,
    at: SimTime,
}

/// Returns the messages of a trace by their numbers.
fn sent_messages(trace: &Trace) -> BTreeMap<u64, Sent> {
    let mut counts = BTreeMap::new();
    let messages = trace.events.iter().filter_map(|event| {
        let TraceEventKind::Send { msg, to, text } = event.kind else { return None };
        let from = event.node.0;
        let to = to.0;
        let kind = trace.message_kind(text);
        let number = *counts.entry((from, to, kind)).and_modify(|it| *it += 1).or_insert(1);
        let selector = MessageSelector { from, to, kind: kind.to_owned(), number };
        (from != to).then(|| (msg, Sent { selector, content: trace.value(text), at: event.at }))
    });
    messages.collect()
}

/// Lists a counterpart from `sent` for each of the `arrivals` of `original` messages that has one.
fn match_deliveries(
    original: &BTreeMap<u64, Sent>,
    arrivals: &[(u64, SimTime)],
    sent: &BTreeMap<u64, Sent>,
) -> Vec<ScriptedDelivery> {
    let mut counterparts = BTreeMap::new();
    let mut taken = BTreeSet::new();
    let deliver = |&(number, at): &(u64, SimTime)| {
        let counterpart = counterparts.entry(number).or_insert_with(|| {
            let old = &original[&number];
            let class = |it: &Sent| (it.selector.from, it.selector.to, it.content.message_kind());
            let candidates = sent.iter().filter(|(number, it)| {
                class(it) == class(old) && it.at <= at && !taken.contains(*number)
            });
            // A restart can change the content, for example an incarnation number, and a
            // retransmission the time.
            let ranked = candidates
                .map(|(number, it)| ((it.at != old.at, it.content != old.content), *number));
            let (_, number) =
                ranked.filter(|(differences, _)| *differences != (true, true)).min()?;
            taken.insert(number);
            Some(number)
        });
        Some(ScriptedDelivery {
            message: sent[&(*counterpart)?].selector.clone(),
            at: Some(at.since(SimTime::ZERO)),
        })
    };
    arrivals.iter().filter_map(deliver).collect()
}

fn without_job(tree: &RonValue, job: usize) -> Option<RonValue> {
    let mut tree = tree.clone();
    let RonValue::List(jobs) = tree.field_mut("workload")? else { return None };
    (job < jobs.len()).then(|| jobs.remove(job))?;
    Some(tree)
}

impl Shrinker<'_> {
    /// Removes the duplicates or one fault, if the failure does not need it. Returns whether it
    /// did.
    pub(super) fn remove_fault_by_content(&mut self, tree: &mut RonValue) -> bool {
        self.without_fault(tree).map(|smaller| *tree = smaller).is_some()
    }

    fn without_fault(&mut self, tree: &RonValue) -> Option<RonValue> {
        let scenario = self.loader.read(tree)?;
        scenario.network.delivery_script.as_ref().filter(|it| it.len() <= DELIVERIES_MAX)?;
        let (trace, end) = self.record_messages(tree)?;
        let original = sent_messages(&trace);
        let arrivals =
            trace.events.iter().take_while(|it| Some(it.id) <= end).filter_map(|event| match event
                .kind
            {
                TraceEventKind::Recv { msg, .. } if original.contains_key(&msg) => {
                    Some((msg, event.at))
                }
                _ => None,
            });
        let arrivals = Vec::from_iter(arrivals);
        let mut seen = BTreeSet::new();
        let without_faults =
            Vec::from_iter((0..scenario.faults.len()).map(|removed| {
                scenario.with_edited_faults(|number, _| number as usize != removed)
            }));
        // A crash may only serve to abandon a request that would otherwise block the next one.
        let pairs = without_faults
            .iter()
            .flat_map(|tree| (0..scenario.workload.len()).filter_map(|job| without_job(tree, job)));
        let pairs = Vec::from_iter(pairs.take(if arrivals.len() <= PAIRED_DELIVERIES_MAX {
            PAIRS_MAX
        } else {
            0
        }));
        let mut candidates = Vec::from_iter(
            pairs.into_iter().chain(without_faults).map(|it| (it, arrivals.clone())),
        );
        // A duplicate can also be the copy that arrives after a restart, so try to keep the first
        // and the last copy.
        let first = Vec::from_iter(arrivals.iter().copied().filter(|it| seen.insert(it.0)));
        let mut last =
            Vec::from_iter(arrivals.iter().rev().copied().filter(|it| seen.remove(&it.0)));
        last.reverse();
        candidates.extend(
            [first, last]
                .into_iter()
                .filter(|it| it.len() < arrivals.len())
                .map(|it| (tree.clone(), it)),
        );
        candidates.into_iter().rev().find_map(|(mut candidate, arrivals)| {
            // Each delivery can cause the next message, so the list is completed over several runs.
            let mut list = match_deliveries(&original, &arrivals, &original);
            for _ in 0..=arrivals.len() {
                candidate.field_mut("network")?.set("deliver", RonValue::texts(&list));
                let matched = match_deliveries(
                    &original,
                    &arrivals,
                    &sent_messages(&self.record_messages(&candidate)?.0),
                );
                if std::mem::replace(&mut list, matched) == list {
                    break;
                }
            }
            self.test_equivalent(&candidate)
        })
    }

    /// Returns the trace of a scenario, and its violating event if it has one.
    fn record_messages(&mut self, tree: &RonValue) -> Option<(Trace, Option<u64>)> {
        let mut scenario = self.loader.read(tree)?;
        if self.should_stop() {
            return None;
        }
        scenario.trace = TraceLevel::Messages;
        let run = self.run(&scenario, true)?;
        let end = self.violation_moment(&run).map(|it| it.event);
        Some((run.trace?, end))
    }
}
