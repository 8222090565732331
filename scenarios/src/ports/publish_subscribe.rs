//! Publish and subscribe, as scenarios see it.

use abstractions::messaging::Condition;
use abstractions::publish_subscribe::property::{ASKABLE, Latency, checker};
use abstractions::publish_subscribe::{Cluster, Demand, Pattern, Topic, Watch, of_cluster};
use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;
use sim_core::kernel::text::Text;

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{Code, Fields, Form, Problem, Variation, list, text, time_above_zero, whole};

/// Reads what is asked of headers, in the field of that name: each as it is written, and what it means.
pub fn conditions(f: &mut Fields<'_>, doc: &'static str) -> Vec<(Text, Condition)> {
    let headers = f.field("headers", list(text().placed()), doc);
    let read = headers.iter().filter_map(|(place, header)| {
        let condition = Condition::parse(header);
        if condition.is_none() && !f.describing() {
            let title = format!("`{header}` compares with what is no number");
            let problem = Problem::error(Code::S104, *place, title);
            f.report(problem.label("write it like `total>=100`"));
        }
        Some((Text::from(header.as_str()), condition?))
    });
    read.collect()
}

impl Family for Cluster {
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
                let doc = "what the event is about, in levels: \"house/kitchen/heat\"; one that is retained goes to later subscribers, \
                           too";
                let topic = operation.field("topic", text(), doc);
                let doc = "what else there is to know of it, such as `total=120`";
                let headers = operation.field("headers", list(text()), doc);
                let headers = headers.iter().map(|it| it.as_str().into()).collect();
                let name = Text::from(topic.as_str());
                let topic = Topic { name, headers };
                Demand::Publish { topic, retain }
            }
            name @ ("Subscribe" | "Unsubscribe") => {
                let subscribes = name == "Subscribe";
                let doc = "which topics: `+` stands for any one level, `#` for any number of them";
                let pattern = operation.field("pattern", text(), doc);
                let doc = "only those whose headers are so: `format=pdf`, `total>=100`";
                let headers = conditions(operation, doc).into_iter();
                let headers = headers.map(|(header, _)| header).collect();
                let name = Text::from(pattern.as_str());
                let pattern = Pattern(Topic { name, headers });
                match subscribes {
                    true => Demand::Subscribe(pattern),
                    false => Demand::Unsubscribe(pattern),
                }
            }
            "Watch" => {
                let doc = "which topics, each counted by itself: `+` stands for any one level, `#` for any number of them";
                let pattern = operation.field("pattern", text(), doc);
                let pattern = Pattern(pattern.as_str().into());
                let doc = "how many events of one topic there have to be";
                let times = operation.field("times", whole(1..=1_000_000), doc);
                let within = operation.field("within", time_above_zero(), "within which time");
                Demand::Watch(Watch {
                    pattern,
                    times,
                    within,
                })
            }
            _ => return None,
        }))
    }

    fn properties() -> Vec<Judge<Self>> {
        judges(ASKABLE.iter().copied(), |name, _| {
            checker(name).map(of_cluster)
        })
    }

    fn observers() -> Vec<Observer<Self>> {
        vec![Observer {
            metrics: Latency::METRICS,
            observer: |_, _| of_cluster(Box::new(Latency::default())),
        }]
    }
}
