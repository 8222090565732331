//! Mutation tests: each deliberately broken layer violates exactly the expected property.

use engine::sim::{Fault, Setup, Sim, Trigger};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::{CheckResult, Moment, Observation, Property, Quiescence, RunEnd, Violation};
use links::AssumedLink;
use multicast::property::{Guarantees, checker};
use multicast::{
    BestEffortMulticast, Deliver, EagerMulticast, Multicast, MulticastPort, Originator, Reliable,
};

/// A bug injected by a layer that wraps a correct multicast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Drops the first multicast.
    DropsMulticast,
    /// Node 2 drops the first delivery from another node.
    DropsDelivery,
    /// Node 1 delivers everything twice.
    DeliversTwice,
    /// Every node also delivers a message that was never sent.
    FabricatesMessage,
    /// Every node delivers two messages for one multicast by node 0, which is known to be
    /// Byzantine.
    DeliversConflictingPayloads,
    /// Rearms a timer forever.
    NeverQuiesces,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    done: bool,
}

impl Protocol for Mutant {
    type Offers = MulticastPort<u8, Reliable>;
    type Needs = MulticastPort<u8, Reliable>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(_) if self.bug == Bug::DropsMulticast && !self.done => self.done = true,
            Event::Request(request) => {
                if self.bug == Bug::NeverQuiesces {
                    fx.arm('x', SimDuration::from_millis(1));
                }
                fx.request(request);
            }
            Event::Indication(delivery) => {
                let me = fx.me();
                let from_other = delivery.origin != fx.me();
                match self.bug {
                    Bug::DropsDelivery if me == NodeId(2) && from_other && !self.done => {
                        self.done = true
                    }
                    Bug::DeliversTwice if me == NodeId(1) => {
                        fx.indicate(delivery.clone());
                        fx.indicate(delivery);
                    }
                    Bug::FabricatesMessage | Bug::DeliversConflictingPayloads if !self.done => {
                        self.done = true;
                        // Node 3 sends nothing, so one payload attributed to it does not violate
                        // consistency.
                        let origin = if self.bug == Bug::FabricatesMessage { 3 } else { 0 };
                        fx.indicate(Deliver { origin: NodeId(origin), payload: 99 });
                        fx.indicate(delivery);
                    }
                    _ => fx.indicate(delivery),
                }
            }
            Event::Timer(tag) => fx.arm(tag, SimDuration::from_millis(1)),
        }
    }
}

/// A checker wrapper that first marks a process as Byzantine.
#[derive(Clone, Hash)]
pub struct WithByzantineNode<P: Port> {
    pub byzantine: Option<NodeId>,
    pub property: Box<dyn Property<P>>,
}

impl<P: Port> Property<P> for WithByzantineNode<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if let Some(node) = self.byzantine.take() {
            self.property.observe(moment, &Observation::Byzantine(node))?;
        }
        self.property.observe(moment, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.property.finish(end)
    }
}

const PROPERTIES: [&str; 6] =
    ["validity", "no_duplication", "no_creation", "agreement", "uniform_agreement", "consistency"];

/// Returns the properties that the mutant violates on a fault-free network.
fn violations_for_bug(bug: Bug) -> Vec<&'static str> {
    let byzantine = (bug == Bug::DeliversConflictingPayloads).then_some(NodeId(0));
    violated_properties(None, byzantine, |_| {
        Mutant { bug, done: false }
            .over(EagerMulticast::new(Originator::Immediate, true))
            .over(BestEffortMulticast::<_, Reliable>::new())
            .over(AssumedLink::new())
    })
}

/// Runs the program and returns the violated properties. The checkers treat the `byzantine` node,
/// if any, as Byzantine.
fn violated_properties<P>(
    crash: Option<Fault>,
    byzantine: Option<NodeId>,
    program: impl Fn(NodeId) -> P,
) -> Vec<&'static str>
where
    P: NetworkStack<Offers = MulticastPort<u8, Reliable>>,
{
    let mut setup = Setup::new(4, 1);
    setup.limits.max_time = SimDuration::from_secs(2);
    setup.fault_count = 1;
    setup.faults.extend(crash);
    let mut sim = Sim::new(setup, program);
    for (at, payload) in [(1, 7), (500, 8)] {
        sim.request(SimDuration::from_millis(at), NodeId(0), Multicast(payload));
    }
    let second = SimDuration::from_secs(1);
    for name in PROPERTIES {
        let property =
            checker::<u8, Reliable>(name, 4).expect("the multicast property should have a checker");
        sim.watch(Box::new(WithByzantineNode { byzantine, property }), second);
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
    assert_eq!(violations_for_bug(Bug::None), [""; 0]);
}

#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(violations_for_bug(Bug::DropsMulticast), ["validity"]);
    assert_eq!(violations_for_bug(Bug::DeliversTwice), ["no_duplication"]);
    assert_eq!(violations_for_bug(Bug::FabricatesMessage), ["no_creation"]);
    assert_eq!(violations_for_bug(Bug::DeliversConflictingPayloads), ["consistency"]);
    assert_eq!(violations_for_bug(Bug::NeverQuiesces), ["quiescent"]);
    // A violation of agreement also violates uniform agreement, which is stronger. The sender
    // is correct, so it violates validity too.
    assert_eq!(
        violations_for_bug(Bug::DropsDelivery),
        ["validity", "agreement", "uniform_agreement"]
    );
}

/// Unmodified eager multicast violates uniform agreement if the sender delivers immediately and
/// crashes before sending. Only the faulty process has then delivered, so regular agreement still
/// holds.
#[test]
fn delivery_by_crashed_process_violates_only_uniform_agreement() {
    let crash = Fault::crash(FaultNumber(0), NodeId(0), Trigger::AfterSends(NodeId(0), 0));
    let program = |_| {
        EagerMulticast::new(Originator::Immediate, true)
            .over(BestEffortMulticast::<_, Reliable>::new())
            .over(AssumedLink::new())
    };
    assert_eq!(violated_properties(Some(crash), None, program), ["uniform_agreement"]);
    assert_eq!(violated_properties(None, None, program), [""; 0]);
}

/// Every guaranteed property has a checker and a textbook number, such as RB1.
#[test]
fn every_guaranteed_property_has_a_checker() {
    fn assert_checkers_exist<G: Guarantees>() {
        for info in G::GUARANTEED {
            assert!(checker::<u8, G>(info.name, 3).is_some(), "{}", info.name);
            assert!(!info.number.is_empty() && info.description.ends_with('.'), "{}", info.name);
        }
    }
    assert_checkers_exist::<Reliable>();
    assert_checkers_exist::<multicast::BestEffort>();
    assert_checkers_exist::<multicast::Uniform>();
    assert_checkers_exist::<multicast::Probabilistic>();
    assert_checkers_exist::<multicast::FifoOrder>();
    assert_checkers_exist::<multicast::CausalOrder>();
    assert_checkers_exist::<multicast::TotalOrder>();
    assert_checkers_exist::<multicast::Consistent>();
    assert_checkers_exist::<multicast::ByzantineReliable>();
}
