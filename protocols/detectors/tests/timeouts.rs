//! Tests that the failure detector properties catch injected bugs, and how long a timeout must be
//! for accuracy.

use detectors::property::{Guarantees, checker};
use detectors::{
    Detector, DetectorEvent, EventuallyAccurate, EventuallyPerfectDetector, FixedTimeout,
    HeartbeatDetector, PerfectDetector,
};
use engine::sim::{Fault, Setup, Sim, SimOutcome, Trigger};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::{
    Attribution, CheckResult, CrashKind, Moment, Observation, Property, RunEnd, Scope, Scoped,
};
use kernel::random::Delay;
use kernel::time::SimTime;
use links::AssumedLink;

const PROPERTIES: [&str; 3] =
    ["strong_completeness", "strong_accuracy", "eventual_strong_accuracy"];

const MS: fn(u64) -> SimDuration = SimDuration::from_millis;

/// A bug injected on node 2 by a layer that wraps a correct detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// Suppresses a suspicion.
    MissesCrash,
    /// Reports a suspicion one second late.
    SuspectsLate,
    /// Retracts a suspicion immediately.
    RetractsSuspicion,
    /// Suspects node 0 once, then restores it.
    SuspectsFalselyOnce,
    /// Repeatedly suspects and restores node 0.
    SuspectsFalselyRepeatedly,
    /// Suspects node 0 permanently.
    NeverRestores,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant(Bug);

impl Protocol for Mutant {
    type Offers = Detector<EventuallyAccurate>;
    type Needs = Detector<EventuallyAccurate>;
    type Timer = char;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let is_buggy_node = fx.me() == NodeId(2);
        match event {
            Event::Boot(_) => {
                if is_buggy_node
                    && matches!(
                        self.0,
                        Bug::SuspectsFalselyOnce
                            | Bug::SuspectsFalselyRepeatedly
                            | Bug::NeverRestores
                    )
                {
                    fx.arm('s', MS(50));
                }
            }
            Event::Indication(indication) => match self.0 {
                Bug::MissesCrash if is_buggy_node => (),
                Bug::SuspectsLate if is_buggy_node => fx.arm('l', MS(1_000)),
                Bug::RetractsSuspicion if is_buggy_node => {
                    fx.indicate(indication);
                    fx.indicate(DetectorEvent::Restore(NodeId(1)));
                }
                _ => fx.indicate(indication),
            },
            Event::Timer('l') => fx.indicate(DetectorEvent::Suspect(NodeId(1))),
            Event::Timer('s') => {
                fx.indicate(DetectorEvent::Suspect(NodeId(0)));
                if self.0 != Bug::NeverRestores {
                    fx.arm('r', MS(20));
                }
            }
            Event::Timer(_) => {
                fx.indicate(DetectorEvent::Restore(NodeId(0)));
                if self.0 == Bug::SuspectsFalselyRepeatedly {
                    fx.arm('s', MS(20));
                }
            }
        }
    }
}

/// Runs four processes for three seconds with the given network delay. Returns the violated
/// properties and the outcome. Liveness properties have a deadline of 500 ms.
fn run<P, G>(
    latency: SimDuration,
    crash: bool,
    program: impl Fn() -> P,
) -> (Vec<&'static str>, SimOutcome)
where
    P: NetworkStack<Offers = Detector<G>>,
    G: Guarantees,
{
    let mut setup = Setup::new(4, 1);
    setup.network.default_channel.latency =
        Delay::Fixed(latency).sampler().expect("the delay distribution should be valid");
    setup.limits.max_time = SimDuration::from_secs(3);
    setup.fault_count = 1;
    if crash {
        setup.faults.push(Fault::crash(FaultNumber(0), NodeId(1), Trigger::At(MS(300))));
    }
    let mut sim = Sim::new(setup, |_| program());
    for name in PROPERTIES {
        sim.watch(
            checker::<G>(name, 4).expect("the detector property should have a checker"),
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

fn violations_for_bug(bug: Bug) -> Vec<&'static str> {
    let program = || {
        Mutant(bug)
            .over(HeartbeatDetector::new(MS(100), FixedTimeout(MS(250))))
            .over(AssumedLink::<_, FairLoss>::new())
    };
    run(MS(10), true, program).0
}

/// Any false suspicion violates strong accuracy. False suspicions that last until the end of the
/// run also violate eventual accuracy.
#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(violations_for_bug(Bug::None), [""; 0]);
    for bug in [Bug::MissesCrash, Bug::SuspectsLate, Bug::RetractsSuspicion] {
        assert_eq!(violations_for_bug(bug), ["strong_completeness"], "{bug:?}");
    }
    assert_eq!(violations_for_bug(Bug::SuspectsFalselyOnce), ["strong_accuracy"]);
    for bug in [Bug::SuspectsFalselyRepeatedly, Bug::NeverRestores] {
        let accuracy = ["strong_accuracy", "eventual_strong_accuracy"];
        assert_eq!(violations_for_bug(bug), accuracy, "{bug:?}");
    }
}

/// A timeout is accurate if it is longer than a round trip, and inaccurate if it is shorter.
#[test]
fn perfect_detector_period_must_exceed_round_trip() {
    let with_period =
        |period| move || PerfectDetector::new(MS(period)).over(AssumedLink::<_, Reliable>::new());
    for latency in [1, 20, 50] {
        let with_long_period = run(MS(latency), true, with_period(2 * latency + 1)).0;
        assert_eq!(with_long_period, [""; 0], "{latency} ms");
        let with_short_period = run(MS(latency), true, with_period(2 * latency - 1)).0;
        assert!(with_short_period.contains(&"strong_accuracy"), "{latency} ms");
    }
}

/// Increasing Timeout becomes accurate after at most ⌈round trip / step⌉ increases.
#[test]
fn increasing_timeout_converges_after_few_false_suspicions() {
    let with_step =
        |step| move || EventuallyPerfectDetector::new(MS(10), MS(step)).over(AssumedLink::new());
    for (latency, step) in [(50, 40), (50, 100), (20, 7)] {
        let (_, outcome) = run(MS(latency), false, with_step(step));
        let increases = outcome.marks["timeout_increased"].count;
        let max_increases = (2 * latency).div_ceil(step) * 4;
        assert!(0 < increases && increases <= max_increases, "{latency} ms: {increases}");
        let result = &outcome.verdicts[2].result;
        assert!(matches!(result, CheckResult::Held(_)), "{latency} ms: {result:?}");
    }
}

/// The detector needs one reply per period, and a late reply to an earlier request also counts.
/// With constant delays, such replies arrive once per period, so a short period causes false
/// suspicions only until the first reply arrives. For variable delays, see
/// `detectors/increasing-timeout.ron`.
#[test]
fn short_period_suffices_with_constant_delays() {
    let negligible_step = SimDuration::from_nanos(1);
    let program =
        || EventuallyPerfectDetector::new(MS(10), negligible_step).over(AssumedLink::new());
    let (violated, outcome) = run(MS(50), false, program);
    assert_eq!(violated, ["strong_accuracy"]);
    let increases = outcome.marks["timeout_increased"].count;
    assert_eq!(increases, 4, "each process should increase its timeout once");
}

/// Feeds observations to a checker, with times in milliseconds.
struct Harness(Box<dyn Property<Detector<EventuallyAccurate>>>);

impl Harness {
    fn for_property(name: &str) -> Harness {
        let mut property = checker(name, 3).expect("the detector property should have a checker");
        property.set_limit(MS(10));
        Harness(property)
    }

    fn observe(
        mut self,
        at: u64,
        observation: &Observation<'_, Detector<EventuallyAccurate>>,
    ) -> Harness {
        let moment = Moment { at: SimTime::from_nanos(at * 1_000_000), event: at };
        assert_eq!(self.0.observe(moment, observation), Ok(()));
        self
    }

    fn suspect(self, at: u64, observer: u32, suspect: u32) -> Harness {
        let indication = DetectorEvent::Suspect(NodeId(suspect));
        self.observe(at, &Observation::Indicated(NodeId(observer), &indication))
    }

    fn restore(self, at: u64, observer: u32, suspect: u32) -> Harness {
        let indication = DetectorEvent::Restore(NodeId(suspect));
        self.observe(at, &Observation::Indicated(NodeId(observer), &indication))
    }

    fn crash(self, at: u64, node: u32) -> Harness {
        self.observe(at, &Observation::Crashed(NodeId(node), CrashKind::Permanent))
    }

    fn restart(self, at: u64, node: u32) -> Harness {
        let down = self.observe(at, &Observation::Crashed(NodeId(node), CrashKind::Temporary));
        down.observe(at + 1, &Observation::Recovered(NodeId(node)))
    }

    fn disrupt(self, at: u64, until: u64) -> Harness {
        self.observe(
            at,
            &Observation::Disrupted(
                SimTime::from_nanos(until * 1_000_000),
                kernel::property::Delayer::Fault(0),
            ),
        )
    }

    /// Returns the result for a run that ended at `at`, with a bound of 10 ms.
    fn result_at(mut self, at: u64) -> &'static str {
        let ms = |ms: u64| SimTime::from_nanos(ms * 1_000_000);
        let result = self.0.finish(&RunEnd {
            at: ms(at),
            complete: true,
            idle_since: None,
            inactive_since: None,
        });
        match result {
            CheckResult::Held(_) => "held",
            CheckResult::Violated(_) => "violated",
            CheckResult::Pending(_) => "pending",
            CheckResult::NotExercised(_) => "not exercised",
            CheckResult::DoesNotApply(_) => "does not apply",
            CheckResult::Measured(_) => "measured",
        }
    }
}

#[test]
fn completeness_requires_correct_nodes_to_suspect_crashed_nodes() {
    let harness = || Harness::for_property("strong_completeness");
    assert_eq!(harness().result_at(99), "not exercised");
    assert_eq!(harness().crash(1, 0).suspect(5, 1, 0).result_at(8), "pending");
    assert_eq!(harness().crash(1, 0).suspect(5, 1, 0).result_at(99), "violated");
    let both = || harness().crash(1, 0).suspect(5, 1, 0).suspect(12, 2, 0);
    assert_eq!(
        both().result_at(99),
        "violated",
        "the suspicion at 12 ms misses the deadline by 1 ms"
    );
    let repaired = || harness().disrupt(0, 2).crash(1, 0).suspect(5, 1, 0).suspect(12, 2, 0);
    assert_eq!(repaired().result_at(99), "held", "a repair at 2 ms extends the deadline");
    assert_eq!(harness().suspect(0, 1, 0).suspect(0, 2, 0).crash(1, 0).result_at(99), "held");
    let one_suspects = harness().crash(1, 0).suspect(5, 1, 0);
    let other_is_byzantine = one_suspects.observe(6, &Observation::Byzantine(NodeId(2)));
    assert_eq!(other_is_byzantine.result_at(99), "held", "a Byzantine node has no obligations");
    assert_eq!(harness().restart(1, 0).result_at(99), "not exercised");
    let observer_restarted = repaired().restart(20, 1);
    assert_eq!(
        observer_restarted.result_at(99),
        "violated",
        "a new incarnation must suspect the crashed node again"
    );
}

#[test]
fn absent_node_may_be_suspected_or_trusted() {
    let leave = |harness: Harness, at, node| {
        let harness = harness.observe(at, &Observation::Absent(NodeId(node)));
        harness.crash(at, node)
    };
    let join =
        |harness: Harness, at, node| harness.observe(at, &Observation::Recovered(NodeId(node)));
    let complete = || Harness::for_property("strong_completeness");
    assert_eq!(leave(complete(), 1, 0).result_at(99), "not exercised");
    let late = join(leave(complete(), 0, 2).crash(5, 0).suspect(9, 1, 0), 7, 2);
    assert_eq!(late.result_at(99), "held", "node 2 joined after the crash");

    let accurate =
        || leave(Harness::for_property("eventual_strong_accuracy"), 0, 0).suspect(5, 1, 0);
    assert_eq!(accurate().result_at(99), "held");
    assert_eq!(join(accurate(), 50, 0).result_at(55), "pending");
    assert_eq!(join(accurate(), 50, 0).result_at(99), "violated");
    let restored = |at| join(accurate(), 50, 0).restore(at, 1, 0).result_at(99);
    assert_eq!([restored(59), restored(61)], ["held", "violated"]);
    let false_suspicion = join(accurate(), 50, 0).restore(51, 1, 0).suspect(60, 1, 0);
    assert_eq!(
        false_suspicion.restore(61, 1, 0).result_at(99),
        "violated",
        "node 0 was a member when it was suspected"
    );
}

/// A property with a fractional scope holds as long as at most `exempt_nodes` processes violate it.
#[test]
fn fractional_assertion_tolerates_few_wrong_nodes() {
    let with_limit = |name, exempt_nodes| {
        let Harness(all) = Harness::for_property(name);
        Harness(Box::new(Scoped::new(
            all,
            Attribution::Node,
            Scope::AllBut(exempt_nodes),
            3,
            |_| true,
        )))
    };
    let always = with_limit("strong_accuracy", 1).suspect(3, 1, 0);
    assert_eq!(
        always.suspect(4, 1, 2).result_at(99),
        "held",
        "a node that is wrong twice counts only once"
    );
}

#[test]
fn eventual_accuracy_depends_on_last_false_suspicion() {
    let harness = || Harness::for_property("eventual_strong_accuracy");
    assert_eq!(harness().result_at(99), "held");
    assert_eq!(harness().suspect(3, 1, 0).result_at(8), "pending");
    assert_eq!(harness().suspect(3, 1, 0).result_at(99), "violated");
    assert_eq!(harness().suspect(3, 1, 0).restore(9, 1, 0).result_at(99), "held");
    let late = || harness().suspect(50, 1, 0).restore(51, 1, 0);
    assert_eq!(late().result_at(99), "violated");
    let disrupted = |until| harness().disrupt(0, until).suspect(50, 1, 0).restore(51, 1, 0);
    assert_eq!([41, 40].map(|it| disrupted(it).result_at(99)), ["held", "violated"]);
    assert_eq!(late().crash(60, 0).result_at(99), "violated", "a violation is final");
    assert_eq!(harness().result_at(9), "pending", "the property must stay true");
    let observer_crashes = |at| harness().suspect(3, 1, 0).crash(at, 1).result_at(99);
    assert_eq!([observer_crashes(10), observer_crashes(11)], ["held", "violated"]);
    let faulty = harness().suspect(3, 1, 0).observe(4, &Observation::Byzantine(NodeId(0)));
    assert_eq!(faulty.result_at(99), "held");
}
