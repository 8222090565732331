//! `Pbft`: Byzantine fault-tolerant state machine replication.

use protocols::consensus::pbft::{Bug, Message, Pbft as Layer, Settings};
use protocols::replicated_log::ReplicatedLog;
use protocols::request_ids::{CommandWithId, RequestIds};
use protocols::signature::{SignatureKeys, SignatureScheme};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Authenticated, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::SimDuration;

use super::bugs;
use super::byzantine::{DEALER_SECRET, fault_tolerance, read_quorums};
use scenarios::format::{
    FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo, integer, one_of,
    positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `Pbft`.
#[derive(Clone, Copy, Debug)]
pub struct Pbft {
    settings: Settings,
    scheme: SignatureScheme,
}

impl ProtocolSpec for Pbft {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Pbft",
        description: "Byzantine fault-tolerant state machine replication",
        messages: MessageComplexity::Approximate("2*n*(n-1) per command"),
        source: "Castro, Liskov 1999",
        layers: &["Pbft"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "view_change",
            description: "a replica started a view change because a command was not executed in time",
        },
        MarkInfo {
            name: "view_entered",
            description: "a replica entered a new view",
        },
        MarkInfo {
            name: "checkpoint_stable",
            description: "a checkpoint became stable, so the log before it can be discarded",
        },
        MarkInfo {
            name: "signature_rejected",
            description: "a signature was invalid, or a certificate had too few signatures",
        },
        MarkInfo {
            name: "request_not_supported",
            description: "a node received a request for compaction or a membership change, which is not supported",
        },
        MarkInfo {
            name: "pbft_message_rejected",
            description: "a node received an unexpected message",
        },
    ];
    type Port = ReplicatedLog<Text>;
    type Message = Message<CommandWithId<Text>>;
    type Links = Authenticated;

    fn read(args: &mut Fields<'_>) -> Self {
        let quorums = read_quorums(args);
        let doc = "Time after which a pending command is sent to all replicas; after twice this time a view change starts";
        let timeout = args.field(
            "timeout",
            positive_time()
                .or(SimDuration::from_millis(500))
                .vary(&[r#""100ms""#, r#""250ms""#]),
            doc,
        );
        let doc = "Number of commands between checkpoints";
        let checkpoint_interval = args.field(
            "checkpoint_every",
            integer(1..=1_000_u64).or(10).vary(&["1", "2", "5"]),
            doc,
        );
        let scheme = one_of([SignatureScheme::Symbolic, SignatureScheme::Ed25519])
            .or(SignatureScheme::Symbolic);
        let doc = "Signature scheme: fast symbolic signatures, or real Ed25519";
        let scheme = args.field("signatures", scheme, doc);
        let bug = args.optional(
            "bug",
            one_of([Bug::ForgetsPrepared]).with_vocabulary(&bugs::PBFT),
            "Bug to plant in the protocol",
        );
        Pbft {
            settings: Settings {
                quorums,
                timeout,
                checkpoint_interval,
                bug,
            },
            scheme,
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        fault_tolerance(&self.settings.quorums, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Authenticated>> {
        let replica = Layer::new(
            self.settings,
            SignatureKeys::from_dealer_secret(self.scheme, DEALER_SECRET),
        );
        RequestIds::default().over(replica)
    }
}
