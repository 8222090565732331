//! Describes quorum decisions, which depend on more messages than the one that triggered them.

use std::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::summary::node_list;
use sim_core::trace::{TraceEvent, TraceEventKind};

use super::super::assertions::Reason;
use super::CausalHistory;

/// Maximum number of decisions whose voters are reported, counted from the end of the chain.
const DECISIONS_MAX: usize = 2;

impl CausalHistory<'_> {
    /// Describes the earlier senders of the same message that made a node act, and adds them to the related nodes.
    pub(super) fn votes(&mut self) -> Vec<Reason> {
        let mut reasons = Vec::new();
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
                (1, 1) if matches!(recv.what, TraceEventKind::Recv { from, .. } if voters.contains(&from)) =>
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
            reasons.push(self.index.event_reason(recv, description));
            self.related.extend(voters);
            if reasons.len() == DECISIONS_MAX {
                break;
            }
        }
        reasons
    }

    /// Returns the earlier senders of the message in `last` whose copies had the same causal root and did not trigger
    /// `then`.
    fn voters(&self, last: &TraceEvent, then: &TraceEvent) -> Vec<NodeId> {
        let TraceEventKind::Recv { from, text, .. } = last.what else {
            return vec![];
        };
        let text = strip_link_headers(self.index.trace.text(text));
        // A message without a number, such as `Alive`, does not identify a proposal, so equal messages are not
        // related votes.
        if !text.contains(|c: char| c.is_ascii_digit()) {
            return vec![];
        }
        let Some(root) = self.index.root(last) else {
            return vec![];
        };
        let before = self.records().take_while(|(record, _)| record.id < last.id);
        let mut voters = BTreeSet::new();
        for (record, _) in before.filter(|(record, of)| *of == root && record.node == last.node) {
            if let TraceEventKind::Recv { from, text: id, .. } = record.what
                && strip_link_headers(self.index.trace.text(id)) == text
                && !self.triggered(record, then)
            {
                voters.insert(from);
            }
        }
        // A repeated sender counts once. If it is the only sender, keep it: its duplicate made the node act.
        if voters.len() > 1 {
            voters.remove(&from);
        }
        voters.into_iter().collect()
    }

    /// Returns whether `recv` immediately triggered an action of the same kind as `action`. If so, the node
    /// did more than count the message.
    fn triggered(&self, recv: &TraceEvent, action: &TraceEvent) -> bool {
        let trace = self.index.trace;
        let action_kind = |record: &TraceEvent| match record.what {
            TraceEventKind::Send { text, .. } => {
                let kinds = trace.text(text).split(|c: char| !c.is_alphabetic());
                let kinds = kinds.filter(|kind| !kind.is_empty());
                kinds.take(2).collect::<Vec<_>>().join(" ")
            }
            action_kind => action_kind.kind().to_owned(),
        };
        let after = trace.records.partition_point(|it| it.id <= recv.id);
        let simultaneous = trace.records[after..]
            .iter()
            .take_while(|it| it.at == recv.at);
        let (action, mut done) = (
            action_kind(action),
            simultaneous.filter(|it| it.cause == recv.id),
        );
        done.any(|it| action_kind(it) == action)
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
