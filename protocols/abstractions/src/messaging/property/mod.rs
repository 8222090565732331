//! What messaging promises, and who checks it.
//!
//! Checkers tell messages apart by their names. They ignore what failed processes say.
//!
//! The checkers assume a well-formed history: a producer reports `Published` once, before any other event of that message, and `Announced`
//! before the change is committed or its event is processed. A rejected message is not accepted later.
//!
//! An obligation lapses when the producer of its message, or the broker that started its replay, becomes Byzantine.

mod acceptance;
mod change_and_event;
mod every_publish_answered;
mod every_record_replayed;
mod every_reply_received;
mod exact_counts;
mod key_order;
mod measures;
mod no_duplicate_effect;
mod no_early_event;
mod no_leaked_field;
mod no_lost_message;
mod partition_order;
mod repeats;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::property::{About, Kind, Property};

use super::port::Messaging;
pub use acceptance::Acceptance;
pub use change_and_event::{ChangeAndEvent, Missing};
pub use every_publish_answered::EveryPublishAnswered;
pub use every_record_replayed::EveryRecordReplayed;
pub use every_reply_received::EveryReplyReceived;
pub use exact_counts::ExactCounts;
pub use key_order::KeyOrder;
pub use measures::Measures;
pub use no_duplicate_effect::NoDuplicateEffect;
pub use no_early_event::NoEarlyEvent;
pub use no_leaked_field::NoLeakedField;
pub use no_lost_message::NoLostMessage;
pub use partition_order::PartitionOrder;

/// The properties that can be asked of a queue or a log.
pub const ASKABLE: &[About] = &[
    About::new(
        "no_lost_message",
        Kind::Liveness,
        "Every message that was accepted is eventually processed, from each queue that it went to, or the broker says what became of it: expired, dropped, dead letter.",
    ),
    About::new(
        "no_duplicate_effect",
        Kind::Safety,
        "No message is processed twice from one queue; what a consumer says again in the instant of its recovery is its inbox, and does not count.",
    ),
    About::new(
        "key_order",
        Kind::Safety,
        "Messages of one producer with the same key are processed in the order in which they were published.",
    ),
    About::new(
        "partition_order",
        Kind::Safety,
        "Messages of a queue, or records of a partition of a log, are processed in the order in which they stand there, whoever has published them.",
    ),
    About::new(
        "every_publish_answered",
        Kind::Liveness,
        "Every message that a correct producer publishes is eventually accepted or refused.",
    ),
    About::new(
        "every_reply_received",
        Kind::Liveness,
        "Every request of a producer that is not down for good is eventually replied to, and the producer knows to which request the reply belongs.",
    ),
    About::new(
        "no_lost_event",
        Kind::Liveness,
        "If a producer has committed a change, the event that tells of it is eventually processed.",
    ),
    About::new(
        "no_ghost_event",
        Kind::Liveness,
        "If an event is processed, the change that it tells of is eventually committed.",
    ),
    About::new(
        "no_early_event",
        Kind::Safety,
        "When an event is processed, the change that it tells of has been committed.",
    ),
    About::new(
        "no_leaked_field",
        Kind::Safety,
        "No consumer gets a message with a field that its queue has no right to know (`may_know`).",
    ),
    About::new(
        "every_record_replayed",
        Kind::Liveness,
        "When a log is replayed from its beginning, every record that was accepted and not deleted is eventually processed again.",
    ),
    About::new(
        "exact_counts",
        Kind::Liveness,
        "Once no more records of a key come, its counts eventually add up to the number of records that were accepted.",
    ),
];

/// The checker of the property `name`, if there is one.
#[must_use]
pub fn checker(name: &str) -> Option<Box<dyn Property<Messaging>>> {
    Some(match name {
        "no_lost_message" => Box::new(NoLostMessage::default()),
        "no_duplicate_effect" => Box::new(NoDuplicateEffect::default()),
        "key_order" => Box::new(KeyOrder::default()),
        "partition_order" => Box::new(PartitionOrder::default()),
        "every_publish_answered" => Box::new(EveryPublishAnswered::default()),
        "every_reply_received" => Box::new(EveryReplyReceived::default()),
        "no_lost_event" => Box::new(ChangeAndEvent::new(Missing::Event)),
        "no_ghost_event" => Box::new(ChangeAndEvent::new(Missing::Change)),
        "no_early_event" => Box::new(NoEarlyEvent::default()),
        "no_leaked_field" => Box::new(NoLeakedField::default()),
        "every_record_replayed" => Box::new(EveryRecordReplayed::default()),
        "exact_counts" => Box::new(ExactCounts::default()),
        _ => return None,
    })
}
