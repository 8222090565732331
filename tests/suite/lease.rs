//! Leases: the role of clocks and safety margins, and mutants for the lease properties.

use protocols::lease::property::{ASKABLE, checker};
use protocols::lease::{Indication, Lease, LeaseManager, Request, Settings};
use protocols::link::AssumedLink;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, Disruptions, Moment, Observation, Property, RunEnd};
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Fault, Setup, Sim, SimOutcome, Trigger};

/// A bug injected by a layer above a correct lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// The clock of node 1 runs at this percentage of its normal rate, which stretches its timers.
    SlowClock(u64),
    /// Node 2 never reports that it holds the lease.
    MissesAGrant,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant(Bug);

impl Protocol for Mutant {
    type Offers = Lease;
    type Needs = Lease;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(demand) => fx.request(demand),
            Event::Indication(_) if self.0 == Bug::MissesAGrant && fx.me() == NodeId(2) => {}
            Event::Indication(said) => fx.indicate(said),
            Event::Timer(never) => match never {},
        }
    }
}

/// Returns a lease with a 100 ms term and a 10 ms margin, on a clock with the given rate in percent.
fn settings(percent: u64) -> Settings {
    let ms = |ms: u64| SimDuration::from_nanos(ms * 1_000_000 * 100 / percent);
    Settings {
        manager: NodeId(0),
        term: ms(100),
        margin: ms(10),
        max_queue_length: 4,
        use_wall_clock: false,
        checks_owner: true,
    }
}

/// Runs four processes that request the lease at the given times in ms. Returns the violated properties.
fn run(bug: Bug, crash: Option<Fault>, asks: &[(u64, u32)]) -> (Vec<&'static str>, SimOutcome) {
    let mut setup = Setup::new(4, 1);
    setup.counted_faults = 1;
    setup.faults.extend(crash);
    let mut sim = Sim::new(setup, |node| {
        let speed = match bug {
            Bug::SlowClock(percent) if node == NodeId(1) => percent,
            _ => 100,
        };
        Mutant(bug)
            .over(LeaseManager::new(settings(speed)))
            .over(AssumedLink::<_, Perfect>::new())
    });
    for (at, node) in asks {
        sim.request(
            SimDuration::from_millis(*at),
            NodeId(*node),
            Request::Acquire,
        );
    }
    for about in ASKABLE {
        let property = checker(about.name).expect("it is a property of the port");
        sim.watch(property, SimDuration::from_secs(1));
    }
    let outcome = sim.run();
    let verdicts = ASKABLE.iter().zip(&outcome.verdicts);
    let violated = verdicts
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
        .map(|(about, _)| about.name)
        .collect();
    (violated, outcome)
}

const ASKS: [(u64, u32); 4] = [(1, 1), (2, 2), (3, 3), (4, 0)];

fn violated(bug: Bug) -> Vec<&'static str> {
    run(bug, None, &ASKS).0
}

#[test]
fn every_requester_gets_the_lease() {
    let (violated, outcome) = run(Bug::None, None, &ASKS);
    assert_eq!(violated, [""; 0]);
    assert_eq!(outcome.marks["lease_ran_out"].count, 4);
    assert_eq!(outcome.counters.indications, 8, "acquired and expired");
    // Two messages for node 1 and four for each node that waited. The manager's self-sends do not count.
    assert_eq!(outcome.counters.messages, 10);
}

/// If a clock is slower than the margin allows, its process still holds the lease after the manager grants it to the
/// next.
#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(violated(Bug::SlowClock(92)), [""; 0], "within the margin");
    assert_eq!(violated(Bug::SlowClock(80)), ["mutual_exclusion"]);
    assert_eq!(violated(Bug::MissesAGrant), ["eventual_grant"]);
}

/// The manager makes progress without a crashed holder, but no process makes progress without the manager.
#[test]
fn holder_crash_costs_one_term_and_manager_crash_blocks() {
    let crash = |node| Fault::crash(0, NodeId(node), Trigger::At(SimDuration::from_millis(20)));
    assert_eq!(run(Bug::None, Some(crash(1)), &ASKS).0, [""; 0]);
    assert_eq!(run(Bug::None, Some(crash(2)), &ASKS).0, [""; 0], "waits");
    let (violated, _) = run(Bug::None, Some(crash(0)), &ASKS);
    assert_eq!(violated, ["eventual_grant"]);
}

/// Feeds observations to a checker, with times in milliseconds.
struct Harness(Box<dyn Property<Lease>>);

impl Harness {
    fn of(name: &str) -> Harness {
        Harness(checker(name).expect("it is a property of a lease"))
    }

    fn see(&mut self, at: u64, fact: &Observation<'_, Lease>) -> bool {
        let at_ns = SimTime::from_nanos(at * 1_000_000);
        let moment = Moment {
            at: at_ns,
            event: at,
        };
        self.0.observe(moment, fact).is_ok()
    }

    fn ask(&mut self, at: u64, node: u32) -> bool {
        self.see(at, &Observation::Requested(NodeId(node), &Request::Acquire))
    }

    fn say(&mut self, at: u64, node: u32, notice: Indication) -> bool {
        self.see(at, &Observation::Indicated(NodeId(node), &notice))
    }

    fn end(&mut self, at: u64, last_repair: u64) -> &'static str {
        let ms = |ms: u64| SimTime::from_nanos(ms * 1_000_000);
        let finding = self.0.finish(&RunEnd {
            at: ms(at),
            complete: true,
            idle_since: None,
            within: SimDuration::from_millis(10),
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
fn holders_must_not_overlap() {
    use Indication::{Acquired, Expired, Released};
    let held = || {
        let mut harness = Harness::of("mutual_exclusion");
        assert!(harness.say(1, 1, Acquired));
        harness
    };
    assert!(!held().say(2, 2, Acquired));
    for end in [Expired, Released] {
        let mut harness = held();
        assert!(harness.say(2, 1, end) && harness.say(2, 2, Acquired));
    }
    for fact in [
        Observation::Crashed(NodeId(1)),
        Observation::Byzantine(NodeId(1)),
    ] {
        let mut harness = held();
        assert!(harness.see(2, &fact) && harness.say(2, 2, Acquired));
    }
    assert_eq!(held().end(50, 0), "held");
    assert_eq!(Harness::of("mutual_exclusion").end(50, 0), "not exercised");
}

#[test]
fn request_is_pending_until_granted_or_abandoned() {
    let asked = || {
        let mut harness = Harness::of("eventual_grant");
        harness.ask(1, 1);
        harness
    };
    let granted = |at| {
        let mut harness = asked();
        harness.say(at, 1, Indication::Acquired);
        harness
    };
    assert_eq!(asked().end(10, 0), "pending");
    assert_eq!(asked().end(11, 0), "violated");
    assert_eq!(asked().end(11, 5), "pending", "a repair at 5 ms");
    assert_eq!(granted(11).end(50, 0), "held");
    assert_eq!(granted(12).end(50, 0), "violated", "too late");
    assert_eq!(granted(12).end(50, 5), "held");
    let mut repaired = asked();
    repaired.see(2, &Observation::Disrupted(SimTime::from_nanos(5_000_000)));
    repaired.say(16, 1, Indication::Acquired);
    assert_eq!(repaired.end(50, 5), "violated", "too late even so");
    let mut given_up = asked();
    given_up.see(2, &Observation::Requested(NodeId(1), &Request::Release));
    assert_eq!(given_up.end(50, 0), "not exercised");
    let mut holds = granted(2);
    holds.ask(3, 1);
    assert_eq!(holds.end(50, 0), "held", "it holds already");
    holds.say(4, 1, Indication::Expired);
    holds.ask(5, 1);
    assert_eq!(holds.end(50, 0), "violated");
    for fact in [
        Observation::Crashed(NodeId(1)),
        Observation::Byzantine(NodeId(1)),
    ] {
        let mut gone = asked();
        gone.see(2, &fact);
        assert_eq!(gone.end(50, 0), "not exercised");
    }
}
