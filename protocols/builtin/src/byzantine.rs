//! `AuthenticatedEcho`, `SignedEcho` and `Bracha`: Byzantine consistent and reliable broadcast.

use protocols::broadcast::{
    Amplification, AuthenticatedEcho as Echo, ByzantineReliable, Consistent, DoubleEcho,
    DoubleEchoMessage, EchoMessage, Multicast, Quorums, SignedEcho as Signing, SignedEchoMessage,
};
use protocols::signature::{SignatureKeys, SignatureScheme};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Authenticated, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use scenarios::format::{
    FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, flag,
    integer, one_of,
};
use scenarios::protocol_spec::ProtocolSpec;

const WRONG_SENDER: MarkInfo = MarkInfo {
    name: "wrong_origin",
    description: "a node sent a message that only the original sender may send",
};
const UNKNOWN_SENDER: MarkInfo = MarkInfo {
    name: "no_such_origin",
    description: "a message named a sender that does not exist",
};

/// The trusted dealer's secret, from which signing keys are derived. The secret can be public because simulated
/// Byzantine nodes never use it to forge signatures.
pub const DEALER_SECRET: [u8; 32] = *b"a secret of the dealer, not kept";

/// Parses the number of Byzantine nodes to tolerate and the quorum size.
pub fn read_quorums(args: &mut Fields<'_>) -> Quorums {
    let doc = "Number of Byzantine nodes to tolerate. Default: the largest f with n > 3*f.";
    let f = args.optional("f", integer(0..=1_000_000), doc);
    let doc = "Quorum size. Default: more than (n+f)/2.";
    let quorum = args.optional("quorum", integer(1..=1_000_000), doc);
    Quorums::new(f, quorum)
}

/// Returns the number of Byzantine nodes that `quorums` tolerates in a cluster of `nodes`.
pub fn fault_tolerance(quorums: &Quorums, nodes: u32) -> Option<FaultTolerance> {
    Some(FaultTolerance {
        max_faulty: quorums.fault_tolerance(nodes),
        rule: "n > 3f",
        faultable_nodes: FaultTolerance::ANY_NODE,
    })
}

/// Parameters of `AuthenticatedEcho`.
#[derive(Clone, Copy, Debug)]
pub struct AuthenticatedEcho {
    quorums: Quorums,
}

impl ProtocolSpec for AuthenticatedEcho {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "AuthenticatedEcho",
        description: "Byzantine consistent broadcast with a quorum of echoes",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "n*n-1",
            with_self: "n*n+n",
            steps: "2",
            kinds: &[],
        }]),
        source: "CGR 3.16",
        layers: &["AuthenticatedEcho"],
    };
    const MARKS: &'static [MarkInfo] = &[WRONG_SENDER, UNKNOWN_SENDER];
    type Port = Multicast<Text, Consistent>;
    type Message = EchoMessage<Text>;
    type Links = Authenticated;

    fn read(args: &mut Fields<'_>) -> Self {
        AuthenticatedEcho {
            quorums: read_quorums(args),
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(&self.quorums, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<EchoMessage<Text>, Authenticated>> {
        Echo::new(self.quorums)
    }
}

/// Parameters of `SignedEcho`.
#[derive(Clone, Copy, Debug)]
pub struct SignedEcho {
    quorums: Quorums,
    scheme: SignatureScheme,
}

impl ProtocolSpec for SignedEcho {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "SignedEcho",
        description: "Byzantine consistent broadcast with a quorum of signatures",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "3*(n-1)",
            with_self: "3*n",
            steps: "3",
            kinds: &[],
        }]),
        source: "CGR 3.17",
        layers: &["SignedEcho"],
    };
    const MARKS: &'static [MarkInfo] = &[
        WRONG_SENDER,
        MarkInfo {
            name: "signature_rejected",
            description: "a signature was invalid, or a certificate had too few signatures",
        },
    ];
    type Port = Multicast<Text, Consistent>;
    type Message = SignedEchoMessage<Text>;
    type Links = Authenticated;

    fn read(args: &mut Fields<'_>) -> Self {
        let quorums = read_quorums(args);
        let scheme = one_of([SignatureScheme::Symbolic, SignatureScheme::Ed25519])
            .or(SignatureScheme::Symbolic);
        let doc = "Signature scheme: fast symbolic signatures, or real Ed25519";
        SignedEcho {
            quorums,
            scheme: args.field("signatures", scheme.vary(&["Ed25519"]), doc),
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(&self.quorums, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<SignedEchoMessage<Text>, Authenticated>>
    {
        Signing::new(
            self.quorums,
            SignatureKeys::from_dealer_secret(self.scheme, DEALER_SECRET),
        )
    }
}

/// Parameters of `Bracha`.
#[derive(Clone, Copy, Debug)]
pub struct Bracha {
    quorums: Quorums,
    amplification: Amplification,
}

impl ProtocolSpec for Bracha {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Bracha",
        description: "Byzantine reliable broadcast (double echo)",
        messages: MessageComplexity::Exact(&[MessageCost {
            arguments: "",
            to_others: "(n-1)*(2*n+1)",
            with_self: "2*n*n+n",
            // With n <= 3, f is 0. Each node sends READY after one step and delivers on the first READY that it
            // receives.
            steps: "max(2, min(3, n-1))",
            kinds: &[],
        }]),
        source: "CGR 3.18; Bracha 1987",
        layers: &["DoubleEcho"],
    };
    const MARKS: &'static [MarkInfo] = &[
        WRONG_SENDER,
        UNKNOWN_SENDER,
        MarkInfo {
            name: "ready_amplified",
            description: "a node sent READY after more than f READY messages, without a quorum of echoes",
        },
    ];
    type Port = Multicast<Text, ByzantineReliable>;
    type Message = DoubleEchoMessage<Text>;
    type Links = Authenticated;

    fn read(args: &mut Fields<'_>) -> Self {
        let quorums = read_quorums(args);
        let doc = "Whether a node sends READY once it has received more than f READY messages";
        let amplify = args.field("amplify", flag().or(true), doc);
        Bracha {
            quorums,
            amplification: if amplify {
                Amplification::On
            } else {
                Amplification::Off
            },
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(&self.quorums, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<DoubleEchoMessage<Text>, Authenticated>>
    {
        DoubleEcho::new(self.quorums, self.amplification)
    }
}
