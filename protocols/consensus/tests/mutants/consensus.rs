//! Mutation tests for consensus: each buggy layer violates exactly the expected properties.

use consensus::property::{assertable, checker};
use consensus::{Consensus, Decide, Paxos, PaxosSettings, Propose, Uniform};
use engine::sim::{Fault, Setup, Sim, Trigger};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::CheckResult;
use links::AssumedLink;

/// A bug in the layer above Paxos.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Node 2 never reports its decision.
    WithholdsDecision,
    /// Every node decides a value that was never proposed.
    DecidesUnproposedValue,
    /// Node 2 decides the same value twice.
    DecidesTwice,
    /// Node 2 decides a value that was proposed but not chosen.
    DecidesOtherValue,
    /// Node 2 immediately decides its own value.
    DecidesImmediately,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant(Bug);

impl Protocol for Mutant {
    type Offers = Consensus<u8, Uniform>;
    type Needs = Consensus<u8, Uniform>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let is_buggy_node = fx.me() == NodeId(2);
        match event {
            Event::Boot(_) => (),
            Event::Request(proposal) => {
                if self.0 == Bug::DecidesImmediately && is_buggy_node {
                    fx.indicate(Decide(proposal.0));
                }
                fx.request(proposal);
            }
            Event::Indication(decision) => match self.0 {
                Bug::WithholdsDecision if is_buggy_node => (),
                Bug::DecidesUnproposedValue => fx.indicate(Decide(9)),
                Bug::DecidesTwice if is_buggy_node => {
                    fx.indicate(decision.clone());
                    fx.indicate(decision);
                }
                Bug::DecidesOtherValue if is_buggy_node => fx.indicate(Decide(3 - decision.0)),
                _ => fx.indicate(decision),
            },
        }
    }
}

/// Returns the names of the violated properties when node 0 proposes 1 and node 2 proposes 2.
fn violations_for_bug(bug: Bug, crash: Option<Fault>) -> Vec<&'static str> {
    let settings = PaxosSettings {
        timeout: SimDuration::from_millis(100),
        backoff: SimDuration::from_millis(10),
        bug: None,
    };
    let mut setup = Setup::new(5, 1);
    setup.fault_count = 1;
    setup.faults.extend(crash);
    let mut sim = Sim::new(setup, |_| {
        Mutant(bug).over(Paxos::new(settings)).over(AssumedLink::<_, Reliable>::new())
    });
    for (node, value) in [(0, 1), (2, 2)] {
        let proposal = Propose(value);
        sim.request(SimDuration::from_millis(1), NodeId(node), proposal);
    }
    for info in assertable::<Uniform>() {
        let property =
            checker(info.name, 5).expect("every checkable property should have a checker");
        sim.watch(property, SimDuration::from_secs(5));
    }
    let verdicts = sim.run().verdicts;
    let violated = assertable::<Uniform>()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(info, _)| info.name).collect()
}

#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(violations_for_bug(Bug::None, None), [""; 0]);
    assert_eq!(violations_for_bug(Bug::WithholdsDecision, None), ["termination"]);
    assert_eq!(violations_for_bug(Bug::DecidesUnproposedValue, None), ["validity"]);
    assert_eq!(violations_for_bug(Bug::DecidesTwice, None), ["integrity"]);
    // Uniform agreement is stronger than agreement, so a violation of agreement violates both.
    let both = ["uniform_agreement", "agreement"];
    assert_eq!(violations_for_bug(Bug::DecidesOtherValue, None), both);
}

/// A node decides and crashes before any other node receives its value. The other nodes decide a
/// different value.
#[test]
fn only_uniform_agreement_covers_decisions_of_crashed_processes() {
    let crash = Fault::crash(FaultNumber(0), NodeId(2), Trigger::AfterSends(NodeId(2), 0));
    assert_eq!(violations_for_bug(Bug::DecidesImmediately, Some(crash)), ["uniform_agreement"]);
}
