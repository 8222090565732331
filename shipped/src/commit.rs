//! `TwoPhaseCommit` and `ThreePhaseCommit`: all carry out a transaction, or none does.

use protocols::atomic_commit::{
    AtomicCommit, ThreePhase, ThreePhaseMessage, ThreePhaseSettings, TwoPhase, TwoPhaseMessage,
    TwoPhaseSettings,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use scenarios::format::{
    About, Beginning, FaultFamily, Fields, Form, Mark, Messages, node, time_above_zero,
};
use scenarios::recipe::Recipe;

fn coordinator(args: &mut Fields<'_>) -> NodeId {
    args.field("coordinator", node().or(NodeId(0)), "who asks and decides")
}

/// Parameters of `TwoPhaseCommit`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct TwoPhaseCommit {
    settings: TwoPhaseSettings,
}

impl Recipe for TwoPhaseCommit {
    const CRASH_RECOVERY: bool = true;
    const ABOUT: About = About {
        name: "TwoPhaseCommit",
        what: "commit if all can: a coordinator asks, and tells",
        messages: Messages::About("4*(n-1)"),
        source: "Gray 1978",
        layers: &["TwoPhase"],
    };
    const MARKS: &'static [Mark] = &[Mark {
        name: "blocked",
        what: "a node has voted to commit, and hears of no decision",
    }];
    const WHILE_CALM: &'static [&'static str] = &["abort_validity"];
    type Port = AtomicCommit;
    type Message = TwoPhaseMessage;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let coordinator = coordinator(args);
        let time = |ms| time_above_zero().or(Span::from_millis(ms));
        let doc = "how long the coordinator waits for votes, and the others for its question, before they abort";
        let timeout = args.field("timeout", time(2000).vary(&[r#""4s""#]), doc);
        let doc = "how often the coordinator says again what was not answered";
        let retry = args.field("retry", time(500).vary(&[r#""100ms""#, r#""250ms""#]), doc);
        TwoPhaseCommit {
            settings: TwoPhaseSettings {
                coordinator,
                timeout,
                retry,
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

/// Parameters of `ThreePhaseCommit`, as scenarios write them.
#[derive(Clone, Copy, Debug)]
pub struct ThreePhaseCommit {
    settings: ThreePhaseSettings,
}

impl Recipe for ThreePhaseCommit {
    const ABOUT: About = About {
        name: "ThreePhaseCommit",
        what: "commit once all know that all can, so that nobody waits",
        messages: Messages::About("5*(n-1)"),
        source: "Skeen 1981",
        layers: &["ThreePhase"],
    };
    const MARKS: &'static [Mark] = &[Mark {
        name: "coordinator_replaced",
        what: "a node heard nothing of the coordinator, and took its place",
    }];
    const WHILE_CALM: &'static [&'static str] = &["abort_validity", "uniform_agreement"];
    // Several nodes are waited for, one after the other.
    const BEGINNING: Beginning = Beginning::PATIENT;
    type Port = AtomicCommit;
    type Message = ThreePhaseMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let coordinator = coordinator(args);
        let doc = "who has not answered after this time has crashed: longer than any question and its answer take";
        let timeout = time_above_zero().or(Span::from_millis(500));
        ThreePhaseCommit {
            settings: ThreePhaseSettings {
                coordinator,
                timeout: args.field("timeout", timeout.vary(&[r#""1s""#]), doc),
            },
        }
    }

    fn excludes(&self, family: FaultFamily) -> Option<&'static str> {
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
