//! Registers: lost writes under each kind of timestamp, and mutants for the register properties.

use protocols::link::AssumedLink;
use protocols::register::property::{ASKABLE, checker};
use protocols::register::{LastWriterWins, Register, RegisterOperation, Reply, TimestampKind};
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::{CheckResult, Disruptions, Moment, Observation, Property, RunEnd};
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Setup, Sim};

type Port = Register<u8>;

/// A bug injected by a layer above a correct register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// The wall clock of node 1 lags by this offset on every write.
    Behind(SimDuration),
    /// The wall clock of node 1 jumps back by this offset after its first write.
    SetBack(SimDuration),
    /// Node 2 suppresses every update.
    KeepsChangesBack,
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
                let back = match self.bug {
                    Bug::Behind(span) if fx.me() == NodeId(1) => span,
                    Bug::SetBack(span) if fx.me() == NodeId(1) && self.writes > 0 => span,
                    _ => SimDuration::ZERO,
                };
                self.writes += 1;
                // The register below reads the clock during this same event.
                let env = fx.env();
                let back = i64::try_from(back.as_nanos()).expect("a short time");
                env.now = LocalTime::from_nanos(env.now.as_nanos() - back);
                fx.request(operation);
            }
            Event::Indication(Reply::Changed(_))
                if self.bug == Bug::KeepsChangesBack && fx.me() == NodeId(2) => {}
            Event::Indication(said) => fx.indicate(said),
            Event::Timer(never) => match never {},
        }
    }
}

/// Returns the properties that are violated if the processes write at the given times in ms.
fn violated(bug: Bug, stamping: TimestampKind, writes: &[(u64, u32, u8)]) -> Vec<&'static str> {
    let mut sim = Sim::new(Setup::new(3, 1), |_| {
        Mutant { bug, writes: 0 }
            .over(LastWriterWins::new(stamping))
            .over(AssumedLink::<_, Perfect>::new())
    });
    for (at, node, value) in writes {
        let write = RegisterOperation::Write(*value);
        sim.request(SimDuration::from_millis(*at), NodeId(*node), write);
    }
    for about in ASKABLE {
        let property = checker(about.name, 3).expect("it is a property of the port");
        sim.watch(property, SimDuration::from_secs(1));
    }
    let verdicts = sim.run().verdicts;
    let violated = ASKABLE
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(about, _)| about.name).collect()
}

const STAMPINGS: [TimestampKind; 3] = [
    TimestampKind::Wall,
    TimestampKind::Hybrid,
    TimestampKind::Versions,
];
const HALF: SimDuration = SimDuration::from_millis(500);
/// Node 0 writes, then node 1 writes after seeing that value. Another write follows, and then both write concurrently.
const WRITES: [(u64, u32, u8); 5] = [
    (1_000, 0, 1),
    (1_200, 1, 2),
    (2_000, 0, 3),
    (3_000, 0, 4),
    (3_000, 1, 5),
];

#[test]
fn accurate_timestamps_lose_no_update() {
    for stamping in STAMPINGS {
        assert_eq!(violated(Bug::None, stamping, &WRITES), [""; 0]);
    }
    for stamping in [TimestampKind::Hybrid, TimestampKind::Versions] {
        assert_eq!(violated(Bug::Behind(HALF), stamping, &WRITES), [""; 0]);
        assert_eq!(violated(Bug::SetBack(HALF), stamping, &WRITES), [""; 0]);
    }
}

/// A write at 1200 ms with timestamp 700 loses to a write at 1000 ms that its writer has seen.
#[test]
fn lagging_clock_loses_an_update() {
    let lost = violated(Bug::Behind(HALF), TimestampKind::Wall, &WRITES);
    assert_eq!(lost, ["no_lost_update"]);
    let short = Bug::Behind(SimDuration::from_millis(199));
    assert_eq!(violated(short, TimestampKind::Wall, &WRITES), [""; 0]);
}

/// After a clock jumps back, a process's new writes lose to its earlier ones. This also violates the stronger property
/// `no_lost_update`.
#[test]
fn a_clock_that_is_set_back_hides_ones_own_writes() {
    let writes = [(1_000, 1, 1), (1_200, 1, 2)];
    let hidden = violated(Bug::SetBack(HALF), TimestampKind::Wall, &writes);
    assert_eq!(hidden, ["no_lost_update", "own_writes"]);
    let short = Bug::SetBack(SimDuration::from_millis(199));
    assert_eq!(violated(short, TimestampKind::Wall, &writes), [""; 0]);
}

#[test]
fn a_replica_that_lags_breaks_convergence_alone() {
    for stamping in STAMPINGS {
        let lags = violated(Bug::KeepsChangesBack, stamping, &WRITES);
        assert_eq!(lags, ["convergence"]);
    }
}

/// Feeds observations to a checker, with times in milliseconds.
struct Harness(Box<dyn Property<Port>>);

impl Harness {
    fn of(name: &str) -> Harness {
        Harness(checker(name, 3).expect("it is a property of a register"))
    }

    fn see(&mut self, at: u64, fact: &Observation<'_, Port>) -> bool {
        let at_ns = SimTime::from_nanos(at * 1_000_000);
        let moment = Moment {
            at: at_ns,
            event: at,
        };
        self.0.observe(moment, fact).is_ok()
    }

    fn write(&mut self, at: u64, node: u32, value: u8) -> bool {
        self.see(
            at,
            &Observation::Requested(NodeId(node), &RegisterOperation::Write(value)),
        )
    }

    fn say(&mut self, at: u64, node: u32, said: Reply<u8>) -> bool {
        self.see(at, &Observation::Indicated(NodeId(node), &said))
    }

    fn change(&mut self, at: u64, node: u32, content: &[u8]) -> bool {
        self.say(at, node, Reply::Changed(content.to_vec()))
    }

    fn wrote(&mut self, at: u64, node: u32, value: u8) -> bool {
        self.say(at, node, Reply::Wrote(value))
    }

    fn end(&mut self, at: u64, quiet: bool) -> CheckResult {
        let at = SimTime::from_nanos(at * 1_000_000);
        self.0.finish(&RunEnd {
            at,
            complete: true,
            idle_since: quiet.then_some(at),
            within: SimDuration::from_millis(10),
            disruptions: Disruptions::new(),
        })
    }
}

/// Tests the two rules of `no_lost_update` and their exemptions.
#[test]
fn write_may_lose_to_concurrent_write() {
    let seen = || {
        let mut harness = Harness::of("no_lost_update");
        assert!(harness.write(1, 0, 1) && harness.change(2, 1, &[1]) && harness.write(3, 1, 2));
        harness
    };
    assert!(!seen().wrote(4, 1, 2), "it still shows 1");
    let mut concurrent = seen();
    assert!(concurrent.write(3, 0, 3) && concurrent.change(4, 1, &[3]));
    assert!(
        concurrent.wrote(5, 1, 2),
        "3 has won, which it had not seen"
    );
    assert!(!concurrent.change(6, 1, &[1]), "but 1 must not come back");
    let mut kept = seen();
    assert!(kept.change(4, 1, &[2]) && kept.wrote(4, 1, 2));
    assert!(kept.change(5, 1, &[2, 3]) && kept.change(6, 1, &[3]));
    assert!(!kept.say(7, 1, Reply::Value(vec![1])), "a read counts, too");
    let mut again = seen();
    assert!(again.change(4, 1, &[2]) && again.wrote(4, 1, 2) && again.write(5, 2, 1));
    assert!(again.change(6, 1, &[1]), "1 was written a second time");
    let mut nothing = Harness::of("no_lost_update");
    assert!(
        nothing.write(1, 0, 1) && !nothing.wrote(2, 0, 1),
        "shows nothing"
    );
    let mut amnesia = seen();
    assert!(amnesia.see(4, &Observation::Crashed(NodeId(1))) && amnesia.change(5, 1, &[1]));
    let mut failed = seen();
    assert!(failed.see(4, &Observation::Byzantine(NodeId(1))) && failed.wrote(5, 1, 2));
}

/// `own_writes` allows a write to lose to another process's write.
#[test]
fn own_writes_ignores_other_writers() {
    let mut other = Harness::of("own_writes");
    assert!(other.write(1, 0, 1) && other.change(2, 1, &[1]));
    assert!(other.write(3, 1, 2) && other.wrote(4, 1, 2));
    let mut own = Harness::of("own_writes");
    assert!(own.write(1, 1, 1) && own.change(1, 1, &[1]) && own.wrote(1, 1, 1));
    assert!(own.write(3, 1, 2) && !own.wrote(4, 1, 2));
}

/// Convergence can be on time, late, pending or violated.
#[test]
fn convergence_deadline_starts_at_last_write() {
    let harness = |changes: &[(u64, u32)]| {
        let mut harness = Harness::of("convergence");
        harness.write(1, 0, 7);
        for (at, node) in changes {
            harness.change(*at, *node, &[7]);
        }
        harness
    };
    let (all, late) = ([(1, 0), (2, 1), (11, 2)], [(1, 0), (2, 1), (12, 2)]);
    assert!(matches!(harness(&all).end(50, true), CheckResult::Held(_)));
    assert!(matches!(
        harness(&late).end(50, true),
        CheckResult::Violated(_)
    ));
    assert!(matches!(
        harness(&all[..2]).end(10, false),
        CheckResult::Pending(_)
    ));
    let CheckResult::Violated(violation) = harness(&all[..2]).end(50, true) else {
        panic!("node 2 shows nothing");
    };
    assert_eq!(violation.nodes, [NodeId(2)]);
    let mut crashed = harness(&all[..2]);
    crashed.see(5, &Observation::Crashed(NodeId(2)));
    assert!(matches!(crashed.end(50, true), CheckResult::Held(_)));
    crashed.see(6, &Observation::Recovered(NodeId(2)));
    assert!(matches!(crashed.end(50, true), CheckResult::Violated(_)));
    assert!(matches!(
        Harness::of("convergence").end(50, true),
        CheckResult::NotExercised
    ));
}
