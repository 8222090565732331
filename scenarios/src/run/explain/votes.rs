//! Describes quorum decisions, which depend on more messages than the one that triggered them.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind};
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
        let text = strip_link_headers(self.index.trace.string(text));
        // A message without a number, such as `BrokerHeartbeat`, does not identify a proposal, so equal messages are not
        // related votes.
        if !text.contains(|c: char| c.is_ascii_digit()) {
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
                && strip_link_headers(self.index.trace.string(id)) == text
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

    /// Returns whether `recv` immediately triggered an action of the same kind as `action`. If so, the node
    /// did more than count the message.
    fn triggered(&self, recv: &TraceEvent, action: &TraceEvent) -> bool {
        let trace = self.index.trace;
        let action_kind = |event: &TraceEvent| match event.kind {
            TraceEventKind::Send { text, .. } => {
                let kinds = trace.string(text).split(|c: char| !c.is_alphabetic());
                let kinds = kinds.filter(|kind| !kind.is_empty());
                kinds.take(2).collect::<Vec<_>>().join(" ")
            }
            action_kind => action_kind.name().to_owned(),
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

/// Strips link-layer sequence numbers and attempt counts from a summary: `Msg{#3 x2 Vote{7}}` becomes `Msg{ Vote{7}}`.
fn strip_link_headers(text: &str) -> String {
    let mut stripped = String::new();
    for part in text.split(' ') {
        let number = part.find('#').filter(|at| {
            let digits = &part[at + 1..];
            !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
        });
        let is_attempt_count = part
            .strip_prefix('x')
            .is_some_and(|n| n.parse::<u64>().is_ok());
        match number {
            Some(at) => stripped.push_str(&part[..at]),
            None if is_attempt_count => continue,
            None => stripped.push_str(part),
        }
        stripped.push(' ');
    }
    stripped
}

#[cfg(test)]
mod tests {
    use super::strip_link_headers;

    #[test]
    fn link_sequence_numbers_are_ignored() {
        assert_eq!(
            strip_link_headers("Msg{#3 Vote{7}}"),
            strip_link_headers("Msg{#12 x2 Vote{7}}")
        );
        assert_ne!(
            strip_link_headers("Msg{#3 Vote{7}}"),
            strip_link_headers("Msg{#3 Vote{8}}")
        );
    }
}
