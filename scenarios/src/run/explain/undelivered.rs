//! Finds and describes messages that were dropped, held or received too late.

use std::collections::BTreeMap;

use engine::trace::{DropReason, StringId, TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::super::assertions::ExplanationStep;
use super::super::format_instant;
use super::{CausalHistory, LISTED_MAX};

/// A message that did not arrive in time.
#[derive(Clone, Copy)]
pub(super) struct UndeliveredMessage<'a> {
    pub(super) event: &'a TraceEvent,
    msg: u64,
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    text: StringId,
    cause: DeliveryFailure,
    pub(super) fault: Option<u32>,
}

/// The reason why a message did not arrive in time.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DeliveryFailure {
    Dropped(DropReason),
    /// The message is held until a partition heals.
    Held,
    /// The message was delayed. Holds the arrival time, or `None` if the message never arrived.
    Late(Option<SimTime>),
}

impl<'a> UndeliveredMessage<'a> {
    /// Returns the key for grouping messages that failed on the same link for the same reason.
    fn group_key(&self) -> (NodeId, NodeId, DeliveryFailure, Option<u32>) {
        (self.from, self.to, self.cause, self.fault)
    }

    fn from_event(event: &'a TraceEvent) -> Option<UndeliveredMessage<'a>> {
        match event.kind {
            TraceEventKind::Drop {
                msg,
                peer,
                text,
                reason: drop_reason,
            } => {
                let (from, to) = if drop_reason.is_at_receiver() {
                    (peer, event.node)
                } else {
                    (event.node, peer)
                };
                Some(UndeliveredMessage {
                    event,
                    msg,
                    from,
                    to,
                    text,
                    cause: DeliveryFailure::Dropped(drop_reason),
                    fault: drop_reason.fault(),
                })
            }
            TraceEventKind::Hold {
                msg,
                to,
                text,
                fault,
            } => Some(UndeliveredMessage {
                event,
                msg,
                from: event.node,
                to,
                text,
                cause: DeliveryFailure::Held,
                fault: Some(fault),
            }),
            _ => None,
        }
    }

    /// Returns whether the receiver was down when the message arrived.
    pub(super) const fn receiver_was_down(&self) -> bool {
        matches!(self.cause, DeliveryFailure::Dropped(DropReason::Down(_)))
    }

    fn describe(&self) -> String {
        let (msg, from, to) = (self.msg, self.from.0, self.to.0);
        let subject = format!("message #{msg} from node {from} to node {to}");
        let drop_reason = match self.cause {
            DeliveryFailure::Held => {
                return format!("{subject} was held by a partition that never healed");
            }
            DeliveryFailure::Late(None) => {
                return format!("{subject} had not been received when the run ended");
            }
            DeliveryFailure::Late(Some(at)) => {
                return format!("{subject} was not received until {}", format_instant(at));
            }
            DeliveryFailure::Dropped(drop_reason) => drop_reason,
        };
        match drop_reason {
            DropReason::Lost(_) => format!("{subject} was lost"),
            DropReason::Corrupted(_) => format!("{subject} was corrupted and dropped"),
            DropReason::Overflow(_) => format!("{subject} was dropped because the queue was full"),
            DropReason::Partitioned(_) => format!("{subject} was dropped by a partition"),
            DropReason::NotSent(_) => {
                format!("node {from} failed to send message #{msg} to node {to} (omission fault)")
            }
            DropReason::NotReceived(_) => {
                format!(
                    "node {to} failed to receive message #{msg} from node {from} (omission fault)"
                )
            }
            DropReason::Down(_) => format!("{subject} was dropped because the receiver was down"),
            DropReason::ForgeryRejected(_) => {
                format!("{subject} was rejected because its sender was forged")
            }
            DropReason::SenderCrashed(_) => {
                format!("{subject} was still queued when the sender crashed")
            }
            DropReason::NoChannel => {
                format!("{subject} was dropped because the nodes are not neighbors")
            }
        }
    }
}

impl<'a> CausalHistory<'a> {
    /// Returns the undelivered messages of this history that were addressed to the affected nodes, with descriptions.
    ///
    /// For a liveness violation, there are two fallbacks if no such messages exist. The first is the undelivered
    /// messages that the affected nodes sent. The second is later messages from nodes in the causal chain, which may
    /// have carried the same information.
    pub(super) fn undelivered_messages(&self) -> Vec<(UndeliveredMessage<'a>, ExplanationStep)> {
        let to_affected = self.find_undelivered(|message, root| {
            root == self.root && self.affected.contains(&message.to)
        });
        if !to_affected.is_empty() || self.end != u64::MAX {
            return self.describe_undelivered(&to_affected);
        }
        let from_affected = self.find_undelivered(|message, root| {
            root == self.root && self.affected.contains(&message.from)
        });
        if !from_affected.is_empty() {
            return self.describe_undelivered(&from_affected);
        }
        let mut first_step: BTreeMap<NodeId, u64> = BTreeMap::new();
        for record in &self.chain {
            first_step.entry(record.node).or_insert(record.id);
        }
        self.describe_undelivered(&self.find_undelivered(|message, _| {
            let since = first_step.get(&message.from);
            let is_later = since.is_some_and(|since| *since <= message.event.id);
            is_later && self.affected.contains(&message.to)
        }))
    }

    /// Returns the messages of an earlier causal chain that failed to reach the nodes in this chain. These messages
    /// would have informed those nodes of the earlier event.
    pub(super) fn undelivered_from_earlier_chain(
        &self,
        earlier: &[&'a TraceEvent],
    ) -> Vec<(UndeliveredMessage<'a>, ExplanationStep)> {
        let Some(first) = earlier.first().filter(|first| first.id != self.root) else {
            return Vec::new();
        };
        self.describe_undelivered(&self.find_undelivered(|message, root| {
            root == first.id && self.chain_nodes.contains(&message.to)
        }))
    }

    pub(super) fn find_undelivered(
        &self,
        is_match: impl Fn(&UndeliveredMessage<'_>, u64) -> bool,
    ) -> Vec<UndeliveredMessage<'a>> {
        let all = self.events().filter_map(|(record, root)| {
            let message = UndeliveredMessage::from_event(record)?;
            let is_match = message.from != message.to && is_match(&message, root);
            is_match.then(|| self.resolve_held(message)).flatten()
        });
        all.collect()
    }

    /// Changes the cause of a held message to `Late` if the message eventually arrived. Returns `None` if it arrived by
    /// the last relevant event.
    fn resolve_held(&self, message: UndeliveredMessage<'a>) -> Option<UndeliveredMessage<'a>> {
        let arrival = self.index.arrival(message.msg);
        match arrival.filter(|_| message.cause == DeliveryFailure::Held) {
            None => Some(message),
            Some(arrival) if arrival.id <= self.end => None,
            Some(arrival) => Some(UndeliveredMessage {
                cause: DeliveryFailure::Late(Some(arrival.at)),
                ..message
            }),
        }
    }

    /// Returns why the message of `send` was still undelivered at event `until`, or `None` if it had been received by
    /// then.
    pub(super) fn delivery_failure(
        &self,
        send: &'a TraceEvent,
        until: u64,
    ) -> Option<UndeliveredMessage<'a>> {
        let TraceEventKind::Send { msg, to, text } = send.kind else {
            return None;
        };
        let end = self.index.arrival(msg);
        if end.is_some_and(|end| end.id <= until && matches!(end.kind, TraceEventKind::Recv { .. }))
        {
            return None;
        }
        let mut failures = self
            .index
            .message_events(msg)
            .filter_map(UndeliveredMessage::from_event);
        if let Some(failure) = failures.next() {
            return Some(match (failure.cause, end) {
                (DeliveryFailure::Held, Some(end)) => UndeliveredMessage {
                    cause: DeliveryFailure::Late(Some(end.at)),
                    ..failure
                },
                _ => failure,
            });
        }
        let at = end.map(|recv| recv.at);
        Some(UndeliveredMessage {
            event: send,
            msg,
            from: send.node,
            to,
            text,
            cause: DeliveryFailure::Late(at),
            fault: self.index.delaying_fault(send, to, at),
        })
    }

    /// Describes undelivered messages, with one step per group of similar messages.
    pub(super) fn describe_undelivered(
        &self,
        all: &[UndeliveredMessage<'a>],
    ) -> Vec<(UndeliveredMessage<'a>, ExplanationStep)> {
        let mut groups: Vec<(UndeliveredMessage<'a>, usize)> = Vec::new();
        let mut omitted = 0;
        for message in all {
            let is_same_group = |(first, _): &&mut (UndeliveredMessage<'a>, usize)| {
                first.group_key() == message.group_key()
            };
            if let Some((_, count)) = groups.iter_mut().find(is_same_group) {
                *count += 1;
            } else if groups.len() < LISTED_MAX {
                groups.push((*message, 1));
            } else {
                omitted += 1;
            }
        }
        let step = |(message, count): (UndeliveredMessage<'a>, usize)| {
            let text = self.index.trace.string(message.text);
            let suffix = match count {
                1 => String::new(),
                n => format!(" (and {} more like it)", n - 1),
            };
            let description = format!("{}: {text}{suffix}", message.describe());
            let step = match message.fault {
                Some(fault) => self.index.fault_step(message.event, fault, description),
                None => self.index.event_step(message.event, description),
            };
            (message, step)
        };
        let mut steps: Vec<(UndeliveredMessage<'a>, ExplanationStep)> =
            groups.into_iter().map(step).collect();
        if let (Some((last, step)), true) = (steps.last().cloned(), omitted > 0) {
            let s = if omitted == 1 { "" } else { "s" };
            let text = format!("… and {omitted} more undelivered message{s}");
            let (cause, span) = (None, None);
            let event = step.event;
            steps.push((
                last,
                ExplanationStep {
                    event,
                    text,
                    cause,
                    span,
                },
            ));
        }
        steps
    }
}
