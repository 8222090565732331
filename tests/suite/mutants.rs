//! Mutation tests: each deliberately broken layer violates exactly the expected property.

mod atomic_commit;
mod consensus;

use protocols::link::AssumedLink;
use protocols::multicast::property::{Promises, checker};
use protocols::multicast::{
    Basic, Broadcast, Deliver, Eager, Multicast, Originator, Relaying, Reliable,
};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{
    CheckResult, Moment, Observation, Property, Quiescence, RunEnd, Violation,
};
use sim_core::sim::{Fault, Setup, Sim, Trigger};

/// A bug injected by a layer above a correct multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Drops the first multicast.
    LosesACast,
    /// Node 2 drops the first delivery from another node.
    KeepsADeliveryBack,
    /// Node 1 delivers everything twice.
    DeliversTwice,
    /// Every node also delivers a message that was never sent.
    Invents,
    /// Every node delivers two messages for one multicast by node 0, which is known to be Byzantine.
    DeliversBoth,
    /// Rearms a timer forever.
    NeverRests,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    done: bool,
}

impl Protocol for Mutant {
    type Offers = Multicast<u8, Reliable>;
    type Needs = Multicast<u8, Reliable>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(_) if self.bug == Bug::LosesACast && !self.done => self.done = true,
            Event::Request(cast) => {
                if self.bug == Bug::NeverRests {
                    fx.arm('x', SimDuration::from_millis(1));
                }
                fx.request(cast);
            }
            Event::Indication(said) => {
                let (me, from_other) = (fx.me(), said.origin != fx.me());
                match self.bug {
                    Bug::KeepsADeliveryBack if me == NodeId(2) && from_other && !self.done => {
                        self.done = true
                    }
                    Bug::DeliversTwice if me == NodeId(1) => {
                        fx.indicate(said.clone());
                        fx.indicate(said);
                    }
                    Bug::Invents | Bug::DeliversBoth if !self.done => {
                        self.done = true;
                        // Node 3 sends nothing, so one payload attributed to it does not violate consistency.
                        let origin = if self.bug == Bug::Invents { 3 } else { 0 };
                        fx.indicate(Deliver {
                            origin: NodeId(origin),
                            payload: 99,
                        });
                        fx.indicate(said);
                    }
                    _ => fx.indicate(said),
                }
            }
            Event::Timer(tag) => fx.arm(tag, SimDuration::from_millis(1)),
        }
    }
}

/// A checker wrapper that first marks a process as Byzantine.
#[derive(Clone, Hash)]
pub struct Warned<P: Port> {
    pub failed: Option<NodeId>,
    pub property: Box<dyn Property<P>>,
}

impl<P: Port> Property<P> for Warned<P> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, P>) -> Result<(), Violation> {
        if let Some(node) = self.failed.take() {
            self.property
                .observe(moment, &Observation::Byzantine(node))?;
        }
        self.property.observe(moment, fact)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.property.finish(end)
    }
}

const PROPERTIES: [&str; 6] = [
    "validity",
    "no_duplication",
    "no_creation",
    "agreement",
    "uniform_agreement",
    "consistency",
];

/// Returns the properties that the mutant violates on a fault-free network.
fn caught(bug: Bug) -> Vec<&'static str> {
    let byzantine = (bug == Bug::DeliversBoth).then_some(NodeId(0));
    violated(None, byzantine, |_| {
        Mutant { bug, done: false }
            .over(Eager::new(Originator::AtOnce, Relaying::On))
            .over(Basic::<_, Perfect>::new())
            .over(AssumedLink::new())
    })
}

/// Returns the properties that the program violates. The checkers know which nodes are Byzantine.
fn violated<P>(
    crash: Option<Fault>,
    failed: Option<NodeId>,
    program: impl Fn(NodeId) -> P,
) -> Vec<&'static str>
where
    P: Node<Offers = Multicast<u8, Reliable>>,
{
    let mut setup = Setup::new(4, 1);
    setup.limits.max_time = SimDuration::from_secs(2);
    setup.counted_faults = 1;
    setup.faults.extend(crash);
    let mut sim = Sim::new(setup, program);
    for (at, what) in [(1, 7), (500, 8)] {
        sim.request(SimDuration::from_millis(at), NodeId(0), Broadcast(what));
    }
    let second = SimDuration::from_secs(1);
    for name in PROPERTIES {
        let property = checker::<u8, Reliable>(name, 4).expect("it is a property of the port");
        sim.watch(Box::new(Warned { failed, property }), second);
    }
    sim.watch(Box::new(Quiescence::default()), second);
    let verdicts = sim.run().verdicts;
    let names = PROPERTIES.into_iter().chain([Quiescence::INFO.name]);
    let violated = names
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(name, _)| name).collect()
}

#[test]
fn correct_layer_violates_no_property() {
    assert_eq!(caught(Bug::None), [""; 0]);
}

#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(caught(Bug::LosesACast), ["validity"]);
    assert_eq!(caught(Bug::DeliversTwice), ["no_duplication"]);
    assert_eq!(caught(Bug::Invents), ["no_creation"]);
    assert_eq!(caught(Bug::DeliversBoth), ["consistency"]);
    assert_eq!(caught(Bug::NeverRests), ["quiescent"]);
    // A violation of agreement also violates uniform agreement, which is stronger.
    assert_eq!(
        caught(Bug::KeepsADeliveryBack),
        ["agreement", "uniform_agreement"]
    );
}

/// Eager broadcast needs no mutation here: the sender delivers immediately and crashes before sending, so only a faulty
/// process has delivered.
#[test]
fn delivery_by_crashed_process_violates_only_uniform_agreement() {
    let crash = Fault::crash(0, NodeId(0), Trigger::AfterSends(NodeId(0), 0));
    let program = |_| {
        Eager::new(Originator::AtOnce, Relaying::On)
            .over(Basic::<_, Perfect>::new())
            .over(AssumedLink::new())
    };
    assert_eq!(violated(Some(crash), None, program), ["uniform_agreement"]);
    assert_eq!(violated(None, None, program), [""; 0]);
}

/// Every guaranteed property has a checker and a label from the literature.
#[test]
fn every_guaranteed_property_has_a_checker() {
    fn all<G: Promises>() {
        for about in G::PROMISED {
            assert!(checker::<u8, G>(about.name, 3).is_some(), "{}", about.name);
            assert!(
                !about.number.is_empty() && about.description.ends_with('.'),
                "{}",
                about.name
            );
        }
    }
    all::<Reliable>();
    all::<protocols::multicast::BestEffort>();
    all::<protocols::multicast::Uniform>();
    all::<protocols::multicast::Probabilistic>();
    all::<protocols::multicast::FifoOrder>();
    all::<protocols::multicast::CausalOrder>();
    all::<protocols::multicast::TotalOrder>();
    all::<protocols::multicast::Consistent>();
    all::<protocols::multicast::ByzantineReliable>();
}
