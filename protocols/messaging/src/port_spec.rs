//! The workload operations, properties and metrics of producer-consumer messaging, used by message
//! queues and partitioned logs.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::canonical::digest;
use kernel::either::Either;
use kernel::port_spec::{Correlate, Correlation, MetricSpec, PortSpec, PropertySpec};
use kernel::property::Observation;
use kernel::settings::Variation;
use kernel::text::Text;
use kernel::time::SimDuration;

use crate::MessageEvent;
use crate::property::{ASSERTABLE, AcceptanceMetrics, MessageMetrics, checker};
use crate::{
    MessageBody, MessageProperties, Messaging, MessagingCluster, MessagingRequest, Publish, Replay,
    adapt_to_cluster,
};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Publish a message to the broker.
    Publish(MessageArguments),
    /// Change the producer's state and publish the change.
    Change(MessageArguments),
    /// Make the broker redeliver the messages that it retains.
    Replay {
        /// Offset from which to replay retained messages: the dead letters of a queue, or the
        /// records in each partition of a log.
        #[setting(default = 0)]
        from: u64,
        /// Consumer group to replay to, as a 1-based index into `groups`. Default: all groups.
        #[setting(range = 1..=u8::MAX)]
        group: Option<u8>,
    },
}

/// The arguments that describe a message.
#[derive(macros::Settings)]
pub struct MessageArguments {
    /// Message key. Messages with the same key can be kept in order.
    #[setting(default = "")]
    key: Text,
    /// Message priority. A queue delivers higher priorities first.
    #[setting(default = 0)]
    priority: u8,
    /// Whether this is a poison message, which queue consumers always fail to process.
    #[setting(default = false)]
    poison: bool,
    /// Exchange to publish to. Default: the default exchange.
    #[setting(default = "")]
    exchange: Text,
    /// Headers that `Headers` exchanges route on, such as `format=pdf`.
    headers: Vec<Text>,
    /// Reject the message if it cannot be routed to a queue. Otherwise it is dropped silently.
    #[setting(default = false)]
    mandatory: bool,
    /// Delay before a queued message becomes available to consumers.
    #[setting(default = "0s")]
    delay: SimDuration,
    /// Queue for the reply, which makes this message a request.
    #[setting(default = "")]
    reply_to: Text,
    /// Additional payload size. Default: none.
    #[setting(size, from = Option<u64>, map = MessageBody::from_size(size.unwrap_or(0), "size", reader))]
    size: MessageBody,
}

impl From<MessageArguments> for Publish {
    fn from(arguments: MessageArguments) -> Publish {
        let properties = MessageProperties {
            exchange: arguments.exchange,
            headers: arguments.headers,
            mandatory: arguments.mandatory,
            delay: arguments.delay,
            reply_to: arguments.reply_to,
            body: arguments.size,
        };
        Publish {
            key: arguments.key,
            priority: arguments.priority,
            poison: arguments.poison,
            properties: (properties != MessageProperties::default()).then(|| Arc::new(properties)),
        }
    }
}

impl PortSpec for MessagingCluster<Messaging> {
    type Operation = Operation;

    const RESULT_KINDS: &'static [&'static str] = &["Processed"];

    const SAMPLE_OPERATIONS: &'static [Variation] = &[
        Variation::of(&[r#"Publish(key: "extra {n}")"#, r#"Change(key: "extra")"#]),
        Variation::of(&["Replay"]).forfeits(&[
            "no_duplicate_effect",
            "key_order",
            "partition_order",
        ]),
    ];

    const CORRELATE: Option<Correlate<Self>> = Some(|observation| match observation {
        Observation::Requested(_, Either::Left(MessagingRequest::Replay(_))) => {
            Some(Correlation::Unsupported)
        }
        Observation::Indicated(_, Either::Left(MessageEvent::Published(id))) => {
            Some(Correlation::Started(digest(id).hash))
        }
        Observation::Indicated(
            _,
            Either::Left(MessageEvent::Accepted(id) | MessageEvent::Rejected(id)),
        ) => Some(Correlation::Finished(digest(id).hash)),

        _ => None,
    });

    fn request(operation: Operation) -> Self::Request {
        Either::Left(match operation {
            Operation::Publish(message) => MessagingRequest::Publish(message.into()),
            Operation::Change(message) => MessagingRequest::Change(message.into()),
            Operation::Replay { from, group } => {
                MessagingRequest::Replay(Replay { start_offset: from, group: group.unwrap_or(0) })
            }
        })
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| {
            checker(name).map(adapt_to_cluster)
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![
            MetricSpec {
                metrics: MessageMetrics::METRICS,
                observer: |_, _| adapt_to_cluster(Box::new(MessageMetrics::default())),
            },
            MetricSpec {
                metrics: AcceptanceMetrics::METRICS,
                observer: |_, _| adapt_to_cluster(Box::new(AcceptanceMetrics::default())),
            },
        ]
    }
}
