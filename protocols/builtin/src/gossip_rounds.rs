//! `RumorMongering` and `AntiEntropy`: round-based epidemic protocols.

use protocols::broadcast::{Multicast, Probabilistic};
use protocols::gossip::{
    AntiEntropy as Comparer, AntiEntropyMessage, AntiEntropySettings, ContactMode, ExchangeMode,
    FeedbackMode, LossOfInterest, RoundModel, Rounds, RumorMessage, RumorMongering as Monger,
    RumorSettings,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Fields, Form, MessageComplexity, ProtocolInfo, integer, one_of, positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// The default round length.
const DEFAULT_PERIOD: SimDuration = SimDuration::from_millis(100);

/// The settings that both protocols share: the round length and the round model.
#[derive(Clone, Copy, Debug)]
struct RoundSettings {
    period: SimDuration,
    model: RoundModel,
}

impl RoundSettings {
    fn read(args: &mut Fields<'_>) -> RoundSettings {
        let doc = "Round length. Rounds start at multiples of this value on the monotonic clock. `round_model: Snapshot` \
            requires message delays below a third of a round.";
        let period = args.field("period", positive_time().or(DEFAULT_PERIOD), doc);
        use RoundModel::{Asynchronous, Immediate, Snapshot};
        let model = one_of([Snapshot, Immediate, Asynchronous]).or(Snapshot);
        let doc = "State used in a contact: the state at the start of the round (Snapshot) or at a random time within it \
            (Immediate). Asynchronous is like Immediate without synchronized rounds, and averages one contact per \
            period.";
        let model = args.field(
            "round_model",
            model.vary(&["Immediate", "Asynchronous"]),
            doc,
        );
        RoundSettings { period, model }
    }

    fn rounds(self) -> Rounds {
        Rounds::new(self.period, self.model)
    }
}

fn read_contact_mode(args: &mut Fields<'_>) -> ContactMode {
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
    // A node stops spreading a rumor only after feedback from its peers. Crashed peers send no feedback, so the gossip
    // may never stop.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["quiescent"];
    const INFO: ProtocolInfo = ProtocolInfo {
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
        let contact = read_contact_mode(args);
        let feedback =
            one_of([FeedbackMode::Feedback, FeedbackMode::Blind]).or(FeedbackMode::Feedback);
        let doc = "Which contacts count toward losing interest: only those with a peer that already had the rumor, or all contacts";
        let feedback = args.field("feedback", feedback, doc);
        use LossOfInterest::{Coin, Counter, ResettingCounter};
        let loss_of_interest = one_of([Coin, Counter, ResettingCounter]).or(ResettingCounter);
        let doc = "Rule for losing interest: with probability 1/k per counted contact, after k in total, or after k in a row";
        let loss_of_interest = args.field(
            "loss_of_interest",
            loss_of_interest.vary(&["Coin", "Counter"]),
            doc,
        );
        let doc = "Parameter k of the rule for losing interest";
        let k = args.field("k", integer(1..=1_000_000).or(2).vary(&["3", "5"]), doc);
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

    fn round_duration(&self) -> Option<SimDuration> {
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
    const INFO: ProtocolInfo = ProtocolInfo {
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
        let contact = read_contact_mode(args);
        let exchange = one_of([ExchangeMode::Digest, ExchangeMode::State]).or(ExchangeMode::Digest);
        let doc = "Data exchanged: digests followed by the missing updates, or the full state";
        let exchange = args.field("exchange", exchange.vary(&["State"]), doc);
        let doc = "Number of rounds without new updates after which a node stops initiating contacts. Default: unlimited.";
        let max_idle_rounds = args.optional("max_idle_rounds", integer(1..=1_000_000), doc);
        AntiEntropy {
            settings: AntiEntropySettings {
                contact,
                exchange,
                max_idle_rounds,
            },
            rounds: RoundSettings::read(args),
        }
    }

    fn round_duration(&self) -> Option<SimDuration> {
        Some(self.rounds.period)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<AntiEntropyMessage<Text>, FairLoss>> {
        Comparer::new(self.settings, self.rounds.rounds())
    }
}
