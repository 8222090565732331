//! `Topics`: a topic-based publish/subscribe broker, as in MQTT.

use protocols::messaging::publish_subscribe::{
    Broker, BrokerSettings, Client, ClientSettings, Message, PubSubCluster, QoS,
};
use protocols::messaging::queue::Overflow;
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::queue::{ALL_RESTART, BROKER, MAX_COUNT};
use scenarios::format::{
    Code, Diagnostic, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo,
    Template, flag, integer, one_of, positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `Topics`.
#[derive(Clone, Copy, Debug)]
pub struct Topics {
    qos: QoS,
    persistent_sessions: bool,
    retry_interval: SimDuration,
    max_in_flight: Option<u32>,
    receipts: bool,
    prefetch: Option<u32>,
    max_backlog: Option<u32>,
    overflow: Overflow,
}

impl ProtocolSpec for Topics {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Topics",
        description: "publish/subscribe broker with topics (MQTT)",
        messages: MessageComplexity::Approximate("2+2*s for s subscribers"),
        source: "MQTT 3.1.1",
        layers: &["Client or Broker"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "notification_dropped",
            description: "an event was dropped because the subscriber's queue was full",
        },
        MarkInfo {
            name: "duplicate_event",
            description: "a client ignored a duplicate event",
        },
        MarkInfo {
            name: "broker_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    const GAUGES: &'static [Metric] = &[Metric::gauge(
        "depth",
        "unacknowledged events, counted once per subscriber",
    )];
    // A lost message is retransmitted only after a timeout, so the template needs a long deadline.
    const TEMPLATE: Template = Template {
        parameters: "qos: ExactlyOnce",
        ..Template::LONG_DEADLINE
    };
    type Port = PubSubCluster;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use QoS::{AtLeastOnce, AtMostOnce, ExactlyOnce};
        let doc = "Quality of service (QoS): send once, retransmit until acknowledged, or also deduplicate";
        let qos = one_of([AtMostOnce, AtLeastOnce, ExactlyOnce]).or(AtLeastOnce);
        let qos = args.field("qos", qos.vary(&["ExactlyOnce"]), doc);
        let doc = "Whether subscriptions survive a client's crash; events are queued while the client is down";
        let persistent_sessions = args.field("durable", flag().or(true), doc);
        let doc = "Retransmission timeout of clients and the broker";
        let retry_interval = positive_time().or(SimDuration::from_secs(1));
        let retry_interval = args.field(
            "retry",
            retry_interval.vary(&[r#""200ms""#, r#""500ms""#]),
            doc,
        );
        let doc = "Maximum number of unacknowledged publishes per client; 1 preserves their order. Default: unlimited.";
        let max_in_flight =
            args.optional("in_flight", integer(1..=MAX_COUNT).vary(&["1", "2"]), doc);
        let doc = "Whether publishers are notified of subscribers that have not acknowledged an event within `retry`";
        let receipts = args.field("receipts", flag().or(false).vary(&["true"]), doc);
        let doc = "Maximum number of unacknowledged events per subscriber. Default: unlimited.";
        let prefetch = args.optional("prefetch", integer(1..=MAX_COUNT).vary(&["1", "2"]), doc);
        let doc = "Maximum number of queued events per subscriber. Default: unlimited.";
        let max_backlog = args.optional(
            "limit",
            integer(1..=MAX_COUNT)
                .vary(&["1", "3"])
                .forfeits(&["every_subscriber_notified", "every_miss_reported"]),
            doc,
        );
        let doc = "Behavior of a full queue: reject the new event, or drop the oldest one";
        let overflow = one_of([Overflow::Reject, Overflow::DropOldest]).or(Overflow::Reject);
        let overflow = args.field("overflow", overflow, doc);
        for (is_set, field) in [
            (max_in_flight.is_some(), "in_flight"),
            (prefetch.is_some(), "prefetch"),
            (max_backlog.is_some(), "limit"),
        ] {
            if is_set && qos == AtMostOnce && !args.is_describing() {
                let title = "nothing is queued with at-most-once delivery";
                let diagnostic = Diagnostic::error(Code::S106, args.span_of(field), title);
                args.report(diagnostic.label("remove this, or change `qos`"));
            }
        }
        Topics {
            qos,
            persistent_sessions,
            retry_interval,
            max_in_flight,
            receipts,
            prefetch,
            max_backlog,
            overflow,
        }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(ALL_RESTART)
    }

    /// Returns whether `node` is a client. Every node except the broker is a client.
    fn accepts_requests(&self, node: NodeId) -> bool {
        node != BROKER
    }

    fn role(&self, node: NodeId) -> &'static str {
        match node {
            BROKER => "broker",
            _ => "client",
        }
    }

    fn layers(
        self,
        node: NodeId,
    ) -> impl Protocol<Offers = PubSubCluster, Needs = Link<Message, FairLoss>> {
        let Topics {
            qos,
            persistent_sessions,
            retry_interval,
            max_in_flight,
            receipts,
            prefetch,
            max_backlog,
            overflow,
        } = self;
        if node == BROKER {
            return Either::Right(Broker::new(BrokerSettings {
                qos,
                persistent_sessions,
                retry_interval,
                receipts,
                prefetch,
                max_backlog,
                overflow,
            }));
        }
        Either::Left(Client::new(ClientSettings {
            broker: BROKER,
            qos,
            retry_interval,
            max_in_flight,
        }))
    }
}
