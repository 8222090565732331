//! Describes the faults of the nodes involved in a violation: crashes, pauses, clock faults, Byzantine behavior and
//! partitions.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use kernel::summary::node_list;

use super::super::assertions::ExplanationStep;
use super::super::format_instant;
use super::super::plan::FaultWording;
use super::undelivered::UndeliveredMessage;
use super::{CausalHistory, LISTED_MAX, remote_receiver};
use crate::confidentiality::first_capture;
use crate::format::{BehaviorSpec, FaultKind};
use crate::marks::UNSYNCED_WRITES_LOST;

impl<'a> CausalHistory<'a> {
    pub(super) fn describe_relevant_faults(
        &self,
        undelivered: &[(UndeliveredMessage<'a>, ExplanationStep)],
    ) -> Vec<ExplanationStep> {
        let mut steps = self.describe_crashes_and_restarts(undelivered);
        steps.extend(self.describe_pauses(undelivered));
        steps.extend(self.describe_byzantine_faults());
        steps.extend(self.describe_partitions(undelivered));
        // Clock faults are common but rarely matter. Report them only for a safety violation, or if nothing else
        // explains the violation.
        if self.end != u64::MAX || (steps.is_empty() && undelivered.is_empty()) {
            steps.extend(self.describe_clock_faults());
        }
        steps
    }

    /// Describes the crashes and restarts of two groups of nodes: those in the causal history, and those that were down
    /// when a message arrived.
    ///
    /// Includes the crashes and restarts that occurred during the causal history, and the last one of each node before
    /// the history began.
    fn describe_crashes_and_restarts(
        &self,
        undelivered: &[(UndeliveredMessage<'a>, ExplanationStep)],
    ) -> Vec<ExplanationStep> {
        let mut reached: BTreeMap<NodeId, u64> = BTreeMap::new();
        for (event, _) in self.events().filter(|(_, root)| *root == self.root) {
            reached.entry(event.node).or_insert(event.id);
        }
        // If the history starts with a restart, include the preceding crash.
        if let Some(first) = self.chain.first()
            && matches!(first.kind, TraceEventKind::Recover(_))
        {
            reached.insert(first.node, 0);
        }
        for (undelivered, _) in undelivered
            .iter()
            .filter(|(undelivered, _)| undelivered.receiver_was_down())
        {
            reached.insert(undelivered.event.node, 0);
        }
        // A safety violation may be caused by state that a node lost in a much earlier crash.
        let involved = self.chain_nodes.union(&self.related);
        for node in involved.filter(|_| self.end != u64::MAX) {
            reached.insert(*node, 0);
        }

        // Any restart of a hosted node may matter, because its state and messages give no indication.
        let is_opaque = self.index.scenario.protocol.entry.is_opaque;
        let is_lifecycle_event = |event: &&TraceEvent| {
            let was_reached = reached
                .get(&event.node)
                .is_some_and(|since| *since < event.id);
            (is_opaque || self.involves(event.node) && was_reached)
                && matches!(
                    event.kind,
                    TraceEventKind::Crash(_)
                        | TraceEventKind::Recover(_)
                        | TraceEventKind::Absent(_)
                        | TraceEventKind::Join(_)
                )
        };
        let all = self
            .events()
            .map(|(event, _)| event)
            .filter(is_lifecycle_event);
        let (before, within): (Vec<&TraceEvent>, Vec<&TraceEvent>) =
            all.partition(|event| event.id < self.root && !is_opaque);
        let mut last: BTreeMap<NodeId, &TraceEvent> = BTreeMap::new();
        for event in before {
            last.insert(event.node, event);
        }
        // A crash before the history began always matters, because the node was still down. An earlier restart matters
        // only for a safety violation, because the node may have lost state.
        let is_relevant = |event: &&TraceEvent| {
            self.end != u64::MAX
                || matches!(
                    event.kind,
                    TraceEventKind::Crash(_) | TraceEventKind::Absent(_)
                )
        };
        let mut lifecycle_events: Vec<&TraceEvent> =
            last.into_values().filter(is_relevant).collect();
        lifecycle_events.sort_by_key(|event| event.id);
        lifecycle_events.extend(within);
        lifecycle_events.truncate(LISTED_MAX * 2);
        lifecycle_events
            .into_iter()
            .flat_map(|event| self.describe_lifecycle_event(event))
            .collect()
    }

    pub(super) fn describe_lifecycle_event(&self, event: &TraceEvent) -> Vec<ExplanationStep> {
        let node = event.node.0;
        match event.kind {
            TraceEventKind::Crash(fault) => {
                let before = |other: &&TraceEvent| other.id < event.id && other.node == event.node;
                let sends = self
                    .index
                    .trace
                    .events
                    .iter()
                    .filter(before)
                    .filter_map(remote_receiver);
                let sent = match sends.count() {
                    0 => "before sending any messages".to_owned(),
                    1 => "after sending 1 message".to_owned(),
                    n => format!("after sending {n} messages"),
                };
                let wording = self.index.fault_kind(fault).map(FaultWording::of);
                let description = match wording.and_then(|wording| wording.stop_reason) {
                    Some(reason) => format!("node {node} stopped {sent} because {reason}"),
                    None => format!("node {node} crashed {sent}"),
                };
                let description =
                    description + &self.last_file_operation(event).unwrap_or_default();
                let mut steps = vec![self.index.fault_step(event, fault, description)];
                steps.extend(self.describe_lost_writes(event));
                steps
            }
            TraceEventKind::Absent(fault) => {
                let description = match self.index.fault_kind(fault) {
                    Some(FaultKind::Join { .. }) => format!("node {node} had not joined yet"),
                    _ => format!("node {node} left the cluster"),
                };
                vec![self.index.fault_step(event, fault, description)]
            }
            TraceEventKind::Join(fault) => {
                vec![
                    self.index
                        .fault_step(event, fault, format!("node {node} joined the cluster")),
                ]
            }
            TraceEventKind::Recover(fault) => {
                let disk_state = if self.erases_disk(fault) {
                    "with an empty disk"
                } else if self.has_lost_unsynced_writes(event) {
                    "without some of the writes that it had not synced"
                } else {
                    "with only its persisted state"
                };
                let description = format!("node {node} restarted {disk_state}");
                vec![self.index.fault_step(event, fault, description)]
            }
            _ => vec![],
        }
    }

    /// Returns a clause that names the last file operation of a hosted node before it crashed.
    fn last_file_operation(&self, crash: &TraceEvent) -> Option<String> {
        let trace = self.index.trace;
        let is_opaque = self.index.scenario.protocol.entry.is_opaque;
        let events = trace.events.iter().rev();
        let mut earlier =
            events.filter(|it| is_opaque && it.id < crash.id && it.node == crash.node);
        earlier.find_map(|event| match event.kind {
            TraceEventKind::Persist(text) => Some(format!(
                "; its last file operation was `{}`",
                trace.string(text)
            )),
            _ => None,
        })
    }

    /// Returns whether the node found at this restart that it had lost writes to its files.
    fn has_lost_unsynced_writes(&self, restart: &TraceEvent) -> bool {
        let trace = self.index.trace;
        let is_loss = |kind| matches!(kind, TraceEventKind::Mark(name) if trace.string(name) == UNSYNCED_WRITES_LOST);
        let mut effects = trace.events.iter().filter(|it| it.cause == restart.id);
        effects.any(|effect| is_loss(effect.kind))
    }

    /// Describes the loss of acknowledged disk writes in this crash, if there was any.
    fn describe_lost_writes(&self, crash: &TraceEvent) -> Option<ExplanationStep> {
        let loses_writes = |fault: &u32| {
            let kind = self.index.fault_kind(*fault);
            kind.is_some_and(|kind| kind.traits().loses_writes)
        };
        let first = |fault: &u32| self.index.counts[*fault as usize].first;
        let fault = (0..)
            .zip(self.index.counts)
            .map(|(fault, _)| fault)
            .filter(loses_writes)
            .find(|fault| first(fault).is_some_and(|first| first.event == crash.id))?;
        let node = crash.node.0;
        let description =
            format!("the disk of node {node} lost data that it had reported as durable");
        Some(self.index.fault_step(crash, fault, description))
    }

    /// Describes the pauses that delayed a step or a message, or that were still active at the end of the history.
    fn describe_pauses(
        &self,
        undelivered: &[(UndeliveredMessage<'a>, ExplanationStep)],
    ) -> Vec<ExplanationStep> {
        let delayed_message =
            |fault: u32| undelivered.iter().any(|(it, _)| it.fault == Some(fault));
        let all = &self.index.trace.events;
        let mut steps = Vec::new();
        for (begin, _) in self.events().filter(|(it, _)| self.involves(it.node)) {
            let TraceEventKind::Fault(fault) = begin.kind else {
                continue;
            };
            if !matches!(self.index.fault_kind(fault), Some(FaultKind::Pause { .. })) {
                continue;
            }
            let node = begin.node.0;
            let is_end = |it: &&TraceEvent| {
                it.node == begin.node && it.kind == TraceEventKind::FaultEnd(fault)
            };
            let after = all.partition_point(|it| it.id <= begin.id);
            let from = format_instant(begin.at);
            match all[after..].iter().find(is_end) {
                Some(fault_end) if fault_end.id <= self.end && self.resumes_at(fault_end) => {
                    let (paused, resumed) = (
                        format!("node {node} was paused"),
                        format!("node {node} resumed"),
                    );
                    steps.push(self.index.fault_step(begin, fault, paused));
                    steps.push(self.index.fault_step(fault_end, fault, resumed));
                }
                Some(fault_end) if fault_end.id > self.end || delayed_message(fault) => {
                    let description = format!(
                        "node {node} was paused from {from} to {}",
                        format_instant(fault_end.at)
                    );
                    steps.push(self.index.fault_step(begin, fault, description));
                }
                Some(_) => (),
                None => {
                    let description = format!("node {node} was paused and never resumed");
                    steps.push(self.index.fault_step(begin, fault, description));
                }
            }
        }
        // Keep the last pauses, which are closest to the violation.
        steps.split_off(steps.len().saturating_sub(2 * LISTED_MAX))
    }

    /// Returns whether the paused node executes a step of this history at the instant when its pause ends.
    fn resumes_at(&self, fault_end: &TraceEvent) -> bool {
        let events = &self.index.trace.events;
        let first = events.partition_point(|it| it.at < fault_end.at);
        let last = events.partition_point(|it| it.at <= fault_end.at);
        let mut simultaneous = events[first..last]
            .iter()
            .zip(&self.index.roots[first..last]);
        simultaneous.any(|(event, root)| event.node == fault_end.node && *root == self.root)
    }

    /// Describes the nodes that became Byzantine and their deviations from the protocol.
    fn describe_byzantine_faults(&self) -> Vec<ExplanationStep> {
        let mut steps = Vec::new();
        // Counts the events of each fault on each node. A fault with n behaviors first records n activation events.
        // Every later event is a deviation from the protocol.
        let mut activations: BTreeMap<(NodeId, u32), (usize, &TraceEvent, bool)> = BTreeMap::new();
        for (event, root) in self.events() {
            let TraceEventKind::Fault(fault) = event.kind else {
                continue;
            };
            let Some(FaultKind::Byzantine { behavior, .. }) = self.index.fault_kind(fault) else {
                continue;
            };
            let (count, first, is_reported) = activations
                .entry((event.node, fault))
                .or_insert((0, event, false));
            *count += 1;
            let is_network_level = |it: &BehaviorSpec| {
                matches!(it, BehaviorSpec::Delay { .. } | BehaviorSpec::Forge { .. })
            };
            let is_activation = *count <= behavior.len();
            let deviates =
                !is_activation && (root == self.root || self.chain_nodes.contains(&event.node));
            // Delays and forged senders are implemented by the network, so these behaviors produce no deviation
            // events.
            let acts_in_network = is_activation
                && *count == 1
                && behavior.iter().any(is_network_level)
                && self.index.has_fired(fault)
                && self.chain_nodes.contains(&event.node);
            if (deviates || acts_in_network) && !*is_reported {
                *is_reported = true;
                let description = format!("node {} became Byzantine", event.node.0);
                steps.push(self.index.fault_step(first, fault, description));
            }
            if deviates && steps.len() < 2 * LISTED_MAX {
                steps.push(
                    self.index
                        .fault_step(event, fault, self.describe_deviation(event)),
                );
            }
        }
        steps
    }

    /// Describes the messages that a node sent when it deviated from the protocol.
    fn describe_deviation(&self, deviation: &TraceEvent) -> String {
        let node = deviation.node.0;
        let mut description: Vec<(&str, Vec<NodeId>)> = Vec::new();
        let sends = self
            .index
            .trace
            .events
            .iter()
            .filter(|event| event.cause == deviation.cause && event.node == deviation.node);
        for event in sends {
            if let (TraceEventKind::Send { text, .. }, Some(to)) =
                (event.kind, remote_receiver(event))
            {
                let text = self.index.trace.string(text);
                match description.iter_mut().find(|(other, _)| *other == text) {
                    Some((_, receivers)) => receivers.push(to),
                    None => description.push((text, vec![to])),
                }
            }
        }
        if description.is_empty() {
            return format!("node {node} deviated from the protocol and sent nothing");
        }
        let omitted = description.len().saturating_sub(LISTED_MAX);
        let mut parts: Vec<String> = description
            .iter()
            .take(LISTED_MAX)
            .map(|(text, receivers)| format!("{text} to {}", node_list(receivers)))
            .collect();
        if omitted > 0 {
            parts.push(format!("{omitted} more"));
        }
        format!(
            "node {node} deviated from the protocol and sent {}",
            parts.join(", ")
        )
    }

    /// Describes the start and end of the partitions that blocked the undelivered messages.
    fn describe_partitions(
        &self,
        undelivered: &[(UndeliveredMessage<'a>, ExplanationStep)],
    ) -> Vec<ExplanationStep> {
        let mut spans: BTreeMap<u32, (u64, u64)> = BTreeMap::new();
        for (undelivered, _) in undelivered {
            let event = undelivered.event.id;
            if let Some(fault) = undelivered.fault {
                let span = spans.entry(fault).or_insert((event, event));
                *span = (span.0.min(event), span.1.max(event));
            }
        }
        let ends = undelivered.iter().flat_map(|(it, _)| [it.from, it.to]);
        let others: BTreeSet<NodeId> = self.chain_nodes.iter().copied().chain(ends).collect();
        let mut steps = Vec::new();
        for (fault, (first, last)) in spans {
            let is_partition_event = |record: &&TraceEvent| {
                let spec = self.index.scenario.faults.get(fault as usize);
                spec.is_some_and(|spec| spec.kind.traits().is_partition)
                    && matches!(record.kind, TraceEventKind::Fault(it) | TraceEventKind::FaultEnd(it) if it == fault)
            };
            let all: Vec<&TraceEvent> = self
                .events()
                .map(|(it, _)| it)
                .filter(is_partition_event)
                .collect();
            let begin = all.iter().rfind(|record| record.id < first);
            let heal = all
                .iter()
                .find(|it| it.id > last && matches!(it.kind, TraceEventKind::FaultEnd(_)));
            if let Some(begin) = begin {
                let description = match self.partition_sides(fault, &others) {
                    (a, b) if a.is_empty() || b.is_empty() => {
                        "a network partition started".to_owned()
                    }
                    (a, b) if a.len() == 1 => {
                        format!("{} was partitioned from {}", node_list(&a), node_list(&b))
                    }
                    (a, b) => format!("{} were partitioned from {}", node_list(&a), node_list(&b)),
                };
                steps.push(self.index.fault_step(begin, fault, description));
            }
            if let Some(heal) = heal {
                steps.push(
                    self.index
                        .fault_step(heal, fault, "the partition healed".to_owned()),
                );
            }
        }
        steps
    }

    /// Describes how an eavesdropper read the message whose send ends this history.
    pub(super) fn describe_capture(&self) -> Option<ExplanationStep> {
        let (index, send) = (self.index, self.chain.last()?);
        let TraceEventKind::Send { msg, to, text } = send.kind else {
            return None;
        };
        let (_, fault) = first_capture(index.scenario, index.counts)?;
        let description = format!(
            "an eavesdropper between node {} and node {} read #{msg}: {}",
            send.node.0,
            to.0,
            index.trace.string(text)
        );
        Some(index.fault_step(send, fault, description))
    }

    /// Describes the clock faults of the involved nodes.
    fn describe_clock_faults(&self) -> Vec<ExplanationStep> {
        let steps = self.events().filter_map(|(event, _)| {
            let TraceEventKind::Fault(fault) = event.kind else {
                return None;
            };
            if !self.involves(event.node) || !self.index.has_fired(fault) {
                return None;
            }
            let (clocks, change) = FaultWording::of(self.index.fault_kind(fault)?).clock_change?;
            let description = format!("the {clocks} of node {} {change}", event.node.0);
            Some(self.index.fault_step(event, fault, description))
        });
        steps.take(LISTED_MAX).collect()
    }
}
