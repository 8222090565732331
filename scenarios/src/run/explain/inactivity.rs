//! Describes the absence of messages: where an exchange stopped, and which nodes sent nothing.

use std::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::summary::node_list;
use sim_core::trace::{TraceEvent, TraceEventKind};

use super::super::assertions::Reason;
use super::{CausalHistory, LISTED_MAX, remote_receiver};

impl CausalHistory<'_> {
    /// Describes the last message that each affected node received and sent in this history, and adds its peers to the
    /// related nodes.
    pub(super) fn last_exchange(&mut self) -> Vec<Reason> {
        let mut reasons = Vec::new();
        for node in self.affected.iter().copied().take(LISTED_MAX) {
            let (mut last_received, mut said) = (None, None);
            for (record, root) in self.records() {
                match record.what {
                    _ if root != self.root => (),
                    TraceEventKind::Recv { from, .. } if record.node == node && from != node => {
                        last_received = Some((record, from));
                    }
                    TraceEventKind::Send { to, .. } if record.node == node && to != node => {
                        said = Some((record, to));
                    }
                    _ => (),
                }
            }
            let late = last_received.and_then(|(recv, _)| self.describe_delay(recv));
            if let (Some(late), Some((_, other))) = (&late, last_received) {
                self.related.insert(other);
                reasons.extend(late.iter().cloned());
                continue;
            }
            for (record, other) in [last_received, said].into_iter().flatten() {
                self.related.insert(other);
                // Events in the chain are already reported.
                if self.chain.iter().any(|step| step.id == record.id) {
                    continue;
                }
                let (node, other) = (node.0, other.0);
                let said = match record.what {
                    TraceEventKind::Recv { msg, text, .. } => {
                        let text = self.index.trace.text(text);
                        format!(
                            "the last message that node {node} received was #{msg} from node {other}: {text}"
                        )
                    }
                    TraceEventKind::Send { msg, text, .. } => {
                        let text = self.index.trace.text(text);
                        format!(
                            "the last message that node {node} sent was #{msg} to node {other}: {text}"
                        )
                    }
                    _ => continue,
                };
                reasons.push(self.index.event_reason(record, said));
            }
        }
        reasons.truncate(LISTED_MAX);
        reasons
    }

    /// Describes the late arrival of a message, if a fault delayed it.
    fn describe_delay(&self, recv: &TraceEvent) -> Option<Vec<Reason>> {
        let send = self.index.trace.get(recv.cause)?;
        let late = self.delivery_failure(send, recv.id - 1)?;
        late.fault?;
        let reasons = self.describe_undelivered(&[late]).into_iter();
        Some(reasons.map(|(_, reason)| reason).collect())
    }

    /// Reports the affected nodes that were never sent a message, and the nodes in the chain that never sent one.
    pub(super) fn inactive_nodes(&self) -> Vec<Reason> {
        // Collect all senders and receivers, and the nodes whose silence is already explained by a fault.
        let (mut senders, mut receivers) = (BTreeSet::new(), BTreeSet::new());
        let mut faulty = BTreeSet::new();
        for record in &self.index.trace.records {
            if let Some(to) = remote_receiver(record) {
                senders.insert(record.node);
                receivers.insert(to);
            }
            if matches!(
                record.what,
                TraceEventKind::Crash(_) | TraceEventKind::Fault(_) | TraceEventKind::Away(_)
            ) {
                faulty.insert(record.node);
            }
        }
        let unreached: Vec<NodeId> = self.affected.difference(&receivers).copied().collect();
        let silent = self.chain_nodes.iter().copied().filter(|node| {
            !senders.contains(node) && !self.affected.contains(node) && !faulty.contains(node)
        });
        let silent: Vec<NodeId> = silent.collect();
        let mut reasons = Vec::new();
        if !silent.is_empty() && !unreached.is_empty() {
            reasons.push(Reason {
                event: 0,
                text: format!("{} never sent a message", node_list(&silent)),
                cause: Some(self.index.scenario.protocol_text.clone()),
                span: self.index.scenario.spans.protocol,
            });
        }
        if !unreached.is_empty() {
            reasons.push(Reason {
                event: 0,
                text: format!("no message was ever sent to {}", node_list(&unreached)),
                cause: None,
                span: None,
            });
        }
        reasons
    }
}
