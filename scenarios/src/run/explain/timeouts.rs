//! Finds the cause of a timeout: a lost or late request, or a lost or late response.

use std::collections::BTreeSet;

use sim_core::kernel::id::NodeId;
use sim_core::trace::{TraceEvent, TraceEventKind};

use super::super::assertions::Reason;
use super::super::format_instant;
use super::undelivered::UndeliveredMessage;
use super::{CausalHistory, LISTED_MAX, remote_receiver};

/// Maximum number of timeout sequences to examine, going backward from the end of the chain.
const TIMEOUTS_MAX: usize = 3;

/// A timer that was set and later fired.
#[derive(Clone, Copy)]
struct FiredTimer<'a> {
    arm: &'a TraceEvent,
    timer: &'a TraceEvent,
}

/// The failures that occurred while a node was waiting for a timer.
#[derive(Default)]
pub(super) struct TimeoutCauses<'a> {
    pub(super) undelivered: Vec<(UndeliveredMessage<'a>, Reason)>,
    /// Descriptions of the requests whose responses failed, and of the peers that sent nothing.
    pub(super) context: Vec<Reason>,
    /// The peers that the node was waiting for.
    pub(super) peers: BTreeSet<NodeId>,
}

impl TimeoutCauses<'_> {
    pub(super) fn is_empty(&self) -> bool {
        self.undelivered.is_empty() && self.context.is_empty()
    }
}

impl<'a> CausalHistory<'a> {
    /// Returns the failures in the last message exchange before a timeout, limited to the peers that the next step
    /// concerns.
    pub(super) fn timeout_causes(&self) -> TimeoutCauses<'a> {
        let mut end = self.chain.len();
        let mut silent = TimeoutCauses::default();
        for _ in 0..TIMEOUTS_MAX {
            let (timeouts, first) = self.timeouts_before(end);
            let Some(last) = timeouts.first() else {
                break;
            };
            let (candidates, is_known) = self.candidate_peers(last.timer);
            for peers in candidates {
                let found = self.timeout_causes_for(&timeouts, &peers);
                if !found.undelivered.is_empty() || is_known && !found.is_empty() {
                    return found;
                }
                if silent.is_empty() {
                    silent = found;
                }
            }
            end = first;
        }
        // The timer may not have been waiting for a peer, for example if it models processing time. Silent peers are
        // therefore reported only if no earlier timeout had an undelivered message.
        silent
    }

    /// Returns the last sequence of consecutive timeouts before the chain index `end`, latest first, and the index at
    /// which it starts.
    fn timeouts_before(&self, end: usize) -> (Vec<FiredTimer<'a>>, usize) {
        let steps = &self.chain[..end];
        let is_timer = |record: &&TraceEvent| matches!(record.what, TraceEventKind::Timer(_));
        let mut first = steps.iter().rposition(is_timer).map_or(0, |last| last + 1);
        let mut timeouts = Vec::new();
        while let Some([arm, timer]) = first
            .checked_sub(2)
            .map(|from| [steps[from], steps[from + 1]])
            && let (TraceEventKind::Arm(..), TraceEventKind::Timer(_)) = (arm.what, timer.what)
        {
            timeouts.push(FiredTimer { arm, timer });
            first -= 2;
        }
        (timeouts, first)
    }

    /// Returns the sets of peers that the step after a timeout may concern, most likely first: the receiver of the next
    /// message, the nodes that the final indication names, and the affected nodes.
    ///
    /// If these sets contain no other node, returns all peers that the node has communicated with, and `false` as the
    /// second value.
    fn candidate_peers(&self, timer: &TraceEvent) -> (Vec<BTreeSet<NodeId>>, bool) {
        let next = self.chain.iter().find(|step| step.cause == timer.id);
        let receiver = next
            .and_then(|next| remote_receiver(next))
            .into_iter()
            .collect();
        let mentioned = match self.chain.last().map(|last| last.what) {
            Some(TraceEventKind::Deliver(text)) => mentioned_nodes(self.index.trace.text(text)),
            _ => BTreeSet::new(),
        };
        let mut all = vec![receiver, mentioned, self.affected.clone()];
        for peers in &mut all {
            peers.remove(&timer.node);
        }
        all.retain(|peers| !peers.is_empty());
        let is_known = !all.is_empty();
        if !is_known {
            let before = self.index.trace.records.iter();
            let own = before.filter(|record| record.node == timer.node && record.id < timer.id);
            let partner = |record: &TraceEvent| match record.what {
                TraceEventKind::Recv { from, .. } if from != timer.node => Some(from),
                _ => remote_receiver(record),
            };
            all.push(own.filter_map(partner).collect());
        }
        (all, is_known)
    }

    fn timeout_causes_for(
        &self,
        timeouts: &[FiredTimer<'a>],
        peers: &BTreeSet<NodeId>,
    ) -> TimeoutCauses<'a> {
        let mut found = TimeoutCauses::default();
        let mut undelivered = Vec::new();
        for timeout in timeouts {
            let (requests, before) = (self.timed_requests(timeout, peers), undelivered.len());
            for send in &requests {
                if let Some(lost) = self.delivery_failure(send, timeout.timer.id) {
                    undelivered.push(lost);
                } else if let Some(response) = self.response(send)
                    && let Some(lost) = self.delivery_failure(response, timeout.timer.id)
                {
                    undelivered.push(lost);
                    found.context.extend(self.describe_event(send));
                }
            }
            // A response that arrived in time makes earlier timeouts irrelevant.
            if !requests.is_empty() && undelivered.len() == before {
                break;
            }
        }
        if let (Some(last), true) = (timeouts.first(), undelivered.is_empty()) {
            for node in peers.iter().take(LISTED_MAX) {
                let (failed, silence) = self.undelivered_from_peer(last, *node);
                undelivered.extend(failed);
                found.context.extend(silence);
            }
        }
        found.context.truncate(LISTED_MAX);
        undelivered.sort_by_key(|undelivered| undelivered.record.id);
        found.undelivered = self.describe_undelivered(&undelivered);
        if !found.is_empty() {
            found.peers.clone_from(peers);
        }
        found
    }

    /// Returns the messages that a node sent to the given peers when it set a timer. The timer is assumed to be their
    /// timeout.
    fn timed_requests(
        &self,
        timeout: &FiredTimer<'a>,
        peers: &BTreeSet<NodeId>,
    ) -> Vec<&'a TraceEvent> {
        let records = &self.index.trace.records;
        let first = records.partition_point(|record| record.at < timeout.arm.at);
        let simultaneous = records[first..]
            .iter()
            .take_while(|record| record.at == timeout.arm.at);
        let requests = simultaneous.filter(|record| {
            record.node == timeout.arm.node
                && record.cause == timeout.arm.cause
                && remote_receiver(record).is_some_and(|to| peers.contains(&to))
        });
        requests.collect()
    }

    /// Returns the lost or late messages that `other` sent to the waiting node after the last one that arrived.
    ///
    /// If there are none and the timeout directly caused the final indication, returns a reason that describes the
    /// silence.
    fn undelivered_from_peer(
        &self,
        timeout: &FiredTimer<'a>,
        other: NodeId,
    ) -> (Vec<UndeliveredMessage<'a>>, Option<Reason>) {
        let node = timeout.timer.node;
        let records = &self.index.trace.records;
        let before = &records[..records.partition_point(|record| record.id < timeout.timer.id)];
        let last_received = before.iter().rfind(|record| {
            record.node == node
                && matches!(record.what, TraceEventKind::Recv { from, .. } if from == other)
        });
        let since = last_received.map_or(0, |recv| recv.cause);
        let since = before.partition_point(|record| record.id <= since);
        let said = before[since..]
            .iter()
            .filter(|record| record.node == other && remote_receiver(record) == Some(node));
        let undelivered: Vec<UndeliveredMessage<'a>> = said
            .filter_map(|send| self.delivery_failure(send, timeout.timer.id))
            .collect();
        let caused_indication = self.chain.last().is_some_and(|last| {
            last.cause == timeout.timer.id && matches!(last.what, TraceEventKind::Deliver(_))
        });
        if !undelivered.is_empty() || !caused_indication {
            return (undelivered, None);
        }
        let (node, other) = (node.0, other.0);
        let said = match last_received {
            Some(recv) => format!(
                "node {node} had received nothing from node {other} since {}",
                format_instant(recv.at)
            ),
            None => format!("node {node} had never received a message from node {other}"),
        };
        (
            undelivered,
            Some(self.index.event_reason(timeout.timer, said)),
        )
    }

    /// Returns the first message that the receiver of `send` sent back as a result.
    fn response(&self, send: &TraceEvent) -> Option<&'a TraceEvent> {
        let TraceEventKind::Send { msg, to, .. } = send.what else {
            return None;
        };
        let recv = self.index.arrival(msg)?;
        let records = &self.index.trace.records;
        let after = records.partition_point(|record| record.id <= recv.id);
        let is_response = |record: &&TraceEvent| {
            record.node == to
                && remote_receiver(record) == Some(send.node)
                && self.caused_locally(recv, record)
        };
        records[after..].iter().find(is_response)
    }

    /// Returns whether `first` caused `last` through events on the same node only.
    fn caused_locally(&self, first: &TraceEvent, last: &TraceEvent) -> bool {
        let mut cause = last.cause;
        while cause > first.id {
            match self.index.trace.get(cause) {
                Some(record) if record.node == first.node => cause = record.cause,
                _ => return false,
            }
        }
        cause == first.id
    }
}

/// Returns the nodes that a summary such as `Suspect n1` names.
fn mentioned_nodes(text: &str) -> BTreeSet<NodeId> {
    let words = text.split(|c: char| !c.is_alphanumeric());
    let numbers = words.filter_map(|word| word.strip_prefix('n')?.parse().ok());
    numbers.map(NodeId).collect()
}
