//! Byzantine attacks on protocols that assume only crash faults.

use protocols::byzantine::{Byzantine, ByzantineBehavior};
use protocols::link::AssumedLink;
use protocols::multicast::property::checker;
use protocols::multicast::{Basic, Broadcast, Eager, Multicast, Originator, Relaying, Reliable};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::CheckResult;
use sim_core::kernel::text::Text;
use sim_core::sim::{Setup, Sim, SimOutcome};

use crate::mutants::Warned;

type Port = Multicast<Text, Reliable>;

const NAMES: [&str; 6] = [
    "validity",
    "no_duplication",
    "no_creation",
    "agreement",
    "uniform_agreement",
    "consistency",
];

/// A layer that activates all Byzantine behaviors of the process below it when a request arrives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Turned;

impl Protocol for Turned {
    type Offers = Port;
    type Needs = Port;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(cast) => {
                fx.env().adversary.active = u64::MAX;
                fx.request(cast);
            }
            Event::Indication(said) => fx.indicate(said),
            Event::Timer(never) => match never {},
        }
    }
}

fn eager() -> Eager<Text> {
    Eager::new(Originator::AtOnce, Relaying::On)
}

/// Runs four processes, of which node 0 broadcasts once. Returns the violated properties and the outcome. The checkers
/// know that node 0 may be Byzantine.
fn run<P: Node<Offers = Port>>(program: impl Fn(NodeId) -> P) -> (Vec<&'static str>, SimOutcome) {
    let mut sim = Sim::new(Setup::new(4, 1), program);
    sim.request(
        SimDuration::from_millis(1),
        NodeId(0),
        Broadcast("yes".into()),
    );
    for name in NAMES {
        let property = checker::<Text, Reliable>(name, 4).expect("it is a property of the port");
        let failed = Some(NodeId(0));
        sim.watch(
            Box::new(Warned { failed, property }),
            SimDuration::from_secs(1),
        );
    }
    let outcome = sim.run();
    let verdicts = NAMES.into_iter().zip(&outcome.verdicts);
    let violated = verdicts
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
        .map(|(name, _)| name)
        .collect();
    (violated, outcome)
}

fn attacked(behaviours: &[ByzantineBehavior]) -> (Vec<&'static str>, SimOutcome) {
    run(|node| {
        let honest = eager().over(Basic::new());
        let process = match node {
            NodeId(0) => Byzantine::new(honest, behaviours.to_vec()),
            _ => Byzantine::honest(honest),
        };
        Turned.over(process).over(AssumedLink::<_, Perfect>::new())
    })
}

/// The Byzantine wrapper has no effect on an honest process.
#[test]
fn wrapper_does_not_affect_honest_process() {
    let (violated, wrapped) = attacked(&[]);
    let (_, plain) = run(|_| {
        let honest = eager().over(Basic::new());
        Turned.over(honest).over(AssumedLink::<_, Perfect>::new())
    });
    assert_eq!(violated, [""; 0]);
    assert_eq!(wrapped.fingerprint, plain.fingerprint);
    assert_eq!(wrapped.counters, plain.counters);
}

/// A crash-tolerant broadcast identifies messages by ID, and an equivocating sender gives two messages the same ID.
/// Properties that exempt Byzantine processes must still hold.
#[test]
fn equivocation_violates_consistency_and_agreement_in_crash_model() {
    let lie = ByzantineBehavior::Equivocate {
        kinds: vec!["Data".into()],
        values: Some(["yes".into(), "no".into()]),
        to: vec![],
    };
    let (violated, outcome) = attacked(&[lie]);
    assert_eq!(violated, ["agreement", "uniform_agreement", "consistency"]);
    assert_eq!(outcome.marks["byzantine_equivocated"].count, 1);
}

/// Eager broadcast tolerates omissions and flooding by one process, because the others relay and deduplicate messages.
#[test]
fn silence_and_floods_do_not_break_eager_broadcast() {
    let silent = ByzantineBehavior::Silent {
        kinds: vec![],
        to: vec![NodeId(2), NodeId(3)],
    };
    let flood = ByzantineBehavior::Flood {
        kinds: vec![],
        copies: 3,
    };
    for (behaviour, copies) in [(silent, 1), (flood, 12)] {
        let mark = behaviour.mark();
        let (violated, outcome) = attacked(&[behaviour]);
        assert_eq!(violated, [""; 0], "{mark}");
        // The three other nodes each relay once, to three peers.
        assert_eq!(outcome.counters.messages, copies + 9, "{mark}");
        assert_eq!(outcome.marks[mark].count, 1);
    }
}
