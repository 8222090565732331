//! Scenario bindings for publish-subscribe.

use abstractions::messaging::HeaderCondition;
use abstractions::publish_subscribe::property::{ASKABLE, Latency, checker};
use abstractions::publish_subscribe::{
    PubSubCluster, Request, Topic, TopicFilter, Watch, adapt_to_cluster,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;
use sim_core::kernel::text::Text;

use super::judges;
use crate::format::{
    Code, Diagnostic, Fields, Form, Variation, list, text, time_above_zero, whole,
};
use crate::port_spec::{MetricSpec, PortSpec, PropertySpec};

/// Parses the header filters and returns each one as written and as parsed.
pub fn conditions(f: &mut Fields<'_>, doc: &'static str) -> Vec<(Text, HeaderCondition)> {
    let headers = f.field("headers", list(text().placed()), doc);
    let read = headers.iter().filter_map(|(place, header)| {
        let condition = HeaderCondition::parse(header);
        if condition.is_none() && !f.describing() {
            let title = format!("`{header}` compares with a non-numeric value");
            let problem = Diagnostic::error(Code::S104, *place, title);
            f.report(problem.label("for example, `total>=100`"));
        }
        Some((Text::from(header.as_str()), condition?))
    });
    read.collect()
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
                let subscribes = name == "Subscribe";
                let doc =
                    "Topic filter: `+` matches one level, and `#` matches any number of levels";
                let pattern = operation.field("pattern", text(), doc);
                let doc =
                    "Header filters that an event must match, such as `format=pdf` or `total>=100`";
                let headers = conditions(operation, doc).into_iter();
                let headers = headers.map(|(header, _)| header).collect();
                let name = Text::from(pattern.as_str());
                let pattern = TopicFilter(Topic { name, headers });
                match subscribes {
                    true => Request::Subscribe(pattern),
                    false => Request::Unsubscribe(pattern),
                }
            }
            "Watch" => {
                let doc = "Topic filter: `+` matches one level, and `#` matches any number of levels. Each topic is counted separately.";
                let pattern = operation.field("pattern", text(), doc);
                let pattern = TopicFilter(pattern.as_str().into());
                let doc = "Number of events required on one topic";
                let threshold = operation.field("times", whole(1..=1_000_000), doc);
                let window = operation.field(
                    "within",
                    time_above_zero(),
                    "Time window for counting events",
                );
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
        judges(ASKABLE.iter().copied(), |name, _| {
            checker(name).map(adapt_to_cluster)
        })
    }

    fn observers() -> Vec<MetricSpec<Self>> {
        vec![MetricSpec {
            metrics: Latency::METRICS,
            observer: |_, _| adapt_to_cluster(Box::new(Latency::default())),
        }]
    }
}
