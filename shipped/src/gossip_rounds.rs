//! `RumorMongering` and `AntiEntropy`: round-based epidemic protocols.

use protocols::gossip::{
    AntiEntropy as Comparer, AntiEntropyMessage, AntiEntropySettings, ContactMode, ExchangeMode,
    FeedbackMode, LossOfInterest, RoundModel, Rounds, RumorMessage, RumorMongering as Monger,
    RumorSettings,
};
use protocols::multicast::{Multicast, Probabilistic};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Fields, Form, MessageComplexity, ProtocolInfo, one_of, time_above_zero, whole,
};
use scenarios::protocol_spec::ProtocolSpec;

/// The default round length.
const PERIOD: SimDuration = SimDuration::from_millis(100);

/// The settings that both protocols share: the round length and the round model.
#[derive(Clone, Copy, Debug)]
struct RoundSettings {
    period: SimDuration,
    decisions: RoundModel,
}

impl RoundSettings {
    fn read(args: &mut Fields<'_>) -> RoundSettings {
        let doc = "Round length; rounds start at its multiples on the monotonic clock. `decisions: Snapshot` needs delays below a third of it.";
        let period = args.field("period", time_above_zero().or(PERIOD), doc);
        use RoundModel::{Asynchronous, Immediate, Snapshot};
        let decisions = one_of([Snapshot, Immediate, Asynchronous]).or(Snapshot);
        let doc = "State that a contact uses: that at the start of the round (Snapshot) or at a random contact time \
            (Immediate). Asynchronous is Immediate without common rounds, with one contact per period on average.";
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

fn contact(args: &mut Fields<'_>) -> ContactMode {
    let contact =
        one_of([ContactMode::Push, ContactMode::Pull, ContactMode::PushPull]).or(ContactMode::Push);
    let doc = "Direction of an exchange: the initiator sends, the peer sends, or both do";
    args.field(
        "contact",
        contact.vary(&["Pull", "PushPull"]).forfeits(&["quiescent"]),
        doc,
    )
}

/// Parameters of `RumorMongering`.
#[derive(Clone, Copy, Debug)]
pub struct RumorMongering {
    settings: RumorSettings,
    rounds: RoundSettings,
}

impl ProtocolSpec for RumorMongering {
    // A node drops a rumor only after feedback, which crashed nodes never send.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["quiescent"];
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "RumorMongering",
        description: "epidemic gossip that stops when nodes lose interest",
        messages: MessageComplexity::Approximate("n*m rumor messages for a residue of e^(-m)"),
        source: "Demers et al. 1987",
        layers: &["RumorMongering"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = RumorMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let contact = contact(args);
        let feedback =
            one_of([FeedbackMode::Feedback, FeedbackMode::Blind]).or(FeedbackMode::Feedback);
        let doc = "Contacts that count toward losing interest: those whose peer already had the rumor, or all";
        let feedback = args.field("judging", feedback, doc);
        use LossOfInterest::{Accumulate, Coin, Reset};
        let loss_of_interest = one_of([Coin, Accumulate, Reset]).or(Reset);
        let doc = "Rule for losing interest: with probability 1/k per counted contact, after k in total, or after k in a row";
        let loss_of_interest = args.field(
            "interest",
            loss_of_interest.vary(&["Coin", "Accumulate"]),
            doc,
        );
        let doc = "Parameter k of the rule for losing interest";
        let k = args.field("k", whole(1..=1_000_000).or(2).vary(&["3", "5"]), doc);
        RumorMongering {
            settings: RumorSettings {
                contact,
                feedback,
                loss_of_interest,
                k,
            },
            rounds: RoundSettings::read(args),
        }
    }

    fn period(&self) -> Option<SimDuration> {
        Some(self.rounds.period)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<RumorMessage<Text>, FairLoss>> {
        Monger::new(self.settings, self.rounds.rounds())
    }
}

/// Parameters of `AntiEntropy`.
#[derive(Clone, Copy, Debug)]
pub struct AntiEntropy {
    settings: AntiEntropySettings,
    rounds: RoundSettings,
}

impl ProtocolSpec for AntiEntropy {
    const ABOUT: ProtocolInfo = ProtocolInfo {
        name: "AntiEntropy",
        description: "epidemic gossip that reconciles state with a random peer each round",
        messages: MessageComplexity::Approximate(
            "n-1 per update when pulling, plus digests in every round",
        ),
        source: "Demers et al. 1987",
        layers: &["AntiEntropy"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = AntiEntropyMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let contact = contact(args);
        let exchange = one_of([ExchangeMode::Digest, ExchangeMode::State]).or(ExchangeMode::Digest);
        let doc = "Data exchanged: digests followed by the missing updates, or the full state";
        let exchange = args.field("exchange", exchange.vary(&["State"]), doc);
        let doc = "Number of rounds without new updates after which a node stops initiating contacts. Default: unlimited.";
        let max_idle_rounds = args.optional("patience", whole(1..=1_000_000), doc);
        AntiEntropy {
            settings: AntiEntropySettings {
                contact,
                exchange,
                max_idle_rounds,
            },
            rounds: RoundSettings::read(args),
        }
    }

    fn period(&self) -> Option<SimDuration> {
        Some(self.rounds.period)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<AntiEntropyMessage<Text>, FairLoss>> {
        Comparer::new(self.settings, self.rounds.rounds())
    }
}
