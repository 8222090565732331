//! Formats trace events as steps of an explanation.

use engine::trace::{TraceEvent, TraceEventKind, text};
use kernel::id::NodeId;

use super::super::assertions::ExplanationStep;
use super::super::format_instant;
use super::{CausalHistory, EARLIER_MAX};
use crate::format::{BehaviorSpec, DiskAfterCrash, FaultKind};
use crate::marks;

impl CausalHistory<'_> {
    /// Counts the consecutive (set, fire) pairs at the start of `steps` that have the same timer and duration.
    pub(super) fn count_timer_repeats(steps: &[&TraceEvent]) -> usize {
        let is_repeat = |pair: &&[&TraceEvent]| {
            let (arm, timer) = (pair[0].kind, pair[1].kind);
            arm == steps[0].kind
                && matches!((arm, timer), (TraceEventKind::Arm(a, _), TraceEventKind::Timer(b)) if a == b)
        };
        steps.chunks_exact(2).take_while(is_repeat).count()
    }

    /// Describes repeated firings of a timer as one step.
    pub(super) fn describe_timer_repeats(
        &self,
        first: &TraceEvent,
        last: &TraceEvent,
        count: usize,
    ) -> Vec<ExplanationStep> {
        let mut lines = self.describe_event(first);
        for line in &mut lines {
            let suffix = format!(
                " {count} times in a row (last at {})",
                format_instant(last.at)
            );
            line.text.push_str(&suffix);
        }
        lines
    }

    /// Describes the marks that the protocol emitted in this step, such as a mark for a message with no matching queue.
    ///
    /// Skips the common link-layer marks, which other parts of the explanation cover.
    pub(super) fn describe_marks(&self, step: &TraceEvent) -> Vec<ExplanationStep> {
        let events = &self.index.trace.events;
        let after = events.partition_point(|it| it.id <= step.id);
        let simultaneous = events[after..].iter().take_while(|it| it.at == step.at);
        let is_protocol_mark = |name| marks::COMMON.iter().all(|mark| mark.name != name);
        let marks = simultaneous.filter(|it| match it.kind {
            TraceEventKind::Mark(name) => {
                it.cause == step.id && is_protocol_mark(self.index.trace.string(name))
            }
            _ => false,
        });
        marks.flat_map(|mark| self.describe_event(mark)).collect()
    }

    /// Describes the last messages that a node received before it panicked, apart from those in the causal chain. The
    /// state that causes a panic often comes from an earlier message.
    pub(super) fn describe_messages_before_panic(&self) -> Vec<ExplanationStep> {
        let Some(panic) = self.panic() else {
            return Vec::new();
        };
        let is_new = |event: &&TraceEvent| {
            event.node == panic.node && self.chain.iter().all(|step| step.id != event.id)
        };
        let describe = |event: &TraceEvent| match event.kind {
            TraceEventKind::Recv {
                msg, from, text, ..
            } => {
                let (node, from, text) = (event.node.0, from.0, self.index.trace.string(text));
                let description =
                    format!("node {node} had received #{msg} from node {from}: {text}");
                Some(self.index.event_step(event, description))
            }
            _ => None,
        };
        let events = self.index.trace.events.iter().rev();
        events
            .filter(is_new)
            .filter_map(describe)
            .take(EARLIER_MAX)
            .collect()
    }

    /// Describes one event. For a received message, adds a step for each corruption or duplication in transit.
    pub(super) fn describe_event(&self, event: &TraceEvent) -> Vec<ExplanationStep> {
        let index = self.index;
        let text = |id| index.trace.string(id);
        let node = event.node.0;
        let single_step = |text: String| vec![index.event_step(event, text)];
        match event.kind {
            TraceEventKind::Request(summary) => single_step(format!(
                "node {node} received the request {}",
                text(summary)
            )),
            TraceEventKind::Deliver(summary) => {
                single_step(format!("node {node} delivered {}", text(summary)))
            }
            TraceEventKind::Send { msg, to, text: id } => single_step(format!(
                "node {node} sent #{msg} to node {}: {}",
                to.0,
                text(id)
            )),
            TraceEventKind::Recv {
                msg,
                from,
                text: id,
                ..
            } => {
                let sender = index.trace.get(event.cause).map_or(from, |send| send.node);
                let mut lines = self.describe_transit_faults(event, msg);
                if sender != from {
                    lines.push(self.describe_forgery(event, msg, sender, from));
                } else if from == event.node {
                    lines.push(
                        index.event_step(event, format!("node {node} received #{msg} from itself")),
                    );
                } else {
                    let summary = if lines.is_empty() {
                        String::new()
                    } else {
                        format!(": {}", text(id))
                    };
                    let description =
                        format!("node {node} received #{msg} from node {}{summary}", from.0);
                    lines.push(index.event_step(event, description));
                }
                lines
            }
            TraceEventKind::Arm(tag, duration) => single_step(format!(
                "node {node} set timer `{}` for {}",
                text(tag),
                duration.rounded()
            )),
            TraceEventKind::Timer(tag) => {
                single_step(format!("timer `{}` fired on node {node}", text(tag)))
            }
            TraceEventKind::Disarm(tag) => {
                single_step(format!("node {node} canceled timer `{}`", text(tag)))
            }
            TraceEventKind::Persist(summary) => {
                single_step(format!("node {node} wrote to disk: {}", text(summary)))
            }
            TraceEventKind::Mark(name) => {
                single_step(format!("node {node} emitted the mark `{}`", text(name)))
            }
            TraceEventKind::Log(line) => single_step(format!("node {node} logged: {}", text(line))),
            TraceEventKind::Panic => single_step(format!("node {node} panicked")),
            // These events are reported with the faults.
            TraceEventKind::Crash(_)
            | TraceEventKind::Recover(_)
            | TraceEventKind::Fault(_)
            | TraceEventKind::FaultEnd(_)
            | TraceEventKind::Absent(_)
            | TraceEventKind::Join(_) => vec![],
            _ => {
                let line = text::line(index.trace, event).to_string();
                single_step(
                    line.split_whitespace()
                        .skip(1)
                        .collect::<Vec<_>>()
                        .join(" "),
                )
            }
        }
    }

    /// Describes the corruption or duplication of a message that was nevertheless received.
    fn describe_transit_faults(&self, recv: &TraceEvent, number: u64) -> Vec<ExplanationStep> {
        let after = |id: u64| self.index.trace.events.partition_point(|it| it.id <= id);
        let between = after(recv.cause)..after(recv.id);
        let between = self.index.trace.events[between].iter();
        let lines = between.filter_map(|event| match event.kind {
            TraceEventKind::Corrupt {
                msg, text, fault, ..
            } if msg == number => {
                let text = self.index.trace.string(text);
                let description =
                    format!("#{msg} was corrupted in transit without being detected: {text}");
                Some(self.index.fault_step(event, fault, description))
            }
            TraceEventKind::Duplicate { msg, fault, .. }
                if msg == number && self.end != u64::MAX =>
            {
                let description = format!("the network duplicated #{msg}");
                Some(self.index.fault_step(event, fault, description))
            }
            _ => None,
        });
        lines.collect()
    }

    fn describe_forgery(
        &self,
        recv: &TraceEvent,
        msg: u64,
        sender: NodeId,
        claimed_sender: NodeId,
    ) -> ExplanationStep {
        let node = recv.node.0;
        let description = format!(
            "node {node} received #{msg}, which claimed to be from node {} but was sent by node {}",
            claimed_sender.0, sender.0
        );
        let forges = |event: &&TraceEvent| {
            event.node == sender
                && matches!(event.kind, TraceEventKind::Fault(fault) if self.has_behavior(fault, |it| {
                    matches!(it, BehaviorSpec::Forge { .. })
                }))
        };
        let activation = self.index.trace.events.iter().find(forges);
        match activation.map(|event| event.kind) {
            Some(TraceEventKind::Fault(fault)) => self.index.fault_step(recv, fault, description),
            _ => self.index.event_step(recv, description),
        }
    }

    /// Returns whether `fault` is a Byzantine fault with a behavior that matches the predicate.
    pub(super) fn has_behavior(
        &self,
        fault: u32,
        predicate: impl Fn(&BehaviorSpec) -> bool,
    ) -> bool {
        match self.index.fault_kind(fault) {
            Some(FaultKind::Byzantine { behavior, .. }) => behavior.iter().any(predicate),
            _ => false,
        }
    }

    /// Returns whether `fault` is a crash that erases the disk.
    pub(super) fn erases_disk(&self, fault: u32) -> bool {
        matches!(
            self.index.fault_kind(fault),
            Some(FaultKind::Crash {
                disk: DiskAfterCrash::Lost,
                ..
            })
        )
    }
}
