//! `Swim`: group membership by probes, and by gossip about what they found.

use protocols::detector::{Detector, EventuallyAccurate};
use protocols::gossip::swim::{Message, ProbeOrder, Refutation, Settings, Swim as Layer};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use scenarios::format::{
    About, Beginning, Fields, Form, Mark, Messages, flag, one_of, time, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `Swim`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct Swim {
    settings: Settings,
}

impl Recipe for Swim {
    const ABOUT: About = About {
        name: "Swim",
        what: "probe a member a period, gossip about what was found",
        messages: Messages::About("2*n a period"),
        source: "Das et al. 2002",
        layers: &["Swim"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "probe_failed",
            what: "a member answered neither a probe nor the proxies within the period",
        },
        Mark {
            name: "member_suspected",
            what: "a node learned that a member is suspected",
        },
        Mark {
            name: "suspicion_refuted",
            what: "a member heard that it is suspected or confirmed, and contradicted",
        },
        Mark {
            name: "swim_message_dropped",
            what: "an answer was late, or a message made no sense",
        },
    ];
    const BEGINNING: Beginning = Beginning {
        parameters: "suspicion: \"2s\", reconnect: \"1s\"",
        ..Beginning::PATIENT
    };
    type Port = Detector<EventuallyAccurate>;
    type Message = Message;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use ProbeOrder::{Random, RoundRobin};
        let ms = Span::from_millis;
        let number = || whole(0..=1_000);
        let doc = "how often a node probes another";
        let period = args.field(
            "period",
            time_above_zero().or(ms(1_000)).vary(&[r#""500ms""#]),
            doc,
        );
        let doc = "how long it waits for an answer before it asks proxies";
        let timeout = args.field(
            "timeout",
            time_above_zero().or(ms(300)).vary(&[r#""100ms""#]),
            doc,
        );
        let proxies = args.field(
            "proxies",
            number().or(3).vary(&["1", "5"]),
            "how many proxies it asks",
        );
        let doc = "whom it probes: a random member, or down a shuffled list";
        let order = args.field(
            "probe",
            one_of([Random, RoundRobin])
                .or(RoundRobin)
                .vary(&["Random"]),
            doc,
        );
        let doc = "how long a suspect has to contradict; 0s: who does not answer has failed";
        let suspicion = args.field("suspicion", time().or(ms(5_000)).vary(&[r#""3s""#]), doc);
        let doc = "the same while nobody else suspects it: the time shrinks to `suspicion` with three others who do (Lifeguard); without it, it is always `suspicion`";
        let suspicion_max = args.optional(
            "suspicion_max",
            time().vary(&[r#""8s""#]).forfeits(&["strong_completeness"]),
            doc,
        );
        let refute = args.field("refute", flag().or(true), "who is wronged contradicts");
        let doc = "an update is told so many times the logarithm of the number of nodes";
        let lambda = args.field("lambda", number().or(3).vary(&["2", "5"]), doc);
        let doc = "how many updates ride along on a message";
        let carried = args.field("carried", number().or(8).vary(&["2", "16"]), doc);
        let doc = "how often a member that failed is asked whether it is back; 0s: never";
        let reconnect = args.field(
            "reconnect",
            time().or(ms(10_000)).vary(&[r#""1s""#, r#""2s""#]),
            doc,
        );
        let doc = "it doubts itself first: with each probe that fails it gives others more time, up to so many times as much again (Lifeguard); without it, it does not";
        let health = args.optional(
            "health",
            number()
                .vary(&["1", "2"])
                .forfeits(&["strong_completeness"]),
            doc,
        );
        Swim {
            settings: Settings {
                period,
                timeout,
                proxies,
                order,
                suspicion,
                suspicion_max: suspicion_max.unwrap_or(Span::ZERO),
                refuting: if refute {
                    Refutation::On
                } else {
                    Refutation::Off
                },
                lambda,
                carried,
                reconnect,
                health: health.unwrap_or(0),
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Message, FairLoss>> {
        Layer::new(self.settings)
    }
}
