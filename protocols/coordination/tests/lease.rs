//! Tests how clock drift and safety margins affect leases, and checks that the lease properties
//! catch injected bugs.

use coordination::lease::property::{ASSERTABLE, checker};
use coordination::lease::{Indication, Lease, LeaseManager, LeaseManagerSettings, Request};
use engine::sim::{Fault, Setup, Sim, SimOutcome, Trigger};
use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::property::{CheckResult, CrashKind, Moment, Observation, Property, RunEnd};
use kernel::time::SimTime;
use links::AssumedLink;

/// A bug injected by a layer that wraps a correct lease protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// The clock of node 1 runs at this percentage of its normal rate, which stretches its timers.
    SlowClock(u64),
    /// Node 2 never reports that it holds the lease.
    MissesGrant,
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
            Event::Request(request) => fx.request(request),
            Event::Indication(_) if self.0 == Bug::MissesGrant && fx.me() == NodeId(2) => {}
            Event::Indication(indication) => fx.indicate(indication),
        }
    }
}

/// Returns settings for a 100 ms term and a 10 ms margin, as measured by a clock that runs at
/// `percent` of the normal rate.
fn settings(percent: u64) -> LeaseManagerSettings {
    let ms = |ms: u64| SimDuration::from_nanos(ms * 1_000_000 * 100 / percent);
    LeaseManagerSettings {
        manager: NodeId(0),
        term: ms(100),
        margin: ms(10),
        max_queue_length: 4,
        use_wall_clock: false,
        bug: None,
    }
}

/// Runs four processes that request the lease at the given times in ms. Returns the violated
/// properties.
fn run(bug: Bug, crash: Option<Fault>, requests: &[(u64, u32)]) -> (Vec<&'static str>, SimOutcome) {
    let mut setup = Setup::new(4, 1);
    setup.fault_count = 1;
    setup.faults.extend(crash);
    let mut sim = Sim::new(setup, |node| {
        let speed = match bug {
            Bug::SlowClock(percent) if node == NodeId(1) => percent,
            _ => 100,
        };
        Mutant(bug).over(LeaseManager::new(settings(speed))).over(AssumedLink::<_, Reliable>::new())
    });
    for (at, node) in requests {
        sim.request(SimDuration::from_millis(*at), NodeId(*node), Request::Acquire);
    }
    for info in ASSERTABLE {
        let property = checker(info.name).expect("the lease property should have a checker");
        sim.watch(property, SimDuration::from_secs(1));
    }
    let outcome = sim.run();
    let verdicts = ASSERTABLE.iter().zip(&outcome.verdicts);
    let violations = verdicts
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)))
        .map(|(info, _)| info.name)
        .collect();
    (violations, outcome)
}

const REQUESTS: [(u64, u32); 4] = [(1, 1), (2, 2), (3, 3), (4, 0)];

fn violations_for_bug(bug: Bug) -> Vec<&'static str> {
    run(bug, None, &REQUESTS).0
}

#[test]
fn every_requester_gets_the_lease() {
    let (violations, outcome) = run(Bug::None, None, &REQUESTS);
    assert_eq!(violations, [""; 0]);
    assert_eq!(outcome.marks["lease_expired"].count, 4);
    assert_eq!(
        outcome.counters.indications, 8,
        "each of the four leases should be acquired and then expire"
    );
    // Two messages for node 1 and four for each node that waited. The manager's self-sends do not
    // count.
    assert_eq!(outcome.counters.messages, 10);
}

/// If a clock is slower than the margin allows, its process still holds the lease after the manager
/// has granted the lease to the next requester.
#[test]
fn each_mutant_is_caught_by_exactly_its_property() {
    assert_eq!(violations_for_bug(Bug::SlowClock(92)), [""; 0], "this drift is within the margin");
    assert_eq!(violations_for_bug(Bug::SlowClock(80)), ["mutual_exclusion"]);
    assert_eq!(violations_for_bug(Bug::MissesGrant), ["eventual_grant"]);
}

/// If the lease holder crashes, the manager grants the lease to the next process after one term. If
/// the manager crashes, no further lease is granted.
#[test]
fn holder_crash_costs_one_term_and_manager_crash_blocks() {
    let crash = |node| {
        Fault::crash(FaultNumber(0), NodeId(node), Trigger::At(SimDuration::from_millis(20)))
    };
    assert_eq!(run(Bug::None, Some(crash(1)), &REQUESTS).0, [""; 0]);
    assert_eq!(
        run(Bug::None, Some(crash(2)), &REQUESTS).0,
        [""; 0],
        "a crashed waiter should not block the others"
    );
    let (violations, _) = run(Bug::None, Some(crash(0)), &REQUESTS);
    assert_eq!(violations, ["eventual_grant"]);
}

/// Feeds observations to a checker, with times in milliseconds.
struct Harness(Box<dyn Property<Lease>>);

impl Harness {
    fn for_property(name: &str) -> Harness {
        let mut property = checker(name).expect("the lease property should have a checker");
        property.set_limit(SimDuration::from_millis(10));
        Harness(property)
    }

    fn observe(&mut self, at: u64, observation: &Observation<'_, Lease>) -> bool {
        let at_ns = SimTime::from_nanos(at * 1_000_000);
        let moment = Moment { at: at_ns, event: at };
        self.0.observe(moment, observation).is_ok()
    }

    fn request(&mut self, at: u64, node: u32) -> bool {
        self.observe(at, &Observation::Requested(NodeId(node), &Request::Acquire))
    }

    fn indicate(&mut self, at: u64, node: u32, indication: Indication) -> bool {
        self.observe(at, &Observation::Indicated(NodeId(node), &indication))
    }

    fn result_at(&mut self, at: u64) -> &'static str {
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
fn holders_must_not_overlap() {
    use Indication::{Acquired, Expired, Released};
    let held = || {
        let mut harness = Harness::for_property("mutual_exclusion");
        assert!(harness.indicate(1, 1, Acquired));
        harness
    };
    assert!(!held().indicate(2, 2, Acquired));
    for end in [Expired, Released] {
        let mut harness = held();
        assert!(harness.indicate(2, 1, end) && harness.indicate(2, 2, Acquired));
    }
    for observation in
        [Observation::Crashed(NodeId(1), CrashKind::Permanent), Observation::Byzantine(NodeId(1))]
    {
        let mut harness = held();
        assert!(harness.observe(2, &observation) && harness.indicate(2, 2, Acquired));
    }
    assert_eq!(held().result_at(50), "held");
    assert_eq!(Harness::for_property("mutual_exclusion").result_at(50), "not exercised");
}

#[test]
fn request_is_pending_until_granted_or_abandoned() {
    let requested = || {
        let mut harness = Harness::for_property("eventual_grant");
        harness.request(1, 1);
        harness
    };
    let granted = |at| {
        let mut harness = requested();
        harness.indicate(at, 1, Indication::Acquired);
        harness
    };
    assert_eq!(requested().result_at(10), "pending");
    assert_eq!(requested().result_at(11), "violated");
    assert_eq!(granted(11).result_at(50), "held");
    assert_eq!(granted(12).result_at(50), "violated", "the grant at 12 ms misses the deadline");
    let repaired = |grant| {
        let mut harness = requested();
        harness.observe(
            2,
            &Observation::Disrupted(
                SimTime::from_nanos(5_000_000),
                kernel::property::Delayer::Fault(0),
            ),
        );
        assert_eq!(harness.result_at(11), "pending", "a repair at 5 ms extends the deadline");
        harness.indicate(grant, 1, Indication::Acquired);
        harness.result_at(50)
    };
    assert_eq!([repaired(15), repaired(16)], ["held", "violated"]);
    let mut withdrawn = requested();
    withdrawn.observe(2, &Observation::Requested(NodeId(1), &Request::Release));
    assert_eq!(withdrawn.result_at(50), "does not apply");
    let mut holder = granted(2);
    holder.request(3, 1);
    assert_eq!(
        holder.result_at(50),
        "held",
        "a request by the current holder creates no obligation"
    );
    holder.indicate(4, 1, Indication::Expired);
    holder.request(5, 1);
    assert_eq!(holder.result_at(50), "violated");
    for observation in
        [Observation::Crashed(NodeId(1), CrashKind::Permanent), Observation::Byzantine(NodeId(1))]
    {
        let mut faulty = requested();
        faulty.observe(2, &observation);
        assert_eq!(faulty.result_at(50), "does not apply");
    }
}
