//! Describes the absence of messages: where an exchange stopped, and which nodes sent nothing.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use kernel::summary::node_list;

use super::super::assertions::ExplanationStep;
use super::{CausalHistory, LISTED_MAX, remote_receiver};

impl CausalHistory<'_> {
    /// Describes the last message that each affected node received in this history, and the last one that it sent. Adds
    /// the nodes at the other end of those messages to `related`.
    pub(super) fn describe_last_exchange(&mut self) -> Vec<ExplanationStep> {
        let mut steps = Vec::new();
        for node in self.affected.iter().copied().take(LISTED_MAX) {
            let (mut last_received, mut last_sent) = (None, None);
            for (event, root) in self.events() {
                match event.kind {
                    _ if root != self.root => (),
                    TraceEventKind::Recv { from, .. } if event.node == node && from != node => {
                        last_received = Some((event, from));
                    }
                    TraceEventKind::Send { to, .. } if event.node == node && to != node => {
                        last_sent = Some((event, to));
                    }
                    _ => (),
                }
            }
            let delay = last_received.and_then(|(recv, _)| self.describe_delay(recv));
            if let (Some(delay), Some((_, peer))) = (&delay, last_received) {
                self.related.insert(peer);
                steps.extend(delay.iter().cloned());
                continue;
            }
            for (event, peer) in [last_received, last_sent].into_iter().flatten() {
                self.related.insert(peer);
                // Events in the chain are already reported.
                if self.chain.iter().any(|step| step.id == event.id) {
                    continue;
                }
                let (node, peer) = (node.0, peer.0);
                let summary = match event.kind {
                    TraceEventKind::Recv { msg, text, .. } => {
                        let text = self.index.trace.string(text);
                        format!(
                            "the last message that node {node} received was #{msg} from node {peer}: {text}"
                        )
                    }
                    TraceEventKind::Send { msg, text, .. } => {
                        let text = self.index.trace.string(text);
                        format!(
                            "the last message that node {node} sent was #{msg} to node {peer}: {text}"
                        )
                    }
                    _ => continue,
                };
                steps.push(self.index.event_step(event, summary));
            }
        }
        steps.truncate(LISTED_MAX);
        steps
    }

    /// Describes the late arrival of a message, if a fault delayed it.
    fn describe_delay(&self, recv: &TraceEvent) -> Option<Vec<ExplanationStep>> {
        let send = self.index.trace.get(recv.cause)?;
        let delay = self.delivery_failure(send, recv.id - 1)?;
        delay.fault?;
        let steps = self.describe_undelivered(&[delay]).into_iter();
        Some(steps.map(|(_, description)| description).collect())
    }

    /// Describes the affected nodes to which no message was sent, and the nodes in the chain that sent no message.
    pub(super) fn describe_inactive_nodes(&self) -> Vec<ExplanationStep> {
        // Collect all senders and receivers, and the nodes whose silence is already explained by a fault.
        let (mut senders, mut receivers) = (BTreeSet::new(), BTreeSet::new());
        let mut faulty = BTreeSet::new();
        for event in &self.index.trace.events {
            if let Some(to) = remote_receiver(event) {
                senders.insert(event.node);
                receivers.insert(to);
            }
            if matches!(
                event.kind,
                TraceEventKind::Crash(_) | TraceEventKind::Fault(_) | TraceEventKind::Absent(_)
            ) {
                faulty.insert(event.node);
            }
        }
        let unreached: Vec<NodeId> = self.affected.difference(&receivers).copied().collect();
        let silent = self.chain_nodes.iter().copied().filter(|node| {
            !senders.contains(node) && !self.affected.contains(node) && !faulty.contains(node)
        });
        let silent: Vec<NodeId> = silent.collect();
        let mut steps = Vec::new();
        if !silent.is_empty() && !unreached.is_empty() {
            steps.push(ExplanationStep {
                event: 0,
                text: format!("{} never sent a message", node_list(&silent)),
                cause: Some(self.index.scenario.protocol_text.clone()),
                span: self.index.scenario.spans.protocol,
            });
        }
        // A program also receives messages from its clients, which the trace does not show as messages.
        if !unreached.is_empty() && self.index.scenario.protocol.hosting.program.is_none() {
            steps.push(ExplanationStep {
                event: 0,
                text: format!("no message was ever sent to {}", node_list(&unreached)),
                cause: None,
                span: None,
            });
        }
        steps
    }
}
