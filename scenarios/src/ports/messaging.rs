//! Messages between producers and consumers, as scenarios see them: of a queue and of a partitioned log.

use std::sync::Arc;

use abstractions::messaging::property::{ASKABLE, Acceptance, Measures, checker};
use abstractions::messaging::{
    Body, Cluster, Demand, Messaging, Properties, Publish, Replay, of_cluster,
};
use sim_core::kernel::either::Either;
use sim_core::kernel::port::Req;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use super::judges;
use crate::family::{Family, Judge, Observer};
use crate::format::{
    Code, Fields, Problem, Variation, bytes_text, flag, list, size, text, time, whole,
};

fn publish(f: &mut Fields<'_>) -> Publish {
    let doc = "what the message is about; messages with one key can be kept in order";
    let key = f.field("key", text().or(String::new()), doc);
    let doc = "a queue delivers messages with a greater priority first";
    let priority = f.field("priority", whole(0..=u8::MAX).or(0), doc);
    let doc = "no consumer of a queue can process it: each attempt fails";
    let poison = f.field("poison", flag().or(false), doc);
    let properties = properties(f);
    Publish {
        key: Text::from(key.as_str()),
        priority,
        poison,
        properties: (properties != Properties::default()).then(|| Arc::new(properties)),
    }
}

/// No part of a message is larger: real networks do not carry it.
const BODY_MAX: u32 = 1 << 20;

/// Reads how large a part of a message is that is nothing but large.
pub fn body(f: &mut Fields<'_>, name: &'static str, doc: &'static str) -> Body {
    let bytes = f.optional(name, size(), doc).unwrap_or(0);
    let body = u32::try_from(bytes).ok().filter(|bytes| *bytes <= BODY_MAX);
    if body.is_none() {
        let title = format!("`{name}` has to be at most {}", bytes_text(BODY_MAX.into()));
        f.report(Problem::error(Code::S105, f.place_of(name), title).label("too large"));
    }
    Body(body.unwrap_or(0))
}

fn properties(f: &mut Fields<'_>) -> Properties {
    let doc = "which exchange of a queue gets it; without a name, the default one";
    let exchange = f.field("exchange", text().or(String::new()), doc);
    let doc = "what exchanges of the type `Headers` go by, such as `format=pdf`";
    let headers = f.field("headers", list(text()), doc);
    let doc = "it is refused if no queue is bound for it; else it is gone, and its producer does not know";
    let mandatory = f.field("mandatory", flag().or(false), doc);
    let doc = "how long it waits in a queue before a consumer may have it";
    let delay = f.field("delay", time().or(Span::ZERO), doc);
    let doc = "it is a request, and its reply goes to the queue of this name";
    let reply_to = f.field("reply_to", text().or(String::new()), doc);
    Properties {
        exchange: Text::from(exchange.as_str()),
        headers: headers
            .iter()
            .map(|header| Text::from(header.as_str()))
            .collect(),
        mandatory,
        delay,
        reply_to: Text::from(reply_to.as_str()),
        body: body(
            f,
            "size",
            "how large the message is besides what is said here; without it, no larger",
        ),
    }
}

impl Family for Cluster<Messaging> {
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
            "Publish" => Demand::Publish(publish(operation)),
            "Change" => Demand::Change(publish(operation)),
            "Replay" => {
                let doc = "deliver once more what the broker keeps from this place on: dead letters of a queue, records of each \
                           partition of a log";
                let from = operation.field("from", whole(0..=u64::MAX).or(0), doc);
                let doc =
                    "to which of the `groups` that read a log, counted from 1; without it, to all";
                let group = operation.optional("group", whole(1..=u8::MAX), doc);
                let group = group.unwrap_or(0);
                Demand::Replay(Replay { from, group })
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
        vec![
            Observer {
                metrics: Measures::METRICS,
                observer: |_, _| of_cluster(Box::new(Measures::default())),
            },
            Observer {
                metrics: Acceptance::METRICS,
                observer: |_, _| of_cluster(Box::new(Acceptance::default())),
            },
        ]
    }
}
