//! Finds the cause of a timeout: a lost or late request, or a lost or late response.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind};
use kernel::id::NodeId;

use super::super::assertions::ExplanationStep;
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
    pub(super) undelivered: Vec<(UndeliveredMessage<'a>, ExplanationStep)>,
    /// Descriptions of the requests whose responses were lost or late, and of the peers that sent nothing.
    pub(super) context: Vec<ExplanationStep>,
    /// The peers that the node was waiting for.
    pub(super) peers: BTreeSet<NodeId>,
}

impl TimeoutCauses<'_> {
    pub(super) fn is_empty(&self) -> bool {
        self.undelivered.is_empty() && self.context.is_empty()
    }
}

impl<'a> CausalHistory<'a> {
    /// Returns the delivery failures in the last message exchange before a timeout. Considers only the peers that
    /// [`Self::candidate_peers`] returns.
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

    /// Returns the last sequence of consecutive timeouts in `chain[..end]`, latest first. Also returns the index in
    /// `chain` at which the sequence starts.
    fn timeouts_before(&self, end: usize) -> (Vec<FiredTimer<'a>>, usize) {
        let steps = &self.chain[..end];
        let is_timer = |event: &&TraceEvent| matches!(event.kind, TraceEventKind::Timer(_));
        let mut first = steps.iter().rposition(is_timer).map_or(0, |last| last + 1);
        let mut timeouts = Vec::new();
        while let Some([arm, timer]) = first
            .checked_sub(2)
            .map(|from| [steps[from], steps[from + 1]])
            && let (TraceEventKind::Arm(..), TraceEventKind::Timer(_)) = (arm.kind, timer.kind)
        {
            timeouts.push(FiredTimer { arm, timer });
            first -= 2;
        }
        (timeouts, first)
    }

    /// Returns candidate sets of peers that the node was waiting for, most likely first: the receiver of the next
    /// message, the nodes named in the final indication, and the affected nodes.
    ///
    /// The second value is `true` if these sets contain a node other than the waiting node. If they do not, the
    /// function instead returns all peers that the node has communicated with, and `false`.
    fn candidate_peers(&self, timer: &TraceEvent) -> (Vec<BTreeSet<NodeId>>, bool) {
        let next = self.chain.iter().find(|step| step.cause == timer.id);
        let receiver = next
            .and_then(|next| remote_receiver(next))
            .into_iter()
            .collect();
        let mentioned = match self.chain.last().map(|last| last.kind) {
            Some(TraceEventKind::Deliver(text)) => mentioned_nodes(self.index.trace.string(text)),
            _ => BTreeSet::new(),
        };
        let mut all = vec![receiver, mentioned, self.affected.clone()];
        for peers in &mut all {
            peers.remove(&timer.node);
        }
        all.retain(|peers| !peers.is_empty());
        let is_known = !all.is_empty();
        if !is_known {
            let before = self.index.trace.events.iter();
            let local_events =
                before.filter(|event| event.node == timer.node && event.id < timer.id);
            let peer_of = |event: &TraceEvent| match event.kind {
                TraceEventKind::Recv { from, .. } if from != timer.node => Some(from),
                _ => remote_receiver(event),
            };
            all.push(local_events.filter_map(peer_of).collect());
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
        undelivered.sort_by_key(|undelivered| undelivered.event.id);
        found.undelivered = self.describe_undelivered(&undelivered);
        if !found.is_empty() {
            found.peers.clone_from(peers);
        }
        found
    }

    /// Returns the messages that a node sent to `peers` in the step in which it set the timer. The timer is assumed to
    /// be the timeout for these messages.
    fn timed_requests(
        &self,
        timeout: &FiredTimer<'a>,
        peers: &BTreeSet<NodeId>,
    ) -> Vec<&'a TraceEvent> {
        let events = &self.index.trace.events;
        let first = events.partition_point(|event| event.at < timeout.arm.at);
        let simultaneous = events[first..]
            .iter()
            .take_while(|event| event.at == timeout.arm.at);
        let requests = simultaneous.filter(|event| {
            event.node == timeout.arm.node
                && event.cause == timeout.arm.cause
                && remote_receiver(event).is_some_and(|to| peers.contains(&to))
        });
        requests.collect()
    }

    /// Returns the lost or late messages that `peer` sent to the waiting node after the last message that did arrive.
    ///
    /// If there are no such messages and the timeout directly caused the final indication, also returns a step that
    /// reports that the node received nothing from `peer`.
    fn undelivered_from_peer(
        &self,
        timeout: &FiredTimer<'a>,
        peer: NodeId,
    ) -> (Vec<UndeliveredMessage<'a>>, Option<ExplanationStep>) {
        let node = timeout.timer.node;
        let events = &self.index.trace.events;
        let before = &events[..events.partition_point(|event| event.id < timeout.timer.id)];
        let last_received = before.iter().rfind(|event| {
            event.node == node
                && matches!(event.kind, TraceEventKind::Recv { from, .. } if from == peer)
        });
        let since = last_received.map_or(0, |recv| recv.cause);
        let since = before.partition_point(|event| event.id <= since);
        let sends = before[since..]
            .iter()
            .filter(|event| event.node == peer && remote_receiver(event) == Some(node));
        let undelivered: Vec<UndeliveredMessage<'a>> = sends
            .filter_map(|send| self.delivery_failure(send, timeout.timer.id))
            .collect();
        let caused_indication = self.chain.last().is_some_and(|last| {
            last.cause == timeout.timer.id && matches!(last.kind, TraceEventKind::Deliver(_))
        });
        if !undelivered.is_empty() || !caused_indication {
            return (undelivered, None);
        }
        let (node, peer) = (node.0, peer.0);
        let description = match last_received {
            Some(recv) => format!(
                "node {node} had received nothing from node {peer} since {}",
                format_instant(recv.at)
            ),
            None => format!("node {node} had never received a message from node {peer}"),
        };
        (
            undelivered,
            Some(self.index.event_step(timeout.timer, description)),
        )
    }

    /// Returns the first message that the receiver of `send` sent back in response.
    fn response(&self, send: &TraceEvent) -> Option<&'a TraceEvent> {
        let TraceEventKind::Send { msg, to, .. } = send.kind else {
            return None;
        };
        let recv = self.index.arrival(msg)?;
        let events = &self.index.trace.events;
        let after = events.partition_point(|event| event.id <= recv.id);
        let is_response = |event: &&TraceEvent| {
            event.node == to
                && remote_receiver(event) == Some(send.node)
                && self.caused_locally(recv, event)
        };
        events[after..].iter().find(is_response)
    }

    /// Returns whether `first` caused `last` through events on the same node only.
    fn caused_locally(&self, first: &TraceEvent, last: &TraceEvent) -> bool {
        let mut cause = last.cause;
        while cause > first.id {
            match self.index.trace.get(cause) {
                Some(event) if event.node == first.node => cause = event.cause,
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
