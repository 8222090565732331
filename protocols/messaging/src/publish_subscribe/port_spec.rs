//! The workload operations, properties and metrics of publish-subscribe.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use base::property_table::build_property_specs;
use kernel::either::Either;
use kernel::port_spec::{MetricSpec, PortSpec, PropertySpec};
use kernel::settings::Reader;
use kernel::settings::SpannedText;
use kernel::settings::Variation;
use kernel::text::Text;
use kernel::time::SimDuration;

use crate::HeaderCondition;
use crate::publish_subscribe::property::{ASSERTABLE, NotificationLatency, checker};
use crate::publish_subscribe::{
    PubSubCluster, Request, Topic, TopicFilter, Watch, adapt_to_cluster,
};

/// A workload operation.
#[derive(macros::Settings)]
pub enum Operation {
    /// Publish a message to the broker.
    #[setting(omit_names)]
    Publish(EventArguments),
    /// Publish an event that the broker retains for future subscribers.
    #[setting(omit_names)]
    Retain(EventArguments),
    /// Subscribe to topics.
    #[setting(omit_names)]
    Subscribe(FilterArguments),
    /// Unsubscribe from topics.
    #[setting(omit_names)]
    Unsubscribe(FilterArguments),
    /// Subscribe to bursts of events on a topic.
    #[setting(omit_names)]
    Watch {
        /// Topic filter: `+` matches one level, and `#` matches any number of levels. Each topic is
        /// counted separately.
        pattern: Text,
        /// Number of events required on one topic.
        #[setting(range = 1..=1_000_000)]
        times: u32,
        /// Time window for counting events.
        #[setting(positive)]
        within: SimDuration,
    },
}

/// The arguments that describe an event.
#[derive(macros::Settings)]
pub struct EventArguments {
    /// Hierarchical topic of the event, such as "house/kitchen/heat". A retained event is also
    /// delivered to later subscribers.
    topic: Text,
    /// Event headers, such as `total=120`.
    headers: Vec<Text>,
}

impl EventArguments {
    fn publish(self, retain: bool) -> Request {
        let topic = Topic { name: self.topic, headers: self.headers };
        Request::Publish { topic, retain }
    }
}

/// The arguments that select events.
#[derive(macros::Settings)]
#[settings(validate = Self::validate)]
pub struct FilterArguments {
    /// Topic filter: `+` matches one level, and `#` matches any number of levels.
    pattern: Text,
    /// Header filters that an event must match, such as `format=pdf` or `total>=100`.
    headers: Vec<SpannedText>,
}

impl FilterArguments {
    fn validate(&mut self, reader: &dyn Reader) {
        self.headers.retain(|it| HeaderCondition::parse_or_report(it, reader).is_some());
    }

    fn into_filter(self) -> TopicFilter {
        TopicFilter(Topic {
            name: self.pattern,
            headers: self.headers.into_iter().map(|it| it.text).collect(),
        })
    }
}

impl PortSpec for PubSubCluster {
    type Operation = Operation;

    const RESULT_KINDS: &'static [&'static str] = &["Notified"];

    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        r#"Subscribe("extra/+")"#,
        r##"Subscribe("#")"##,
        r##"Unsubscribe("#")"##,
        r#"Publish("extra/{n}")"#,
        r#"Retain("extra/last")"#,
    ])];

    fn request(operation: Operation) -> Self::Request {
        Either::Left(match operation {
            Operation::Publish(event) => event.publish(false),
            Operation::Retain(event) => event.publish(true),
            Operation::Subscribe(filter) => Request::Subscribe(filter.into_filter()),
            Operation::Unsubscribe(filter) => Request::Unsubscribe(filter.into_filter()),
            Operation::Watch { pattern, times, within } => Request::Watch(Watch {
                pattern: TopicFilter(pattern.as_str().into()),
                threshold: times,
                window: within,
            }),
        })
    }

    fn properties() -> Vec<PropertySpec<Self>> {
        build_property_specs(ASSERTABLE.iter().copied(), |name, _| {
            checker(name).map(adapt_to_cluster)
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: NotificationLatency::METRICS,
            observer: |_, _| adapt_to_cluster(Box::new(NotificationLatency::default())),
        }]
    }
}
