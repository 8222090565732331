//! `Paxos` and `BenOr`: consensus on a single value.

use protocols::consensus::{
    BenOr as Tossing, BenOrBug, BenOrMessage, BenOrSettings, Bit, Consensus, Paxos as Synod,
    PaxosBug, PaxosMessage, PaxosSettings, Randomized, Uniform,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::bugs;
use super::underlying_broadcast::majority;
use scenarios::format::{
    FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, Template,
    integer, one_of, positive_time, time,
};
use scenarios::protocol_spec::ProtocolSpec;

const BUG_DOC: &str = "Bug to plant in the protocol";

/// Parameters of `Paxos`.
#[derive(Clone, Copy, Debug)]
pub struct Paxos {
    settings: PaxosSettings,
}

impl ProtocolSpec for Paxos {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Paxos",
        description: "single-decree consensus with majority quorums",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "5*(n-1)",
            with_self: "5*n",
            steps: "5",
            kinds: &[],
        }]),
        source: "Lamport 1998, 2001",
        layers: &["Paxos"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "ballot_started",
            description: "a proposer started a ballot",
        },
        MarkInfo {
            name: "ballot_preempted",
            description: "a proposer abandoned its ballot because of a higher one",
        },
        MarkInfo {
            name: "ballot_rejected",
            description: "an acceptor rejected a ballot below the one that it had promised",
        },
        MarkInfo {
            name: "paxos_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = Consensus<Text, Uniform>;
    type Message = PaxosMessage<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Minimum time that a node waits for a decision after proposing or accepting, before it starts a new \
            ballot. Grows with each attempt.";
        let timeout = args.field(
            "timeout",
            positive_time()
                .or(SimDuration::from_secs(1))
                .vary(&[r#""200ms""#, r#""500ms""#]),
            doc,
        );
        let doc = "Maximum backoff after a higher ballot preempts a proposer; grows with each attempt. \"0ms\" retries immediately.";
        let backoff = args.field(
            "backoff",
            time()
                .or(SimDuration::from_millis(50))
                .vary(&[r#""10ms""#, r#""200ms""#]),
            doc,
        );
        let variants = [PaxosBug::KeepsVotesInMemory, PaxosBug::IgnoresVotes];
        Paxos {
            settings: PaxosSettings {
                timeout,
                backoff,
                bug: args.optional(
                    "bug",
                    one_of(variants).with_vocabulary(&bugs::PAXOS),
                    BUG_DOC,
                ),
            },
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        Some(majority(nodes))
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        Synod::new(self.settings)
    }
}

/// Parameters of `BenOr`.
#[derive(Clone, Copy, Debug)]
pub struct BenOr {
    settings: BenOrSettings,
}

impl ProtocolSpec for BenOr {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "BenOr",
        description: "randomized binary consensus",
        messages: MessageComplexity::Approximate(
            "2*n*(n-1) per round; one round if all proposals are equal",
        ),
        source: "Ben-Or 1983",
        layers: &["BenOr"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "coin_tossed",
            description: "a node saw no majority and flipped a coin",
        },
        MarkInfo {
            name: "consensus_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    type Port = Consensus<Bit, Randomized>;
    type Message = BenOrMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Number of crashes to tolerate; a node waits for n-f messages. Default: the largest f with n > 2*f.";
        let max_faulty = args.optional("f", integer(0..=1_000_000_u32), doc);
        let bug = args.optional(
            "bug",
            one_of([BenOrBug::UsesMajorityOfReceived]).with_vocabulary(&bugs::BEN_OR),
            BUG_DOC,
        );
        BenOr {
            settings: BenOrSettings { max_faulty, bug },
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        let majority = majority(nodes);
        Some(FaultTolerance {
            max_faulty: majority.max_faulty.min(self.settings.max_faulty(nodes)),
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
