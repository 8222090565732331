//! Liveness obligations: met in time, met late, or still pending when the run ends.

use protocols::multicast::property::{Promises, checker};
use protocols::multicast::{BestEffort, Broadcast, Deliver, Multicast, Reliable};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, Disruptions, Moment, Observation, Property, Quiescence, RunEnd,
};
use sim_core::kernel::time::{SimDuration, SimTime};

type Port<G> = Multicast<u8, G>;

/// Feeds observations to a checker, one per millisecond by default.
struct Harness<G: Promises> {
    property: Box<dyn Property<Port<G>>>,
    event: u64,
}

const fn ms(ms: u64) -> SimTime {
    SimTime::from_nanos(ms * 1_000_000)
}

impl<G: Promises> Harness<G> {
    fn of(name: &str) -> Self {
        Harness {
            property: checker(name, 3).expect("it is a property of a multicast"),
            event: 0,
        }
    }

    fn see(&mut self, at: u64, fact: &Observation<'_, Port<G>>) -> &mut Self {
        self.event += 1;
        let moment = Moment {
            at: ms(at),
            event: self.event,
        };
        self.property
            .observe(moment, fact)
            .expect("liveness is judged at the end");
        self
    }

    fn cast(&mut self, at: u64, node: u32) -> &mut Self {
        self.see(at, &Observation::Requested(NodeId(node), &Broadcast(7)))
    }

    fn deliver(&mut self, at: u64, node: u32, origin: u32) -> &mut Self {
        self.see(
            at,
            &Observation::Indicated(
                NodeId(node),
                &Deliver {
                    origin: NodeId(origin),
                    payload: 7,
                },
            ),
        )
    }

    fn crash(&mut self, at: u64, node: u32) -> &mut Self {
        self.see(at, &Observation::Crashed(NodeId(node)))
    }

    fn recover(&mut self, at: u64, node: u32) -> &mut Self {
        self.see(at, &Observation::Recovered(NodeId(node)))
    }

    fn fail(&mut self, at: u64, node: u32) -> &mut Self {
        self.see(at, &Observation::Byzantine(NodeId(node)))
    }

    /// Returns true if a safety property is violated when `node` delivers `payload` from `origin`.
    fn refuses(&mut self, at: u64, node: u32, origin: u32, payload: u8) -> bool {
        self.event += 1;
        let moment = Moment {
            at: ms(at),
            event: self.event,
        };
        let said = Deliver {
            origin: NodeId(origin),
            payload,
        };
        let fact = Observation::Indicated(NodeId(node), &said);
        self.property.observe(moment, &fact).is_err()
    }

    /// Returns the result for a run that ended at `at`, with a bound of 10 ms.
    fn end(&mut self, at: u64, quiet: bool, complete: bool) -> &'static str {
        let (within, idle_since) = (SimDuration::from_millis(10), quiet.then_some(ms(at)));
        let end = RunEnd {
            at: ms(at),
            complete,
            idle_since,
            within,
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

/// BEB1 requires delivery by all processes, RB1 only by the sender.
#[test]
fn validity_applies_to_processes_named_by_guarantee() {
    assert_eq!(
        Harness::<Reliable>::of("validity")
            .cast(1, 0)
            .deliver(2, 0, 0)
            .end(50, true, true),
        "held"
    );
    assert_eq!(
        Harness::<BestEffort>::of("validity")
            .cast(1, 0)
            .deliver(2, 0, 0)
            .end(50, true, true),
        "violated"
    );
    let mut late_elsewhere = Harness::<Reliable>::of("validity");
    late_elsewhere.cast(1, 0).deliver(2, 0, 0).deliver(40, 1, 0);
    assert_eq!(
        late_elsewhere.end(50, true, true),
        "held",
        "RB1 says nothing about node 1"
    );
    let mut late_itself = Harness::<Reliable>::of("validity");
    assert_eq!(
        late_itself.cast(1, 0).deliver(12, 0, 0).end(50, true, true),
        "violated"
    );
    assert_eq!(
        Harness::<Reliable>::of("validity")
            .cast(1, 0)
            .crash(2, 0)
            .end(50, true, true),
        "not exercised"
    );
}

/// An obligation can be met in time, met late, pending, or never met.
#[test]
fn obligation_is_checked_against_deadline() {
    let agreement = |second: &[u64]| {
        let mut harness = Harness::<Reliable>::of("agreement");
        harness.cast(1, 0).deliver(2, 0, 0).deliver(3, 1, 0);
        for at in second {
            harness.deliver(*at, 2, 0);
        }
        harness
    };
    assert_eq!(
        agreement(&[12]).end(50, true, true),
        "held",
        "exactly at the deadline"
    );
    assert_eq!(
        agreement(&[13]).end(50, true, true),
        "violated",
        "a millisecond too late"
    );
    assert_eq!(
        agreement(&[]).end(11, false, true),
        "pending",
        "its time has not run out"
    );
    assert_eq!(
        agreement(&[]).end(12, false, true),
        "violated",
        "all of that instant has happened"
    );
    assert_eq!(
        agreement(&[]).end(12, false, false),
        "pending",
        "a budget stopped within that instant"
    );
    assert_eq!(
        agreement(&[]).end(4, true, true),
        "violated",
        "nobody can pay any more"
    );
    assert_eq!(
        agreement(&[4, 40]).end(50, true, true),
        "held",
        "a duplicate pays nothing and is not late"
    );
}

/// A delivery by a process that later crashes obliges the correct processes only under uniform agreement.
#[test]
fn crashed_process_matters_only_for_uniform_agreement() {
    for (name, finding) in [
        ("agreement", "not exercised"),
        ("uniform_agreement", "violated"),
    ] {
        let mut harness = Harness::<Reliable>::of(name);
        assert_eq!(
            harness
                .cast(1, 0)
                .deliver(2, 0, 0)
                .crash(3, 0)
                .end(50, true, true),
            finding,
            "{name}"
        );
        let mut harness = Harness::<Reliable>::of(name);
        harness
            .cast(1, 0)
            .deliver(2, 0, 0)
            .deliver(3, 1, 0)
            .crash(4, 2);
        assert_eq!(
            harness.end(50, true, true),
            "held",
            "{name}: node 2 owes nothing"
        );
    }
}

/// A process is correct unless it crashes permanently. A recovered process has the usual obligations, and its
/// deliveries oblige the others.
#[test]
fn a_process_that_recovers_is_correct_again() {
    let mut owes = Harness::<Reliable>::of("agreement");
    owes.cast(1, 0).crash(2, 2).deliver(3, 0, 0);
    owes.deliver(3, 1, 0).recover(4, 2);
    assert_eq!(owes.end(50, true, true), "violated", "node 2 is back");
    assert_eq!(owes.deliver(6, 2, 0).end(50, true, true), "held");
    let mut obliges = Harness::<Reliable>::of("agreement");
    obliges.cast(1, 0).deliver(2, 0, 0).crash(3, 0);
    assert_eq!(obliges.end(50, true, true), "not exercised");
    assert_eq!(obliges.recover(4, 0).end(50, true, true), "violated");
    let mut caster = Harness::<Reliable>::of("validity");
    caster.cast(1, 0).crash(2, 0).recover(3, 0);
    assert_eq!(caster.end(50, true, true), "violated");
}

/// A Byzantine process never becomes correct again, and even uniform agreement ignores its deliveries.
#[test]
fn byzantine_process_has_and_creates_no_obligations() {
    for name in ["agreement", "uniform_agreement"] {
        let mut harness = Harness::<Reliable>::of(name);
        harness.cast(1, 0).deliver(2, 0, 0).fail(3, 0).recover(4, 0);
        assert_eq!(harness.end(50, true, true), "not exercised", "{name}");
        let mut harness = Harness::<Reliable>::of(name);
        harness.cast(1, 0).deliver(2, 0, 0).deliver(3, 1, 0);
        assert_eq!(harness.fail(4, 2).end(50, true, true), "held", "{name}");
    }
    let mut validity = Harness::<BestEffort>::of("validity");
    validity.cast(1, 0).fail(2, 0);
    assert_eq!(validity.end(50, true, true), "not exercised");
}

/// A delivery counts as log replay only if it occurs at the instant of recovery and repeats an earlier delivery.
#[test]
fn log_replay_is_not_duplicate_delivery() {
    let recovered = || {
        let mut harness = Harness::<Reliable>::of("no_duplication");
        harness
            .cast(1, 0)
            .deliver(2, 1, 0)
            .crash(3, 1)
            .recover(5, 1);
        harness
    };
    assert!(!recovered().refuses(5, 1, 0, 7), "its log");
    assert!(recovered().deliver(5, 1, 0).refuses(5, 1, 0, 7), "twice");
    assert!(recovered().refuses(6, 1, 0, 7), "a millisecond later");
    let mut first = recovered();
    first.cast(5, 2);
    assert!(!first.refuses(5, 1, 2, 7), "its log knew more than it said");
    assert!(first.refuses(6, 1, 2, 7), "and that was its delivery");
}

/// RB3 ignores deliveries by a Byzantine process and deliveries attributed to it.
#[test]
fn no_creation_exempts_byzantine_process() {
    let mut harness = Harness::<Reliable>::of("no_creation");
    assert!(!harness.cast(1, 0).fail(1, 2).refuses(2, 1, 0, 7));
    assert!(!harness.refuses(2, 1, 2, 9), "in the name of node 2");
    assert!(!harness.refuses(2, 2, 1, 9), "by node 2");
    assert!(
        harness.refuses(2, 1, 0, 9),
        "in the name of a correct process"
    );
}

/// BCB4 allows no more distinct payloads than broadcasts, across all processes.
#[test]
fn consistency_counts_payloads_and_broadcasts() {
    let harness = || Harness::<Reliable>::of("consistency");
    let mut split = harness();
    split.fail(1, 0).cast(1, 0);
    assert!(!split.refuses(2, 1, 0, 7) && !split.refuses(2, 2, 0, 7));
    assert!(split.refuses(3, 2, 0, 8), "another payload for one cast");
    let mut two = harness();
    two.cast(1, 0).cast(1, 0);
    assert!(!two.refuses(2, 1, 0, 7) && !two.refuses(2, 2, 0, 8));
    assert!(two.refuses(2, 1, 0, 9), "three payloads for two casts");
    let mut origins = harness();
    assert!(!origins.refuses(2, 1, 0, 7) && !origins.refuses(2, 1, 2, 8));
    let mut own = harness();
    assert!(!own.cast(1, 0).refuses(1, 0, 0, 7));
    assert!(
        !own.fail(2, 0).refuses(3, 1, 0, 8),
        "what a Byzantine process delivered contradicts nobody"
    );
    let mut crashed = harness();
    assert!(!crashed.cast(1, 0).refuses(2, 1, 0, 7));
    assert!(
        crashed.crash(3, 1).refuses(4, 2, 0, 8),
        "who crashes later was correct until then"
    );
}

/// Identical messages are counted: each of two broadcasts is delivered once.
#[test]
fn identical_messages_are_counted() {
    let mut harness = Harness::<Reliable>::of("agreement");
    harness.cast(1, 0).cast(2, 0);
    for node in 0..3 {
        harness.deliver(3, node, 0);
    }
    harness.deliver(4, 0, 0).deliver(5, 1, 0);
    assert_eq!(
        harness.end(50, true, true),
        "violated",
        "node 2 lacks the second"
    );
    assert_eq!(harness.deliver(6, 2, 0).end(50, true, true), "held");
}

/// The system must be quiescent within the bound after the last request or crash.
#[test]
fn quiescence_counts_from_the_last_disturbance() {
    let finding = |quiet: Option<u64>, end: u64| {
        let mut property = Quiescence::default();
        let moment = Moment {
            at: ms(5),
            event: 1,
        };
        Property::<Port<Reliable>>::observe(
            &mut property,
            moment,
            &Observation::Crashed(NodeId(0)),
        )
        .expect("no safety");
        let within = SimDuration::from_millis(10);
        let end = RunEnd {
            at: ms(end),
            complete: true,
            idle_since: quiet.map(ms),
            within,
            disruptions: Disruptions::new(),
        };
        Property::<Port<Reliable>>::finish(&mut property, &end)
    };
    assert!(matches!(finding(Some(15), 15), CheckResult::Held(_)));
    assert!(matches!(finding(Some(16), 16), CheckResult::Violated(_)));
    assert!(matches!(finding(None, 14), CheckResult::Pending(_)));
    assert!(matches!(finding(None, 15), CheckResult::Violated(_)));
}
