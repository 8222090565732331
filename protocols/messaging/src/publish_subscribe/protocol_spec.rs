//! `Topics`: a topic-based publish/subscribe broker, as in MQTT.

use alloc::vec;
use alloc::vec::Vec;

use base::MAX_COUNT;
use kernel::prelude::*;
use kernel::property::Metric;

use super::{
    BacklogOverflow, Broker, BrokerSettings, Client, ClientSettings, PubSubCluster, QoS, Request,
    Watch,
};
use crate::common::BROKER;

/// The settings of `Topics`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    notification_dropped = "an event was dropped because the subscriber's queue was full",
    duplicate_event = "a client ignored a duplicate event",
    broker_message_rejected = "a node received an unexpected message"
)]
pub struct TopicsSettings {
    /// Quality of service (QoS): send once, retransmit until acknowledged, or also deduplicate.
    #[setting(default = AtLeastOnce, vary = [ExactlyOnce])]
    qos: QoS,
    /// Whether subscriptions survive a client's crash; events are queued while the client is down.
    #[setting(name = "durable", default = true)]
    persistent_sessions: bool,
    /// Retransmission timeout of clients and the broker.
    #[setting(name = "retry_every", default = "1s", positive, vary = ["200ms", "500ms"])]
    retry_interval: SimDuration,
    /// Maximum number of unacknowledged publishes per client; 1 preserves their order. Default:
    /// unlimited.
    #[setting(name = "in_flight", range = 1..=MAX_COUNT, vary = [1, 2])]
    max_in_flight: Option<u32>,
    /// Whether publishers are notified of subscribers that have not acknowledged an event within
    /// `retry_every`.
    #[setting(default = false, vary = [true])]
    receipts: bool,
    /// Maximum number of unacknowledged events per subscriber. Default: unlimited.
    #[setting(range = 1..=MAX_COUNT, vary = [1, 2])]
    prefetch: Option<u32>,
    /// Maximum number of queued events per subscriber, in addition to `prefetch`. Default:
    /// unlimited.
    #[setting(name = "limit", range = 1..=MAX_COUNT, vary = [1, 3])]
    #[setting(forfeits = &["every_subscriber_notified", "every_miss_reported"])]
    max_backlog: Option<u32>,
    /// Behavior of a full queue: drop the new or the oldest event for that subscriber, or reject
    /// the publish.
    #[setting(default = DropNewest)]
    overflow: BacklogOverflow,
}

impl ProtocolSpec for TopicsSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Topics",
        description: "publish/subscribe broker with topics (MQTT)",
        messages: MessageComplexity::Approximate("2+2*s for s subscribers"),
        source: "MQTT 3.1.1",
        layers: &["Client or Broker"],
        fault_model: FaultModel::CrashRecovery,
        metrics: &[Metric::gauge("depth", "unacknowledged events, counted once per subscriber")],
        // A lost message is retransmitted only after a timeout, so the template needs a long
        // deadline.
        template: Template {
            parameters: "qos: ExactlyOnce",
            workload: &[
                r#"(at: "1ms", node: 2, do: Subscribe("hello"))"#,
                r#"(at: "501ms", every: "1s", count: 3, node: 1, do: Publish("hello"))"#,
            ],
            ..Template::LONG_DEADLINE
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = PubSubCluster;
    type Links = FairLoss;

    /// Applies the rules for wildcards of MQTT 5.0, §4.7.
    fn check(&self, operation: &dyn Reader, request: &Req<Self::Port>) {
        let (field, name, allows_wildcards) = match request {
            Either::Left(Request::Publish { topic, .. }) => ("topic", &topic.name, false),
            Either::Left(
                Request::Subscribe(pattern)
                | Request::Unsubscribe(pattern)
                | Request::Watch(Watch { pattern, .. }),
            ) => ("pattern", &pattern.0.name, true),
            Either::Right(_) => return,
        };
        let is_valid = |(from_end, level): (usize, &str)| {
            !level.contains(['+', '#'])
                || allows_wildcards && (level == "+" || level == "#" && from_end == 0)
        };
        let label = match name.as_str() {
            "" => "it must not be empty",
            name if name.rsplit('/').enumerate().all(is_valid) => return,
            _ if allows_wildcards => {
                "a wildcard must be a whole level, and `#` must be the last one, as in `a/+/c/#`"
            }
            _ => "only a subscription can have the wildcards `+` and `#`",
        };
        operation.error(ErrorKind::Malformed, field, alloc::format!("invalid {field}"), label);
    }

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(1, "broker").numbered(),
            Role::at_least(0, "client").numbered().takes_requests(),
        ]
    }

    #[expect(refining_impl_trait, reason = "the comparison with Mosquitto routes the messages")]
    fn layers(self, node: NodeId) -> impl Layers<Self, Message = super::Message> {
        let TopicsSettings {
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
            }))
            .offering();
        }
        Either::Left(Client::new(ClientSettings {
            broker: BROKER,
            qos,
            retry_interval,
            max_in_flight,
        }))
        .offering()
    }
}

impl TopicsSettings {
    fn validate(&self, reader: &dyn Reader) {
        for (limit, keyword) in [
            (self.max_in_flight, "in_flight"),
            (self.prefetch, "prefetch"),
            (self.max_backlog, "limit"),
        ] {
            if limit.is_some() && self.qos == QoS::AtMostOnce {
                let title = "nothing is queued with at-most-once delivery";
                reader.error(ErrorKind::Conflict, keyword, title, "remove this, or change `qos`");
            }
        }
    }
}
