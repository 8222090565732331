//! `Topics`: a broker tells subscribers what is published.

use protocols::publish_subscribe::{
    Broker, BrokerSettings, Client, ClientSettings, Cluster, Message, Quality,
};
use protocols::queue::Overflow;
use sim_core::kernel::either::Either;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::property::Metric;
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::queue::{ALL_COME_BACK, BROKER, MANY};
use scenarios::format::{
    About, Beginning, Code, Fields, Form, Mark, Messages, Problem, Resilience, flag, one_of,
    time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Its parameters.
#[derive(Clone, Copy, Debug)]
pub struct Topics {
    quality: Quality,
    durable: bool,
    retry: Span,
    in_flight: Option<u32>,
    receipts: bool,
    prefetch: Option<u32>,
    limit: Option<u32>,
    overflow: Overflow,
}

impl Recipe for Topics {
    const ABOUT: About = About {
        name: "Topics",
        what: "a broker tells all subscribers of a topic what is published",
        messages: Messages::About("2+2*s for s subscribers"),
        source: "MQTT 3.1.1",
        layers: &["Client or Broker"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "notice_dropped",
            what: "a subscriber will not hear of an event, because others wait for it",
        },
        Mark {
            name: "heard_before",
            what: "an event came again to a client that is to hear of it once",
        },
        Mark {
            name: "broker_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    const LEVELS: &'static [Metric] = &[Metric::level(
        "depth",
        "events that subscribers have not acknowledged, one for each subscriber",
    )];
    // What is lost is said again only after a while.
    const BEGINNING: Beginning = Beginning {
        parameters: "quality: ExactlyOnce",
        ..Beginning::PATIENT
    };
    type Port = Cluster;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use Quality::{AtLeastOnce, AtMostOnce, ExactlyOnce};
        let doc = "how hard an event is delivered: sent once; sent until acknowledged; or that, and copies are ignored";
        let quality = one_of([AtMostOnce, AtLeastOnce, ExactlyOnce]).or(AtLeastOnce);
        let quality = args.field("quality", quality.vary(&["ExactlyOnce"]), doc);
        let doc = "subscriptions outlive a crash of their client, and what comes meanwhile is kept";
        let durable = args.field("durable", flag().or(true), doc);
        let doc = "how long clients and broker wait for an answer before they send again";
        let retry = time_above_zero().or(Span::from_secs(1));
        let retry = args.field("retry", retry.vary(&[r#""200ms""#, r#""500ms""#]), doc);
        let doc = "how many events of a client may be under way to the broker at once; without it, any number; one by one they keep their order";
        let in_flight = args.optional("in_flight", whole(1..=MANY).vary(&["1", "2"]), doc);
        let doc = "publishers are told who has not acknowledged an event in that time";
        let receipts = args.field("receipts", flag().or(false).vary(&["true"]), doc);
        let doc = "of how many events a subscriber may be told before it has acknowledged one of them; without it, any number";
        let prefetch = args.optional("prefetch", whole(1..=MANY).vary(&["1", "2"]), doc);
        let doc = "how many events may wait for a subscriber; without it, any number";
        let limit = args.optional(
            "limit",
            whole(1..=MANY)
                .vary(&["1", "3"])
                .forfeits(&["every_subscriber_notified", "every_miss_told"]),
            doc,
        );
        let doc =
            "what becomes of one more: it is refused, or the subscriber never hears of the oldest";
        let overflow = one_of([Overflow::Reject, Overflow::DropOldest]).or(Overflow::Reject);
        let overflow = args.field("overflow", overflow, doc);
        for (is_so, field) in [
            (in_flight.is_some(), "in_flight"),
            (prefetch.is_some(), "prefetch"),
            (limit.is_some(), "limit"),
        ] {
            if is_so && quality == AtMostOnce && !args.describing() {
                let title = "nothing waits if each event is sent once";
                let problem = Problem::error(Code::S106, args.place_of(field), title);
                args.report(problem.label("leave this out, or choose another `quality`"));
            }
        }
        Topics {
            quality,
            durable,
            retry,
            in_flight,
            receipts,
            prefetch,
            limit,
            overflow,
        }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(ALL_COME_BACK)
    }

    /// All but the broker do.
    fn takes_requests(&self, node: NodeId) -> bool {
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
    ) -> impl Protocol<Offers = Cluster, Needs = Link<Message, FairLoss>> {
        let Topics {
            quality,
            durable,
            retry,
            in_flight,
            receipts,
            prefetch,
            limit,
            overflow,
        } = self;
        if node == BROKER {
            return Either::Right(Broker::new(BrokerSettings {
                quality,
                durable,
                retry,
                receipts,
                prefetch,
                limit,
                overflow,
            }));
        }
        Either::Left(Client::new(ClientSettings {
            broker: BROKER,
            quality,
            retry,
            in_flight,
        }))
    }
}
