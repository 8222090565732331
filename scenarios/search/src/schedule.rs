//! The schedule of a run: its requests, message deliveries and timer firings, and the messages sent
//! in each of these steps.
//!
//! Removing a step also removes the messages that it sent and their deliveries, and renumbers later
//! messages of the same kind. All other steps stay the same, because the schedule lists them
//! explicitly.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{Trace, TraceEventKind, ValueInfo};
use format::{MessageSelector, ScriptedDelivery, ScriptedTimer};
use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::SimDuration;

/// The sender, receiver and kind of a message.
type MessageKey = (NodeId, NodeId, String);

/// An entry of a schedule.
enum ScheduleEntry {
    /// A sent message, with the index of the step that sent it, if any.
    Sent(MessageKey, Option<usize>),
    /// A step of a node.
    Step(ScheduleStep),
    /// A crash of a node, with the number of its fault.
    Crash(NodeId, u32),
}

/// A step of a run that a scenario can specify explicitly.
#[derive(Clone)]
struct ScheduleStep {
    node: NodeId,
    at: SimDuration,
    kind: StepKind,
}

#[derive(Clone, PartialEq)]
enum StepKind {
    /// The delivery of a message, identified by its zero-based index among all sent messages.
    Message(usize),
    /// The firing of a timer, identified by its kind or its full name.
    Timer(String),
    /// A workload request, including one that was skipped because the node was down.
    Request,
}

/// An edited schedule, in the form that a scenario uses.
pub(super) struct EditedSchedule {
    /// The list of message deliveries.
    pub(super) messages: Vec<ScriptedDelivery>,
    /// The list of timer firings.
    pub(super) timers: Vec<ScriptedTimer>,
    /// For each request, whether it is kept.
    pub(super) requests: Vec<bool>,
    /// For each crash, the number of its fault and the number of messages that its node has sent by
    /// then.
    pub(super) crashes: Vec<(u32, u64)>,
}

/// An alternative event that could replace a message delivery on the same node.
pub(super) struct Replacement {
    /// The index of the delivery step to replace.
    step: usize,
    kind: StepKind,
    /// A step of the same kind as the replacement. The replacement is assumed to send the same
    /// messages.
    similar_step: Option<usize>,
}

/// The steps and sends of a run, in order.
pub(super) struct RunSchedule {
    entries: Vec<ScheduleEntry>,
    steps: usize,
}

impl RunSchedule {
    /// Extracts the schedule from a trace, up to and including the event `until`.
    pub(super) fn from_trace(trace: &Trace, until: u64) -> RunSchedule {
        let mut entries = Vec::new();
        let mut steps = 0;
        let mut copies = 0;
        // The timers that each node has set, by kind. If a node has set several timers of one kind,
        // the schedule must use their full names.
        let mut armed: BTreeMap<(NodeId, &str), BTreeSet<&str>> = BTreeMap::new();
        let mut in_flight = BTreeMap::new();
        // The current step. All sends of a step are recorded before the next step starts.
        let mut step = None;
        let mut last = 0;
        let mut push_step = |node, at: u64, step_kind, entries: &mut Vec<ScheduleEntry>| {
            // A resumed node processes its queued events at the same instant. Make the times
            // distinct to preserve their order.
            last = at.max(last + 1);
            let at = SimDuration::from_nanos(last);
            entries.push(ScheduleEntry::Step(ScheduleStep { node, at, kind: step_kind }));
            steps += 1;
            Some(steps - 1)
        };
        for event in trace.events.iter().take_while(|event| event.id <= until) {
            let node = event.node;
            let at = event.at.as_nanos();
            match event.kind {
                TraceEventKind::Send { msg, to, text } => {
                    if to != node {
                        let kind = trace.message_kind(text).to_owned();
                        entries.push(ScheduleEntry::Sent((node, to, kind), step));
                        copies += 1;
                    }
                    // A message that a node sends to itself is received within the same step.
                    let copy = if to == node { Err(step) } else { Ok(copies - 1) };
                    in_flight.insert(msg, copy);
                }
                // Leave the message in `in_flight`, because a duplicate may arrive later.
                TraceEventKind::Recv { msg, .. } => match in_flight.get(&msg) {
                    Some(Ok(copy)) => {
                        step = push_step(node, at, StepKind::Message(*copy), &mut entries)
                    }
                    Some(Err(sent_in_step)) => step = *sent_in_step,
                    None => step = None,
                },
                TraceEventKind::Timer(text) if trace.value(text) == ValueInfo::Tick => step = None,
                TraceEventKind::Timer(text) => {
                    let name = trace.string(text);
                    let kind = first_word(name);
                    let is_unambiguous =
                        armed.get(&(node, kind)).is_none_or(|names| names.len() < 2);
                    let label = if is_unambiguous { kind } else { name };
                    step = push_step(node, at, StepKind::Timer(label.to_owned()), &mut entries);
                }
                TraceEventKind::Arm(text, _) => {
                    let name = trace.string(text);
                    armed.entry((node, first_word(name))).or_default().insert(name);
                }
                TraceEventKind::Request(_) | TraceEventKind::Skip(_) => {
                    step = push_step(node, at, StepKind::Request, &mut entries)
                }
                TraceEventKind::Crash(fault) => {
                    entries.push(ScheduleEntry::Crash(node, fault));
                    step = None;
                }
                TraceEventKind::Recover(_) | TraceEventKind::Join(_) => step = None,
                _ => {}
            }
        }
        RunSchedule { entries, steps }
    }

    /// Returns the number of steps.
    pub(super) const fn len(&self) -> usize {
        self.steps
    }

    /// Returns groups of similar steps, largest first.
    ///
    /// A group contains the deliveries of one message kind on one link, the timers of one kind on
    /// one node, the requests to one node, or all steps of one node.
    pub(super) fn similar_groups(&self) -> Vec<BTreeSet<usize>> {
        let sent = self.sent_messages();
        let mut groups: BTreeMap<(NodeId, Option<NodeId>, &str), BTreeSet<usize>> = BTreeMap::new();
        for (number, step) in self.steps() {
            let (from, kind) = match &step.kind {
                StepKind::Request => (None, "a request"),
                StepKind::Message(copy) => {
                    let (from, _, kind) = sent[*copy];
                    (Some(*from), kind.as_str())
                }
                StepKind::Timer(kind) => (None, kind.as_str()),
            };
            groups.entry((step.node, from, kind)).or_default().insert(number);
            groups.entry((step.node, None, "")).or_default().insert(number);
        }
        let mut all: Vec<BTreeSet<usize>> = groups.into_values().collect();
        all.sort_by_key(|group| std::cmp::Reverse(group.len()));
        all
    }

    /// Returns the possible replacements for each delivery: an extra firing of a timer on the same
    /// node, or an earlier message to that node that was never delivered.
    pub(super) fn replacements(&self) -> Vec<Replacement> {
        let sent = self.sent_messages();
        let steps = self.steps().collect::<Vec<_>>();
        let delivered = steps.iter().filter_map(|(_, step)| match step.kind {
            StepKind::Message(copy) => Some(copy),
            _ => None,
        });
        let delivered: BTreeSet<usize> = delivered.collect();
        let mut all = Vec::new();
        for (number, step) in &steps {
            let StepKind::Message(copy) = step.kind else {
                continue;
            };
            let on_same_node = |(_, other): &&(usize, &ScheduleStep)| other.node == step.node;
            let mut kinds = BTreeSet::new();
            for (similar_index, later) in steps[number + 1..].iter().filter(on_same_node) {
                if let StepKind::Timer(kind) = &later.kind
                    && kinds.insert(kind)
                {
                    all.push(Replacement {
                        step: *number,
                        kind: later.kind.clone(),
                        similar_step: Some(*similar_index),
                    });
                }
            }
            for earlier in (0..copy).filter(|copy| !delivered.contains(copy)) {
                if sent[earlier].1 != step.node {
                    continue;
                }
                let is_similar = |(_, other): &&(usize, &ScheduleStep)| {
                    matches!(
                        other.kind,
                        StepKind::Message(copy) if sent[copy] == sent[earlier]
                    )
                };
                all.push(Replacement {
                    step: *number,
                    kind: StepKind::Message(earlier),
                    similar_step: steps
                        .iter()
                        .find(is_similar)
                        .map(|(similar_index, _)| *similar_index),
                });
            }
        }
        all
    }

    fn steps(&self) -> impl Iterator<Item = (usize, &ScheduleStep)> {
        let steps = self.entries.iter().filter_map(|entry| match entry {
            ScheduleEntry::Step(step) => Some(step),
            _ => None,
        });
        steps.enumerate()
    }

    /// Returns all sent messages, in order.
    fn sent_messages(&self) -> Vec<&MessageKey> {
        let sent = self.entries.iter().filter_map(|entry| match entry {
            ScheduleEntry::Sent(key, _) => Some(key),
            _ => None,
        });
        sent.collect()
    }

    /// Returns the messages sent in a step.
    fn sent_in_step(&self, step: Option<usize>) -> impl Iterator<Item = &MessageKey> {
        self.entries.iter().filter_map(move |entry| match entry {
            ScheduleEntry::Sent(key, at) if at.is_some() && *at == step => Some(key),
            _ => None,
        })
    }

    /// Returns the schedule without the given steps and the steps that depend on them.
    ///
    /// All times are multiplied by the stretch factor, which leaves room for timers that are longer
    /// than those of the original run.
    pub(super) fn without_steps(&self, removed: &BTreeSet<usize>, stretch: u64) -> EditedSchedule {
        self.edit(removed, None, stretch)
    }

    /// Returns the schedule with one delivery replaced.
    pub(super) fn with_replacement(&self, other: &Replacement) -> EditedSchedule {
        self.edit(&BTreeSet::new(), Some(other), 1)
    }

    fn edit(
        &self,
        removed: &BTreeSet<usize>,
        other: Option<&Replacement>,
        stretch: u64,
    ) -> EditedSchedule {
        let mut removed = removed.clone();
        let changed = other.map(|other| other.step);
        let mut counts: BTreeMap<&MessageKey, u64> = BTreeMap::new();
        // The renumbered identity of each message, or `None` if it is no longer sent.
        let mut copies: Vec<Option<MessageSelector>> = Vec::new();
        let mut messages = Vec::new();
        let mut timers = Vec::new();
        let mut requests = Vec::new();
        let mut number = 0;
        let mut crashes = Vec::new();
        for entry in &self.entries {
            match entry {
                ScheduleEntry::Crash(node, fault) => crashes.push((
                    *fault,
                    counts.iter().filter(|(key, _)| key.0 == *node).map(|(_, count)| count).sum(),
                )),
                ScheduleEntry::Sent(key, step) => {
                    let is_sent =
                        step.is_none_or(|step| !removed.contains(&step) && Some(step) != changed);
                    copies.push(is_sent.then(|| {
                        let count = counts.entry(key).or_default();
                        *count += 1;
                        MessageSelector {
                            from: key.0.0,
                            to: key.1.0,
                            kind: key.2.clone(),
                            number: *count,
                        }
                    }));
                }
                ScheduleEntry::Step(ScheduleStep { node, at, kind: step_kind }) => {
                    let at = at.saturating_mul(stretch);
                    let other = other.filter(|other| other.step == number);
                    for key in
                        other.into_iter().flat_map(|other| self.sent_in_step(other.similar_step))
                    {
                        *counts.entry(key).or_default() += 1;
                    }
                    match other.map_or(step_kind, |other| &other.kind) {
                        StepKind::Request => requests.push(!removed.contains(&number)),
                        _ if removed.contains(&number) => {}
                        StepKind::Message(copy) => match copies[*copy].clone() {
                            Some(message) => {
                                let at = Some(at);
                                messages.push(ScriptedDelivery { message, at });
                            }
                            None => {
                                removed.insert(number);
                            }
                        },
                        StepKind::Timer(kind) => {
                            let node = node.0;
                            let kind = kind.clone();
                            timers.push(ScriptedTimer { node, kind, at });
                        }
                    }
                    number += 1;
                }
            }
        }
        EditedSchedule { messages, timers, requests, crashes }
    }
}

#[cfg(test)]
mod tests {
    use format::RonValue;

    use super::*;

    fn sent(from: u32, to: u32, kind: &str, step: usize) -> ScheduleEntry {
        ScheduleEntry::Sent((NodeId(from), NodeId(to), kind.to_owned()), Some(step))
    }

    fn step(node: u32, millis: u64, kind: StepKind) -> ScheduleEntry {
        let node = NodeId(node);
        let at = SimDuration::from_millis(millis);
        ScheduleEntry::Step(ScheduleStep { node, at, kind })
    }

    /// Returns a schedule in which node 0 receives two requests and sends `Ask` to node 1 for each.
    /// Node 1 responds and finally times out. The first `Ask` is lost and the second is delivered
    /// twice.
    fn two_requests() -> RunSchedule {
        let timer = StepKind::Timer("patience".to_owned());
        let entries = vec![
            step(0, 1, StepKind::Request),
            sent(0, 1, "Ask", 0),
            step(0, 2, StepKind::Request),
            sent(0, 1, "Ask", 1),
            step(1, 3, StepKind::Message(1)),
            sent(1, 0, "Yes", 2),
            step(0, 4, StepKind::Message(2)),
            step(1, 5, StepKind::Message(1)),
            step(1, 9, timer),
        ];
        RunSchedule { entries, steps: 6 }
    }

    fn without_steps(schedule: &RunSchedule, removed: &[usize]) -> [String; 2] {
        lines(schedule.without_steps(&removed.iter().copied().collect(), 1))
    }

    fn lines(edited: EditedSchedule) -> [String; 2] {
        let messages = RonValue::texts(&edited.messages).to_line();
        [messages, RonValue::texts(&edited.timers).to_line()]
    }

    #[test]
    fn duplicate_delivery_is_listed_twice() {
        let [messages, timers] = without_steps(&two_requests(), &[]);
        assert_eq!(
            messages,
            r#"["0->1 Ask #2 at 3ms", "1->0 Yes #1 at 4ms", "0->1 Ask #2 at 5ms"]"#
        );
        assert_eq!(timers, r#"["1 patience at 9ms"]"#);
        let [messages, _] = without_steps(&two_requests(), &[4]);
        assert_eq!(messages, r#"["0->1 Ask #2 at 3ms", "1->0 Yes #1 at 4ms"]"#);
    }

    #[test]
    fn removing_step_removes_its_messages() {
        // Without the first request, the second `Ask` is renumbered to #1.
        let [messages, _] = without_steps(&two_requests(), &[0, 4]);
        assert_eq!(messages, r#"["0->1 Ask #1 at 3ms", "1->0 Yes #1 at 4ms"]"#);
        // Without the second request, no message is delivered.
        assert_eq!(without_steps(&two_requests(), &[1])[0], "[]");
        let requests = two_requests().without_steps(&BTreeSet::from([0]), 1).requests;
        assert_eq!(requests, [false, true]);
    }

    #[test]
    fn delivery_can_be_replaced_by_message_or_timer() {
        let schedule = two_requests();
        let all = schedule.replacements();
        let all = all.iter().map(|other| schedule.with_replacement(other));
        let all: Vec<[String; 2]> = all.map(lines).collect();
        // The first `Ask` replaces the second, and its receiver sends the same response.
        let first = r#"["0->1 Ask #1 at 3ms", "#;
        assert!(all.iter().any(|[messages, _]| messages.starts_with(first)), "{all:?}");
        let timed_out = r#"["1 patience at 5ms", "1 patience at 9ms"]"#;
        assert!(all.iter().any(|[_, timers]| timers == timed_out), "{all:?}");
    }
}
