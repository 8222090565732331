//! Messages that producers exchange with the broker, with consumers and with transaction
//! participants.

use alloc::vec::Vec;
use core::fmt;

use consensus::atomic_commit::TransactionOutcome;
use macros::payload;

use crate::{MessageBody, MessageId, Publish, Replay};

/// A message to or from a producer.
#[payload]
pub enum ProducerMessage {
    /// Producer to broker: publishes one message.
    Publish {
        /// Message ID.
        id: MessageId,
        /// Message content.
        publish: Publish,
    },
    /// Producer to broker: requests redelivery of stored messages.
    Replay {
        /// ID of this request, from the same sequence as the producer's message IDs.
        id: MessageId,
        /// Range of messages to replay.
        replay: Replay,
    },
    /// Broker to producer: a publisher confirm.
    Confirm {
        /// ID of the message, batch or replay request.
        id: MessageId,
        /// Whether the broker accepted or rejected the message, batch or request.
        status: ConfirmStatus,
    },
    /// Producer to broker: publishes a batch, which the broker accepts or rejects as a whole.
    Batch {
        /// Batch ID, which is the ID of its first message.
        id: MessageId,
        /// Messages and their IDs.
        messages: Vec<(MessageId, Publish)>,
    },
    /// Broker to producer: delivers the reply to a request.
    Reply {
        /// Offset of the reply in the broker's store.
        offset: u64,
        /// ID of the reply. It equals the request's ID, except that it names the reply queue.
        id: MessageId,
    },
    /// Producer to broker: acknowledges a reply.
    ReplyAck {
        /// Offset of the reply in the broker's store.
        offset: u64,
        /// ID of the reply.
        id: MessageId,
    },
    /// Consumer to producer: requests the details of a thin event, which is an event that only
    /// identifies a change.
    DetailsRequest(MessageId),
    /// Producer to consumer: the details of a thin event.
    DetailsResponse(MessageId, MessageBody),
    /// A two-phase commit message between a producer and a participant.
    Transaction {
        /// Event ID, which also identifies the transaction.
        id: MessageId,
        /// Two-phase commit message.
        step: TransactionMessage,
    },
}

/// The result that the broker reports in a publisher confirm.
#[payload(Copy)]
pub enum ConfirmStatus {
    /// The broker has taken responsibility for the message (`basic.ack`).
    Accepted,
    /// The broker rejected the message, for example because the queue is full (`basic.nack`).
    Rejected,
}

impl fmt::Display for ProducerMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProducerMessage::Publish { id, publish } => {
                write!(f, "Publish{{{id} {}}}", publish.key)
            }
            ProducerMessage::Replay { id, replay } => write!(f, "Replay{{{id} {replay}}}"),
            ProducerMessage::Confirm { id, status } => write!(f, "Confirm{{{id} {status:?}}}"),
            ProducerMessage::Batch { id, messages } => {
                write!(f, "Batch{{{id}, {}}}", messages.len())
            }
            ProducerMessage::Reply { id, .. } => write!(f, "Reply{{{id}}}"),
            ProducerMessage::ReplyAck { id, .. } => write!(f, "ReplyAck{{{id}}}"),
            ProducerMessage::DetailsRequest(id) => write!(f, "DetailsRequest{{{id}}}"),
            ProducerMessage::DetailsResponse(id, _) => write!(f, "DetailsResponse{{{id}}}"),
            ProducerMessage::Transaction { id, step } => step.fmt_with_id(*id, f),
        }
    }
}

/// A two-phase commit message between the coordinator and a participant.
#[payload]
pub enum TransactionMessage {
    /// Coordinator to participant: requests a vote on the change that the enclosed event describes.
    Prepare(Publish),
    /// Participant to coordinator: the vote.
    Vote(TransactionOutcome),
    /// Coordinator to participant: the decision.
    Decision(TransactionOutcome),
    /// Participant to coordinator: the decision has been persisted.
    Ack,
}

impl TransactionMessage {
    /// Formats this message of transaction `id` for the trace.
    fn fmt_with_id(&self, id: MessageId, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TransactionMessage::Prepare(event) => write!(f, "Prepare{{{id} {}}}", event.key),
            TransactionMessage::Vote(vote) => write!(f, "Vote{{{id} {vote}}}"),
            TransactionMessage::Decision(decision) => write!(f, "Decision{{{id} {decision}}}"),
            TransactionMessage::Ack => write!(f, "Ack{{{id}}}"),
        }
    }
}
