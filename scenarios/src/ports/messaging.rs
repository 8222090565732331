//! Scenario bindings for producer-consumer messaging, used by message queues and partitioned logs.

use std::sync::Arc;

use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;
use spec::messaging::property::{ASSERTABLE, AcceptanceMetrics, MessageMetrics, checker};
use spec::messaging::{
    MessageBody, MessageProperties, Messaging, MessagingCluster, MessagingRequest, Publish, Replay,
    adapt_to_cluster,
};

use super::build_property_specs;
use crate::format::{Fields, Variation, flag, integer, list, size, text, time};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

fn parse_publish(f: &mut Fields<'_>) -> Publish {
    let doc = "Message key. Messages with the same key can be kept in order.";
    let key = f.field("key", text().or(String::new()), doc);
    let doc = "Message priority. A queue delivers higher priorities first.";
    let priority = f.field("priority", integer(0..=u8::MAX).or(0), doc);
    let doc = "Whether this is a poison message, which queue consumers always fail to process";
    let poison = f.field("poison", flag().or(false), doc);
    let properties = properties(f);
    Publish {
        key: Text::from(key.as_str()),
        priority,
        poison,
        properties: (properties != MessageProperties::default()).then(|| Arc::new(properties)),
    }
}

fn properties(f: &mut Fields<'_>) -> MessageProperties {
    let doc = "Exchange to publish to. Default: the default exchange.";
    let exchange = f.field("exchange", text().or(String::new()), doc);
    let doc = "Headers that `Headers` exchanges route on, such as `format=pdf`";
    let headers = f.field("headers", list(text()), doc);
    let doc =
        "Reject the message if it cannot be routed to a queue. Otherwise it is dropped silently.";
    let mandatory = f.field("mandatory", flag().or(false), doc);
    let doc = "Delay before a queued message becomes available to consumers";
    let delay = f.field("delay", time().or(SimDuration::ZERO), doc);
    let doc = "Queue for the reply, which makes this message a request";
    let reply_to = f.field("reply_to", text().or(String::new()), doc);
    MessageProperties {
        exchange: Text::from(exchange.as_str()),
        headers: headers
            .iter()
            .map(|header| Text::from(header.as_str()))
            .collect(),
        mandatory,
        delay,
        reply_to: Text::from(reply_to.as_str()),
        body: {
            let bytes = f.optional("size", size(), "Additional payload size. Default: none.");
            MessageBody::from_size(bytes.unwrap_or(0), "size", f)
        },
    }
}

impl PortSpec for MessagingCluster<Messaging> {
    const OPERATIONS: &'static [&'static str] = &["Publish", "Change", "Replay"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[
        Variation::of(&[r#"Publish(key: "extra {n}")"#, r#"Change(key: "extra")"#]),
        Variation::of(&["Replay"]).forfeits(&[
            "no_duplicate_effect",
            "key_order",
            "partition_order",
        ]),
    ];

    fn read(operation: &mut Fields<'_>) -> Option<Req<Self>> {
        Some(Either::Left(match operation.name() {
            "Publish" => MessagingRequest::Publish(parse_publish(operation)),
            "Change" => MessagingRequest::Change(parse_publish(operation)),
            "Replay" => {
                let doc = "Offset from which to replay retained messages: the dead letters of a queue, or the records in each partition of a log";
                let start_offset = operation.field("from", integer(0..=u64::MAX).or(0), doc);
                let doc = "Consumer group to replay to, as a 1-based index into `groups`. Default: all groups.";
                let group = operation.optional("group", integer(1..=u8::MAX), doc);
                let group = group.unwrap_or(0);
                MessagingRequest::Replay(Replay {
                    start_offset,
                    group,
                })
            }
            _ => return None,
        }))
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
