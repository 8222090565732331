//! Link properties: each mutant violates exactly the expected property, and the checkers track obligations correctly.

use std::fmt;
use std::marker::PhantomData;

use protocols::link::property::{MIN_SENDS, Promises, askable, checker};
use protocols::link::{
    AssumedLink, AuthenticFairLoss, Retransmit, RetransmitUntil, StubbornConfig, StubbornLink,
};
use serde::{Deserialize, Serialize};
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{
    CheckResult, Disruptions, Moment, Observation, Property, PropertyInfo, RunEnd,
};
use sim_core::kernel::random::Delay;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Job, PropertyVerdict, Repeat, Setup, Sim};

/// A bug that a layer above a correct link injects on node 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Delivers nothing.
    Deaf,
    /// Redelivers the last message indefinitely.
    Echoes,
    /// Never delivers a message more than once.
    TiresOfIt,
    /// Drops payload 8.
    LosesOne,
    /// Delivers payload 8 twice.
    DeliversTwice,
    /// Delivers payload 8 after payload 9.
    Swaps,
    /// Delivers a message that was never sent.
    Invents,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant<Q> {
    bug: Bug,
    heard: Vec<Arrival<u8>>,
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
            Event::Indication(said) if fx.me() == NodeId(1) => self.on_arrival(said, fx),
            Event::Indication(said) => fx.indicate(said),
            Event::Timer(tag) => {
                fx.indicate(self.heard[0].clone());
                fx.arm(tag, SimDuration::from_millis(10));
            }
        }
    }
}

impl<Q: Guarantee> Mutant<Q> {
    fn on_arrival(&mut self, said: Arrival<u8>, fx: &mut impl Effects<Self>) {
        let known = self.heard.iter().filter(|old| **old == said).count();
        self.heard.push(said.clone());
        match (self.bug, said.msg) {
            (Bug::Deaf, _) | (Bug::LosesOne | Bug::Swaps, 8) => (),
            (Bug::TiresOfIt, _) if known > 200 => (),
            (Bug::Echoes, _) => {
                fx.arm('e', SimDuration::from_millis(10));
                fx.indicate(said);
            }
            (Bug::DeliversTwice, 8) => {
                fx.indicate(said.clone());
                fx.indicate(said);
            }
            (Bug::Swaps, 9) => {
                fx.indicate(said.clone());
                fx.indicate(Arrival { msg: 8, ..said });
            }
            (Bug::Invents, 8) => {
                fx.indicate(Arrival {
                    msg: 99,
                    ..said.clone()
                });
                fx.indicate(said);
            }
            _ => fx.indicate(said),
        }
    }
}

/// Returns the guaranteed properties that a run violates. The run sends one message very many times, then two distinct
/// ones.
fn violated<Q: Promises, P: Node<Offers = Link<u8, Q>>>(
    setup: Setup,
    program: impl Fn() -> P,
) -> Vec<&'static str> {
    let nodes = setup.nodes;
    let mut sim = Sim::new(setup, |_| program());
    let send = |msg| Transmit {
        to: Group::All,
        msg,
    };
    let (at, every) = (SimDuration::from_millis(1), SimDuration::from_millis(1));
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
    let (overlay, second) = (Overlay::complete(nodes), SimDuration::from_secs(1));
    for about in Q::PROMISED {
        let property = checker::<u8, Q>(about.name, &overlay).expect("it is promised");
        sim.watch(property, second);
    }
    let verdicts = sim.run().verdicts;
    let found = Q::PROMISED.iter().zip(verdicts);
    let broken = |(about, verdict): (&PropertyInfo, PropertyVerdict)| match verdict.result {
        CheckResult::Violated(_) => Some(about.name),
        CheckResult::Held(_) => None,
        other => panic!("{}: {other:?}", about.name),
    };
    found.filter_map(broken).collect()
}

fn three_seconds() -> Setup {
    let mut setup = Setup::new(3, 1);
    setup.limits.max_time = SimDuration::from_secs(3);
    setup
}

fn mutant<Q>(bug: Bug) -> Mutant<Q> {
    Mutant {
        bug,
        heard: Vec::new(),
        link: PhantomData,
    }
}

/// Uses a network that provides the guarantee by itself.
fn caught<Q: Promises>(bug: Bug) -> Vec<&'static str> {
    violated::<Q, _>(three_seconds(), || {
        mutant::<Q>(bug).over(AssumedLink::new())
    })
}

fn caught_over_stubborn(bug: Bug) -> Vec<&'static str> {
    let config = StubbornConfig {
        interval: SimDuration::from_millis(100),
        until: RetransmitUntil::Forever,
        max_messages: 1_000,
    };
    violated(three_seconds(), || {
        mutant(bug).over(StubbornLink::new(config))
    })
}

#[test]
fn correct_link_violates_no_property() {
    assert_eq!(caught::<FairLoss>(Bug::None), [""; 0]);
    assert_eq!(caught::<AuthenticFairLoss>(Bug::None), [""; 0]);
    assert_eq!(caught::<Perfect>(Bug::None), [""; 0]);
    assert_eq!(caught::<Logged>(Bug::None), [""; 0]);
    assert_eq!(caught::<Fifo>(Bug::None), [""; 0]);
    assert_eq!(caught::<Authenticated>(Bug::None), [""; 0]);
    assert_eq!(caught_over_stubborn(Bug::None), [""; 0]);
}

#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(caught::<FairLoss>(Bug::Deaf), ["fair_loss"]);
    assert_eq!(caught::<FairLoss>(Bug::Echoes), ["finite_duplication"]);
    assert_eq!(caught::<FairLoss>(Bug::Invents), ["no_creation"]);
    assert_eq!(caught_over_stubborn(Bug::TiresOfIt), ["stubborn_delivery"]);
    assert_eq!(caught_over_stubborn(Bug::Invents), ["no_creation"]);
    assert_eq!(caught::<Perfect>(Bug::LosesOne), ["reliable_delivery"]);
    assert_eq!(caught::<Perfect>(Bug::DeliversTwice), ["no_duplication"]);
    assert_eq!(caught::<Perfect>(Bug::Invents), ["no_creation"]);
    assert_eq!(
        caught::<Perfect>(Bug::Swaps),
        [""; 0],
        "it promises no order"
    );
    assert_eq!(caught::<Fifo>(Bug::Swaps), ["fifo_delivery"]);
    assert_eq!(caught::<Authenticated>(Bug::Invents), ["authenticity"]);
}

/// A fair-loss link may lose a message, but a stubborn link must not stop redelivering.
#[test]
fn weaker_links_allow_more_behaviors() {
    assert_eq!(caught::<FairLoss>(Bug::LosesOne), [""; 0]);
    assert_eq!(caught::<FairLoss>(Bug::DeliversTwice), [""; 0]);
    assert_eq!(caught::<Stubborn>(Bug::None), ["stubborn_delivery"]);
}

/// A model of a well-known library's ordered link. It acknowledges every message but delivers only those newer than all
/// earlier deliveries. An overtaken message is lost although it was acknowledged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct AcknowledgesAndDrops {
    next: u32,
    unacked: Vec<(Group, Numbered)>,
    last: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Numbered {
    Msg { number: u32, msg: u8 },
    Ack(u32),
}

impl fmt::Display for Numbered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Protocol for AcknowledgesAndDrops {
    type Offers = Link<u8, Perfect>;
    type Needs = Net<Numbered>;
    type Timer = Retransmit;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => fx.arm(Retransmit, SimDuration::from_millis(200)),
            Event::Request(Transmit { msg, .. }) => {
                self.next += 1;
                let number = self.next;
                for to in (0..fx.nodes()).map(|to| Group::One(NodeId(to))) {
                    fx.send(to, Numbered::Msg { number, msg });
                    self.unacked.push((to, Numbered::Msg { number, msg }));
                }
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Numbered::Ack(acked) => self.unacked.retain(|(to, msg)| {
                    !matches!(msg, Numbered::Msg { number, .. } if *number == acked)
                        || *to != Group::One(from)
                }),
                Numbered::Msg { number, msg } => {
                    fx.send(from, Numbered::Ack(number));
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
fn a_link_that_acknowledges_and_drops_what_was_overtaken_is_caught() {
    let mut setup = three_seconds();
    assert_eq!(
        violated(setup.clone(), AcknowledgesAndDrops::default),
        [""; 0],
        "nothing is overtaken"
    );
    let (min, max) = (SimDuration::from_millis(1), SimDuration::from_millis(50));
    setup.network.default_channel.latency = Delay::Uniform { min, max }.sampler().unwrap();
    assert_eq!(
        violated(setup, AcknowledgesAndDrops::default),
        ["reliable_delivery"]
    );
}

/// Feeds observations to a checker and queries its result.
struct Harness<Q: Promises> {
    property: Box<dyn Property<Link<u8, Q>>>,
    event: u64,
    broken: bool,
}

const fn ms(ms: u64) -> SimTime {
    SimTime::from_nanos(ms * 1_000_000)
}

impl<Q: Promises> Harness<Q> {
    fn of(name: &str) -> Self {
        Harness {
            property: checker(name, &Overlay::complete(3)).expect("it is a property of a link"),
            event: 0,
            broken: false,
        }
    }

    fn see(&mut self, at: u64, fact: &Observation<'_, Link<u8, Q>>) -> &mut Self {
        self.event += 1;
        let moment = Moment {
            at: ms(at),
            event: self.event,
        };
        self.broken |= self.property.observe(moment, fact).is_err();
        self
    }

    /// Node 0 sends to node 1.
    fn send(&mut self, at: u64, msg: u8) -> &mut Self {
        let to = Group::One(NodeId(1));
        self.see(
            at,
            &Observation::Requested(NodeId(0), &Transmit { to, msg }),
        )
    }

    /// Node 1 delivers from node 0.
    fn deliver(&mut self, at: u64, msg: u8) -> &mut Self {
        let from = NodeId(0);
        self.see(
            at,
            &Observation::Indicated(NodeId(1), &Arrival { from, msg }),
        )
    }

    fn crash(&mut self, at: u64, node: u32) -> &mut Self {
        self.see(at, &Observation::Crashed(NodeId(node)))
    }

    fn recover(&mut self, at: u64, node: u32) -> &mut Self {
        self.see(at, &Observation::Recovered(NodeId(node)))
    }

    /// Returns the result for a run that ended at `at`, with a bound of 10 ms.
    fn end(&mut self, at: u64, quiet: bool) -> &'static str {
        if self.broken {
            return "violated";
        }
        let end = RunEnd {
            at: ms(at),
            complete: true,
            idle_since: quiet.then_some(ms(at)),
            within: SimDuration::from_millis(10),
            disruptions: Disruptions::new(),
        };
        match self.property.finish(&end) {
            CheckResult::Held(_) => "held",
            CheckResult::Violated(_) => "violated",
            CheckResult::Pending(_) => "pending",
            CheckResult::NotExercised => "not exercised",
            CheckResult::Measured(_) => "measured",
        }
    }
}

/// Log replay at the instant of recovery is not a duplicate delivery, but a later replay is.
#[test]
fn log_replay_is_not_a_duplicate() {
    let case = |again: u64| {
        let mut harness = Harness::<Logged>::of("no_duplication");
        harness.send(1, 7).deliver(2, 7).crash(3, 1).recover(5, 1);
        harness.deliver(again, 7).end(9, true)
    };
    assert_eq!((case(5), case(6)), ("held", "violated"));
}

/// After a crash between the write and the indication, the log replay is the first and only delivery.
#[test]
fn delivery_only_by_log_replay_counts_once() {
    for (name, once, twice) in [
        ("no_duplication", "held", "violated"),
        ("reliable_delivery", "held", "held"),
    ] {
        let mut harness = Harness::<Logged>::of(name);
        harness.send(1, 7).crash(3, 1).recover(5, 1).deliver(5, 7);
        assert_eq!(harness.end(9, true), once, "{name}");
        assert_eq!(harness.deliver(6, 7).end(9, true), twice, "{name}");
    }
}

/// A recovered process is correct again. A logged link guarantees delivery only for senders that never crashed.
#[test]
fn only_permanent_crashes_cancel_obligations() {
    let finding = |node: u32, recovers: bool, logged: bool| {
        fn run<Q: Promises>(node: u32, recovers: bool) -> &'static str {
            let mut harness = Harness::<Q>::of("reliable_delivery");
            harness.send(1, 7).crash(2, node);
            if recovers {
                harness.recover(3, node);
            }
            harness.end(50, true)
        }
        match logged {
            true => run::<Logged>(node, recovers),
            false => run::<Perfect>(node, recovers),
        }
    };
    for node in [0, 1] {
        assert_eq!(finding(node, false, false), "not exercised");
        assert_eq!(finding(node, true, false), "violated");
    }
    assert_eq!(finding(0, true, true), "not exercised");
    assert_eq!(finding(1, true, true), "violated");
}

#[test]
fn reliable_delivery_counts_identical_messages_and_checks_deadline() {
    let mut harness = Harness::<Perfect>::of("reliable_delivery");
    harness.send(1, 7).send(2, 7).deliver(3, 7);
    assert_eq!(
        (harness.end(5, false), harness.end(12, false)),
        ("pending", "violated")
    );
    assert_eq!(harness.end(5, true), "violated", "nothing is under way");
    assert_eq!(harness.deliver(12, 7).end(50, true), "held");
    let mut harness = Harness::<Perfect>::of("reliable_delivery");
    assert_eq!(
        harness.send(1, 7).deliver(12, 7).end(50, true),
        "violated",
        "late"
    );
}

/// A gap violates FIFO order between processes that stay up. After a crash, only a late delivery does.
#[test]
fn order_is_checked_per_incarnation() {
    let mut harness = Harness::<Fifo>::of("fifo_delivery");
    harness.send(1, 7).send(2, 8).deliver(3, 8);
    assert_eq!(harness.end(9, true), "violated", "7 is missing");
    let mut harness = Harness::<Fifo>::of("fifo_delivery");
    harness
        .send(1, 7)
        .send(2, 8)
        .send(3, 7)
        .crash(4, 1)
        .recover(5, 1);
    assert_eq!(
        harness.deliver(6, 8).deliver(7, 7).end(9, true),
        "held",
        "the first is lost"
    );
    assert_eq!(
        harness.deliver(8, 7).end(9, true),
        "violated",
        "it comes after all"
    );
}

/// Messages attributed to a Byzantine process are exempt. No other process may be impersonated.
#[test]
fn authenticity_protects_non_byzantine_senders() {
    for (name, liar) in [
        ("authenticity", "not exercised"),
        ("no_creation", "violated"),
    ] {
        let mut harness = Harness::<Authenticated>::of(name);
        assert_eq!(
            harness
                .see(1, &Observation::Byzantine(NodeId(0)))
                .deliver(2, 7)
                .end(9, true),
            liar
        );
        let mut harness = Harness::<Authenticated>::of(name);
        assert_eq!(
            harness.crash(1, 0).deliver(2, 7).end(9, true),
            "violated",
            "{name}"
        );
        let mut harness = Harness::<Authenticated>::of(name);
        harness
            .see(1, &Observation::Byzantine(NodeId(1)))
            .deliver(2, 7);
        assert_eq!(
            harness.end(9, true),
            "not exercised",
            "a liar delivers what it likes"
        );
    }
}

/// Messages sent before a repair do not count toward the link's behavior after it.
#[test]
fn fair_loss_counts_from_the_last_repair() {
    let mut harness = Harness::<FairLoss>::of("fair_loss");
    for at in 0..u64::from(MIN_SENDS) - 1 {
        harness.send(at, 7);
    }
    assert_eq!(harness.end(500, true), "not exercised");
    harness.see(120, &Observation::Healed).send(121, 7);
    assert_eq!(harness.end(500, true), "not exercised");
    for at in 0..u64::from(MIN_SENDS) {
        harness.send(200 + at, 7);
    }
    assert_eq!(
        (harness.end(305, false), harness.end(500, true)),
        ("pending", "violated")
    );
    assert_eq!(harness.deliver(305, 7).end(500, true), "held");
}

#[test]
fn stubborn_delivery_requires_redelivery_until_run_ends() {
    let mut harness = Harness::<Stubborn>::of("stubborn_delivery");
    assert_eq!(harness.send(1, 7).end(5, false), "pending");
    assert_eq!(harness.deliver(2, 7).end(12, false), "violated", "once");
    assert_eq!(harness.deliver(5, 7).end(14, false), "held");
    assert_eq!(harness.end(15, false), "violated", "silent for too long");
    assert_eq!(harness.end(14, true), "violated", "silent for ever");
}

#[test]
fn duplication_must_stop_within_bound() {
    let mut harness = Harness::<FairLoss>::of("finite_duplication");
    harness.send(1, 7).deliver(2, 7);
    assert_eq!(
        (harness.end(5, false), harness.end(5, true)),
        ("pending", "held")
    );
    assert_eq!(harness.deliver(11, 7).end(50, false), "held");
    assert_eq!(harness.deliver(12, 7).end(50, false), "violated");
    assert_eq!(
        harness.send(13, 7).end(50, false),
        "held",
        "it was sent once more"
    );
}

/// Every guaranteed property has a checker and a label from the literature.
#[test]
fn every_guaranteed_property_has_a_checker() {
    fn all<Q: Promises>() {
        assert_eq!(askable::<Q>().count(), 8);
        for about in askable::<Q>() {
            let overlay = Overlay::complete(3);
            assert!(
                checker::<u8, Q>(about.name, &overlay).is_some(),
                "{}",
                about.name
            );
            assert!(!about.number.is_empty() && about.description.ends_with('.'));
        }
        assert!(checker::<u8, Q>("agreement", &Overlay::complete(3)).is_none());
    }
    all::<FairLoss>();
    all::<AuthenticFairLoss>();
    all::<Stubborn>();
    all::<Perfect>();
    all::<Logged>();
    all::<Fifo>();
    all::<Authenticated>();
}

/// A single message satisfies every ordering.
#[test]
fn single_message_satisfies_any_order() {
    let mut harness = Harness::<Fifo>::of("fifo_delivery");
    assert_eq!(
        harness.send(1, 7).deliver(3, 7).end(9, true),
        "not exercised"
    );
    assert_eq!(harness.send(10, 8).end(11, true), "not exercised");
    assert_eq!(harness.deliver(12, 8).end(13, true), "held");
}
