//! Fault interactions: two faults of one kind on one process, a crash during another fault, and
//! forged sender IDs.

use engine::sim::{DiskFault, Fault, FaultDuration, FaultEffect, Setup, Trigger};
use engine::trace::FaultNumber;
use kernel::id::NodeId;
use kernel::port::Group;
use kernel::random::{Delay, Probability};

use super::{Command, crash, ms, run, unicast};

const NODE_1: NodeId = NodeId(1);

fn fault(number: u32, at: u64, effect: FaultEffect, duration: FaultDuration) -> Fault {
    Fault { number: FaultNumber(number), ..super::fault(Trigger::At(ms(at)), effect, duration) }
}

fn slow_process(number: u32, at: u64, duration_ms: u64, duration: FaultDuration) -> Fault {
    let processing =
        Delay::Fixed(ms(duration_ms)).sampler().expect("the delay distribution should be valid");
    let effect = FaultEffect::Slow { processing };
    fault(number, at, effect, duration)
}

fn disk_fault(number: u32, at: u64, kind: DiskFault, duration: FaultDuration) -> Fault {
    fault(number, at, FaultEffect::Disk(kind), duration)
}

fn slow_disk(number: u32, at: u64, duration_ms: u64, duration: FaultDuration) -> Fault {
    let latency =
        Delay::Fixed(ms(duration_ms)).sampler().expect("the delay distribution should be valid");
    disk_fault(number, at, DiskFault::Slow(latency), duration)
}

/// Ending a fault does not end another fault of the same kind.
#[test]
fn ending_one_fault_keeps_the_other_active() {
    let requests = [(2, 1, Command::Count), (20, 1, Command::Count)];
    let faults = vec![
        slow_process(0, 1, 3, FaultDuration::Until(ms(10))),
        slow_process(1, 1, 5, FaultDuration::Forever),
    ];
    let (output, _) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(output, ["10.000 n1 count 1", "25.000 n1 count 2"]);

    let requests = [(2, 1, Command::Write(1)), (20, 1, Command::Write(2))];
    let faults = vec![
        slow_disk(0, 1, 3, FaultDuration::Until(ms(10))),
        slow_disk(1, 1, 5, FaultDuration::Forever),
    ];
    let (output, _) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!((&*output[0], &*output[2]), ("10.000 n1 wrote 1", "25.000 n1 wrote 2"));

    let loses_writes =
        |count, number, duration| disk_fault(number, 1, DiskFault::LosesWrites(count), duration);
    let faults = vec![
        loses_writes(2, 0, FaultDuration::Forever),
        loses_writes(1, 1, FaultDuration::Until(ms(10))),
        crash(Trigger::At(ms(30)), FaultDuration::For(ms(1)), false),
    ];
    let (output, _) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(output[4], "31.000 n1 incarnation 2 with []");

    let delay_sends = |number, by, duration| {
        fault(number, 1, FaultEffect::DelaySends { delay: ms(by) }, duration)
    };
    let faults = vec![
        delay_sends(0, 3, FaultDuration::Until(ms(10))),
        delay_sends(1, 5, FaultDuration::Forever),
    ];
    let requests = [(2, 1, Command::Send(1, unicast(0))), (20, 1, Command::Send(2, unicast(0)))];
    let (output, _) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(output, ["11.000 n0 1 from n1", "26.000 n0 2 from n1"]);
}

/// Two negative drifts add up and stop the clock. When one drift ends, the other still applies.
#[test]
fn drifts_are_additive_and_end_independently() {
    let drift = |number, duration| {
        let effect = FaultEffect::ClockDrift { ppm: -600_000 };
        fault(number, 0, effect, duration)
    };
    let faults = vec![drift(0, FaultDuration::Until(ms(1000))), drift(1, FaultDuration::Forever)];
    let requests = [(1000, 1, Command::ReadClocks), (2000, 1, Command::ReadClocks)];
    let (output, _) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(output, ["1000.000 n1 0/0", "2000.000 n1 400/400"]);
}

#[test]
fn disk_loss_resets_used_capacity() {
    let faults = vec![
        disk_fault(0, 0, DiskFault::Full(2), FaultDuration::Forever),
        crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), true),
    ];
    let requests = [
        (1, 1, Command::Write(1)),
        (2, 1, Command::Write(2)),
        (7, 1, Command::Write(3)),
        (8, 1, Command::Write(4)),
        (9, 1, Command::Write(5)),
    ];
    let (output, outcome) = run(Setup::new(2, 0), faults, &requests);
    let writes: Vec<&String> = output.iter().filter(|output| output.contains("wrote")).collect();
    assert_eq!(writes.len(), 4, "{output:?}");
    assert_eq!(outcome.crashed_nodes.len(), 1, "the fifth write should exceed the disk capacity");
}

/// The random draws of a fault do not depend on the faults listed before it.
#[test]
fn removing_a_fault_keeps_the_draws_of_other_faults() {
    let half = Probability::ratio(1, 2).expect("1/2 should be a valid probability");
    let requests: Vec<(u64, u32, Command)> = (1..30).map(|at| (at, 1, Command::Write(7))).collect();
    let failing_disk = || disk_fault(0, 5, DiskFault::Fails(half), FaultDuration::Forever);
    let earlier_fault = disk_fault(1, 0, DiskFault::LosesWrites(1), FaultDuration::Until(ms(3)));
    let (alone, _) = run(Setup::new(2, 3), vec![failing_disk()], &requests);
    let (after, _) = run(Setup::new(2, 3), vec![earlier_fault, failing_disk()], &requests);
    assert_eq!(alone, after);

    let random_slowdown = || {
        let processing = Delay::Uniform { min: ms(0), max: ms(4) }
            .sampler()
            .expect("the delay distribution should be valid");
        let effect = FaultEffect::Slow { processing };
        fault(0, 20, effect, FaultDuration::Forever)
    };
    let requests = [(2, 1, Command::Count), (30, 1, Command::Count), (40, 1, Command::Count)];
    let (alone, _) = run(Setup::new(2, 3), vec![random_slowdown()], &requests);
    let earlier_fault = slow_process(1, 1, 3, FaultDuration::Until(ms(10)));
    let (after, _) = run(Setup::new(2, 3), vec![earlier_fault, random_slowdown()], &requests);
    assert_eq!(alone[1..], after[1..]);
}

/// Only other nodes see a forged sender ID. The forger sees its own ID, and the impersonated node
/// still receives the message.
#[test]
fn forged_sender_is_visible_only_to_other_nodes() {
    let forge = |sender| {
        let effect = FaultEffect::ForgeSender { sender: NodeId(sender) };
        fault(0, 0, effect, FaultDuration::Forever)
    };
    let requests = [(1, 1, Command::Send(1, Group::All))];
    let (output, outcome) = run(Setup::new(3, 0), vec![forge(2)], &requests);
    assert_eq!(output, ["1.000 n1 1 from n1", "2.000 n0 1 from n2", "2.000 n2 1 from n2"]);
    assert_eq!((outcome.counters.received, outcome.counters.depth), (2, 1));
}

/// Omission and disk faults persist across a restart. A pause does not: it ends when the process
/// crashes.
#[test]
fn omission_and_disk_faults_survive_restart() {
    let omit = FaultEffect::Omit { send: Probability::ALWAYS, receive: Probability::NEVER };
    let faults = vec![
        fault(1, 0, omit, FaultDuration::Forever),
        fault(2, 1, FaultEffect::Pause { timers_first: false }, FaultDuration::Until(ms(50))),
        slow_disk(3, 0, 5, FaultDuration::Forever),
        crash(Trigger::At(ms(3)), FaultDuration::For(ms(1)), false),
    ];
    let requests = [
        (2, 1, Command::Count),
        (2, 1, Command::Arm(ms(1))),
        (10, 1, Command::Write(7)),
        (11, 1, Command::Count),
    ];
    let (output, outcome) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(
        output,
        ["4.000 n1 incarnation 2 with []", "15.000 n1 wrote 7", "15.000 n1 count 2"]
    );
    assert_eq!(outcome.counters.requests_to_crashed, 2);
    assert_eq!(outcome.counters.omitted, 1);
}

/// A crash discards timers that are queued behind a pause, a slow handler or a write, so the run
/// can still become quiescent.
#[test]
fn crash_discards_queued_timers() {
    let crash_fault = || crash(Trigger::At(ms(10)), FaultDuration::For(ms(2)), false);
    let pause =
        fault(1, 2, FaultEffect::Pause { timers_first: false }, FaultDuration::Until(ms(30)));
    let requests =
        [(1, 1, Command::Arm(ms(3))), (5, 1, Command::Write(1)), (20, 1, Command::Arm(ms(50)))];
    for other in [
        pause,
        slow_process(1, 2, 20, FaultDuration::Forever),
        slow_disk(1, 2, 20, FaultDuration::Forever),
    ] {
        let effect = format!("{:?}", other.effect);
        let (output, outcome) = run(Setup::new(2, 0), vec![other, crash_fault()], &requests);
        assert_eq!(outcome.stop_reason, engine::sim::StopReason::Quiescent, "{effect}");
        assert!(output.iter().any(|output| output.contains("incarnation 2")), "{effect}");
        assert!(
            output.last().is_some_and(|output| output.contains("timer fired")),
            "{effect}: {output:?}"
        );
    }
}

/// A fault can crash the process again during recovery.
#[test]
fn fault_can_fire_during_recovery() {
    let second_crash = crash(Trigger::AfterEffects(NODE_1, 3), FaultDuration::For(ms(4)), false);
    let faults = vec![
        crash(Trigger::AfterEffects(NODE_1, 2), FaultDuration::For(ms(1)), false),
        Fault { number: FaultNumber(1), ..second_crash },
    ];
    let requests = [(1, 1, Command::Count), (9, 1, Command::Count)];
    let (output, outcome) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(
        output,
        [
            "1.000 n1 count 1",
            "2.000 n1 incarnation 2 with []",
            "6.000 n1 incarnation 3 with []",
            "9.000 n1 count 1"
        ]
    );
    assert_eq!(outcome.counters.recoveries, 2);
}

/// If a fault's end time has already passed when the fault begins, the fault ends immediately. A
/// crash then becomes an immediate restart.
#[test]
fn fault_with_past_end_time_ends_immediately() {
    let crash_fault = crash(Trigger::At(ms(5)), FaultDuration::Until(ms(2)), false);
    let (output, outcome) = run(Setup::new(2, 0), vec![crash_fault], &[(6, 1, Command::Count)]);
    assert_eq!(output, ["5.000 n1 incarnation 2 with []", "6.000 n1 count 1"]);
    assert_eq!(outcome.faults[0].fired, 1);
}

/// Several send-triggered faults can interrupt the same group send. Messages to self do not count
/// toward the trigger.
#[test]
fn triggers_fire_during_a_group_send() {
    let omit = FaultEffect::Omit { send: Probability::ALWAYS, receive: Probability::NEVER };
    let after = |number, copies, effect, duration| Fault {
        number: FaultNumber(number),
        ..super::fault(Trigger::AfterSends(NODE_1, copies), effect, duration)
    };
    let crash_fault = FaultEffect::crash(false);
    let faults = vec![
        after(1, 4, crash_fault, FaultDuration::Forever),
        after(0, 2, omit, FaultDuration::Forever),
    ];
    let (output, outcome) = run(Setup::new(6, 0), faults, &[(1, 1, Command::Send(1, Group::All))]);
    assert_eq!(
        output,
        ["1.000 n1 1 from n1", "2.000 n0 1 from n1", "2.000 n2 1 from n1"]
            .into_iter()
            .filter(|output| !output.contains("n1 1"))
            .collect::<Vec<_>>(),
        "the sender should crash before it receives its own copy"
    );
    assert_eq!((outcome.counters.messages, outcome.counters.omitted), (4, 2));
}

/// A message held by a partition is delivered even if its sender has crashed, provided that the
/// receiver is up when the partition heals.
#[test]
fn held_messages_outlive_their_sender() {
    let mut setup = Setup::new(3, 0);
    setup.network.buffer_during_partition = true;
    let partition = FaultEffect::Partition(engine::sim::NetworkPartition::Isolated(
        [NodeId(1)].into_iter().collect(),
    ));
    let faults = vec![
        fault(1, 0, partition, FaultDuration::Until(ms(10))),
        crash(Trigger::At(ms(5)), FaultDuration::For(ms(2)), false),
    ];
    let requests = [(1, 1, Command::Send(1, Group::Others)), (2, 0, Command::Send(2, unicast(1)))];
    let (output, outcome) = run(setup, faults, &requests);
    assert_eq!(
        output,
        [
            "7.000 n1 incarnation 2 with []",
            "11.000 n0 1 from n1",
            "11.000 n2 1 from n1",
            "11.000 n1 2 from n0"
        ]
    );
    assert_eq!(outcome.counters.held, 3);
}
