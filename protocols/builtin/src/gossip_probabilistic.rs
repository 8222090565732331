//! `EagerProbabilistic`, `LazyProbabilistic` and `LazyPush`: gossip protocols without periodic rounds.

use protocols::broadcast::{Multicast, Probabilistic};
use protocols::gossip::{
    EagerGossipMessage, EagerProbabilistic as EagerLayer, LazyMessage,
    LazyProbabilistic as LazyLayer, LazyPush as LazyPushLayer, LazyPushMessage, LazySettings,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::random::Probability;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo, integer, positive_time, probability,
};
use scenarios::protocol_spec::ProtocolSpec;

const BUFFER_OVERFLOW: MarkInfo = MarkInfo {
    name: "gossip_buffer_full",
    description: "a buffer overflowed and an entry was dropped",
};

/// The default time to wait for a missing message.
const DEFAULT_TIMEOUT: SimDuration = SimDuration::from_millis(200);

fn read_fanout(args: &mut Fields<'_>) -> u32 {
    let fanout = integer(1..=1_000_000).or(3);
    args.field(
        "fanout",
        fanout.vary(&["4", "6"]),
        "Number of peers that each node gossips to",
    )
}

/// Parameters of `EagerProbabilistic`.
#[derive(Clone, Copy, Debug)]
pub struct EagerProbabilistic {
    fanout: u32,
    rounds: u32,
}

impl ProtocolSpec for EagerProbabilistic {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "EagerProbabilistic",
        description: "gossip: forward every copy for a fixed number of rounds",
        messages: MessageComplexity::Approximate("k + k^2 + ... + k^R for fanout k and R rounds"),
        source: "CGR 3.9",
        layers: &["EagerProbabilistic"],
    };
    type Port = Multicast<Text, Probabilistic>;
    type Message = EagerGossipMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        // The message count grows exponentially with the number of rounds, so the range is small.
        let rounds = integer(1..=20).or(3);
        EagerProbabilistic {
            fanout: read_fanout(args),
            rounds: args.field(
                "rounds",
                rounds.vary(&["4"]),
                "Number of rounds for which a message is forwarded",
            ),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<EagerGossipMessage<Text>, FairLoss>> {
        EagerLayer::new(self.fanout, self.rounds)
    }
}

/// Parameters of `LazyProbabilistic`.
#[derive(Clone, Copy, Debug)]
pub struct LazyProbabilistic {
    settings: LazySettings,
}

impl ProtocolSpec for LazyProbabilistic {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LazyProbabilistic",
        description: "unreliable broadcast with gossip-based recovery",
        messages: MessageComplexity::Approximate("n-1, plus requests for lost messages"),
        source: "CGR 3.10, 3.11",
        layers: &["LazyProbabilistic"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "gossip_gap_skipped",
            description: "a missing message did not arrive in time and was skipped",
        },
        BUFFER_OVERFLOW,
    ];
    type Port = Multicast<Text, Probabilistic>;
    type Message = LazyMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let fanout = read_fanout(args);
        let doc = "Number of rounds for which a request is forwarded";
        let rounds = args.field("rounds", integer(1..=20).or(2).vary(&["1", "3"]), doc);
        let half = Probability::ratio(1, 2).expect("1/2 is a valid probability");
        let doc = "Probability that a node stores a message for retransmission (1 - alpha in CGR)";
        let store_probability =
            args.field("store", probability().or(half).vary(&["0.9", "1.0"]), doc);
        let doc = "Time to wait for a missing message";
        let timeout = args.field(
            "timeout",
            positive_time()
                .or(DEFAULT_TIMEOUT)
                .vary(&[r#""100ms""#, r#""50ms""#]),
            doc,
        );
        LazyProbabilistic {
            settings: LazySettings {
                fanout,
                rounds,
                store_probability,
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

/// Parameters of `LazyPush`.
#[derive(Clone, Copy, Debug)]
pub struct LazyPush {
    fanout: u32,
    timeout: SimDuration,
}

impl ProtocolSpec for LazyPush {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LazyPush",
        description: "gossip message ids (IHAVE) and send payloads on request (IWANT)",
        messages: MessageComplexity::Approximate("n-1 payloads, fanout ids per node, n-1 requests"),
        source: "Leitao et al. 2007",
        layers: &["LazyPush"],
    };
    const MARKS: &'static [MarkInfo] = &[BUFFER_OVERFLOW];
    type Port = Multicast<Text, Probabilistic>;
    type Message = LazyPushMessage<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let fanout = read_fanout(args);
        let doc = "Time to wait for a payload before requesting it from another peer";
        let timeout = args.field(
            "timeout",
            positive_time()
                .or(DEFAULT_TIMEOUT)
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
