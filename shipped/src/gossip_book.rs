//! `EagerProbabilistic`, `LazyProbabilistic` and `LazyPush`: gossip without rounds.

use protocols::gossip::{
    EagerProbabilistic as EagerLayer, Forwarded, LazyMessage, LazyProbabilistic as LazyLayer,
    LazyPush as LazyPushLayer, LazyPushMessage, LazySettings,
};
use protocols::multicast::{Multicast, Probabilistic};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::random::Probability;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use scenarios::format::{About, Fields, Form, Mark, Messages, probability, time_above_zero, whole};
use scenarios::recipe::Recipe;

const OVERBURDENED: Mark = Mark {
    name: "gossip_overburdened",
    what: "more waited than a node keeps, and something was dropped",
};

/// How long something is waited for, unless a scenario says otherwise.
const PATIENCE: Span = Span::from_millis(200);

fn fanout(args: &mut Fields<'_>) -> u32 {
    let fanout = whole(1..=1_000_000).or(3);
    args.field(
        "fanout",
        fanout.vary(&["4", "6"]),
        "how many others each node tells",
    )
}

/// Parameters of `EagerProbabilistic`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct EagerProbabilistic {
    fanout: u32,
    rounds: u32,
}

impl Recipe for EagerProbabilistic {
    const ABOUT: About = About {
        name: "EagerProbabilistic",
        what: "forward every copy, new or not, for a few rounds",
        messages: Messages::About("k + k^2 + ... + k^R, fanout k and rounds R"),
        source: "CGR 3.9",
        layers: &["EagerProbabilistic"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = Forwarded<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        // A message more a round: what is asked for must end.
        let rounds = whole(1..=20).or(3);
        EagerProbabilistic {
            fanout: fanout(args),
            rounds: args.field(
                "rounds",
                rounds.vary(&["4"]),
                "for how many rounds a copy travels",
            ),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Forwarded<Text>, FairLoss>> {
        EagerLayer::new(self.fanout, self.rounds)
    }
}

/// Parameters of `LazyProbabilistic`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct LazyProbabilistic {
    settings: LazySettings,
}

impl Recipe for LazyProbabilistic {
    const ABOUT: About = About {
        name: "LazyProbabilistic",
        what: "send to everybody, and ask around for what is missing",
        messages: Messages::About("n-1, and requests for what is lost"),
        source: "CGR 3.10, 3.11",
        layers: &["LazyProbabilistic"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "gossip_gave_up",
            what: "a message that was missing did not come in time, and is not waited for",
        },
        OVERBURDENED,
    ];
    type Port = Multicast<Text, Probabilistic>;
    type Message = LazyMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let fanout = fanout(args);
        let doc = "for how many rounds a request is passed on";
        let rounds = args.field("rounds", whole(1..=20).or(2).vary(&["1", "3"]), doc);
        let half = Probability::ratio(1, 2).expect("a probability");
        let doc =
            "the probability with which a node keeps a message for others; 1 - alpha of the book";
        let store = args.field("store", probability().or(half).vary(&["0.9", "1.0"]), doc);
        let doc = "how long a missing message is waited for";
        let timeout = args.field(
            "timeout",
            time_above_zero()
                .or(PATIENCE)
                .vary(&[r#""100ms""#, r#""50ms""#]),
            doc,
        );
        LazyProbabilistic {
            settings: LazySettings {
                fanout,
                rounds,
                store,
                timeout,
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<LazyMessage<Text>, FairLoss>> {
        LazyLayer::new(self.settings)
    }
}

/// Parameters of `LazyPush`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct LazyPush {
    fanout: u32,
    timeout: Span,
}

impl Recipe for LazyPush {
    const ABOUT: About = About {
        name: "LazyPush",
        what: "offer the name of what is new, and give it to who asks",
        messages: Messages::About("n-1 of the update, fanout names a node, n-1 requests"),
        source: "Leitao et al. 2007",
        layers: &["LazyPush"],
    };
    const MARKS: &'static [Mark] = &[OVERBURDENED];
    type Port = Multicast<Text, Probabilistic>;
    type Message = LazyPushMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let fanout = fanout(args);
        let doc = "how long an answer is waited for before another is asked";
        let timeout = args.field(
            "timeout",
            time_above_zero()
                .or(PATIENCE)
                .vary(&[r#""100ms""#, r#""50ms""#]),
            doc,
        );
        LazyPush { fanout, timeout }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<LazyPushMessage<Text>, FairLoss>> {
        LazyPushLayer::new(self.fanout, self.timeout)
    }
}
