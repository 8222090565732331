//! Liveness obligations: met in time, met late, or still pending when the run ends.

use kernel::id::NodeId;
use kernel::property::{CheckResult, CrashKind, Moment, Observation, Property, Quiescence, RunEnd};
use kernel::time::{SimDuration, SimTime};
use multicast::property::{Guarantees, checker};
use multicast::{BestEffort, Deliver, Multicast, MulticastPort, Reliable};

type Port<G> = MulticastPort<u8, G>;

const LIMIT: SimDuration = SimDuration::from_millis(10);

/// Feeds observations to a checker, with times in milliseconds.
struct Harness<G: Guarantees> {
    property: Box<dyn Property<Port<G>>>,
    event: u64,
}

const fn ms(ms: u64) -> SimTime {
    SimTime::from_nanos(ms * 1_000_000)
}

impl<G: Guarantees> Harness<G> {
    fn for_property(name: &str) -> Self {
        let mut property = checker(name, 3).expect("the multicast property should have a checker");
        property.set_limit(LIMIT);
        Harness { property, event: 0 }
    }

    fn observe(&mut self, at: u64, observation: &Observation<'_, Port<G>>) -> &mut Self {
        self.event += 1;
        let moment = Moment { at: ms(at), event: self.event };
        self.property
            .observe(moment, observation)
            .expect("the observation should not violate a safety property");
        self
    }

    fn multicast(&mut self, at: u64, node: u32) -> &mut Self {
        self.observe(at, &Observation::Requested(NodeId(node), &Multicast(7)))
    }

    fn deliver(&mut self, at: u64, node: u32, origin: u32) -> &mut Self {
        self.observe(
            at,
            &Observation::Indicated(NodeId(node), &Deliver { origin: NodeId(origin), payload: 7 }),
        )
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

    fn become_byzantine(&mut self, at: u64, node: u32) -> &mut Self {
        self.observe(at, &Observation::Byzantine(NodeId(node)))
    }

    /// Returns true if a safety property is violated when `node` delivers `payload` from `origin`.
    fn delivery_violates(&mut self, at: u64, node: u32, origin: u32, payload: u8) -> bool {
        self.event += 1;
        let moment = Moment { at: ms(at), event: self.event };
        let delivery = Deliver { origin: NodeId(origin), payload };
        let observation = Observation::Indicated(NodeId(node), &delivery);
        self.property.observe(moment, &observation).is_err()
    }

    /// Returns the result for a run that ended at `at`, with a bound of 10 ms.
    fn result_at(&mut self, at: u64, quiescent: bool, complete: bool) -> &'static str {
        let idle_since = quiescent.then_some(ms(at));
        let end = RunEnd { at: ms(at), complete, idle_since, inactive_since: None };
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

/// Validity requires delivery by all correct processes, whatever the port guarantees.
#[test]
fn validity_has_one_meaning() {
    fn results<G: Guarantees>() -> [&'static str; 4] {
        let multicast = || {
            let mut harness = Harness::<G>::for_property("validity");
            harness.multicast(1, 0).deliver(2, 0, 0).deliver(2, 1, 0);
            harness
        };
        [
            multicast().deliver(11, 2, 0).result_at(50, true, true),
            multicast().deliver(12, 2, 0).result_at(50, true, true),
            multicast().result_at(50, true, true),
            multicast().crash(3, 0).result_at(50, true, true),
        ]
    }
    let expected = ["held", "violated", "violated", "does not apply"];
    assert_eq!(results::<BestEffort>(), expected);
    assert_eq!(results::<Reliable>(), expected);
}

/// An obligation can be met in time, met late, pending, or never met.
#[test]
fn obligation_is_checked_against_deadline() {
    let agreement = |delivery_times: &[u64]| {
        let mut harness = Harness::<Reliable>::for_property("agreement");
        harness.multicast(1, 0).deliver(2, 0, 0).deliver(3, 1, 0);
        for at in delivery_times {
            harness.deliver(*at, 2, 0);
        }
        harness
    };
    assert_eq!(
        agreement(&[12]).result_at(50, true, true),
        "held",
        "a delivery exactly at the deadline is in time"
    );
    assert_eq!(
        agreement(&[13]).result_at(50, true, true),
        "violated",
        "the delivery misses the deadline by 1 ms"
    );
    assert_eq!(agreement(&[]).result_at(11, false, true), "pending", "the deadline has not passed");
    assert_eq!(
        agreement(&[]).result_at(12, false, true),
        "violated",
        "the run includes every event up to the deadline"
    );
    assert_eq!(
        agreement(&[]).result_at(12, false, false),
        "pending",
        "the run hit a limit at the deadline, so the delivery could still occur"
    );
    assert_eq!(
        agreement(&[]).result_at(4, true, true),
        "violated",
        "the run is quiescent, so the delivery can no longer occur"
    );
    assert_eq!(
        agreement(&[4, 40]).result_at(50, true, true),
        "held",
        "a duplicate after the deadline is not a late delivery"
    );
}

/// A delivery by a process that later crashes creates an obligation only under uniform agreement.
#[test]
fn crashed_process_matters_only_for_uniform_agreement() {
    for (name, result) in [("agreement", "does not apply"), ("uniform_agreement", "violated")] {
        let mut harness = Harness::<Reliable>::for_property(name);
        assert_eq!(
            harness.multicast(1, 0).deliver(2, 0, 0).crash(3, 0).result_at(50, true, true),
            result,
            "{name}"
        );
        let mut harness = Harness::<Reliable>::for_property(name);
        harness.multicast(1, 0).deliver(2, 0, 0).deliver(3, 1, 0).crash(4, 2);
        assert_eq!(
            harness.result_at(50, true, true),
            "held",
            "{name}: node 2 crashed, so it has no obligation"
        );
    }
}

/// A process is correct unless it crashes permanently. A recovered process has the usual
/// obligations, and its deliveries create obligations for the others.
#[test]
fn a_process_that_recovers_is_correct_again() {
    let mut recovered_receiver = Harness::<Reliable>::for_property("agreement");
    recovered_receiver.multicast(1, 0).go_down(2, 2).deliver(3, 0, 0);
    recovered_receiver.deliver(3, 1, 0).recover(4, 2);
    assert_eq!(
        recovered_receiver.result_at(50, true, true),
        "violated",
        "node 2 recovered, so it must deliver"
    );
    assert_eq!(recovered_receiver.deliver(6, 2, 0).result_at(50, true, true), "held");
    let mut recovered_deliverer = Harness::<Reliable>::for_property("agreement");
    recovered_deliverer.multicast(1, 0).deliver(2, 0, 0).go_down(3, 0);
    assert_eq!(recovered_deliverer.result_at(50, true, true), "does not apply");
    assert_eq!(recovered_deliverer.recover(4, 0).result_at(50, true, true), "violated");
    let mut recovered_sender = Harness::<Reliable>::for_property("validity");
    // Without an earlier delivery, the crash would waive the multicast.
    recovered_sender.multicast(1, 0).deliver(2, 1, 0).go_down(3, 0).recover(4, 0);
    assert_eq!(recovered_sender.result_at(50, true, true), "violated");
}

/// A Byzantine process never becomes correct again, and even uniform agreement ignores its
/// deliveries.
#[test]
fn byzantine_process_has_and_creates_no_obligations() {
    for name in ["agreement", "uniform_agreement"] {
        let mut harness = Harness::<Reliable>::for_property(name);
        harness.multicast(1, 0).deliver(2, 0, 0).become_byzantine(3, 0).recover(4, 0);
        assert_eq!(harness.result_at(50, true, true), "does not apply", "{name}");
        let mut harness = Harness::<Reliable>::for_property(name);
        harness.multicast(1, 0).deliver(2, 0, 0).deliver(3, 1, 0);
        assert_eq!(harness.become_byzantine(4, 2).result_at(50, true, true), "held", "{name}");
    }
    let mut validity = Harness::<BestEffort>::for_property("validity");
    validity.multicast(1, 0).become_byzantine(2, 0);
    assert_eq!(validity.result_at(50, true, true), "does not apply");
}

/// A delivery counts as log replay only if it occurs at the instant of recovery and repeats an
/// earlier delivery.
#[test]
fn log_replay_is_not_duplicate_delivery() {
    let recovered = || {
        let mut harness = Harness::<Reliable>::for_property("no_duplication");
        harness.multicast(1, 0).deliver(2, 1, 0).go_down(3, 1).recover(5, 1);
        harness
    };
    assert!(
        !recovered().delivery_violates(5, 1, 0, 7),
        "a delivery at the instant of recovery is a log replay"
    );
    assert!(
        recovered().deliver(5, 1, 0).delivery_violates(5, 1, 0, 7),
        "a second replay is a duplicate"
    );
    assert!(
        recovered().delivery_violates(6, 1, 0, 7),
        "a delivery after the instant of recovery is a duplicate"
    );
    let mut first = recovered();
    first.multicast(5, 2);
    assert!(
        !first.delivery_violates(5, 1, 2, 7),
        "the log may contain a message that was not delivered before the crash"
    );
    assert!(first.delivery_violates(6, 1, 2, 7), "the replay counts as the first delivery");
}

/// RB3 ignores deliveries by a Byzantine process, and messages whose origin is a Byzantine process.
#[test]
fn no_creation_exempts_byzantine_process() {
    let mut harness = Harness::<Reliable>::for_property("no_creation");
    assert!(!harness.multicast(1, 0).become_byzantine(1, 2).delivery_violates(2, 1, 0, 7));
    assert!(
        !harness.delivery_violates(2, 1, 2, 9),
        "a message attributed to Byzantine node 2 is exempt"
    );
    assert!(!harness.delivery_violates(2, 2, 1, 9), "a delivery by Byzantine node 2 is exempt");
    assert!(
        harness.delivery_violates(2, 1, 0, 9),
        "a fabricated message attributed to a correct process is a violation"
    );
}

/// BCB4: the number of distinct payloads delivered from a sender, across all processes, must not
/// exceed the number of multicasts by that sender.
#[test]
fn consistency_counts_payloads_and_multicasts() {
    let harness = || Harness::<Reliable>::for_property("consistency");
    let mut equivocation = harness();
    equivocation.become_byzantine(1, 0).multicast(1, 0);
    assert!(
        !equivocation.delivery_violates(2, 1, 0, 7) && !equivocation.delivery_violates(2, 2, 0, 7)
    );
    assert!(equivocation.delivery_violates(3, 2, 0, 8), "one multicast cannot have two payloads");
    let mut two_multicasts = harness();
    two_multicasts.multicast(1, 0).multicast(1, 0);
    assert!(
        !two_multicasts.delivery_violates(2, 1, 0, 7)
            && !two_multicasts.delivery_violates(2, 2, 0, 8)
    );
    assert!(
        two_multicasts.delivery_violates(2, 1, 0, 9),
        "two multicasts cannot have three payloads"
    );
    let mut origins = harness();
    assert!(!origins.delivery_violates(2, 1, 0, 7) && !origins.delivery_violates(2, 1, 2, 8));
    let mut sender_delivery = harness();
    assert!(!sender_delivery.multicast(1, 0).delivery_violates(1, 0, 0, 7));
    assert!(
        !sender_delivery.become_byzantine(2, 0).delivery_violates(3, 1, 0, 8),
        "deliveries by a Byzantine process are ignored"
    );
    let mut crashed = harness();
    assert!(!crashed.multicast(1, 0).delivery_violates(2, 1, 0, 7));
    assert!(
        !crashed.crash(3, 1).delivery_violates(4, 2, 0, 8),
        "only correct processes are compared"
    );
}

/// Identical messages are counted: each of two multicasts is delivered once.
#[test]
fn identical_messages_are_counted() {
    let mut harness = Harness::<Reliable>::for_property("agreement");
    harness.multicast(1, 0).multicast(2, 0);
    for node in 0..3 {
        harness.deliver(3, node, 0);
    }
    harness.deliver(4, 0, 0).deliver(5, 1, 0);
    assert_eq!(
        harness.result_at(50, true, true),
        "violated",
        "node 2 has not delivered the second message"
    );
    assert_eq!(harness.deliver(6, 2, 0).result_at(50, true, true), "held");
}

/// The system must be quiescent within the bound after the last request or crash.
#[test]
fn quiescence_counts_from_the_last_disturbance() {
    let result = |quiescent: Option<u64>, end: u64| {
        let mut property = Quiescence::default();
        Property::<Port<Reliable>>::set_limit(&mut property, LIMIT);
        let moment = Moment { at: ms(5), event: 1 };
        Property::<Port<Reliable>>::observe(
            &mut property,
            moment,
            &Observation::Crashed(NodeId(0), CrashKind::Permanent),
        )
        .expect("quiescence is not a safety property, so observing should succeed");
        let end = RunEnd {
            at: ms(end),
            complete: true,
            idle_since: quiescent.map(ms),
            inactive_since: None,
        };
        Property::<Port<Reliable>>::finish(&mut property, &end)
    };
    assert!(matches!(result(Some(15), 15), CheckResult::Held(_)));
    assert!(matches!(result(Some(16), 16), CheckResult::Violated(_)));
    assert!(matches!(result(None, 14), CheckResult::Pending(_)));
    assert!(matches!(result(None, 15), CheckResult::Violated(_)));
}
