//! Mutual exclusion algorithms: `CentralServer`, `TokenRing`, `LamportExclusion`, `RicartAgrawala` and `Maekawa`.

use protocols::coordination::exclusion::{self as layers, AutoExit, Exclusion, MaekawaBug};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Fifo, Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::bugs;
use super::underlying_broadcast::NO_CRASH;
use scenarios::format::{
    FaultTolerance, Fields, Form, MarkInfo, MessageComplexity, MessageCost, ProtocolInfo, node,
    one_of, time,
};
use scenarios::protocol_spec::ProtocolSpec;

const UNEXPECTED_MESSAGE: MarkInfo = MarkInfo {
    name: "exclusion_message_rejected",
    description: "a node received an unexpected message",
};

/// Parses `hold_time`, the time in the critical section, which all these algorithms accept.
fn read_auto_exit(args: &mut Fields<'_>) -> AutoExit {
    let doc = "Time in the critical section, unless the workload exits earlier";
    AutoExit::new(
        args.field(
            "hold_time",
            time()
                .or(SimDuration::from_millis(10))
                .vary(&[r#""0s""#, r#""1ms""#, r#""50ms""#]),
            doc,
        ),
    )
}

/// Returns the cost of entering the critical section: `to_others` messages, all of which go to other nodes, and two
/// communication steps.
const fn entry_cost(to_others: &'static str) -> MessageCost {
    MessageCost {
        arguments: "",
        to_others,
        with_self: to_others,
        steps: "2",
        kinds: &[],
    }
}

/// Parameters of `CentralServer`.
#[derive(Clone, Copy, Debug)]
pub struct CentralServer {
    auto_exit: AutoExit,
    server: NodeId,
}

impl ProtocolSpec for CentralServer {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "CentralServer",
        description: "mutual exclusion through a central lock server",
        // The cost for a node other than the server.
        messages: MessageComplexity::Exact(&[entry_cost("3")]),
        source: "Coulouris et al. 2011, 15.2",
        layers: &["AutoExit", "CentralServer"],
    };
    const MARKS: &'static [MarkInfo] = &[UNEXPECTED_MESSAGE];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["eventual_grant"];
    type Port = Exclusion;
    type Message = layers::CentralServerMessage;
    type Links = Perfect;

    /// Returns `false` for the server. It sends its requests to itself, so the documented message count does not apply
    /// to it.
    fn has_documented_cost(&self, node: NodeId) -> bool {
        node != self.server
    }

    fn read(args: &mut Fields<'_>) -> Self {
        let auto_exit = read_auto_exit(args);
        let server = args.field("server", node().or(NodeId(0)), "Lock server node");
        CentralServer { auto_exit, server }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Perfect>> {
        self.auto_exit.over(layers::CentralServer::new(self.server))
    }
}

/// Parameters of `TokenRing`.
#[derive(Clone, Copy, Debug)]
pub struct TokenRing {
    auto_exit: AutoExit,
    idle_hold_time: SimDuration,
}

impl ProtocolSpec for TokenRing {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "TokenRing",
        description: "mutual exclusion with a token on a ring",
        messages: MessageComplexity::Approximate("n per circuit of the token, even when idle"),
        source: "Le Lann 1977",
        layers: &["AutoExit", "TokenRing"],
    };
    const MARKS: &'static [MarkInfo] = &[UNEXPECTED_MESSAGE];
    type Port = Exclusion;
    type Message = layers::Token;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let auto_exit = read_auto_exit(args);
        let doc = "Time that an idle node holds the token";
        let idle_hold_time = args.field(
            "idle_time",
            time().or(SimDuration::from_millis(1)).vary(&[r#""5ms""#]),
            doc,
        );
        TokenRing {
            auto_exit,
            idle_hold_time,
        }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Perfect>> {
        self.auto_exit
            .over(layers::TokenRing::new(self.idle_hold_time))
    }
}

/// Parameters of `LamportExclusion`.
#[derive(Clone, Copy, Debug)]
pub struct LamportExclusion {
    auto_exit: AutoExit,
}

impl ProtocolSpec for LamportExclusion {
    const FAULT_FREE_ONLY: &'static [&'static str] = &["request_order"];
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LamportExclusion",
        description: "mutual exclusion with a replicated request queue",
        messages: MessageComplexity::Exact(&[entry_cost("3*(n-1)")]),
        source: "Lamport 1978",
        layers: &["AutoExit", "LamportExclusion"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "lamport_out_of_order",
            description: "a message arrived out of timestamp order",
        },
        UNEXPECTED_MESSAGE,
    ];
    type Port = Exclusion;
    type Message = layers::LamportMessage;
    type Links = Fifo;

    fn read(args: &mut Fields<'_>) -> Self {
        let auto_exit = read_auto_exit(args);
        LamportExclusion { auto_exit }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Fifo>> {
        self.auto_exit.over(layers::LamportExclusion::new())
    }
}

/// Parameters of `RicartAgrawala`.
#[derive(Clone, Copy, Debug)]
pub struct RicartAgrawala {
    auto_exit: AutoExit,
}

impl ProtocolSpec for RicartAgrawala {
    const FAULT_FREE_ONLY: &'static [&'static str] = &["request_order"];
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "RicartAgrawala",
        description: "mutual exclusion with permission from all other nodes",
        messages: MessageComplexity::Exact(&[entry_cost("2*(n-1)")]),
        source: "Ricart, Agrawala 1981",
        layers: &["AutoExit", "RicartAgrawala"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "reply_deferred",
            description: "a node deferred its reply because it is in the critical section or has priority",
        },
        UNEXPECTED_MESSAGE,
    ];
    type Port = Exclusion;
    type Message = layers::RicartAgrawalaMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let auto_exit = read_auto_exit(args);
        RicartAgrawala { auto_exit }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Perfect>> {
        self.auto_exit.over(layers::RicartAgrawala::new())
    }
}

/// Parameters of `Maekawa`.
#[derive(Clone, Copy, Debug)]
pub struct Maekawa {
    auto_exit: AutoExit,
    bug: Option<MaekawaBug>,
}

impl ProtocolSpec for Maekawa {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Maekawa",
        description: "mutual exclusion with grid quorums",
        messages: MessageComplexity::Approximate(
            "6*(sqrt(n)-1), up to 10*(sqrt(n)-1) under contention",
        ),
        source: "Maekawa 1985, Sanders 1987",
        layers: &["AutoExit", "Maekawa"],
    };
    const MARKS: &'static [MarkInfo] = &[
        MarkInfo {
            name: "lock_relinquished",
            description: "a node relinquished a lock to a request with higher priority",
        },
        UNEXPECTED_MESSAGE,
    ];
    type Port = Exclusion;
    type Message = layers::MaekawaMessage;
    type Links = Fifo;

    fn read(args: &mut Fields<'_>) -> Self {
        let auto_exit = read_auto_exit(args);
        let variants = [MaekawaBug::NeverInquires, MaekawaBug::OmitsFailed];
        let bug = one_of(variants).with_vocabulary(&bugs::MAEKAWA);
        Maekawa {
            auto_exit,
            bug: args.optional("bug", bug, "Bug to plant in the protocol"),
        }
    }

    fn fault_tolerance(&self, _: u32) -> Option<FaultTolerance> {
        Some(NO_CRASH)
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Exclusion, Needs = Link<Self::Message, Fifo>> {
        self.auto_exit.over(layers::Maekawa::new(self.bug))
    }
}
