//! Byzantine attacks on protocols that assume only crash faults.

use engine::sim::{Setup, Sim, SimOutcome};
use kernel::prelude::*;
use kernel::property::CheckResult;
use kernel::text::Text;
use links::AssumedLink;
use links::byzantine::{Byzantine, ByzantineBehavior};
use multicast::property::checker;
use multicast::{
    BestEffortMulticast, EagerMulticast, Multicast, MulticastPort, Originator, Reliable,
};

use super::mutants::WithByzantineNode;

type Port = MulticastPort<Text, Reliable>;

const PROPERTIES: [&str; 6] =
    ["validity", "no_duplication", "no_creation", "agreement", "uniform_agreement", "consistency"];

/// A layer that activates all Byzantine behaviors of the layer below when a request arrives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ActivateAdversary;

impl Protocol for ActivateAdversary {
    type Offers = Port;
    type Needs = Port;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => {
                fx.env().host.adversary.active = u64::MAX;
                fx.request(request);
            }
            Event::Indication(indication) => fx.indicate(indication),
        }
    }
}

fn eager() -> EagerMulticast<Text> {
    EagerMulticast::new(Originator::Immediate, true)
}

/// Runs four processes, of which node 0 multicasts once. Returns the violated properties and the
/// outcome. The checkers know that node 0 may be Byzantine.
fn run<P: NetworkStack<Offers = Port>>(
    program: impl Fn(NodeId) -> P,
) -> (Vec<&'static str>, SimOutcome) {
    let mut sim = Sim::new(Setup::new(4, 1), program);
    sim.request(SimDuration::from_millis(1), NodeId(0), Multicast("yes".into()));
    for name in PROPERTIES {
        let property = checker::<Text, Reliable>(name, 4)
            .expect("the multicast property should have a checker");
        let byzantine = Some(NodeId(0));
        sim.watch(Box::new(WithByzantineNode { byzantine, property }), SimDuration::from_secs(1));
    }
    let outcome = sim.run();
    let verdicts = PROPERTIES.into_iter().zip(&outcome.verdicts);
    let violated = verdicts
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
        .map(|(name, _)| name)
        .collect();
    (violated, outcome)
}

fn run_with_byzantine_sender(behaviors: &[ByzantineBehavior]) -> (Vec<&'static str>, SimOutcome) {
    run(|node| {
        let honest = eager().over(BestEffortMulticast::new());
        let process = match node {
            NodeId(0) => Byzantine::new(|| honest.clone(), behaviors.to_vec()),
            _ => Byzantine::honest(honest),
        };
        ActivateAdversary.over(process).over(AssumedLink::<_, Reliable>::new())
    })
}

/// The Byzantine wrapper has no effect on an honest process.
#[test]
fn wrapper_does_not_affect_honest_process() {
    let (violated, wrapped) = run_with_byzantine_sender(&[]);
    let (_, plain) = run(|_| {
        let honest = eager().over(BestEffortMulticast::new());
        ActivateAdversary.over(honest).over(AssumedLink::<_, Reliable>::new())
    });
    assert_eq!(violated, [""; 0]);
    assert_eq!(wrapped.fingerprint, plain.fingerprint);
    assert_eq!(wrapped.counters, plain.counters);
}

/// A crash-tolerant multicast identifies messages by ID, and an equivocating sender gives two
/// messages the same ID. Properties that exempt Byzantine processes must still hold.
#[test]
fn equivocation_violates_consistency_and_agreement_in_crash_model() {
    let equivocation = ByzantineBehavior::Equivocate {
        kinds: vec!["Data".into()],
        values: Some(["yes".into(), "no".into()]),
        to: vec![],
    };
    let (violated, outcome) = run_with_byzantine_sender(&[equivocation]);
    assert_eq!(violated, ["agreement", "uniform_agreement", "consistency"]);
    assert_eq!(outcome.marks["byzantine_equivocated"].count, 1);
}

/// Eager multicast tolerates omissions and flooding by one process, because the others relay and
/// deduplicate messages.
#[test]
fn silence_and_floods_do_not_break_eager_multicast() {
    let silent = ByzantineBehavior::Silent { kinds: vec![], to: vec![NodeId(2), NodeId(3)] };
    let flood = ByzantineBehavior::Flood { kinds: vec![], copies: 3 };
    for (behavior, copies) in [(silent, 1), (flood, 12)] {
        let mark = behavior.mark().unwrap();
        let (violated, outcome) = run_with_byzantine_sender(&[behavior]);
        assert_eq!(violated, [""; 0], "{mark}");
        // The three other nodes each relay once, to three peers.
        assert_eq!(outcome.counters.messages, copies + 9, "{mark}");
        assert_eq!(outcome.marks[mark].count, 1);
    }
}
