//! `LastWriterWins`: a replicated register in which the newest write wins; and `QuorumRegister`, which looks as if there were only
//! one.

use protocols::register::{
    Asks, Atomic, LastWriterWins as Layer, QuorumMessage, QuorumRegister as OnQuorums,
    QuorumSettings, Register, Stamping, Update,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Perfect, Req};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;

use super::over::majority;
use scenarios::family::Family;
use scenarios::format::{
    About, FaultFamily, Fields, Form, Mark, Messages, Resilience, Variation, flag, one_of, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `LastWriterWins`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct LastWriterWins {
    stamps: Stamping,
}

impl Recipe for LastWriterWins {
    const ABOUT: About = About {
        name: "LastWriterWins",
        what: "a replicated register, the newest write wins",
        messages: Messages::About("n-1 a write"),
        source: "RFC 677; Kulkarni et al. 2014",
        layers: &["LastWriterWins"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "write_took_no_effect",
            what: "a node's own write was older than what it held",
        },
        Mark {
            name: "older_update_dropped",
            what: "an update was older than what the node held",
        },
        Mark {
            name: "siblings_kept",
            what: "a node holds the values of concurrent writes side by side",
        },
        Mark {
            name: "stamp_refused",
            what: "an update bore a stamp that no replica of its kind makes",
        },
    ];
    const WHILE_CALM: &'static [&'static str] = &["convergence"];
    type Port = Register<Text>;
    type Message = Update<Text>;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        use Stamping::{Hybrid, Versions, Wall};
        let stamps = one_of([Wall, Hybrid, Versions]).or(Wall);
        let doc = "what tells which write is newer: wall clocks, hybrid logical clocks, or version vectors";
        LastWriterWins {
            stamps: args.field("stamps", stamps.vary(&["Hybrid"]), doc),
        }
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Clocks && self.stamps == Stamping::Wall)
            .then_some("wall-clock timestamps assume synchronized clocks")
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Update<Text>, FairLoss>> {
        Layer::new(self.stamps)
    }
}

/// Parameters of `QuorumRegister`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct QuorumRegister {
    settings: QuorumSettings,
}

impl Recipe for QuorumRegister {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "QuorumRegister",
        what: "a replicated register, read and written on quorums",
        messages: Messages::About("4*(n-1) a read or write"),
        source: "Attiya, Bar-Noy, Dolev 1995",
        layers: &["QuorumRegister"],
    };
    const MARKS: &'static [Mark] = &[Mark {
        name: "register_message_refused",
        what: "a message made no sense to who received it",
    }];
    type Port = Register<Text, Atomic>;
    type Message = QuorumMessage<Text>;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let mut quorum = |name, doc| {
            let quorum = args.optional(name, whole(1..=u32::MAX), doc);
            quorum.filter(|quorum| args.has_nodes(name, u64::from(*quorum)))
        };
        let read = quorum(
            "read",
            "how many replicas have to answer who asks for the value; a majority, if it is not written",
        );
        let write = quorum(
            "write",
            "how many have to store a value; a majority, if it is not written",
        );
        let doc = "who reads makes sure first that enough replicas hold what it returns";
        let write_back = args.field("write_back", flag().or(true), doc);
        let doc = "only one node writes, so it need not ask for the last version";
        let one_writer = args.field("one_writer", flag().or(false), doc);
        let doc = "who is asked: all nodes, and the first answers count; or only as many as have to answer, itself and others that \
                   are drawn each time";
        let asks = one_of([Asks::All, Asks::Quorum]).or(Asks::All);
        let asks = args.field("asks", asks, doc);
        QuorumRegister {
            settings: QuorumSettings {
                read,
                write,
                write_back,
                one_writer,
                asks,
            },
        }
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        let majority = majority(nodes);
        if self.settings.asks == Asks::Quorum {
            return Some(Resilience {
                faulty: 0,
                ..majority
            });
        }
        let size = |quorum: Option<u32>| quorum.unwrap_or(nodes / 2 + 1);
        let largest = size(self.settings.read).max(size(self.settings.write));
        Some(Resilience {
            faulty: majority.faulty.min(nodes.saturating_sub(largest)),
            ..majority
        })
    }

    fn sample_operations(&self, _: &[Req<Self::Port>]) -> &'static [Variation] {
        const READS: &[Variation] = &[Variation::of(&["Read"])];
        match self.settings.one_writer {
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
