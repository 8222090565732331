//! Scenario bindings for publish-subscribe.

use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;
use sim_core::kernel::settings::SpannedText;
use sim_core::kernel::text::Text;
use spec::messaging::HeaderCondition;
use spec::publish_subscribe::property::{ASSERTABLE, NotificationLatency, checker};
use spec::publish_subscribe::{
    PubSubCluster, Request, Topic, TopicFilter, Watch, adapt_to_cluster,
};

use super::build_property_specs;
use crate::format::{Fields, Form, Variation, integer, list, positive_time, text};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

/// Parses the header filters. Returns the source text and the parsed condition of each filter.
fn parse_header_filters(f: &mut Fields<'_>, doc: &'static str) -> Vec<(Text, HeaderCondition)> {
    let headers = f.field("headers", list(text().spanned()), doc);
    let filters = headers.iter().filter_map(|(span, header)| {
        let (span, text) = ((*span).into(), Text::from(header.as_str()));
        let header = SpannedText { span, text };
        let condition = HeaderCondition::parse_or_report(&header, f)?;
        Some((header.text, condition))
    });
    filters.collect()
}

impl PortSpec for PubSubCluster {
    const OPERATIONS: &'static [&'static str] =
        &["Publish", "Retain", "Subscribe", "Unsubscribe", "Watch"];
    const SAMPLE_OPERATIONS: &'static [Variation] = &[Variation::of(&[
        r#"Subscribe("extra/+")"#,
        r##"Subscribe("#")"##,
        r##"Unsubscribe("#")"##,
        r#"Publish("extra/{n}")"#,
        r#"Retain("extra/last")"#,
    ])];

    fn read(operation: &mut Fields<'_>) -> Option<Req<Self>> {
        operation.positional();
        let retain = operation.name() == "Retain";
        Some(Either::Left(match operation.name() {
            "Publish" | "Retain" => {
                let doc = "Hierarchical topic of the event, such as \"house/kitchen/heat\". A retained event is also \
                    delivered to later subscribers.";
                let topic = operation.field("topic", text(), doc);
                let doc = "Event headers, such as `total=120`";
                let headers = operation.field("headers", list(text()), doc);
                let headers = headers.iter().map(|it| it.as_str().into()).collect();
                let name = Text::from(topic.as_str());
                let topic = Topic { name, headers };
                Request::Publish { topic, retain }
            }
            name @ ("Subscribe" | "Unsubscribe") => {
                let is_subscribe = name == "Subscribe";
                let doc =
                    "Topic filter: `+` matches one level, and `#` matches any number of levels";
                let pattern = operation.field("pattern", text(), doc);
                let doc =
                    "Header filters that an event must match, such as `format=pdf` or `total>=100`";
                let headers = parse_header_filters(operation, doc).into_iter();
                let headers = headers.map(|(header, _)| header).collect();
                let name = Text::from(pattern.as_str());
                let pattern = TopicFilter(Topic { name, headers });
                match is_subscribe {
                    true => Request::Subscribe(pattern),
                    false => Request::Unsubscribe(pattern),
                }
            }
            "Watch" => {
                let doc = "Topic filter: `+` matches one level, and `#` matches any number of levels. Each topic is counted separately.";
                let pattern = operation.field("pattern", text(), doc);
                let pattern = TopicFilter(pattern.as_str().into());
                let doc = "Number of events required on one topic";
                let threshold = operation.field("times", integer(1..=1_000_000), doc);
                let window =
                    operation.field("within", positive_time(), "Time window for counting events");
                Request::Watch(Watch {
                    pattern,
                    threshold,
                    window,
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
        vec![MetricSpec {
            metrics: NotificationLatency::METRICS,
            observer: |_, _| adapt_to_cluster(Box::new(NotificationLatency::default())),
        }]
    }
}
