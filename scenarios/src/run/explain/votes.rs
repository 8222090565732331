//! Describes quorum decisions, which depend on more messages than the one that triggered them.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind, ValueInfo};
use kernel::id::NodeId;
use kernel::summary::node_list;

use super::super::assertions::ExplanationStep;
use super::CausalHistory;

/// Maximum number of decisions for which voters are reported. The latest decisions in the chain are used.
const DECISIONS_MAX: usize = 2;

impl CausalHistory<'_> {
    /// For each message that made a node act, describes the other senders from which the node had already received an
    /// identical message. Adds those senders to `related`.
    pub(super) fn describe_votes(&mut self) -> Vec<ExplanationStep> {
        let mut explanation = Vec::new();
        for step in self.chain.windows(2).rev() {
            let recv = step[0];
            let voters = self.voters(recv, step[1]);
            let others: Vec<NodeId> = voters
                .iter()
                .copied()
                .filter(|it| *it != recv.node)
                .collect();
            let from = match (voters.len(), others.len()) {
                (0, _) => continue,
                // The node counted the same sender twice.
                (1, 1) if matches!(recv.kind, TraceEventKind::Recv { from, .. } if voters.contains(&from)) =>
                {
                    format!("{} earlier", node_list(&others))
                }
                (_, 0) => "itself".to_owned(),
                (all, others_only) if all == others_only => node_list(&others),
                _ => format!("itself and {}", node_list(&others)),
            };
            let description = format!(
                "node {} had also received the same message from {from}",
                recv.node.0
            );
            explanation.push(self.index.event_step(recv, description));
            self.related.extend(voters);
            if explanation.len() == DECISIONS_MAX {
                break;
            }
        }
        explanation
    }

    /// Returns the nodes from which the receiver of `last` had already received an identical message. An earlier copy
    /// counts only if it has the same causal root as `last` and did not trigger an action of the same kind as `action`.
    fn voters(&self, last: &TraceEvent, action: &TraceEvent) -> Vec<NodeId> {
        let TraceEventKind::Recv { from, text, .. } = last.kind else {
            return vec![];
        };
        let message = self.index.trace.value(text);
        if !self.can_be_vote(last, message) {
            return vec![];
        }
        let Some(root) = self.index.root(last) else {
            return vec![];
        };
        let before = self.events().take_while(|(event, _)| event.id < last.id);
        let mut voters = BTreeSet::new();
        for (event, _) in
            before.filter(|(event, event_root)| *event_root == root && event.node == last.node)
        {
            if let TraceEventKind::Recv { from, text: id, .. } = event.kind
                && self.index.trace.value(id) == message
                && !self.triggered(event, action)
            {
                voters.insert(from);
            }
        }
        // The sender of `last` is not listed again as an earlier voter, unless it is the only one. In that case, a
        // duplicate of its message made the node act.
        if voters.len() > 1 {
            voters.remove(&from);
        }
        voters.into_iter().collect()
    }

    /// Returns false for a heartbeat: a message that a timer sent, and that is equal to all others of its kind. It
    /// does not identify a proposal.
    fn can_be_vote(&self, recv: &TraceEvent, message: ValueInfo) -> bool {
        let ValueInfo::Message { kind, .. } = message else {
            return false;
        };
        let differs = |it: &ValueInfo| {
            matches!(it, ValueInfo::Message { kind: other, .. } if *other == kind) && *it != message
        };
        let is_sent_by_timer = |steps: &[&TraceEvent]| {
            steps[2].id == recv.id && matches!(steps[0].kind, TraceEventKind::Timer(_))
        };
        !self.chain.windows(3).any(is_sent_by_timer) || self.index.trace.values.iter().any(differs)
    }

    /// Returns whether `recv` immediately triggered an action of the same kind as `action`. If so, the node
    /// did more than count the message.
    fn triggered(&self, recv: &TraceEvent, action: &TraceEvent) -> bool {
        let trace = self.index.trace;
        let action_kind = |event: &TraceEvent| match event.kind {
            TraceEventKind::Send { text, .. } => match trace.value(text) {
                ValueInfo::Message { kind, .. } => kind,
                _ => "",
            },
            other => other.name(),
        };
        let after = trace.events.partition_point(|it| it.id <= recv.id);
        let simultaneous = trace.events[after..]
            .iter()
            .take_while(|it| it.at == recv.at);
        let (action, mut effects) = (
            action_kind(action),
            simultaneous.filter(|it| it.cause == recv.id),
        );
        effects.any(|it| action_kind(it) == action)
    }
}
