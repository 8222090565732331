//! Replicated registers: the eventually consistent `LastWriterWins` and the linearizable `QuorumRegister`.

use protocols::replication::{
    Atomic, LastWriterWins as Layer, QuorumMessage, QuorumRegister as OnQuorums, QuorumSettings,
    Register, RequestTargets, TimestampKind, Update,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Perfect, Req};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::underlying_broadcast::majority;
use scenarios::format::{
    FaultFamily, FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo,
    Variation, flag, integer, one_of,
};
use scenarios::port_spec::PortSpec;
use scenarios::protocol_spec::ProtocolSpec;

/// Parameters of `LastWriterWins`.
#[derive(Clone, Copy, Debug)]
pub struct LastWriterWins {
    timestamps: TimestampKind,
}

impl ProtocolSpec for LastWriterWins {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LastWriterWins",
        description: "eventually consistent last-writer-wins (LWW) register",
        messages: MessageComplexity::Approximate("n-1 per write"),
        source: "RFC 677; Kulkarni et al. 2014",
        layers: &["LastWriterWins"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "stale_write_ignored",
            description: "a local write was older than the stored value and had no effect",
        },
        MarkInfo {
            name: "older_update_dropped",
            description: "an update was older than the stored value and was dropped",
        },
        MarkInfo {
            name: "siblings_kept",
            description: "a node kept the values of concurrent writes as siblings",
        },
        MarkInfo {
            name: "timestamp_rejected",
            description: "an update had an invalid timestamp",
        },
    ];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["convergence"];
    type Port = Register<Text>;
    type Message = Update<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use TimestampKind::{Hybrid, VersionVector, Wall};
        let timestamps = one_of([Wall, Hybrid, VersionVector]).or(Wall);
        let doc =
            "Timestamps that order writes: wall clocks, hybrid logical clocks, or version vectors";
        LastWriterWins {
            timestamps: args.field("timestamps", timestamps.vary(&["Hybrid"]), doc),
        }
    }

    fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Clocks && self.timestamps == TimestampKind::Wall)
            .then_some("wall-clock timestamps assume synchronized clocks")
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Update<Text>, FairLoss>> {
        Layer::new(self.timestamps)
    }
}

/// Parameters of `QuorumRegister`.
#[derive(Clone, Copy, Debug)]
pub struct QuorumRegister {
    settings: QuorumSettings,
}

impl ProtocolSpec for QuorumRegister {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "QuorumRegister",
        description: "linearizable register with read and write quorums (ABD)",
        messages: MessageComplexity::Approximate("4*(n-1) per operation"),
        source: "Attiya, Bar-Noy, Dolev 1995",
        layers: &["QuorumRegister"],
    };
    const MARKS: &'static [MarkInfo] = &[MarkInfo {
        name: "register_message_rejected",
        description: "a node received an unexpected message",
    }];
    type Port = Register<Text, Atomic>;
    type Message = QuorumMessage<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let mut quorum = |name, doc| {
            let quorum = args.optional(name, integer(1..=u32::MAX), doc);
            quorum.filter(|quorum| args.has_nodes(name, u64::from(*quorum)))
        };
        let read_quorum = quorum("read", "Read quorum size. Default: a majority.");
        let write_quorum = quorum("write", "Write quorum size. Default: a majority.");
        let doc = "Whether a read writes its result back to a quorum before it returns";
        let write_back = args.field("write_back", flag().or(true), doc);
        let doc = "Whether there is a single writer, which then skips the query phase";
        let single_writer = args.field("single_writer", flag().or(false), doc);
        let doc = "Replicas that an operation contacts: all of them, or a random quorum that includes the local node";
        let targets = one_of([RequestTargets::All, RequestTargets::Quorum]).or(RequestTargets::All);
        let targets = args.field("targets", targets, doc);
        QuorumRegister {
            settings: QuorumSettings {
                read_quorum,
                write_quorum,
                write_back,
                single_writer,
                targets,
            },
        }
    }

    fn fault_tolerance(&self, nodes: u32) -> Option<FaultTolerance> {
        let majority = majority(nodes);
        if self.settings.targets == RequestTargets::Quorum {
            return Some(FaultTolerance {
                max_faulty: 0,
                ..majority
            });
        }
        let size = |quorum: Option<u32>| quorum.unwrap_or(nodes / 2 + 1);
        let largest = size(self.settings.read_quorum).max(size(self.settings.write_quorum));
        Some(FaultTolerance {
            max_faulty: majority.max_faulty.min(nodes.saturating_sub(largest)),
            ..majority
        })
    }

    fn sample_operations(&self, _: &[Req<Self::Port>]) -> &'static [Variation] {
        const READS: &[Variation] = &[Variation::of(&["Read"])];
        match self.settings.single_writer {
            true => READS,
            false => Self::Port::SAMPLE_OPERATIONS,
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Perfect>> {
        OnQuorums::new(self.settings)
    }
}
