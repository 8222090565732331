//! Fault interactions: two faults of one kind on one process, a crash during another fault, and forged sender IDs.

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Group;
use sim_core::kernel::random::{Delay, Probability};
use sim_core::sim::{Action, DiskFault, Fault, FaultDuration, Setup, Trigger};

use super::{Move, crash, ms, run, to};

const ONE: NodeId = NodeId(1);

fn fault(number: u32, at: u64, action: Action, duration: FaultDuration) -> Fault {
    Fault {
        number,
        trigger: Trigger::At(ms(at)),
        action,
        duration,
    }
}

fn slow(number: u32, at: u64, takes: u64, lasting: FaultDuration) -> Fault {
    let processing = Delay::Fixed(ms(takes)).sampler().expect("a law");
    let action = Action::Slow {
        node: ONE,
        processing,
    };
    fault(number, at, action, lasting)
}

fn disk(number: u32, at: u64, kind: DiskFault, lasting: FaultDuration) -> Fault {
    fault(number, at, Action::Disk { node: ONE, kind }, lasting)
}

fn slow_disk(number: u32, at: u64, takes: u64, lasting: FaultDuration) -> Fault {
    let latency = Delay::Fixed(ms(takes)).sampler().expect("a law");
    disk(number, at, DiskFault::Slow(latency), lasting)
}

/// Ending a fault does not end another fault of the same kind.
#[test]
fn ending_one_fault_keeps_the_other_active() {
    let told = [(2, 1, Move::Count), (20, 1, Move::Count)];
    let both = vec![
        slow(0, 1, 3, FaultDuration::Until(ms(10))),
        slow(1, 1, 5, FaultDuration::Forever),
    ];
    let (said, _) = run(Setup::new(2, 0), both, &told);
    assert_eq!(said, ["7.000 n1 told 1", "25.000 n1 told 2"]);

    let told = [(2, 1, Move::Write(1)), (20, 1, Move::Write(2))];
    let both = vec![
        slow_disk(0, 1, 3, FaultDuration::Until(ms(10))),
        slow_disk(1, 1, 5, FaultDuration::Forever),
    ];
    let (said, _) = run(Setup::new(2, 0), both, &told);
    assert_eq!(
        (&*said[0], &*said[2]),
        ("7.000 n1 wrote 1", "25.000 n1 wrote 2")
    );

    let risky = |count, number, lasting| disk(number, 1, DiskFault::LosesWrites(count), lasting);
    let both = vec![
        risky(2, 0, FaultDuration::Forever),
        risky(1, 1, FaultDuration::Until(ms(10))),
        crash(Trigger::At(ms(30)), FaultDuration::For(ms(1)), false),
    ];
    let (said, _) = run(Setup::new(2, 0), both, &told);
    assert_eq!(said[4], "31.000 n1 life 2 with []");

    let late = |number, by, lasting| {
        fault(
            number,
            1,
            Action::DelaySends {
                node: ONE,
                by: ms(by),
            },
            lasting,
        )
    };
    let both = vec![
        late(0, 3, FaultDuration::Until(ms(10))),
        late(1, 5, FaultDuration::Forever),
    ];
    let told = [(2, 1, Move::Send(1, to(0))), (20, 1, Move::Send(2, to(0)))];
    let (said, _) = run(Setup::new(2, 0), both, &told);
    assert_eq!(said, ["8.000 n0 1 from n1", "26.000 n0 2 from n1"]);
}

/// Two drifts that add up to a stopped clock are undone separately: when one ends, the other still applies.
#[test]
fn drifts_are_additive_and_end_independently() {
    let drift = |number, lasting| {
        let action = Action::ClockDrift {
            node: ONE,
            ppm: -600_000,
        };
        fault(number, 0, action, lasting)
    };
    let both = vec![
        drift(0, FaultDuration::Until(ms(1000))),
        drift(1, FaultDuration::Forever),
    ];
    let told = [(1000, 1, Move::Look), (2000, 1, Move::Look)];
    let (said, _) = run(Setup::new(2, 0), both, &told);
    assert_eq!(said, ["1000.000 n1 0/0", "2000.000 n1 400/400"]);
}

#[test]
fn a_lost_disk_is_an_empty_disk() {
    let faults = vec![
        disk(0, 0, DiskFault::Full(2), FaultDuration::Forever),
        crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), true),
    ];
    let told = [
        (1, 1, Move::Write(1)),
        (2, 1, Move::Write(2)),
        (7, 1, Move::Write(3)),
        (8, 1, Move::Write(4)),
        (9, 1, Move::Write(5)),
    ];
    let (said, outcome) = run(Setup::new(2, 0), faults, &told);
    let wrote: Vec<&String> = said.iter().filter(|said| said.contains("wrote")).collect();
    assert_eq!(wrote.len(), 4, "{said:?}");
    assert_eq!(outcome.crashed.len(), 1, "the fifth does not fit");
}

/// The random draws of a fault do not depend on the faults listed before it.
#[test]
fn removing_a_fault_keeps_the_draws_of_other_faults() {
    let half = Probability::ratio(1, 2).expect("a probability");
    let told: Vec<(u64, u32, Move)> = (1..30).map(|at| (at, 1, Move::Write(7))).collect();
    let fails = || disk(0, 5, DiskFault::Fails(half), FaultDuration::Forever);
    let before = disk(1, 0, DiskFault::LosesWrites(1), FaultDuration::Until(ms(3)));
    let (alone, _) = run(Setup::new(2, 3), vec![fails()], &told);
    let (after, _) = run(Setup::new(2, 3), vec![before, fails()], &told);
    assert_eq!(alone, after);

    let random = || {
        let processing = Delay::Uniform {
            min: ms(0),
            max: ms(4),
        }
        .sampler()
        .expect("a law");
        let action = Action::Slow {
            node: ONE,
            processing,
        };
        fault(0, 20, action, FaultDuration::Forever)
    };
    let told = [
        (2, 1, Move::Count),
        (30, 1, Move::Count),
        (40, 1, Move::Count),
    ];
    let (alone, _) = run(Setup::new(2, 3), vec![random()], &told);
    let before = slow(1, 1, 3, FaultDuration::Until(ms(10)));
    let (after, _) = run(Setup::new(2, 3), vec![before, random()], &told);
    assert_eq!(alone[1..], after[1..]);
}

/// Only other nodes see a forged sender ID. The forger sees its own ID, and the impersonated node still receives the
/// message.
#[test]
fn forged_sender_is_visible_only_to_other_nodes() {
    let forge = |sender| {
        let action = Action::ForgeSender {
            node: ONE,
            sender: NodeId(sender),
        };
        fault(0, 0, action, FaultDuration::Forever)
    };
    let told = [(1, 1, Move::Send(1, Group::All))];
    let (said, outcome) = run(Setup::new(3, 0), vec![forge(2)], &told);
    assert_eq!(
        said,
        [
            "1.000 n1 1 from n1",
            "2.000 n0 1 from n2",
            "2.000 n2 1 from n2"
        ]
    );
    assert_eq!((outcome.counters.received, outcome.counters.depth), (2, 1));
}

/// Omission and disk faults persist across a restart. A pause ends with the incarnation that it targeted.
#[test]
fn omission_and_disk_faults_survive_restart() {
    let omit = Action::Omit {
        node: ONE,
        send: Probability::ALWAYS,
        receive: Probability::NEVER,
    };
    let faults = vec![
        fault(1, 0, omit, FaultDuration::Forever),
        fault(2, 1, Action::Pause(ONE), FaultDuration::Until(ms(50))),
        slow_disk(3, 0, 5, FaultDuration::Forever),
        crash(Trigger::At(ms(3)), FaultDuration::For(ms(1)), false),
    ];
    let told = [
        (2, 1, Move::Count),
        (2, 1, Move::Arm(ms(1))),
        (10, 1, Move::Write(7)),
        (11, 1, Move::Count),
    ];
    let (said, outcome) = run(Setup::new(2, 0), faults, &told);
    assert_eq!(
        said,
        [
            "4.000 n1 life 2 with []",
            "15.000 n1 wrote 7",
            "15.000 n1 told 2"
        ]
    );
    assert_eq!(outcome.counters.requests_to_crashed, 2);
    assert_eq!(outcome.counters.omitted, 1);
}

/// A crash discards timers that are queued behind a pause, a slow handler or a write, so the run can still become
/// quiescent.
#[test]
fn crash_discards_queued_timers() {
    let down = || crash(Trigger::At(ms(10)), FaultDuration::For(ms(2)), false);
    let pause = fault(1, 2, Action::Pause(ONE), FaultDuration::Until(ms(30)));
    let told = [
        (1, 1, Move::Arm(ms(3))),
        (5, 1, Move::Write(1)),
        (20, 1, Move::Arm(ms(50))),
    ];
    for other in [
        pause,
        slow(1, 2, 20, FaultDuration::Forever),
        slow_disk(1, 2, 20, FaultDuration::Forever),
    ] {
        let action = format!("{:?}", other.action);
        let (said, outcome) = run(Setup::new(2, 0), vec![other, down()], &told);
        assert_eq!(
            outcome.stop_reason,
            sim_core::sim::StopReason::Quiescent,
            "{action}"
        );
        assert!(said.iter().any(|said| said.contains("life 2")), "{action}");
        assert!(
            said.last().is_some_and(|said| said.contains("rang")),
            "{action}: {said:?}"
        );
    }
}

/// A mark emitted during recovery can crash the process again, once for each fault that it triggers.
#[test]
fn fault_can_fire_during_recovery() {
    let again = crash(
        Trigger::AfterEffects(ONE, 3),
        FaultDuration::For(ms(4)),
        false,
    );
    let faults = vec![
        crash(
            Trigger::AfterEffects(ONE, 2),
            FaultDuration::For(ms(1)),
            false,
        ),
        Fault { number: 1, ..again },
    ];
    let told = [(1, 1, Move::Count), (9, 1, Move::Count)];
    let (said, outcome) = run(Setup::new(2, 0), faults, &told);
    assert_eq!(
        said,
        [
            "1.000 n1 told 1",
            "2.000 n1 life 2 with []",
            "6.000 n1 life 3 with []",
            "9.000 n1 told 1"
        ]
    );
    assert_eq!(outcome.counters.recoveries, 2);
}

/// A fault whose end time has passed when it fires has zero duration, so a crash becomes an immediate restart.
#[test]
fn fault_with_past_end_time_ends_immediately() {
    let down = crash(Trigger::At(ms(5)), FaultDuration::Until(ms(2)), false);
    let (said, outcome) = run(Setup::new(2, 0), vec![down], &[(6, 1, Move::Count)]);
    assert_eq!(said, ["5.000 n1 life 2 with []", "6.000 n1 told 1"]);
    assert_eq!(outcome.faults[0].fired, 1);
}

/// Several send-triggered faults can interrupt the same group send. Messages to self do not count toward the trigger.
#[test]
fn triggers_fire_during_a_group_send() {
    let omit = Action::Omit {
        node: ONE,
        send: Probability::ALWAYS,
        receive: Probability::NEVER,
    };
    let after = |number, copies, action, duration| Fault {
        number,
        trigger: Trigger::AfterSends(ONE, copies),
        action,
        duration,
    };
    let down = Action::Crash {
        node: ONE,
        disk_lost: false,
    };
    let faults = vec![
        after(1, 4, down, FaultDuration::Forever),
        after(0, 2, omit, FaultDuration::Forever),
    ];
    let (said, outcome) = run(
        Setup::new(6, 0),
        faults,
        &[(1, 1, Move::Send(1, Group::All))],
    );
    assert_eq!(
        said,
        [
            "1.000 n1 1 from n1",
            "2.000 n0 1 from n1",
            "2.000 n2 1 from n1"
        ]
        .into_iter()
        .filter(|said| !said.contains("n1 1"))
        .collect::<Vec<_>>(),
        "its own copy finds it down"
    );
    assert_eq!(
        (outcome.counters.messages, outcome.counters.omitted),
        (4, 2)
    );
}

/// A message held by a partition is delivered even if its sender has crashed, provided that the receiver is up by then.
#[test]
fn held_messages_outlive_their_sender() {
    let mut setup = Setup::new(3, 0);
    setup.network.buffer_during_partition = true;
    let cut = Action::Partition {
        partition: sim_core::sim::NetworkPartition::Isolated([NodeId(1)].into_iter().collect()),
        flap: None,
    };
    let faults = vec![
        fault(1, 0, cut, FaultDuration::Until(ms(10))),
        crash(Trigger::At(ms(5)), FaultDuration::For(ms(2)), false),
    ];
    let told = [
        (1, 1, Move::Send(1, Group::Others)),
        (2, 0, Move::Send(2, to(1))),
    ];
    let (said, outcome) = run(setup, faults, &told);
    assert_eq!(
        said,
        [
            "7.000 n1 life 2 with []",
            "11.000 n0 1 from n1",
            "11.000 n2 1 from n1",
            "11.000 n1 2 from n0"
        ]
    );
    assert_eq!(outcome.counters.held, 3);
}
