//! A message queue. Producers publish messages to a broker, which ensures that one consumer
//! processes each message.
//!
//! Source: the models of AMQP 0-9-1 and Amazon SQS; Kleppmann 2017, chapter 11. Without failures,
//! each message costs 4 network messages: publish, confirm, deliver and acknowledge.

mod broker;
mod consumer;
mod declarations;
mod exchange;
mod fields;
mod message;
mod mirror;
mod protocol_spec;
mod queue_state;
mod settings;
mod store;
#[cfg(test)]
mod tests;

pub use crate::HeaderCondition;
pub use crate::UnknownVersionPolicy;
pub use broker::{Broker, BrokerTimer};
pub use consumer::{
    AckMode, Consumer, ConsumerSettings, ConsumerStorage, ConsumerTimer, ConsumerWrite, Inbox,
    PollSettings, StoreMode, StoreSettings,
};
pub use exchange::{Binding, Exchange, ExchangeType, HeaderMatch, RoutingTable};
pub use fields::FieldPolicy;
pub use message::{ConsumerMessage, Delivery, InboxEntry, Message};
pub use mirror::{MirrorMessage, MirrorSettings};
pub use protocol_spec::QueueSettings;
pub use settings::{BrokerSettings, ConfirmMode, Overflow, QueueConfig, QueueLimit, QueueOrdering};
pub use store::{QueueChange, QueueStore, StoredMessage};
