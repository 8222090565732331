//! Messaging properties and their checkers.
//!
//! Checkers identify messages by their IDs. They ignore indications from Byzantine
//! nodes.
//!
//! The checkers assume a well-formed history. A producer reports `Published` once, before any other
//! event of that message except `Partitioned`, which directly precedes it. It reports `Announced`
//! before the change is committed and before the change's event is processed. A rejected message is
//! not accepted later.
//!
//! An accepted message, a committed change and a replay are obligations of the system, so they
//! survive the crash of the node that reported them.

mod acceptance_metrics;
mod dual_write;
mod effects;
mod every_publish_answered;
mod every_record_replayed;
mod every_reply_received;
mod exact_counts;
mod key_order;
mod message_metrics;
mod no_duplicate_effect;
mod no_early_event;
mod no_leaked_field;
mod no_lost_message;
mod partition_order;
#[cfg(test)]
mod tests;

use super::port::Messaging;
pub use acceptance_metrics::AcceptanceMetrics;
use base::property_table::properties;
use kernel::property::eventually;

use dual_write::{DualWritePart, dual_write};
use every_publish_answered::every_publish_answered;
use every_record_replayed::every_record_replayed;
pub use every_reply_received::EveryReplyReceived;
pub use exact_counts::ExactCounts;
pub use key_order::KeyOrder;
pub use message_metrics::MessageMetrics;
pub use no_duplicate_effect::NoDuplicateEffect;
use no_early_event::no_early_event;
use no_leaked_field::no_leaked_field;
pub use no_lost_message::NoLostMessage;
use partition_order::partition_order;

properties! {
    /// The properties that a scenario can assert for a queue or a log.
    pub const ASSERTABLE;
    pub fn checker() -> Messaging;

    Liveness no_lost_message [cross_node] => eventually(NoLostMessage::default()),
        "Every accepted message is eventually processed from each queue that it was routed to, or \
         the broker reports it as expired, dropped or dead-lettered.";
    Safety no_duplicate_effect => NoDuplicateEffect::default(),
        "No message is processed twice from one queue. A recovering consumer may report a message \
         from its inbox again; that is not a duplicate.";
    Safety key_order => KeyOrder::default(),
        "Messages of one producer with the same key are processed in the order in which they were \
         published.";
    Safety partition_order => partition_order(),
        "The messages of a queue, or the records of a partition, are processed in their stored \
         order, regardless of the producer.";
    Liveness every_publish_answered => every_publish_answered(),
        "Every message that a correct producer publishes is eventually accepted or rejected.";
    Liveness every_reply_received => eventually(EveryReplyReceived::default()),
        "Unless a producer crashes permanently, each of its requests eventually gets a reply that \
         it can match to the request.";
    Liveness no_lost_event [cross_node] => dual_write(DualWritePart::Event),
        "If a producer commits a state change, its event is eventually processed.";
    Liveness no_ghost_event [cross_node] => dual_write(DualWritePart::Change),
        "If an event is processed, its state change is eventually committed.";
    Safety no_early_event => no_early_event(),
        "An event is processed only after its state change has been committed.";
    Safety no_leaked_field => no_leaked_field(),
        "No consumer receives a field that its queue is not permitted to see (`allowed_fields`).";
    Liveness every_record_replayed [cross_node] => every_record_replayed(),
        "When a log is replayed from its beginning, every record that was accepted and not deleted \
         is eventually processed again.";
    Liveness exact_counts [cross_node] => eventually(ExactCounts::default()),
        "For each key, once its records stop arriving, the reported counts eventually add up to \
         the number of accepted records.";
}
