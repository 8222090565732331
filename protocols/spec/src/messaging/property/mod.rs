//! Messaging properties and their checkers.
//!
//! Checkers identify messages by their IDs. They ignore indications from Byzantine and excluded nodes.
//!
//! The checkers assume a well-formed history. A producer reports `Published` once, before any other event of that
//! message. It reports `Announced` before the change is committed and before the change's event is processed. A
//! rejected message is not accepted later.
//!
//! An obligation is canceled if the producer of the message becomes Byzantine. An obligation to replay a record is
//! canceled if the broker that started the replay becomes Byzantine.

mod acceptance_metrics;
mod dual_write;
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
mod repeat_tracker;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::Messaging;
pub use acceptance_metrics::AcceptanceMetrics;
pub use dual_write::{DualWrite, DualWritePart};
pub use every_publish_answered::EveryPublishAnswered;
pub use every_record_replayed::EveryRecordReplayed;
pub use every_reply_received::EveryReplyReceived;
pub use exact_counts::ExactCounts;
pub use key_order::KeyOrder;
pub use message_metrics::MessageMetrics;
pub use no_duplicate_effect::NoDuplicateEffect;
pub use no_early_event::NoEarlyEvent;
pub use no_leaked_field::NoLeakedField;
pub use no_lost_message::NoLostMessage;
pub use partition_order::PartitionOrder;

/// The properties that a scenario can assert for a queue or a log.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo::new(
        "no_lost_message",
        PropertyKind::Liveness,
        "Every accepted message is eventually processed from each queue that it was routed to, or the broker \
            reports it as expired, dropped or dead-lettered.",
    ),
    PropertyInfo::new(
        "no_duplicate_effect",
        PropertyKind::Safety,
        "No message is processed twice from one queue. A recovering consumer may report a message from its inbox again; that is not a duplicate.",
    ),
    PropertyInfo::new(
        "key_order",
        PropertyKind::Safety,
        "Messages of one producer with the same key are processed in the order in which they were published.",
    ),
    PropertyInfo::new(
        "partition_order",
        PropertyKind::Safety,
        "The messages of a queue, or the records of a partition, are processed in their stored order, regardless of the producer.",
    ),
    PropertyInfo::new(
        "every_publish_answered",
        PropertyKind::Liveness,
        "Every message that a correct producer publishes is eventually accepted or rejected.",
    ),
    PropertyInfo::new(
        "every_reply_received",
        PropertyKind::Liveness,
        "Unless a producer crashes permanently, each of its requests eventually gets a reply that it can match to the request.",
    ),
    PropertyInfo::new(
        "no_lost_event",
        PropertyKind::Liveness,
        "If a producer commits a state change, its event is eventually processed.",
    ),
    PropertyInfo::new(
        "no_ghost_event",
        PropertyKind::Liveness,
        "If an event is processed, its state change is eventually committed.",
    ),
    PropertyInfo::new(
        "no_early_event",
        PropertyKind::Safety,
        "An event is processed only after its state change has been committed.",
    ),
    PropertyInfo::new(
        "no_leaked_field",
        PropertyKind::Safety,
        "No consumer receives a field that its queue is not permitted to see (`allowed_fields`).",
    ),
    PropertyInfo::new(
        "every_record_replayed",
        PropertyKind::Liveness,
        "When a log is replayed from its beginning, every record that was accepted and not deleted is eventually processed again.",
    ),
    PropertyInfo::new(
        "exact_counts",
        PropertyKind::Liveness,
        "For each key, once its records stop arriving, the reported counts eventually add up to the number of accepted records.",
    ),
];

/// Returns the checker for the property `name`, or `None` if the name is unknown.
#[must_use]
pub fn checker(name: &str) -> Option<Box<dyn Property<Messaging>>> {
    Some(match name {
        "no_lost_message" => Box::new(NoLostMessage::default()),
        "no_duplicate_effect" => Box::new(NoDuplicateEffect::default()),
        "key_order" => Box::new(KeyOrder::default()),
        "partition_order" => Box::new(PartitionOrder::default()),
        "every_publish_answered" => Box::new(EveryPublishAnswered::default()),
        "every_reply_received" => Box::new(EveryReplyReceived::default()),
        "no_lost_event" => Box::new(DualWrite::new(DualWritePart::Event)),
        "no_ghost_event" => Box::new(DualWrite::new(DualWritePart::Change)),
        "no_early_event" => Box::new(NoEarlyEvent::default()),
        "no_leaked_field" => Box::new(NoLeakedField::default()),
        "every_record_replayed" => Box::new(EveryRecordReplayed::default()),
        "exact_counts" => Box::new(ExactCounts::default()),
        _ => return None,
    })
}
