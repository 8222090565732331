//! `Paxos` and `BenOr`: processes that propose different values decide on one.

use protocols::consensus::{
    BenOr as Tossing, BenOrBug, BenOrMessage, BenOrSettings, Bit, Consensus, Paxos as Synod,
    PaxosBug, PaxosMessage, PaxosSettings, Randomized, Uniform,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use super::bugs;
use super::over::majority;
use scenarios::format::{
    About, Beginning, Cost, Fields, Form, Mark, Messages, Resilience, one_of, time,
    time_above_zero, whole,
};
use scenarios::recipe::Recipe;

const BUG: &str = "a mistake to be made";

/// Parameters of `Paxos`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct Paxos {
    settings: PaxosSettings,
}

impl Recipe for Paxos {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "Paxos",
        what: "one decision, by ballots that majorities vote for",
        messages: Messages::Exactly(&[Cost {
            form: "",
            net: "5*(n-1)",
            with_self: "5*n",
            steps: "5",
            kinds: &[],
        }]),
        source: "Lamport 1998, 2001",
        layers: &["Paxos"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "ballot_begun",
            what: "a node asked the others to take part in a ballot",
        },
        Mark {
            name: "ballot_overtaken",
            what: "a node gave its ballot up, as somebody has begun a higher one",
        },
        Mark {
            name: "vote_refused",
            what: "a node had promised not to take part in so low a ballot",
        },
        Mark {
            name: "paxos_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    const BEGINNING: Beginning = Beginning::PATIENT;
    type Port = Consensus<Text, Uniform>;
    type Message = PaxosMessage<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "who has proposed or voted, and heard of no decision for so long or a little longer, begins a ballot; longer each time";
        let timeout = args.field(
            "timeout",
            time_above_zero()
                .or(Span::from_secs(1))
                .vary(&[r#""200ms""#, r#""500ms""#]),
            doc,
        );
        let doc = "who is overtaken by a higher ballot waits up to so long before it begins another, longer each time; \
                   \"0ms\": it outbids it at once";
        let backoff = args.field(
            "backoff",
            time()
                .or(Span::from_millis(50))
                .vary(&[r#""10ms""#, r#""200ms""#]),
            doc,
        );
        let mistakes = [PaxosBug::KeepsVotesInMemory, PaxosBug::IgnoresVotes];
        Paxos {
            settings: PaxosSettings {
                timeout,
                backoff,
                bug: args.optional("bug", one_of(mistakes).explained(&bugs::PAXOS), BUG),
            },
        }
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        Some(majority(nodes))
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        Synod::new(self.settings)
    }
}

/// Parameters of `BenOr`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct BenOr {
    settings: BenOrSettings,
}

impl Recipe for BenOr {
    const ABOUT: About = About {
        name: "BenOr",
        what: "one decision on 0 or 1, by tossing coins",
        messages: Messages::About("2*n*(n-1) a round, one if all propose the same"),
        source: "Ben-Or 1983",
        layers: &["BenOr"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "coin_tossed",
            what: "a node heard of no majority, and drew the value that it stands for",
        },
        Mark {
            name: "consensus_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    type Port = Consensus<Bit, Randomized>;
    type Message = BenOrMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how many crashes it is to bear: a node waits for all but so many; by default the most with n > 2*f";
        let faulty = args.optional("f", whole(0..=1_000_000_u32), doc);
        let bug = args.optional(
            "bug",
            one_of([BenOrBug::CountsThoseHeard]).explained(&bugs::BEN_OR),
            BUG,
        );
        BenOr {
            settings: BenOrSettings { faulty, bug },
        }
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        let majority = majority(nodes);
        Some(Resilience {
            faulty: majority.faulty.min(self.settings.faulty(nodes)),
            ..majority
        })
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<BenOrMessage, Perfect>> {
        Tossing::new(self.settings)
    }
}
