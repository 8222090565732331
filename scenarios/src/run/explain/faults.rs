//! Describes the faults of the nodes involved in a violation: crashes, pauses, clock faults, Byzantine behavior and
//! partitions.

use std::collections::{BTreeMap, BTreeSet};

use sim_core::kernel::id::NodeId;
use sim_core::kernel::summary::node_list;
use sim_core::trace::{TraceEvent, TraceEventKind};

use super::super::assertions::Reason;
use super::super::format_instant;
use super::undelivered::UndeliveredMessage;
use super::{CausalHistory, LISTED_MAX, remote_receiver};
use crate::format::{BehaviorSpec, Drift, FaultKind, Skew};

impl<'a> CausalHistory<'a> {
    pub(super) fn relevant_faults(
        &self,
        undelivered: &[(UndeliveredMessage<'a>, Reason)],
    ) -> Vec<Reason> {
        let mut reasons = self.crashes_and_restarts(undelivered);
        reasons.extend(self.pauses(undelivered));
        reasons.extend(self.byzantine_faults());
        reasons.extend(self.partitions(undelivered));
        // Clock faults are common but rarely matter. Report them only for a safety violation, or if nothing else
        // explains the violation.
        if self.end != u64::MAX || (reasons.is_empty() && undelivered.is_empty()) {
            reasons.extend(self.clock_faults());
        }
        reasons
    }

    /// Describes the crashes and restarts of nodes that the causal history reached or that were down when a message
    /// arrived.
    ///
    /// Includes the events during the history and each node's last event before it.
    fn crashes_and_restarts(
        &self,
        undelivered: &[(UndeliveredMessage<'a>, Reason)],
    ) -> Vec<Reason> {
        let mut reached: BTreeMap<NodeId, u64> = BTreeMap::new();
        for (record, _) in self.records().filter(|(_, root)| *root == self.root) {
            reached.entry(record.node).or_insert(record.id);
        }
        // If the history starts with a restart, include the preceding crash.
        if let Some(first) = self.chain.first()
            && matches!(first.what, TraceEventKind::Recover(_))
        {
            reached.insert(first.node, 0);
        }
        for (undelivered, _) in undelivered
            .iter()
            .filter(|(undelivered, _)| undelivered.receiver_was_down())
        {
            reached.insert(undelivered.record.node, 0);
        }
        // A safety violation may be caused by state that a node lost in a much earlier crash.
        let involved = self.chain_nodes.union(&self.related);
        for node in involved.filter(|_| self.end != u64::MAX) {
            reached.insert(*node, 0);
        }

        let is_lifecycle_event = |record: &&TraceEvent| {
            self.involves(record.node)
                && reached
                    .get(&record.node)
                    .is_some_and(|since| *since < record.id)
                && matches!(
                    record.what,
                    TraceEventKind::Crash(_)
                        | TraceEventKind::Recover(_)
                        | TraceEventKind::Away(_)
                        | TraceEventKind::Join(_)
                )
        };
        let all = self
            .records()
            .map(|(record, _)| record)
            .filter(is_lifecycle_event);
        let (before, within): (Vec<&TraceEvent>, Vec<&TraceEvent>) =
            all.partition(|record| record.id < self.root);
        let mut last: BTreeMap<NodeId, &TraceEvent> = BTreeMap::new();
        for record in before {
            last.insert(record.node, record);
        }
        // A node that was down when the history started always matters. A node that had restarted matters only for a
        // safety violation, because it may have lost state.
        let matters = |record: &&TraceEvent| {
            self.end != u64::MAX
                || matches!(
                    record.what,
                    TraceEventKind::Crash(_) | TraceEventKind::Away(_)
                )
        };
        let mut reasons: Vec<&TraceEvent> = last.into_values().filter(matters).collect();
        reasons.sort_by_key(|record| record.id);
        reasons.extend(within);
        reasons.truncate(LISTED_MAX * 2);
        reasons
            .into_iter()
            .flat_map(|record| self.describe_lifecycle_event(record))
            .collect()
    }

    pub(super) fn describe_lifecycle_event(&self, record: &TraceEvent) -> Vec<Reason> {
        let node = record.node.0;
        match record.what {
            TraceEventKind::Crash(fault) => {
                let before =
                    |other: &&TraceEvent| other.id < record.id && other.node == record.node;
                let sends = self
                    .index
                    .trace
                    .records
                    .iter()
                    .filter(before)
                    .filter_map(remote_receiver);
                let sent = match sends.count() {
                    0 => "before sending any messages".to_owned(),
                    1 => "after sending 1 message".to_owned(),
                    n => format!("after sending {n} messages"),
                };
                let description = match self.index.fault_kind(fault) {
                    Some(FaultKind::FullDisk { .. }) => {
                        format!("node {node} stopped {sent} because its disk was full")
                    }
                    Some(FaultKind::FailingDisk { .. }) => {
                        format!("node {node} stopped {sent} because its disk failed")
                    }
                    _ => format!("node {node} crashed {sent}"),
                };
                let mut reasons = vec![self.index.fault_reason(record, fault, description)];
                reasons.extend(self.lost_writes(record));
                reasons
            }
            TraceEventKind::Away(fault) => {
                let description = match self.index.fault_kind(fault) {
                    Some(FaultKind::Join { .. }) => format!("node {node} had not joined yet"),
                    _ => format!("node {node} left the cluster"),
                };
                vec![self.index.fault_reason(record, fault, description)]
            }
            TraceEventKind::Join(fault) => {
                vec![self.index.fault_reason(
                    record,
                    fault,
                    format!("node {node} joined the cluster"),
                )]
            }
            TraceEventKind::Recover(fault) => {
                let with = if self.erases_disk(fault) {
                    "with an empty disk"
                } else {
                    "with only its persisted state"
                };
                let description = format!("node {node} restarted {with}");
                vec![self.index.fault_reason(record, fault, description)]
            }
            _ => vec![],
        }
    }

    /// Describes the loss of acknowledged disk writes in this crash, if there was any.
    fn lost_writes(&self, crash: &TraceEvent) -> Option<Reason> {
        let loses_writes = |fault: &u32| {
            matches!(
                self.index.fault_kind(*fault),
                Some(FaultKind::LostWrites { .. } | FaultKind::TornWrite { .. })
            )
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
        Some(self.index.fault_reason(crash, fault, description))
    }

    /// Describes the pauses that delayed a step or a message, or that were still active at the end of the history.
    fn pauses(&self, undelivered: &[(UndeliveredMessage<'a>, Reason)]) -> Vec<Reason> {
        let delayed_message =
            |fault: u32| undelivered.iter().any(|(it, _)| it.fault == Some(fault));
        let all = &self.index.trace.records;
        let mut reasons = Vec::new();
        for (begin, _) in self.records().filter(|(it, _)| self.involves(it.node)) {
            let TraceEventKind::Fault(fault) = begin.what else {
                continue;
            };
            if !matches!(self.index.fault_kind(fault), Some(FaultKind::Pause { .. })) {
                continue;
            }
            let node = begin.node.0;
            let is_end =
                |it: &&TraceEvent| it.node == begin.node && it.what == TraceEventKind::Over(fault);
            let after = all.partition_point(|it| it.id <= begin.id);
            let from = format_instant(begin.at);
            match all[after..].iter().find(is_end) {
                Some(over) if over.id <= self.end && self.resumes_at(over) => {
                    let (paused, resumed) = (
                        format!("node {node} was paused"),
                        format!("node {node} resumed"),
                    );
                    reasons.push(self.index.fault_reason(begin, fault, paused));
                    reasons.push(self.index.fault_reason(over, fault, resumed));
                }
                Some(over) if over.id > self.end || delayed_message(fault) => {
                    let description = format!(
                        "node {node} was paused from {from} to {}",
                        format_instant(over.at)
                    );
                    reasons.push(self.index.fault_reason(begin, fault, description));
                }
                Some(_) => (),
                None => {
                    let description = format!("node {node} was paused and never resumed");
                    reasons.push(self.index.fault_reason(begin, fault, description));
                }
            }
        }
        // Keep the last pauses, which are closest to the violation.
        reasons.split_off(reasons.len().saturating_sub(2 * LISTED_MAX))
    }

    /// Returns whether the node executes a step of this history at the instant when its pause ends.
    fn resumes_at(&self, over: &TraceEvent) -> bool {
        let records = &self.index.trace.records;
        let first = records.partition_point(|it| it.at < over.at);
        let last = records.partition_point(|it| it.at <= over.at);
        let mut simultaneous = records[first..last]
            .iter()
            .zip(&self.index.roots[first..last]);
        simultaneous.any(|(record, root)| record.node == over.node && *root == self.root)
    }

    /// Describes the nodes that became Byzantine and their deviations from the protocol.
    fn byzantine_faults(&self) -> Vec<Reason> {
        let mut reasons = Vec::new();
        // Counts the records of each fault on each node. The first records activate the behaviors, one each. All later
        // records are deviations.
        let mut activations: BTreeMap<(NodeId, u32), (usize, &TraceEvent, bool)> = BTreeMap::new();
        for (record, root) in self.records() {
            let TraceEventKind::Fault(fault) = record.what else {
                continue;
            };
            let Some(FaultKind::Byzantine { behaviors, .. }) = self.index.fault_kind(fault) else {
                continue;
            };
            let (count, first, is_reported) = activations
                .entry((record.node, fault))
                .or_insert((0, record, false));
            *count += 1;
            let is_network_level = |it: &BehaviorSpec| {
                matches!(it, BehaviorSpec::Delay { .. } | BehaviorSpec::Forge { .. })
            };
            let is_activation = *count <= behaviors.len();
            let deviates =
                !is_activation && (root == self.root || self.chain_nodes.contains(&record.node));
            // Delays and forged senders are applied by the network and have no deviation records.
            let on_the_wire = is_activation
                && *count == 1
                && behaviors.iter().any(is_network_level)
                && self.index.has_fired(fault)
                && self.chain_nodes.contains(&record.node);
            if (deviates || on_the_wire) && !*is_reported {
                *is_reported = true;
                let description = format!("node {} became Byzantine", record.node.0);
                reasons.push(self.index.fault_reason(first, fault, description));
            }
            if deviates && reasons.len() < 2 * LISTED_MAX {
                reasons.push(self.index.fault_reason(
                    record,
                    fault,
                    self.describe_deviation(record),
                ));
            }
        }
        reasons
    }

    /// Describes the messages that a node sent when it deviated from the protocol.
    fn describe_deviation(&self, deviation: &TraceEvent) -> String {
        let node = deviation.node.0;
        let mut description: Vec<(&str, Vec<NodeId>)> = Vec::new();
        let sends = self
            .index
            .trace
            .records
            .iter()
            .filter(|record| record.cause == deviation.cause && record.node == deviation.node);
        for record in sends {
            if let (TraceEventKind::Send { text, .. }, Some(to)) =
                (record.what, remote_receiver(record))
            {
                let text = self.index.trace.text(text);
                match description.iter_mut().find(|(other, _)| *other == text) {
                    Some((_, receivers)) => receivers.push(to),
                    None => description.push((text, vec![to])),
                }
            }
        }
        if description.is_empty() {
            return format!("node {node} deviated from the protocol and sent nothing");
        }
        let more = description.len().saturating_sub(LISTED_MAX);
        let mut parts: Vec<String> = description
            .iter()
            .take(LISTED_MAX)
            .map(|(text, receivers)| format!("{text} to {}", node_list(receivers)))
            .collect();
        if more > 0 {
            parts.push(format!("{more} more"));
        }
        format!(
            "node {node} deviated from the protocol and sent {}",
            parts.join(", ")
        )
    }

    /// Describes the start and end of the partitions that blocked the undelivered messages.
    fn partitions(&self, undelivered: &[(UndeliveredMessage<'a>, Reason)]) -> Vec<Reason> {
        let mut spans: BTreeMap<u32, (u64, u64)> = BTreeMap::new();
        for (undelivered, _) in undelivered {
            let event = undelivered.record.id;
            if let Some(fault) = undelivered.fault {
                let span = spans.entry(fault).or_insert((event, event));
                *span = (span.0.min(event), span.1.max(event));
            }
        }
        let ends = undelivered.iter().flat_map(|(it, _)| [it.from, it.to]);
        let others: BTreeSet<NodeId> = self.chain_nodes.iter().copied().chain(ends).collect();
        let mut reasons = Vec::new();
        for (fault, (first, last)) in spans {
            let is_partition_event = |record: &&TraceEvent| {
                record.node == NodeId::ALL
                    && matches!(record.what, TraceEventKind::Fault(it) | TraceEventKind::Over(it) if it == fault)
            };
            let all: Vec<&TraceEvent> = self
                .records()
                .map(|(it, _)| it)
                .filter(is_partition_event)
                .collect();
            let begin = all.iter().rfind(|record| record.id < first);
            let heal = all
                .iter()
                .find(|it| it.id > last && matches!(it.what, TraceEventKind::Over(_)));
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
                reasons.push(self.index.fault_reason(begin, fault, description));
            }
            if let Some(heal) = heal {
                reasons.push(self.index.fault_reason(
                    heal,
                    fault,
                    "the partition healed".to_owned(),
                ));
            }
        }
        reasons
    }

    /// Describes the clock faults of the involved nodes.
    fn clock_faults(&self) -> Vec<Reason> {
        let reasons = self.records().filter_map(|(record, _)| {
            let TraceEventKind::Fault(fault) = record.what else {
                return None;
            };
            if !self.involves(record.node) || !self.index.has_fired(fault) {
                return None;
            }
            let node = record.node.0;
            let description = match self.index.fault_kind(fault)? {
                FaultKind::Skew { offset, .. } => match offset {
                    Skew::By(by) => format!("the wall clock of node {node} was skewed by {by}"),
                    Skew::Within(width) => {
                        format!("the wall clock of node {node} was skewed by up to {width}")
                    }
                },
                FaultKind::Drift { rate, .. } => match rate {
                    Drift::Ppm(ppm) => format!("the clocks of node {node} drifted by {ppm} ppm"),
                    Drift::Within(width) => {
                        format!("the clocks of node {node} drifted by up to {width} ppm")
                    }
                },
                FaultKind::Step { by, .. } => {
                    format!("the wall clock of node {node} jumped by {by}")
                }
                _ => return None,
            };
            Some(self.index.fault_reason(record, fault, description))
        });
        reasons.take(LISTED_MAX).collect()
    }
}
