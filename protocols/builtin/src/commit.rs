//! `TwoPhaseCommit` and `ThreePhaseCommit`: atomic commit of a distributed transaction.

use protocols::coordination::atomic_commit::{
    AtomicCommit, ThreePhase, ThreePhaseMessage, ThreePhaseSettings, TwoPhase, TwoPhaseMessage,
    TwoPhaseSettings,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use scenarios::format::{
    FaultFamily, Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo, Template, node,
    positive_time,
};
use scenarios::protocol_spec::ProtocolSpec;

fn read_coordinator(args: &mut Fields<'_>) -> NodeId {
    args.field("coordinator", node().or(NodeId(0)), "Coordinator node")
}

/// Parameters of `TwoPhaseCommit`.
#[derive(Clone, Copy, Debug)]
pub struct TwoPhaseCommit {
    settings: TwoPhaseSettings,
}

impl ProtocolSpec for TwoPhaseCommit {
    const CRASH_RECOVERY: bool = true;
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "TwoPhaseCommit",
        description: "atomic commit of a distributed transaction (2PC)",
        messages: MessageComplexity::Approximate("4*(n-1)"),
        source: "Gray 1978",
        layers: &["TwoPhase"],
    };
    const MARKS: &'static [MarkInfo] = &[MarkInfo {
        name: "blocked",
        description: "a participant voted to commit and is blocked waiting for the decision",
    }];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["abort_validity"];
    type Port = AtomicCommit;
    type Message = TwoPhaseMessage;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let coordinator = read_coordinator(args);
        let time = |ms| positive_time().or(SimDuration::from_millis(ms));
        let doc = "Timeout after which the coordinator aborts if votes are missing. A participant that has received no vote request also aborts.";
        let timeout = args.field("timeout", time(2000).vary(&[r#""4s""#]), doc);
        let doc = "Interval at which the coordinator retransmits unanswered messages";
        let retry_interval =
            args.field("retry", time(500).vary(&[r#""100ms""#, r#""250ms""#]), doc);
        TwoPhaseCommit {
            settings: TwoPhaseSettings {
                coordinator,
                timeout,
                retry_interval,
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = AtomicCommit, Needs = Link<TwoPhaseMessage, FairLoss>> {
        TwoPhase::new(self.settings)
    }
}

/// Parameters of `ThreePhaseCommit`.
#[derive(Clone, Copy, Debug)]
pub struct ThreePhaseCommit {
    settings: ThreePhaseSettings,
}

impl ProtocolSpec for ThreePhaseCommit {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ThreePhaseCommit",
        description: "non-blocking atomic commit in a synchronous system (3PC)",
        messages: MessageComplexity::Approximate("5*(n-1)"),
        source: "Skeen 1981",
        layers: &["ThreePhase"],
    };
    const MARKS: &'static [MarkInfo] = &[MarkInfo {
        name: "coordinator_replaced",
        description: "a participant timed out and took over as coordinator",
    }];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["abort_validity", "uniform_agreement"];
    // Termination can take several consecutive timeouts, one per unresponsive node.
    const TEMPLATE: Template = Template::LONG_DEADLINE;
    type Port = AtomicCommit;
    type Message = ThreePhaseMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let coordinator = read_coordinator(args);
        let doc =
            "Timeout after which a silent node is considered crashed; must exceed every round trip";
        let timeout = positive_time().or(SimDuration::from_millis(500));
        ThreePhaseCommit {
            settings: ThreePhaseSettings {
                coordinator,
                timeout: args.field("timeout", timeout.vary(&[r#""1s""#]), doc),
            },
        }
    }

    fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        (family == FaultFamily::Restarts)
            .then_some("three-phase commit blocks once every node has been down")
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = AtomicCommit, Needs = Link<ThreePhaseMessage, Perfect>> {
        ThreePhase::new(self.settings)
    }
}
