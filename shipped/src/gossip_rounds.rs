//! `RumorMongering` and `AntiEntropy`: the epidemics that go by rounds.

use protocols::gossip::{
    AntiEntropy as Comparer, AntiEntropyMessage, AntiEntropySettings, Contact, Decisions, Exchange,
    Interest, Judging, Rounds, RumorMessage, RumorMongering as Monger, RumorSettings,
};
use protocols::multicast::{Multicast, Probabilistic};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use scenarios::format::{About, Fields, Form, Messages, one_of, time_above_zero, whole};
use scenarios::recipe::Recipe;

/// How long a round takes, unless a scenario says otherwise.
const PERIOD: Span = Span::from_millis(100);

/// What both go by: the length of a round, and on what decisions in it rest.
#[derive(Clone, Copy, Debug)]
struct RoundSettings {
    period: Span,
    decisions: Decisions,
}

impl RoundSettings {
    fn read(args: &mut Fields<'_>) -> RoundSettings {
        let doc = "how long a round takes: it begins at every multiple of the monotonic clock, and with `decisions: Snapshot` delays are to be below a third of it";
        let period = args.field("period", time_above_zero().or(PERIOD), doc);
        use Decisions::{Asynchronous, Immediate, Snapshot};
        let decisions = one_of([Snapshot, Immediate, Asynchronous]).or(Snapshot);
        let doc = "what is known: when the round began, or at the moment of a contact (which then is a random one); Asynchronous: the same, without common rounds, each node making a contact once a period on average";
        let decisions = args.field(
            "decisions",
            decisions.vary(&["Immediate", "Asynchronous"]),
            doc,
        );
        RoundSettings { period, decisions }
    }

    fn rounds(self) -> Rounds {
        Rounds::every(self.period, self.decisions)
    }
}

fn contact(args: &mut Fields<'_>) -> Contact {
    let contact = one_of([Contact::Push, Contact::Pull, Contact::PushPull]).or(Contact::Push);
    let doc = "who tells whom: whoever makes the contact, whoever is asked, or both";
    args.field(
        "contact",
        contact.vary(&["Pull", "PushPull"]).forfeits(&["quiescent"]),
        doc,
    )
}

/// Parameters of `RumorMongering`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct RumorMongering {
    settings: RumorSettings,
    rounds: RoundSettings,
}

impl Recipe for RumorMongering {
    // A node drops a rumor only after feedback, which crashed nodes never send.
    const WHILE_CALM: &'static [&'static str] = &["quiescent"];
    const ABOUT: About = About {
        name: "RumorMongering",
        what: "tell a rumour until too many knew it",
        messages: Messages::About("n m of the rumour, where e^(-m) of all are left out"),
        source: "Demers et al. 1987",
        layers: &["RumorMongering"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = RumorMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let contact = contact(args);
        let judging = one_of([Judging::Feedback, Judging::Blind]).or(Judging::Feedback);
        let doc = "what counts against a rumour: that the other knew it, or every contact";
        let judging = args.field("judging", judging, doc);
        use Interest::{Accumulate, Coin, Reset};
        let interest = one_of([Coin, Accumulate, Reset]).or(Reset);
        let doc = "it is dropped with probability 1/k each time, at k in all, or at k in a row";
        let interest = args.field("interest", interest.vary(&["Coin", "Accumulate"]), doc);
        let doc = "how much has to count against a rumour";
        let k = args.field("k", whole(1..=1_000_000).or(2).vary(&["3", "5"]), doc);
        RumorMongering {
            settings: RumorSettings {
                contact,
                judging,
                interest,
                k,
            },
            rounds: RoundSettings::read(args),
        }
    }

    fn period(&self) -> Option<Span> {
        Some(self.rounds.period)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<RumorMessage<Text>, FairLoss>> {
        Monger::new(self.settings, self.rounds.rounds())
    }
}

/// Parameters of `AntiEntropy`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct AntiEntropy {
    settings: AntiEntropySettings,
    rounds: RoundSettings,
}

impl Recipe for AntiEntropy {
    const ABOUT: About = About {
        name: "AntiEntropy",
        what: "compare all that is known with a random other, every round",
        messages: Messages::About(
            "n-1 of an update if it pulls with digests, which go on for ever",
        ),
        source: "Demers et al. 1987",
        layers: &["AntiEntropy"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = AntiEntropyMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let contact = contact(args);
        let exchange = one_of([Exchange::Digest, Exchange::State]).or(Exchange::Digest);
        let doc = "what is sent: names, and then what is missing; or all that is known";
        let exchange = args.field("exchange", exchange.vary(&["State"]), doc);
        let doc = "a node that has heard nothing new for so many rounds makes no more contacts; it always does if this is left out";
        let patience = args.optional("patience", whole(1..=1_000_000), doc);
        AntiEntropy {
            settings: AntiEntropySettings {
                contact,
                exchange,
                patience,
            },
            rounds: RoundSettings::read(args),
        }
    }

    fn period(&self) -> Option<Span> {
        Some(self.rounds.period)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<AntiEntropyMessage<Text>, FairLoss>> {
        Comparer::new(self.settings, self.rounds.rounds())
    }
}
