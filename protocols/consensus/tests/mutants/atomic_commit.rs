//! Mutation tests for atomic commit: each buggy layer violates exactly the expected properties.

use consensus::atomic_commit::property::{ASSERTABLE, checker};
use consensus::atomic_commit::{
    AtomicCommit, TransactionOutcome, TwoPhaseCommit, TwoPhaseCommitSettings,
};
use consensus::{Decide, Propose};
use engine::sim::{Setup, Sim};
use kernel::prelude::*;
use kernel::property::CheckResult;
use links::AssumedLink;

/// A bug in the layer above two-phase commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Node 2 never reports its decision.
    WithholdsDecision,
    /// Every node decides to abort.
    AlwaysAborts,
    /// No node forwards a vote to abort.
    IgnoresAbortVote,
    /// Node 2 reports the same decision twice.
    DecidesTwice,
    /// Node 2 commits regardless of the other nodes.
    AlwaysCommits,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant(Bug);

impl Protocol for Mutant {
    type Offers = AtomicCommit;
    type Needs = AtomicCommit;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let is_buggy_node = fx.me() == NodeId(2);
        match event {
            Event::Boot(_) => (),
            Event::Request(_) if self.0 == Bug::IgnoresAbortVote => {
                fx.request(Propose(TransactionOutcome::Commit));
            }
            Event::Request(proposal) => fx.request(proposal),
            Event::Indication(decision) => match self.0 {
                Bug::WithholdsDecision if is_buggy_node => (),
                Bug::AlwaysAborts => fx.indicate(Decide(TransactionOutcome::Abort)),
                Bug::DecidesTwice if is_buggy_node => {
                    fx.indicate(decision.clone());
                    fx.indicate(decision);
                }
                Bug::AlwaysCommits if is_buggy_node => {
                    fx.indicate(Decide(TransactionOutcome::Commit))
                }
                _ => fx.indicate(decision),
            },
        }
    }
}

/// Runs a transaction and returns the names of the violated properties. Every node votes to commit,
/// except that node 1 votes to abort if `veto` is set.
fn violations_for_bug(bug: Bug, veto: bool) -> Vec<&'static str> {
    let settings = TwoPhaseCommitSettings {
        coordinator: NodeId(0),
        timeout: SimDuration::from_secs(1),
        retry_interval: SimDuration::from_millis(100),
    };
    let mut sim = Sim::new(Setup::new(4, 1), |_| {
        Mutant(bug).over(TwoPhaseCommit::new(settings)).over(AssumedLink::<_, FairLoss>::new())
    });
    for node in 0..4 {
        let proposal = match node {
            1 if veto => TransactionOutcome::Abort,
            _ => TransactionOutcome::Commit,
        };
        sim.request(SimDuration::from_millis(1), NodeId(node), Propose(proposal));
    }
    for info in ASSERTABLE {
        let property =
            checker(info.name, 4).expect("every checkable property should have a checker");
        sim.watch(property, SimDuration::from_secs(5));
    }
    let verdicts = sim.run().verdicts;
    let violated = ASSERTABLE
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(info, _)| info.name).collect()
}

#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    for veto in [true, false] {
        assert_eq!(violations_for_bug(Bug::None, veto), [""; 0]);
    }
    assert_eq!(violations_for_bug(Bug::WithholdsDecision, false), ["termination"]);
    assert_eq!(violations_for_bug(Bug::AlwaysAborts, false), ["abort_validity"]);
    assert_eq!(violations_for_bug(Bug::IgnoresAbortVote, true), ["commit_validity"]);
    assert_eq!(violations_for_bug(Bug::DecidesTwice, false), ["integrity"]);
    // There are only two outcomes, so a node that disagrees with the others also violates validity.
    let both = ["commit_validity", "uniform_agreement"];
    assert_eq!(violations_for_bug(Bug::AlwaysCommits, true), both);
}
