//! Failure detectors: mutants for their properties, and the required timeout length.

use protocols::detector::property::{Promises, checker};
use protocols::detector::{
    Detector, DetectorEvent, EventuallyAccurate, ExcludeOnTimeout, FixedTimeout, Heartbeats,
    IncreasingTimeout,
};
use protocols::link::AssumedLink;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{
    CheckResult, Disruptions, Moment, MostNodes, Observation, Property, RunEnd,
};
use sim_core::kernel::random::Delay;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Fault, Setup, Sim, SimOutcome, Trigger};

const PROPERTIES: [&str; 3] = [
    "strong_completeness",
    "strong_accuracy",
    "eventual_strong_accuracy",
];

const MS: fn(u64) -> SimDuration = SimDuration::from_millis;

/// A bug that a layer above a correct detector injects on node 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Suppresses a suspicion.
    MissesACrash,
    /// Reports a suspicion one second late.
    IsLate,
    /// Retracts a suspicion immediately.
    Wavers,
    /// Suspects node 0 once, then restores it.
    Slanders,
    /// Repeatedly suspects and restores node 0.
    NeverLearns,
    /// Suspects node 0 permanently.
    NeverForgives,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant(Bug);

impl Protocol for Mutant {
    type Offers = Detector<EventuallyAccurate>;
    type Needs = Detector<EventuallyAccurate>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let astray = fx.me() == NodeId(2);
        match event {
            Event::Boot(_) => {
                if astray
                    && matches!(
                        self.0,
                        Bug::Slanders | Bug::NeverLearns | Bug::NeverForgives
                    )
                {
                    fx.arm('s', MS(50));
                }
            }
            Event::Request(never) => match never {},
            Event::Indication(said) => match self.0 {
                Bug::MissesACrash if astray => (),
                Bug::IsLate if astray => fx.arm('l', MS(1_000)),
                Bug::Wavers if astray => {
                    fx.indicate(said);
                    fx.indicate(DetectorEvent::Restore(NodeId(1)));
                }
                _ => fx.indicate(said),
            },
            Event::Timer('l') => fx.indicate(DetectorEvent::Suspect(NodeId(1))),
            Event::Timer('s') => {
                fx.indicate(DetectorEvent::Suspect(NodeId(0)));
                if self.0 != Bug::NeverForgives {
                    fx.arm('r', MS(20));
                }
            }
            Event::Timer(_) => {
                fx.indicate(DetectorEvent::Restore(NodeId(0)));
                if self.0 == Bug::NeverLearns {
                    fx.arm('s', MS(20));
                }
            }
        }
    }
}

/// Runs four processes for three seconds with the given network delay. Returns the properties that are violated with a
/// bound of 500 ms.
fn run<P, G>(
    latency: SimDuration,
    crash: bool,
    program: impl Fn() -> P,
) -> (Vec<&'static str>, SimOutcome)
where
    P: Node<Offers = Detector<G>>,
    G: Promises,
{
    let mut setup = Setup::new(4, 1);
    setup.network.default_channel.latency = Delay::Fixed(latency).sampler().expect("a law");
    setup.limits.max_time = SimDuration::from_secs(3);
    setup.counted_faults = 1;
    if crash {
        setup
            .faults
            .push(Fault::crash(0, NodeId(1), Trigger::At(MS(300))));
    }
    let mut sim = Sim::new(setup, |_| program());
    for name in PROPERTIES {
        sim.watch(
            checker::<G>(name, 4).expect("a property of detectors"),
            MS(500),
        );
    }
    let outcome = sim.run();
    let verdicts = PROPERTIES.into_iter().zip(&outcome.verdicts);
    let violated = verdicts
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
        .map(|(name, _)| name)
        .collect();
    (violated, outcome)
}

fn caught(bug: Bug) -> Vec<&'static str> {
    let program = || {
        Mutant(bug)
            .over(Heartbeats::new(MS(100), FixedTimeout(MS(250))))
            .over(AssumedLink::<_, FairLoss>::new())
    };
    run(MS(10), true, program).0
}

/// Any false suspicion violates strong accuracy. One that lasts to the end also violates eventual accuracy.
#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(caught(Bug::None), [""; 0]);
    for bug in [Bug::MissesACrash, Bug::IsLate, Bug::Wavers] {
        assert_eq!(caught(bug), ["strong_completeness"], "{bug:?}");
    }
    assert_eq!(caught(Bug::Slanders), ["strong_accuracy"]);
    for bug in [Bug::NeverLearns, Bug::NeverForgives] {
        let accuracy = ["strong_accuracy", "eventual_strong_accuracy"];
        assert_eq!(caught(bug), accuracy, "{bug:?}");
    }
}

/// A timeout is accurate if it is longer than a round trip, and inaccurate if it is shorter.
#[test]
fn a_perfect_detector_needs_a_period_that_is_longer_than_a_round_trip() {
    let every =
        |period| move || ExcludeOnTimeout::every(MS(period)).over(AssumedLink::<_, Perfect>::new());
    for latency in [1, 20, 50] {
        let enough = run(MS(latency), true, every(2 * latency + 1)).0;
        assert_eq!(enough, [""; 0], "{latency} ms");
        let less = run(MS(latency), true, every(2 * latency - 1)).0;
        assert!(less.contains(&"strong_accuracy"), "{latency} ms");
    }
}

/// Increasing Timeout becomes accurate after at most ⌈round trip / step⌉ increases.
#[test]
fn increasing_timeout_converges_after_few_false_suspicions() {
    let growing = |step| move || IncreasingTimeout::new(MS(10), MS(step)).over(AssumedLink::new());
    for (latency, step) in [(50, 40), (50, 100), (20, 7)] {
        let (_, outcome) = run(MS(latency), false, growing(step));
        let increases = outcome.marks["timeout_increased"].count;
        let most = (2 * latency).div_ceil(step) * 4;
        assert!(
            0 < increases && increases <= most,
            "{latency} ms: {increases}"
        );
        let finding = &outcome.verdicts[2].result;
        assert!(
            matches!(finding, CheckResult::Held(_)),
            "{latency} ms: {finding:?}"
        );
    }
}

/// The detector needs one reply per period, to any request. With constant delays, replies to earlier requests arrive
/// once per period, so a short period causes false suspicions only at first. For variable delays, see
/// `detectors/impatient.ron`.
#[test]
fn short_period_suffices_with_constant_delays() {
    let program = || IncreasingTimeout::new(MS(10), SimDuration::ZERO).over(AssumedLink::new());
    let (violated, outcome) = run(MS(50), false, program);
    assert_eq!(violated, ["strong_accuracy"]);
    let taken_back = outcome.marks["timeout_increased"].count;
    assert_eq!(taken_back, 4, "once a process");
}

/// Feeds observations to a checker, with times in milliseconds.
struct Harness(Box<dyn Property<Detector<EventuallyAccurate>>>);

impl Harness {
    fn of(name: &str) -> Harness {
        Harness(checker(name, 3).expect("it is a property of a detector"))
    }

    fn see(mut self, at: u64, fact: &Observation<'_, Detector<EventuallyAccurate>>) -> Harness {
        let moment = Moment {
            at: SimTime::from_nanos(at * 1_000_000),
            event: at,
        };
        assert_eq!(self.0.observe(moment, fact), Ok(()));
        self
    }

    fn suspect(self, at: u64, observer: u32, suspect: u32) -> Harness {
        let opinion = DetectorEvent::Suspect(NodeId(suspect));
        self.see(at, &Observation::Indicated(NodeId(observer), &opinion))
    }

    fn restore(self, at: u64, observer: u32, suspect: u32) -> Harness {
        let opinion = DetectorEvent::Restore(NodeId(suspect));
        self.see(at, &Observation::Indicated(NodeId(observer), &opinion))
    }

    fn crash(self, at: u64, node: u32) -> Harness {
        self.see(at, &Observation::Crashed(NodeId(node)))
    }

    /// Returns the result for a run that ended at `at`, with a bound of 10 ms after the last repair.
    fn end(mut self, at: u64, last_repair: u64) -> &'static str {
        let ms = |ms: u64| SimTime::from_nanos(ms * 1_000_000);
        let finding = self.0.finish(&RunEnd {
            at: ms(at),
            complete: true,
            idle_since: None,
            within: MS(10),
            disruptions: Disruptions::between(SimTime::ZERO, ms(last_repair)),
        });
        match finding {
            CheckResult::Held(_) => "held",
            CheckResult::Violated(_) => "violated",
            CheckResult::Pending(_) => "pending",
            CheckResult::NotExercised => "not exercised",
            CheckResult::Measured(_) => "measured",
        }
    }
}

#[test]
fn completeness_requires_correct_nodes_to_suspect_crashed_nodes() {
    let harness = || Harness::of("strong_completeness");
    assert_eq!(harness().end(99, 0), "not exercised");
    assert_eq!(harness().crash(1, 0).suspect(5, 1, 0).end(8, 0), "pending");
    assert_eq!(
        harness().crash(1, 0).suspect(5, 1, 0).end(99, 0),
        "violated"
    );
    let both = || harness().crash(1, 0).suspect(5, 1, 0).suspect(12, 2, 0);
    assert_eq!(
        both().end(99, 0),
        "violated",
        "12 ms are a millisecond too late"
    );
    assert_eq!(both().end(99, 2), "held", "but not after a repair");
    assert_eq!(
        harness()
            .suspect(0, 1, 0)
            .suspect(0, 2, 0)
            .crash(1, 0)
            .end(99, 0),
        "held"
    );
    let wronged = harness().crash(1, 0).suspect(5, 1, 0);
    let excused = wronged.see(6, &Observation::Byzantine(NodeId(2)));
    assert_eq!(
        excused.end(99, 0),
        "held",
        "of who deviates nothing is asked"
    );
    let back = harness()
        .crash(1, 0)
        .see(9, &Observation::Recovered(NodeId(0)));
    assert_eq!(back.end(99, 9), "not exercised");
    let forgot = both()
        .crash(20, 1)
        .see(21, &Observation::Recovered(NodeId(1)));
    assert_eq!(
        forgot.end(99, 21),
        "violated",
        "a new life has to find out anew"
    );
}

#[test]
fn absent_node_may_be_suspected_or_trusted() {
    let away = |harness: Harness, at, node| {
        let harness = harness.see(at, &Observation::Away(NodeId(node)));
        harness.crash(at, node)
    };
    let joins = |harness: Harness, at, node| harness.see(at, &Observation::Recovered(NodeId(node)));
    let complete = || Harness::of("strong_completeness");
    assert_eq!(away(complete(), 1, 0).end(99, 0), "not exercised");
    let late = joins(away(complete(), 0, 2).crash(5, 0).suspect(9, 1, 0), 7, 2);
    assert_eq!(late.end(99, 0), "held", "node 2 came after the crash");

    let accurate = || away(Harness::of("eventual_strong_accuracy"), 0, 0).suspect(5, 1, 0);
    assert_eq!(accurate().end(99, 0), "held");
    assert_eq!(joins(accurate(), 50, 0).end(55, 0), "pending");
    assert_eq!(joins(accurate(), 50, 0).end(99, 0), "violated");
    let restored = |at| joins(accurate(), 50, 0).restore(at, 1, 0).end(99, 0);
    assert_eq!([restored(59), restored(61)], ["held", "violated"]);
    let mistake = joins(accurate(), 50, 0).restore(51, 1, 0).suspect(60, 1, 0);
    assert_eq!(
        mistake.restore(61, 1, 0).end(99, 0),
        "violated",
        "it was there"
    );
}

/// A limited number of processes may be wrong without a violation.
#[test]
fn fractional_assertion_tolerates_few_wrong_nodes() {
    let most = |name, spared| {
        let all = checker(name, 3).expect("it is a property of a detector");
        Harness(Box::new(MostNodes::new(all, spared)))
    };
    let eventually = |spared| most("eventual_strong_accuracy", spared);
    assert_eq!(eventually(0).suspect(3, 1, 0).end(99, 0), "violated");
    assert_eq!(eventually(1).suspect(3, 1, 0).end(99, 0), "held");
    let two = |spared| eventually(spared).suspect(3, 1, 0).suspect(4, 2, 0);
    assert_eq!([two(1).end(99, 0), two(2).end(99, 0)], ["violated", "held"]);
    let always = most("strong_accuracy", 1).suspect(3, 1, 0);
    assert_eq!(always.suspect(4, 1, 2).end(99, 0), "held", "once is enough");
}

#[test]
fn eventual_accuracy_depends_on_last_false_suspicion() {
    let harness = || Harness::of("eventual_strong_accuracy");
    assert_eq!(harness().end(99, 0), "held");
    assert_eq!(harness().suspect(3, 1, 0).end(8, 0), "pending");
    assert_eq!(harness().suspect(3, 1, 0).end(99, 0), "violated");
    assert_eq!(
        harness().suspect(3, 1, 0).restore(9, 1, 0).end(99, 0),
        "held"
    );
    let late = || harness().suspect(50, 1, 0).restore(51, 1, 0);
    assert_eq!(late().end(99, 0), "violated");
    assert_eq!(late().end(99, 45), "held", "there was a repair before");
    assert_eq!(late().crash(60, 0).end(99, 0), "held", "it was not correct");
    assert_eq!(harness().suspect(3, 1, 0).crash(60, 1).end(99, 0), "held");
    let faulty = harness()
        .suspect(3, 1, 0)
        .see(4, &Observation::Byzantine(NodeId(0)));
    assert_eq!(faulty.end(99, 0), "held");
}
