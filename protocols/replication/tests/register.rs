//! Register tests: lost writes under each kind of timestamp, and mutants that violate the register
//! properties.

use engine::sim::{Setup, Sim};
use kernel::prelude::*;
use kernel::property::{CheckResult, CrashKind, Moment, Observation, Property, RunEnd};
use kernel::time::SimTime;
use links::AssumedLink;
use replication::property::{ASSERTABLE, checker};
use replication::{LastWriterWins, Register, RegisterOperation, Reply, TimestampKind};

type Port = Register<u8>;

/// A bug injected by a layer that wraps a correct register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// The wall clock of node 1 lags by this offset on every write.
    LaggingClock(SimDuration),
    /// The wall clock of node 1 jumps back by this offset after its first write.
    ClockJumpsBack(SimDuration),
    /// Node 2 suppresses every update.
    SuppressesUpdates,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    writes: u32,
}

impl Protocol for Mutant {
    type Offers = Port;
    type Needs = Port;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(operation) => {
                let lag = match self.bug {
                    Bug::LaggingClock(offset) if fx.me() == NodeId(1) => offset,
                    Bug::ClockJumpsBack(offset) if fx.me() == NodeId(1) && self.writes > 0 => {
                        offset
                    }
                    _ => SimDuration::ZERO,
                };
                self.writes += 1;
                // The register below reads the clock during this same event.
                let env = fx.env();
                let lag =
                    i64::try_from(lag.as_nanos()).expect("the clock offset should fit in an i64");
                env.now = LocalTime::from_nanos(env.now.as_nanos() - lag);
                fx.request(operation);
            }
            Event::Indication(Reply::Changed(_))
                if self.bug == Bug::SuppressesUpdates && fx.me() == NodeId(2) => {}
            Event::Indication(indication) => fx.indicate(indication),
        }
    }
}

/// Runs the given writes, each a (time in ms, node, value) tuple, and returns the violated
/// properties.
fn violated_properties(
    bug: Bug,
    timestamp_kind: TimestampKind,
    writes: &[(u64, u32, u8)],
) -> Vec<&'static str> {
    let mut sim = Sim::new(Setup::new(3, 1), |_| {
        Mutant { bug, writes: 0 }
            .over(LastWriterWins::new(timestamp_kind))
            .over(AssumedLink::<_, Reliable>::new())
    });
    for (time, node, value) in writes {
        let write = RegisterOperation::Write(*value);
        sim.request(SimDuration::from_millis(*time), NodeId(*node), write);
    }
    for info in ASSERTABLE {
        let property =
            checker(info.name, 3).expect("every register property should have a checker");
        sim.watch(property, SimDuration::from_secs(1));
    }
    let verdicts = sim.run().verdicts;
    let violations = ASSERTABLE
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violations.map(|(info, _)| info.name).collect()
}

const TIMESTAMP_KINDS: [TimestampKind; 3] =
    [TimestampKind::Wall, TimestampKind::Hybrid, TimestampKind::VersionVector];
const HALF_SECOND: SimDuration = SimDuration::from_millis(500);
/// Node 0 writes, and node 1 writes after it has seen that value. Node 0 writes again, and then
/// both nodes write concurrently.
const WRITES: [(u64, u32, u8); 5] =
    [(1_000, 0, 1), (1_200, 1, 2), (2_000, 0, 3), (3_000, 0, 4), (3_000, 1, 5)];

#[test]
fn accurate_timestamps_lose_no_update() {
    for timestamp_kind in TIMESTAMP_KINDS {
        assert_eq!(violated_properties(Bug::None, timestamp_kind, &WRITES), [""; 0]);
    }
    for timestamp_kind in [TimestampKind::Hybrid, TimestampKind::VersionVector] {
        assert_eq!(
            violated_properties(Bug::LaggingClock(HALF_SECOND), timestamp_kind, &WRITES),
            [""; 0]
        );
        assert_eq!(
            violated_properties(Bug::ClockJumpsBack(HALF_SECOND), timestamp_kind, &WRITES),
            [""; 0]
        );
    }
}

/// The write at 1200 ms gets the timestamp 700 ms. It therefore loses to the write at 1000 ms,
/// although node 1 had already seen that earlier write.
#[test]
fn lagging_clock_loses_an_update() {
    let violations =
        violated_properties(Bug::LaggingClock(HALF_SECOND), TimestampKind::Wall, &WRITES);
    assert_eq!(violations, ["no_lost_update"]);
    let small_offset = Bug::LaggingClock(SimDuration::from_millis(199));
    assert_eq!(violated_properties(small_offset, TimestampKind::Wall, &WRITES), [""; 0]);
}

/// After a clock jumps back, a process's new writes lose to its earlier ones. This violates both
/// `own_writes` and the stronger property `no_lost_update`.
#[test]
fn backward_clock_jump_loses_own_writes() {
    let writes = [(1_000, 1, 1), (1_200, 1, 2)];
    let violations =
        violated_properties(Bug::ClockJumpsBack(HALF_SECOND), TimestampKind::Wall, &writes);
    assert_eq!(violations, ["no_lost_update", "own_writes"]);
    let small_offset = Bug::ClockJumpsBack(SimDuration::from_millis(199));
    assert_eq!(violated_properties(small_offset, TimestampKind::Wall, &writes), [""; 0]);
}

#[test]
fn stale_replica_violates_only_convergence() {
    for timestamp_kind in TIMESTAMP_KINDS {
        let violations = violated_properties(Bug::SuppressesUpdates, timestamp_kind, &WRITES);
        assert_eq!(violations, ["convergence"]);
    }
}

/// Feeds observations to a checker, with times in milliseconds.
struct Harness(Box<dyn Property<Port>>);

impl Harness {
    fn new(name: &str) -> Harness {
        let mut property = checker(name, 3).expect("every register property should have a checker");
        property.set_limit(SimDuration::from_millis(10));
        Harness(property)
    }

    fn observe(&mut self, time: u64, observation: &Observation<'_, Port>) -> bool {
        let sim_time = SimTime::from_nanos(time * 1_000_000);
        let moment = Moment { at: sim_time, event: time };
        self.0.observe(moment, observation).is_ok()
    }

    fn write(&mut self, time: u64, node: u32, value: u8) -> bool {
        self.observe(time, &Observation::Requested(NodeId(node), &RegisterOperation::Write(value)))
    }

    fn indicate(&mut self, time: u64, node: u32, indication: Reply<u8>) -> bool {
        self.observe(time, &Observation::Indicated(NodeId(node), &indication))
    }

    fn change(&mut self, time: u64, node: u32, content: &[u8]) -> bool {
        self.indicate(time, node, Reply::Changed(content.to_vec()))
    }

    fn complete_write(&mut self, time: u64, node: u32, value: u8) -> bool {
        self.indicate(time, node, Reply::Wrote(value))
    }

    fn finish(&mut self, time: u64, is_idle: bool) -> CheckResult {
        let time = SimTime::from_nanos(time * 1_000_000);
        self.0.finish(&RunEnd {
            at: time,
            complete: true,
            idle_since: is_idle.then_some(time),
            inactive_since: None,
        })
    }
}

/// Tests the two rules of `no_lost_update` and their exemptions.
#[test]
fn write_may_lose_to_concurrent_write() {
    let after_second_write = || {
        let mut harness = Harness::new("no_lost_update");
        assert!(harness.write(1, 0, 1) && harness.change(2, 1, &[1]) && harness.write(3, 1, 2));
        harness
    };
    assert!(
        !after_second_write().complete_write(4, 1, 2),
        "a write that leaves the old value 1 in place is lost"
    );
    let mut concurrent = after_second_write();
    assert!(concurrent.write(3, 0, 3) && concurrent.change(4, 1, &[3]));
    assert!(concurrent.complete_write(5, 1, 2), "a write may lose to the concurrent write of 3");
    assert!(!concurrent.change(6, 1, &[1]), "the overwritten value 1 must not reappear");
    let mut applied = after_second_write();
    assert!(applied.change(4, 1, &[2]) && applied.complete_write(4, 1, 2));
    assert!(applied.change(5, 1, &[2, 3]) && applied.change(6, 1, &[3]));
    assert!(
        !applied.indicate(7, 1, Reply::Value(replication::ReadId::default(), vec![1])),
        "a read that returns the overwritten value is also a violation"
    );
    let mut rewritten = after_second_write();
    assert!(
        rewritten.change(4, 1, &[2])
            && rewritten.complete_write(4, 1, 2)
            && rewritten.write(5, 2, 1)
    );
    assert!(rewritten.change(6, 1, &[1]), "the value 1 may reappear after it is written again");
    let mut empty = Harness::new("no_lost_update");
    assert!(
        empty.write(1, 0, 1) && !empty.complete_write(2, 0, 1),
        "a write that leaves the register empty is lost"
    );
    let mut amnesia = after_second_write();
    assert!(amnesia.change(4, 1, &[2]) && amnesia.complete_write(4, 1, 2));
    amnesia.observe(4, &Observation::Crashed(NodeId(1), CrashKind::Temporary));
    amnesia.observe(5, &Observation::Recovered(NodeId(1)));
    assert!(amnesia.change(5, 1, &[1]), "a replay is not a new output");
    assert!(!amnesia.change(6, 1, &[1]), "a restart does not excuse a lost update");
    let mut byzantine = after_second_write();
    assert!(
        byzantine.observe(4, &Observation::Byzantine(NodeId(1)))
            && byzantine.complete_write(5, 1, 2)
    );
}

/// `own_writes` allows a write to lose to another process's write.
#[test]
fn own_writes_ignores_other_writers() {
    let mut other = Harness::new("own_writes");
    assert!(other.write(1, 0, 1) && other.change(2, 1, &[1]));
    assert!(other.write(3, 1, 2) && other.complete_write(4, 1, 2));
    let mut own = Harness::new("own_writes");
    assert!(own.write(1, 1, 1) && own.change(1, 1, &[1]) && own.complete_write(1, 1, 1));
    assert!(own.write(3, 1, 2) && !own.complete_write(4, 1, 2));
}

/// Convergence can be on time, late, pending or violated.
#[test]
fn convergence_deadline_starts_at_last_write() {
    let harness = |changes: &[(u64, u32)]| {
        let mut harness = Harness::new("convergence");
        harness.write(1, 0, 7);
        for (time, node) in changes {
            harness.change(*time, *node, &[7]);
        }
        harness
    };
    let on_time = [(1, 0), (2, 1), (11, 2)];
    let late = [(1, 0), (2, 1), (12, 2)];
    assert!(matches!(harness(&on_time).finish(50, true), CheckResult::Held(_)));
    assert!(matches!(harness(&late).finish(50, true), CheckResult::Violated(_)));
    assert!(matches!(harness(&on_time[..2]).finish(10, false), CheckResult::Pending(_)));
    let CheckResult::Violated(violation) = harness(&on_time[..2]).finish(50, true) else {
        panic!("convergence should be violated because node 2 never received the value");
    };
    assert_eq!(violation.nodes, [NodeId(2)]);
    let mut crashed = harness(&on_time[..2]);
    crashed.observe(5, &Observation::Crashed(NodeId(2), CrashKind::Temporary));
    assert!(matches!(crashed.finish(50, true), CheckResult::Held(_)));
    crashed.observe(6, &Observation::Recovered(NodeId(2)));
    assert!(matches!(crashed.finish(50, true), CheckResult::Violated(_)));
    assert!(matches!(Harness::new("convergence").finish(50, true), CheckResult::NotExercised(_)));
}

/// The ledger opens no obligation after the stop time, so it does not show which replicas are in
/// the minority.
#[test]
fn replicas_may_converge_after_the_stop_time() {
    let mut property = checker("convergence", 5).expect("the property should have a checker");
    property.set_limit(SimDuration::from_millis(10));
    let mut harness = Harness(property);
    assert!(harness.write(1, 1, 7) && harness.change(1, 1, &[7]));
    let judge = harness.0.judge().expect("a liveness property should have a judge");
    judge.stop_opening(SimTime::from_nanos(2_000_000));
    assert!([0, 2, 3, 4].into_iter().all(|node| harness.change(3, node, &[7])));
    assert!(matches!(harness.finish(50, true), CheckResult::Pending(_)));
}
