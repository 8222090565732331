//! `Pbft`: a replicated log that traitors cannot spoil.

use protocols::pbft::{Bug, Message, Pbft as Layer, Settings};
use protocols::replicated_log::ReplicatedLog;
use protocols::request_ids::{Identified, RequestIds};
use protocols::signature::{Scheme, Signatures};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Authentic, Link};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::text::Text;
use sim_core::kernel::time::Span;

use super::bugs;
use super::byzantine::{SECRET, bears, quorums};
use scenarios::format::{
    About, Fields, Form, Mark, Messages, Resilience, one_of, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

/// Parameters of `Pbft`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct Pbft {
    settings: Settings,
    scheme: Scheme,
}

impl Recipe for Pbft {
    const ABOUT: About = About {
        name: "Pbft",
        what: "a replicated log that traitors cannot spoil",
        messages: Messages::About("2*n*(n-1) a command"),
        source: "Castro, Liskov 1999",
        layers: &["Pbft"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "view_change",
            what: "a node wants another primary, as a command is not carried out",
        },
        Mark {
            name: "view_begun",
            what: "a node heard that a quorum wants another primary, and follows that one",
        },
        Mark {
            name: "checkpoint_stable",
            what: "a quorum has carried out the same, so that the log before it is not needed",
        },
        Mark {
            name: "signature_refused",
            what: "a signature was not valid, or too few of those shown were",
        },
        Mark {
            name: "demand_not_supported",
            what: "a node was asked to compact the log or to change the members",
        },
        Mark {
            name: "pbft_message_refused",
            what: "a message made no sense to who received it",
        },
    ];
    type Port = ReplicatedLog<Text>;
    type Message = Message<Identified<Text>>;
    type Links = Authentic;

    fn read(args: &mut Fields<'_>) -> Self {
        let quorums = quorums(args);
        let doc = "if a command takes longer, all others are told of it; if it takes twice as long, another primary takes over";
        let timeout = args.field(
            "timeout",
            time_above_zero()
                .or(Span::from_millis(500))
                .vary(&[r#""100ms""#, r#""250ms""#]),
            doc,
        );
        let doc = "after how many commands the log before them is forgotten";
        let checkpoint_every = args.field(
            "checkpoint_every",
            whole(1..=1_000_u64).or(10).vary(&["1", "2", "5"]),
            doc,
        );
        let scheme = one_of([Scheme::Symbolic, Scheme::Ed25519]).or(Scheme::Symbolic);
        let doc = "a code that only its signer makes here, which is fast; or real signatures";
        let scheme = args.field("signatures", scheme, doc);
        let bug = args.optional(
            "bug",
            one_of([Bug::ForgetsPrepared]).explained(&bugs::PBFT),
            "a mistake to be made",
        );
        Pbft {
            settings: Settings {
                quorums,
                timeout,
                checkpoint_every,
                bug,
            },
            scheme,
        }
    }

    fn bears(&self, nodes: u32) -> Option<Resilience> {
        bears(&self.settings.quorums, nodes)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Self::Message, Authentic>> {
        let replica = Layer::new(self.settings, Signatures::dealt(self.scheme, SECRET));
        RequestIds::default().over(replica)
    }
}
