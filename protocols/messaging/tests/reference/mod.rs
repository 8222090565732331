//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod messaging;
mod publish_subscribe;
mod saga;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[
    reference::<messaging::Port>("messaging", "no_lost_message", messaging::check)
        .with_precondition(messaging::is_well_formed),
    reference::<::messaging::publish_subscribe::PubSubCluster>(
        "pubsub",
        "no_unwanted_notification",
        publish_subscribe::check,
    )
    .with_precondition(publish_subscribe::is_well_formed),
    reference::<::messaging::saga::SagaCluster>("saga", "all_or_nothing", saga::check)
        .with_precondition(saga::is_well_formed),
];
