//! Link properties: each mutant violates exactly the expected property, and the checkers track
//! obligations correctly.

use std::fmt;
use std::marker::PhantomData;

use engine::sim::{Job, PropertyVerdict, Repeat, Setup, Sim};
use kernel::overlay::Overlay;
use kernel::prelude::*;
use kernel::property::{
    CheckResult, CrashKind, Moment, Observation, Property, PropertyInfo, RunEnd,
};
use kernel::random::Delay;
use kernel::time::SimTime;
use links::property::{Guarantees, MIN_SENDS, assertable, checker};
use links::{
    AssumedLink, AuthenticFairLoss, Retransmit, RetransmitUntil, StubbornConfig, StubbornLink,
};
use macros::payload;

/// A bug injected on node 1 by a layer that wraps a correct link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Delivers nothing.
    DropsAll,
    /// Redelivers the last message indefinitely.
    RedeliversForever,
    /// Stops redelivering a message after about 200 deliveries.
    StopsRedelivering,
    /// Drops payload 8.
    DropsOne,
    /// Delivers payload 8 twice.
    DeliversTwice,
    /// Delivers payload 8 after payload 9.
    Reorders,
    /// Delivers a message that was never sent.
    FabricatesMessage,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant<Q> {
    bug: Bug,
    received: Vec<Arrival<u8>>,
    link: PhantomData<fn() -> Q>,
}

impl<Q: Guarantee> Protocol for Mutant<Q> {
    type Offers = Link<u8, Q>;
    type Needs = Link<u8, Q>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(transmit) => fx.request(transmit),
            Event::Indication(arrival) if fx.me() == NodeId(1) => self.on_arrival(arrival, fx),
            Event::Indication(arrival) => fx.indicate(arrival),
            Event::Timer(tag) => {
                fx.indicate(self.received[0].clone());
                fx.arm(tag, SimDuration::from_millis(10));
            }
        }
    }
}

impl<Q: Guarantee> Mutant<Q> {
    fn on_arrival(&mut self, arrival: Arrival<u8>, fx: &mut impl Effects<Self>) {
        let earlier_copies = self.received.iter().filter(|old| **old == arrival).count();
        self.received.push(arrival.clone());
        match (self.bug, arrival.msg) {
            (Bug::DropsAll, _) | (Bug::DropsOne | Bug::Reorders, 8) => (),
            (Bug::StopsRedelivering, _) if earlier_copies > 200 => (),
            (Bug::RedeliversForever, _) => {
                fx.arm('e', SimDuration::from_millis(10));
                fx.indicate(arrival);
            }
            (Bug::DeliversTwice, 8) => {
                fx.indicate(arrival.clone());
                fx.indicate(arrival);
            }
            (Bug::Reorders, 9) => {
                fx.indicate(arrival.clone());
                fx.indicate(Arrival { msg: 8, ..arrival });
            }
            (Bug::FabricatesMessage, 8) => {
                fx.indicate(Arrival { msg: 99, ..arrival.clone() });
                fx.indicate(arrival);
            }
            _ => fx.indicate(arrival),
        }
    }
}

/// Runs the link and returns the names of the guarantees that it violated. The workload sends one
/// message many times, then two distinct messages.
fn violated_properties<Q: Guarantees, P: NetworkStack<Offers = Link<u8, Q>>>(
    setup: Setup,
    program: impl Fn() -> P,
) -> Vec<&'static str> {
    let nodes = setup.nodes;
    let mut sim = Sim::new(setup, |_| program());
    let send = |msg| Transmit { to: Group::All, msg };
    let at = SimDuration::from_millis(1);
    let every = SimDuration::from_millis(1);
    let until = at.saturating_add(every.saturating_mul(u64::from(MIN_SENDS)));
    sim.add_job(Job {
        at,
        repeat: Some(Repeat::periodic(every, until)),
        nodes: vec![NodeId(0)],
        request: send(7),
        nth_request: |first, _| first.clone(),
    });
    for (at, msg) in [(500, 8), (501, 9)] {
        sim.request(SimDuration::from_millis(at), NodeId(0), send(msg));
    }
    let overlay = Overlay::complete(nodes);
    let second = SimDuration::from_secs(1);
    for info in Q::GUARANTEED {
        let property = checker::<u8, Q>(info.name, &overlay)
            .expect("every guaranteed property should have a checker");
        sim.watch(property, second);
    }
    let verdicts = sim.run().verdicts;
    let results = Q::GUARANTEED.iter().zip(verdicts);
    let violated_name = |(info, verdict): (&PropertyInfo, PropertyVerdict)| match verdict.result {
        CheckResult::Violated(_) => Some(info.name),
        CheckResult::Held(_) => None,
        other => panic!("{}: {other:?}", info.name),
    };
    results.filter_map(violated_name).collect()
}

fn default_setup() -> Setup {
    let mut setup = Setup::new(3, 1);
    setup.limits.max_time = SimDuration::from_secs(3);
    setup
}

fn mutant<Q>(bug: Bug) -> Mutant<Q> {
    Mutant { bug, received: Vec::new(), link: PhantomData }
}

/// Returns the properties that a mutant violates over an assumed link with guarantee `Q`.
fn violations_for_bug<Q: Guarantees>(bug: Bug) -> Vec<&'static str> {
    violated_properties::<Q, _>(default_setup(), || mutant::<Q>(bug).over(AssumedLink::new()))
}

fn violations_over_stubborn_link(bug: Bug) -> Vec<&'static str> {
    let config = StubbornConfig {
        interval: SimDuration::from_millis(100),
        until: RetransmitUntil::Forever,
        max_messages: 1_000,
    };
    violated_properties(default_setup(), || mutant(bug).over(StubbornLink::new(config)))
}

#[test]
fn correct_link_violates_no_property() {
    assert_eq!(violations_for_bug::<FairLoss>(Bug::None), [""; 0]);
    assert_eq!(violations_for_bug::<AuthenticFairLoss>(Bug::None), [""; 0]);
    assert_eq!(violations_for_bug::<Reliable>(Bug::None), [""; 0]);
    assert_eq!(violations_for_bug::<Logged>(Bug::None), [""; 0]);
    assert_eq!(violations_for_bug::<Fifo>(Bug::None), [""; 0]);
    assert_eq!(violations_for_bug::<Authenticated>(Bug::None), [""; 0]);
    assert_eq!(violations_over_stubborn_link(Bug::None), [""; 0]);
}

#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(violations_for_bug::<FairLoss>(Bug::DropsAll), ["fair_loss"]);
    assert_eq!(violations_for_bug::<FairLoss>(Bug::RedeliversForever), ["finite_duplication"]);
    assert_eq!(violations_for_bug::<FairLoss>(Bug::FabricatesMessage), ["no_creation"]);
    assert_eq!(violations_over_stubborn_link(Bug::StopsRedelivering), ["stubborn_delivery"]);
    assert_eq!(violations_over_stubborn_link(Bug::FabricatesMessage), ["no_creation"]);
    assert_eq!(violations_for_bug::<Reliable>(Bug::DropsOne), ["reliable_delivery"]);
    assert_eq!(violations_for_bug::<Reliable>(Bug::DeliversTwice), ["no_duplication"]);
    assert_eq!(violations_for_bug::<Reliable>(Bug::FabricatesMessage), ["no_creation"]);
    assert_eq!(
        violations_for_bug::<Reliable>(Bug::Reorders),
        [""; 0],
        "a reliable link does not guarantee order"
    );
    assert_eq!(violations_for_bug::<Fifo>(Bug::Reorders), ["fifo_delivery"]);
    assert_eq!(violations_for_bug::<Authenticated>(Bug::FabricatesMessage), ["authenticity"]);
}

/// A fair-loss link may lose a message, but a stubborn link must not stop redelivering.
#[test]
fn weaker_links_allow_more_behaviors() {
    assert_eq!(violations_for_bug::<FairLoss>(Bug::DropsOne), [""; 0]);
    assert_eq!(violations_for_bug::<FairLoss>(Bug::DeliversTwice), [""; 0]);
    assert_eq!(violations_for_bug::<Stubborn>(Bug::None), ["stubborn_delivery"]);
}

/// A model of a buggy ordered link from a well-known library. The link acknowledges every message,
/// but delivers a message only if it is newer than all earlier deliveries. A reordered message is
/// therefore acknowledged and then lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct AckAndDropLink {
    next: u32,
    unacked: Vec<(Group, Packet)>,
    last: u32,
}

#[payload(Copy)]
enum Packet {
    Msg { number: u32, msg: u8 },
    Ack(u32),
}

impl fmt::Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for AckAndDropLink {
    type Offers = Link<u8, Reliable>;
    type Needs = Net<Packet>;
    type Timer = Retransmit;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => fx.arm(Retransmit, SimDuration::from_millis(200)),
            Event::Request(Transmit { msg, .. }) => {
                self.next += 1;
                let number = self.next;
                for to in (0..fx.nodes()).map(|to| Group::One(NodeId(to))) {
                    fx.send(to, Packet::Msg { number, msg });
                    self.unacked.push((to, Packet::Msg { number, msg }));
                }
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Packet::Ack(acked) => self.unacked.retain(|(to, msg)| {
                    !matches!(msg, Packet::Msg { number, .. } if *number == acked)
                        || *to != Group::One(from)
                }),
                Packet::Msg { number, msg } => {
                    fx.send(from, Packet::Ack(number));
                    if number > self.last {
                        self.last = number;
                        fx.indicate(Arrival { from, msg });
                    }
                }
            },
            Event::Timer(Retransmit) => {
                for (to, msg) in &self.unacked {
                    fx.send(*to, *msg);
                }
                fx.arm(Retransmit, SimDuration::from_millis(200));
            }
        }
    }
}

#[test]
fn dropping_reordered_messages_violates_reliable_delivery() {
    let mut setup = default_setup();
    assert_eq!(
        violated_properties(setup.clone(), AckAndDropLink::default),
        [""; 0],
        "constant delays do not reorder messages"
    );
    let min = SimDuration::from_millis(1);
    let max = SimDuration::from_millis(50);
    setup.network.default_channel.latency = Delay::Uniform { min, max }.sampler().unwrap();
    assert_eq!(violated_properties(setup, AckAndDropLink::default), ["reliable_delivery"]);
}

/// Feeds observations to a checker and queries its result.
struct Harness<Q: Guarantees> {
    property: Box<dyn Property<Link<u8, Q>>>,
    event: u64,
    is_violated: bool,
}

const fn ms(ms: u64) -> SimTime {
    SimTime::from_nanos(ms * 1_000_000)
}

impl<Q: Guarantees> Harness<Q> {
    fn for_property(name: &str) -> Self {
        let mut property =
            checker(name, &Overlay::complete(3)).expect("the link property should have a checker");
        property.set_limit(SimDuration::from_millis(10));
        Harness { property, event: 0, is_violated: false }
    }

    fn observe(&mut self, at: u64, observation: &Observation<'_, Link<u8, Q>>) -> &mut Self {
        self.event += 1;
        let moment = Moment { at: ms(at), event: self.event };
        self.is_violated |= self.property.observe(moment, observation).is_err();
        self
    }

    /// Node 0 sends to node 1.
    fn send(&mut self, at: u64, msg: u8) -> &mut Self {
        let to = Group::One(NodeId(1));
        self.observe(at, &Observation::Requested(NodeId(0), &Transmit { to, msg }))
    }

    /// Node 1 delivers from node 0.
    fn deliver(&mut self, at: u64, msg: u8) -> &mut Self {
        let from = NodeId(0);
        self.observe(at, &Observation::Indicated(NodeId(1), &Arrival { from, msg }))
    }

    fn crash(&mut self, at: u64, node: u32) -> &mut Self {
        self.observe(at, &Observation::Crashed(NodeId(node), CrashKind::Permanent))
    }

    fn go_down(&mut self, at: u64, node: u32) -> &mut Self {
        self.observe(at, &Observation::Crashed(NodeId(node), CrashKind::Temporary))
    }

    fn recover(&mut self, at: u64, node: u32) -> &mut Self {
        self.observe(at, &Observation::Recovered(NodeId(node)))
    }

    /// Returns the result for a run that ended at `at`, with a bound of 10 ms.
    fn result_at(&mut self, at: u64, is_idle: bool) -> &'static str {
        if self.is_violated {
            return "violated";
        }
        let end = RunEnd {
            at: ms(at),
            complete: true,
            idle_since: is_idle.then_some(ms(at)),
            inactive_since: None,
        };
        match self.property.finish(&end) {
            CheckResult::Held(_) => "held",
            CheckResult::Violated(_) => "violated",
            CheckResult::Pending(_) => "pending",
            CheckResult::NotExercised(_) => "not exercised",
            CheckResult::DoesNotApply(_) => "does not apply",
            CheckResult::Measured(_) => "measured",
        }
    }
}

/// Log replay at the instant of recovery is not a duplicate delivery, but a later replay is.
#[test]
fn log_replay_is_not_a_duplicate() {
    let case = |replay_time: u64| {
        let mut harness = Harness::<Logged>::for_property("no_duplication");
        harness.send(1, 7).deliver(2, 7).go_down(3, 1).recover(5, 1);
        harness.deliver(replay_time, 7).result_at(9, true)
    };
    assert_eq!((case(5), case(6)), ("held", "violated"));
}

/// After a crash between the write and the indication, the log replay is the first and only
/// delivery.
#[test]
fn delivery_only_by_log_replay_counts_once() {
    for (name, once, twice) in
        [("no_duplication", "held", "violated"), ("reliable_delivery", "held", "held")]
    {
        let mut harness = Harness::<Logged>::for_property(name);
        harness.send(1, 7).go_down(3, 1).recover(5, 1).deliver(5, 7);
        assert_eq!(harness.result_at(9, true), once, "{name}");
        assert_eq!(harness.deliver(6, 7).result_at(9, true), twice, "{name}");
    }
}

/// A receiver that restarts is correct, so it must still deliver. Any crash of the sender may lose
/// the message.
#[test]
fn only_a_restart_of_the_receiver_keeps_the_obligation() {
    fn results<Q: Guarantees>() -> [&'static str; 4] {
        [(0, false), (0, true), (1, false), (1, true)].map(|(node, restarts)| {
            let mut harness = Harness::<Q>::for_property("reliable_delivery");
            harness.send(1, 7);
            if restarts {
                harness.go_down(2, node).recover(3, node);
            } else {
                harness.crash(2, node);
            }
            harness.result_at(50, true)
        })
    }
    let expected = ["does not apply", "does not apply", "does not apply", "violated"];
    assert_eq!(results::<Reliable>(), expected);
    assert_eq!(results::<Logged>(), expected);
}

#[test]
fn reliable_delivery_counts_identical_messages_and_checks_deadline() {
    let mut harness = Harness::<Reliable>::for_property("reliable_delivery");
    harness.send(1, 7).send(2, 7).deliver(3, 7);
    assert_eq!(
        (harness.result_at(5, false), harness.result_at(12, false)),
        ("pending", "violated")
    );
    assert_eq!(
        harness.result_at(5, true),
        "violated",
        "the run is quiescent, so the message can no longer arrive"
    );
    assert_eq!(harness.deliver(12, 7).result_at(50, true), "held");
    let mut harness = Harness::<Reliable>::for_property("reliable_delivery");
    assert_eq!(
        harness.send(1, 7).deliver(12, 7).result_at(50, true),
        "violated",
        "the delivery misses the deadline"
    );
}

/// Skipping a message violates FIFO order, unless a crash of the sender may have lost it. An
/// out-of-order delivery is always a violation.
#[test]
fn order_is_checked_per_incarnation() {
    let mut harness = Harness::<Fifo>::for_property("fifo_delivery");
    harness.send(1, 7).send(2, 8).deliver(3, 8);
    assert_eq!(harness.result_at(9, true), "violated", "message 7 was skipped");
    let mut harness = Harness::<Fifo>::for_property("fifo_delivery");
    harness.send(1, 7).go_down(2, 0).recover(3, 0).send(4, 8).send(5, 7);
    assert_eq!(
        harness.deliver(6, 8).deliver(7, 7).result_at(9, true),
        "held",
        "the first message may be lost in the crash"
    );
    assert_eq!(
        harness.deliver(8, 7).result_at(9, true),
        "violated",
        "the skipped message arrives out of order"
    );
}

/// Authenticity exempts messages attributed to a Byzantine process. No other process may be
/// impersonated.
#[test]
fn authenticity_protects_non_byzantine_senders() {
    for (name, expected) in [("authenticity", "not exercised"), ("no_creation", "violated")] {
        let mut harness = Harness::<Authenticated>::for_property(name);
        assert_eq!(
            harness.observe(1, &Observation::Byzantine(NodeId(0))).deliver(2, 7).result_at(9, true),
            expected
        );
        let mut harness = Harness::<Authenticated>::for_property(name);
        assert_eq!(harness.crash(1, 0).deliver(2, 7).result_at(9, true), "violated", "{name}");
        let mut harness = Harness::<Authenticated>::for_property(name);
        harness.observe(1, &Observation::Byzantine(NodeId(1))).deliver(2, 7);
        assert_eq!(
            harness.result_at(9, true),
            "not exercised",
            "deliveries at a Byzantine process are not checked"
        );
    }
}

/// The fair-loss check counts only messages sent since the network last healed.
#[test]
fn fair_loss_counts_from_the_last_repair() {
    let mut harness = Harness::<FairLoss>::for_property("fair_loss");
    for at in 0..u64::from(MIN_SENDS) - 1 {
        harness.send(at, 7);
    }
    assert_eq!(harness.result_at(500, true), "not exercised");
    harness.observe(120, &Observation::Healed).send(121, 7);
    assert_eq!(harness.result_at(500, true), "not exercised");
    for at in 0..u64::from(MIN_SENDS) {
        harness.send(200 + at, 7);
    }
    assert_eq!(
        (harness.result_at(305, false), harness.result_at(500, true)),
        ("pending", "violated")
    );
    assert_eq!(harness.deliver(305, 7).result_at(500, true), "held");
}

#[test]
fn stubborn_delivery_requires_redelivery_until_run_ends() {
    let mut harness = Harness::<Stubborn>::for_property("stubborn_delivery");
    assert_eq!(harness.send(1, 7).result_at(5, false), "pending");
    assert_eq!(
        harness.deliver(2, 7).result_at(12, false),
        "violated",
        "a single delivery is not enough"
    );
    assert_eq!(harness.deliver(5, 7).result_at(14, false), "held");
    assert_eq!(harness.result_at(15, false), "violated", "the next redelivery missed its deadline");
    assert_eq!(
        harness.result_at(14, true),
        "violated",
        "the run is quiescent, so no redelivery can follow"
    );
}

#[test]
fn duplication_must_stop_within_bound() {
    let mut harness = Harness::<FairLoss>::for_property("finite_duplication");
    harness.send(1, 7).deliver(2, 7);
    assert_eq!((harness.result_at(5, false), harness.result_at(5, true)), ("pending", "held"));
    assert_eq!(harness.deliver(11, 7).result_at(50, false), "held");
    assert_eq!(harness.send(13, 7).deliver(23, 7).result_at(50, false), "held");
    assert_eq!(harness.deliver(24, 7).result_at(50, false), "violated");
    assert_eq!(harness.send(25, 7).result_at(50, false), "violated", "a violation is final");
}

/// Every guaranteed property has a checker and a textbook number, such as PL1.
#[test]
fn every_guaranteed_property_has_a_checker() {
    fn assert_checkers_exist<Q: Guarantees>() {
        assert_eq!(assertable::<Q>().count(), 8);
        for info in assertable::<Q>() {
            let overlay = Overlay::complete(3);
            assert!(checker::<u8, Q>(info.name, &overlay).is_some(), "{}", info.name);
            assert!(!info.number.is_empty() && info.description.ends_with('.'));
        }
        assert!(checker::<u8, Q>("agreement", &Overlay::complete(3)).is_none());
    }
    assert_checkers_exist::<FairLoss>();
    assert_checkers_exist::<AuthenticFairLoss>();
    assert_checkers_exist::<Stubborn>();
    assert_checkers_exist::<Reliable>();
    assert_checkers_exist::<Logged>();
    assert_checkers_exist::<Fifo>();
    assert_checkers_exist::<Authenticated>();
}

/// A single message satisfies every ordering.
#[test]
fn single_message_satisfies_any_order() {
    let mut harness = Harness::<Fifo>::for_property("fifo_delivery");
    assert_eq!(harness.send(1, 7).deliver(3, 7).result_at(9, true), "not exercised");
    assert_eq!(harness.send(10, 8).result_at(11, true), "not exercised");
    assert_eq!(harness.deliver(12, 8).result_at(13, true), "held");
}
