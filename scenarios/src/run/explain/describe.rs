//! Formats trace events as steps of an explanation.

use sim_core::kernel::id::NodeId;
use sim_core::trace::{TraceEvent, TraceEventKind, text};

use super::super::assertions::Reason;
use super::super::format_instant;
use super::CausalHistory;
use crate::format::{BehaviorSpec, DiskAfterCrash, FaultKind};
use crate::marks;

impl CausalHistory<'_> {
    /// Counts how many times in a row, at the start of `steps`, the same timer is set for the same duration and fires.
    pub(super) fn count_timer_repeats(steps: &[&TraceEvent]) -> usize {
        let is_repeat = |pair: &&[&TraceEvent]| {
            let (arm, timer) = (pair[0].what, pair[1].what);
            arm == steps[0].what
                && matches!((arm, timer), (TraceEventKind::Arm(a, _), TraceEventKind::Timer(b)) if a == b)
        };
        steps.chunks_exact(2).take_while(is_repeat).count()
    }

    /// Describes repeated firings of a timer as one step.
    pub(super) fn describe_timer_repeats(
        &self,
        first: &TraceEvent,
        last: &TraceEvent,
        times: usize,
    ) -> Vec<Reason> {
        let mut reasons = self.describe_event(first);
        for reason in &mut reasons {
            let more = format!(
                " {times} times in a row (last at {})",
                format_instant(last.at)
            );
            reason.text.push_str(&more);
        }
        reasons
    }

    /// Describes the marks that the protocol recorded in this step, for example that a message had no matching queue.
    ///
    /// Skips the common link-layer marks, which other parts of the explanation cover.
    pub(super) fn describe_marks(&self, step: &TraceEvent) -> Vec<Reason> {
        let records = &self.index.trace.records;
        let after = records.partition_point(|it| it.id <= step.id);
        let simultaneous = records[after..].iter().take_while(|it| it.at == step.at);
        let is_own = |name| marks::COMMON.iter().all(|mark| mark.name != name);
        let marks = simultaneous.filter(|it| match it.what {
            TraceEventKind::Mark(name) => {
                it.cause == step.id && is_own(self.index.trace.text(name))
            }
            _ => false,
        });
        marks.flat_map(|mark| self.describe_event(mark)).collect()
    }

    /// Describes one event. Adds a reason for each corruption or duplication of a received message.
    pub(super) fn describe_event(&self, record: &TraceEvent) -> Vec<Reason> {
        let index = self.index;
        let text = |id| index.trace.text(id);
        let node = record.node.0;
        let single_reason = |text: String| vec![index.event_reason(record, text)];
        match record.what {
            TraceEventKind::Request(summary) => single_reason(format!(
                "node {node} received the request {}",
                text(summary)
            )),
            TraceEventKind::Deliver(summary) => {
                single_reason(format!("node {node} delivered {}", text(summary)))
            }
            TraceEventKind::Send { msg, to, text: id } => single_reason(format!(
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
                let sender = index.trace.get(record.cause).map_or(from, |send| send.node);
                let mut reasons = self.describe_transit_faults(record, msg);
                if sender != from {
                    reasons.push(self.describe_forgery(record, msg, sender, from));
                } else if from == record.node {
                    reasons.push(
                        index.event_reason(
                            record,
                            format!("node {node} received #{msg} from itself"),
                        ),
                    );
                } else {
                    let summary = if reasons.is_empty() {
                        String::new()
                    } else {
                        format!(": {}", text(id))
                    };
                    let description =
                        format!("node {node} received #{msg} from node {}{summary}", from.0);
                    reasons.push(index.event_reason(record, description));
                }
                reasons
            }
            TraceEventKind::Arm(tag, span) => single_reason(format!(
                "node {node} set timer `{}` for {}",
                text(tag),
                span.rounded()
            )),
            TraceEventKind::Timer(tag) => {
                single_reason(format!("timer `{}` fired on node {node}", text(tag)))
            }
            TraceEventKind::Disarm(tag) => {
                single_reason(format!("node {node} canceled timer `{}`", text(tag)))
            }
            TraceEventKind::Persist(summary) => {
                single_reason(format!("node {node} wrote to disk: {}", text(summary)))
            }
            TraceEventKind::Mark(name) => {
                single_reason(format!("node {node} recorded the mark {}", text(name)))
            }
            // These events are reported with the faults.
            TraceEventKind::Crash(_)
            | TraceEventKind::Recover(_)
            | TraceEventKind::Fault(_)
            | TraceEventKind::Over(_)
            | TraceEventKind::Away(_)
            | TraceEventKind::Join(_) => vec![],
            _ => {
                let line = text::line(index.trace, record).to_string();
                single_reason(
                    line.split_whitespace()
                        .skip(1)
                        .collect::<Vec<_>>()
                        .join(" "),
                )
            }
        }
    }

    /// Describes the corruption or duplication of a message that was nevertheless received.
    fn describe_transit_faults(&self, recv: &TraceEvent, number: u64) -> Vec<Reason> {
        let after = |id: u64| self.index.trace.records.partition_point(|it| it.id <= id);
        let between = after(recv.cause)..after(recv.id);
        let between = self.index.trace.records[between].iter();
        let reasons = between.filter_map(|record| match record.what {
            TraceEventKind::Corrupt {
                msg, text, fault, ..
            } if msg == number => {
                let text = self.index.trace.text(text);
                let description =
                    format!("#{msg} was corrupted in transit without being detected: {text}");
                Some(self.index.fault_reason(record, fault, description))
            }
            TraceEventKind::Duplicate { msg, fault, .. }
                if msg == number && self.end != u64::MAX =>
            {
                let description = format!("the network duplicated #{msg}");
                Some(self.index.fault_reason(record, fault, description))
            }
            _ => None,
        });
        reasons.collect()
    }

    fn describe_forgery(
        &self,
        recv: &TraceEvent,
        msg: u64,
        sender: NodeId,
        name: NodeId,
    ) -> Reason {
        let node = recv.node.0;
        let description = format!(
            "node {node} received #{msg}, which claimed to be from node {} but was sent by node {}",
            name.0, sender.0
        );
        let forges = |record: &&TraceEvent| {
            record.node == sender
                && matches!(record.what, TraceEventKind::Fault(fault) if self.has_behavior(fault, |it| {
                    matches!(it, BehaviorSpec::Forge { .. })
                }))
        };
        let activation = self.index.trace.records.iter().find(forges);
        match activation.map(|record| record.what) {
            Some(TraceEventKind::Fault(fault)) => self.index.fault_reason(recv, fault, description),
            _ => self.index.event_reason(recv, description),
        }
    }

    /// Returns whether `fault` is a Byzantine fault with a behavior that matches the predicate.
    pub(super) fn has_behavior(
        &self,
        fault: u32,
        predicate: impl Fn(&BehaviorSpec) -> bool,
    ) -> bool {
        match self.index.fault_kind(fault) {
            Some(FaultKind::Byzantine { behaviors, .. }) => behaviors.iter().any(predicate),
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
