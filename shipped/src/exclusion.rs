//! A critical section that at most one node is in: `CentralServer`, `TokenRing`, `LamportExclusion`, `RicartAgrawala` and `Maekawa`.

use protocols::exclusion::{self as layers, Exclusion, MaekawaBug, Stay};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Fifo, Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::bugs;
use super::over::NO_CRASH;
use scenarios::format::{
    About, Cost, Fields, Form, Mark, Messages, Resilience, node, one_of, time,
};
use scenarios::recipe::Recipe;

const REFUSED: Mark = Mark {
    name: "exclusion_message_refused",
    what: "a message made no sense to who received it",
};

/// The parameter that all of them have.
fn stay(args: &mut Fields<'_>) -> Stay {
    let doc = "how long a node stays inside, unless it is asked to leave before";
    Stay::new(
        args.field(
            "stay",
            time()
                .or(Span::from_millis(10))
                .vary(&[r#""0s""#, r#""1ms""#, r#""50ms""#]),
            doc,
        ),
    )
}

/// What an entry costs among `n` that all ask each other: so many messages with each of the others.
const fn with_each(net: &'static str) -> Cost {
    Cost {
        form: "",
        net,
        with_self: net,
        steps: "2",
        kinds: &[],
    }
}

/// Parameters of `CentralServer`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct CentralServer {
    stay: Stay,
    server: NodeId,
}

impl Recipe for CentralServer {
    const ABOUT: About = About {
        name: "CentralServer",
        what: "a server lets in one after the other",
        // For a node that is not the server.
        messages: Messages::Exactly(&[with_each("3")]),
        source: "Coulouris et al. 2011, 15.2",
        layers: &["Stay", "CentralServer"],
    };
    const MARKS: &'static [Mark] = &[REFUSED];
    const WHILE_CALM: &'static [&'static str] = &["eventual_grant"];
    type Port = Exclusion;
    type Message = layers::CentralServerMessage;
    type Links = Perfect;

    /// The server asks itself.
    fn costs_as_stated(&self, node: NodeId) -> bool {
        node != self.server
    }

    fn read(args: &mut Fields<'_>) -> Self {
        let stay = stay(args);
        let server = args.field("server", node().or(NodeId(0)), "who lets the others in");
        CentralServer { stay, server }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Perfect>> {
        self.stay.over(layers::CentralServer::new(self.server))
    }
}

/// Parameters of `TokenRing`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct TokenRing {
    stay: Stay,
    rest: Span,
}

impl Recipe for TokenRing {
    const ABOUT: About = About {
        name: "TokenRing",
        what: "who has the token may enter",
        messages: Messages::About("n a round of the token, whether anybody enters or not"),
        source: "Le Lann 1977",
        layers: &["Stay", "TokenRing"],
    };
    const MARKS: &'static [Mark] = &[REFUSED];
    type Port = Exclusion;
    type Message = layers::Token;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let stay = stay(args);
        let doc = "how long a node that does not want to enter keeps the token";
        let rest = args.field(
            "rest",
            time().or(Span::from_millis(1)).vary(&[r#""5ms""#]),
            doc,
        );
        TokenRing { stay, rest }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Perfect>> {
        self.stay.over(layers::TokenRing::new(self.rest))
    }
}

/// Parameters of `LamportExclusion`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct LamportExclusion {
    stay: Stay,
}

impl Recipe for LamportExclusion {
    const WHILE_CALM: &'static [&'static str] = &["request_order"];
    const ABOUT: About = About {
        name: "LamportExclusion",
        what: "a queue of all who want to enter, at each node",
        messages: Messages::Exactly(&[with_each("3*(n-1)")]),
        source: "Lamport 1978",
        layers: &["Stay", "LamportExclusion"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "lamport_out_of_order",
            what: "a message came that is older than another of its sender",
        },
        REFUSED,
    ];
    type Port = Exclusion;
    type Message = layers::LamportMessage;
    type Links = Fifo;

    fn read(args: &mut Fields<'_>) -> Self {
        let stay = stay(args);
        LamportExclusion { stay }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Fifo>> {
        self.stay.over(layers::LamportExclusion::new())
    }
}

/// Parameters of `RicartAgrawala`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct RicartAgrawala {
    stay: Stay,
}

impl Recipe for RicartAgrawala {
    const WHILE_CALM: &'static [&'static str] = &["request_order"];
    const ABOUT: About = About {
        name: "RicartAgrawala",
        what: "who wants to enter asks all others",
        messages: Messages::Exactly(&[with_each("2*(n-1)")]),
        source: "Ricart, Agrawala 1981",
        layers: &["Stay", "RicartAgrawala"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "reply_deferred",
            what: "a node lets another wait, as it is inside or was first",
        },
        REFUSED,
    ];
    type Port = Exclusion;
    type Message = layers::RicartAgrawalaMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let stay = stay(args);
        RicartAgrawala { stay }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Perfect>> {
        self.stay.over(layers::RicartAgrawala::new())
    }
}

/// Parameters of `Maekawa`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct Maekawa {
    stay: Stay,
    bug: Option<MaekawaBug>,
}

impl Recipe for Maekawa {
    const ABOUT: About = About {
        name: "Maekawa",
        what: "who wants to enter asks a quorum: a row and a column",
        messages: Messages::About("6*(sqrt(n)-1), up to 10*(sqrt(n)-1) if others want to enter"),
        source: "Maekawa 1985, Sanders 1987",
        layers: &["Stay", "Maekawa"],
    };
    const MARKS: &'static [Mark] = &[
        Mark {
            name: "lock_relinquished",
            what: "a node gave back the leave of another, as somebody else was first",
        },
        REFUSED,
    ];
    type Port = Exclusion;
    type Message = layers::MaekawaMessage;
    type Links = Fifo;

    fn read(args: &mut Fields<'_>) -> Self {
        let stay = stay(args);
        let mistakes = [MaekawaBug::NeverInquires, MaekawaBug::HidesOvertaking];
        let bug = one_of(mistakes).explained(&bugs::MAEKAWA);
        Maekawa {
            stay,
            bug: args.optional("bug", bug, "a mistake to be made"),
        }
    }

    fn bears(&self, _: u32) -> Option<Resilience> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Fifo>> {
        self.stay.over(layers::Maekawa::new(self.bug))
    }
}
