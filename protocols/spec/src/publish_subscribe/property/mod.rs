//! Publish/subscribe properties and their checkers.

mod every_subscriber_notified;
mod latency;
mod no_duplicate_notification;
mod no_unwanted_notification;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;

use sim_core::kernel::property::{Property, PropertyInfo, PropertyKind};

use super::port::PubSub;
pub use every_subscriber_notified::EverySubscriberNotified;
pub use latency::NotificationLatency;
pub use no_duplicate_notification::NoDuplicateNotification;
pub use no_unwanted_notification::NoUnwantedNotification;

/// The properties that a scenario can assert for publish/subscribe.
pub const ASSERTABLE: &[PropertyInfo] = &[
    PropertyInfo::new(
        "every_subscriber_notified",
        PropertyKind::Liveness,
        "A client that is subscribed when an event is published eventually receives it, unless the client crashes permanently.",
    ),
    PropertyInfo::new(
        "every_miss_reported",
        PropertyKind::Liveness,
        "A subscribed client eventually receives each event, or the publisher is notified that it did not.",
    ),
    PropertyInfo::new(
        "no_duplicate_notification",
        PropertyKind::Safety,
        "No client receives an event twice. Repeating a journal entry at recovery does not count.",
    ),
    PropertyInfo::new(
        "no_unwanted_notification",
        PropertyKind::Safety,
        "No client receives an event on a topic that it never subscribed to.",
    ),
];

/// Returns the checker for the property `name`, or `None` if the name is unknown.
#[must_use]
pub fn checker(name: &str) -> Option<Box<dyn Property<PubSub>>> {
    Some(match name {
        "every_subscriber_notified" => Box::new(EverySubscriberNotified::default()),
        "every_miss_reported" => Box::new(EverySubscriberNotified::allowing_reported_misses()),
        "no_duplicate_notification" => Box::new(NoDuplicateNotification::default()),
        "no_unwanted_notification" => Box::new(NoUnwantedNotification::default()),
        _ => return None,
    })
}
