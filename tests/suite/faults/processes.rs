//! Process faults (crashes, disk faults, pauses, slowdowns, omissions and clock faults) and fault
//! triggers.

use engine::sim::{DiskFault, Fault, FaultDuration, FaultEffect, Setup, Sim, StopReason, Trigger};
use engine::trace::{FaultNumber, Recorder};
use kernel::prelude::*;
use kernel::random::Delay;
use kernel::time::SimTime;

use super::{Command, ScriptedProcess, crash, fault, ms, run, unicast};

#[test]
fn restart_keeps_only_persisted_state() {
    let crash_with = |disk_lost| crash(Trigger::At(ms(5)), FaultDuration::Until(ms(8)), disk_lost);
    let requests = [
        (1, 1, Command::Write(7)),
        (2, 1, Command::Arm(ms(100))),
        (4, 0, Command::Send(1, unicast(1))),
        (6, 0, Command::Send(2, unicast(1))),
        (7, 0, Command::Send(3, unicast(1))),
        (9, 1, Command::Count),
    ];
    let (output, outcome) = run(Setup::new(2, 0), vec![crash_with(false)], &requests);
    assert_eq!(
        output,
        [
            "1.000 n1 wrote 7",
            "2.000 n0 7 from n1",
            "8.000 n1 incarnation 2 with [7]",
            "8.000 n1 3 from n0",
            "9.000 n1 count 1",
        ],
        "the crash should cancel the timer and drop the messages that arrive at 5 and 7 ms"
    );
    let counters = &outcome.counters;
    assert_eq!((counters.recoveries, counters.to_crashed), (1, 2));
    assert_eq!((outcome.faults[0].fired, outcome.crashed_nodes.len()), (1, 0));
    let (output, _) = run(Setup::new(2, 0), vec![crash_with(true)], &requests);
    assert_eq!(output[2], "8.000 n1 incarnation 2 with []", "the disk should be empty");
}

/// `Persist` is a barrier: effects after a write are not visible until the write is durable.
#[test]
fn crash_can_occur_between_any_two_effects() {
    let at = |effects| Trigger::AfterEffects(NodeId(1), effects);
    let output_with = |trigger| {
        let restart = crash(trigger, FaultDuration::For(ms(1)), false);
        run(Setup::new(2, 0), vec![restart], &[(1, 1, Command::Write(7))]).0
    };
    assert_eq!(output_with(at(1)), ["2.000 n1 incarnation 2 with [7]"]);
    assert_eq!(output_with(at(2)), ["1.000 n1 wrote 7", "2.000 n1 incarnation 2 with [7]"]);
    assert_eq!(
        output_with(Trigger::AfterWrites(NodeId(1), 1)),
        ["2.000 n1 incarnation 2 with [7]"]
    );
    assert_eq!(
        output_with(Trigger::AfterSends(NodeId(1), 0)),
        ["1.000 n1 wrote 7", "2.000 n1 incarnation 2 with [7]"]
    );
}

#[test]
fn slow_disk_delays_effects_after_a_write() {
    let latency = Delay::Fixed(ms(10)).sampler().expect("the delay distribution should be valid");
    let slow = |trigger| {
        let effect = FaultEffect::Disk(DiskFault::Slow(latency.clone()));
        fault(trigger, effect, FaultDuration::Forever)
    };
    let requests = [(1, 1, Command::Write(7)), (2, 1, Command::Count)];
    let (output, outcome) = run(Setup::new(2, 0), vec![slow(Trigger::Start)], &requests);
    assert_eq!(output, ["11.000 n1 wrote 7", "11.000 n1 count 2", "12.000 n0 7 from n1"]);
    assert_eq!(outcome.faults[0].fired, 1);
    // A crash during the write loses the entire write.
    let crash_fault = crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), false);
    let (output, _) = run(Setup::new(2, 0), vec![slow(Trigger::Start), crash_fault], &requests);
    assert_eq!(output, ["6.000 n1 incarnation 2 with []"]);
}

#[test]
fn disk_faults_lose_writes_or_stop_the_process() {
    let disk_fault = |kind| {
        let effect = FaultEffect::Disk(kind);
        fault(Trigger::Start, effect, FaultDuration::Forever)
    };
    let requests =
        [(1, 1, Command::Write(1)), (2, 1, Command::Write(2)), (3, 1, Command::Write(3))];
    let restart_with = |kind| {
        let mut crash_fault = crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), false);
        crash_fault.number = FaultNumber(1);
        let mut setup = Setup::new(2, 0);
        setup.fault_count = 2;
        let mut sim =
            Sim::new(Setup { faults: vec![disk_fault(kind), crash_fault], ..setup }, |_| {
                ScriptedProcess { request_count: 0 }
            });
        sim.record(Recorder::new(true, 1_000));
        for (at, node, command) in requests {
            sim.request(ms(at), NodeId(node), command);
        }
        let outcome = sim.run();
        let trace = outcome.trace.expect("the run should have recorded a trace");
        let restart_line = trace.strings.iter().find(|text| text.starts_with("incarnation"));
        (restart_line.cloned(), outcome.faults[0].fired)
    };
    let line = |text: &str| Some(text.to_owned());
    assert_eq!(restart_with(DiskFault::LosesWrites(2)), (line("incarnation 2 with [1]"), 2));
    // A process whose write fails stops and is not restarted.
    assert_eq!(restart_with(DiskFault::Full(2)), (None, 1));
    assert_eq!(restart_with(DiskFault::Fails(Probability::ALWAYS)), (None, 1));
}

#[test]
fn paused_process_handles_inputs_in_order_on_resume() {
    let pause = fault(
        Trigger::At(ms(2)),
        FaultEffect::Pause { timers_first: false },
        FaultDuration::Until(ms(10)),
    );
    let requests =
        [(1, 1, Command::Arm(ms(4))), (1, 0, Command::Send(9, unicast(1))), (3, 1, Command::Count)];
    let (output, outcome) = run(Setup::new(2, 0), vec![pause], &requests);
    assert_eq!(output, ["10.000 n1 9 from n0", "10.000 n1 count 2", "10.000 n1 timer fired"]);
    assert_eq!(outcome.counters.timers, 1);
}

/// If a pause outlasts the run, messages stay queued. The run is not quiescent, and no property is
/// violated yet.
#[test]
fn messages_queued_for_paused_process_prevent_quiescence() {
    let mut setup = Setup::new(2, 0);
    setup.limits.max_time = ms(50);
    let pause =
        |until| fault(Trigger::At(ms(2)), FaultEffect::Pause { timers_first: false }, until);
    let requests = [(3, 0, Command::Send(9, unicast(1)))];
    for until in [FaultDuration::Until(ms(90)), FaultDuration::Forever] {
        let (output, outcome) = run(setup.clone(), vec![pause(until)], &requests);
        assert_eq!((output.len(), outcome.stop_reason), (0, StopReason::Time));
        assert_eq!(outcome.end_time, SimTime::ZERO.after(ms(50)));
    }
}

#[test]
fn slow_process_handles_inputs_sequentially() {
    let processing = Delay::Fixed(ms(5)).sampler().expect("the delay distribution should be valid");
    let effect = FaultEffect::Slow { processing: processing.clone() };
    let slow = fault(Trigger::Start, effect, FaultDuration::Until(ms(12)));
    let requests = [(1, 1, Command::Count), (2, 1, Command::Count), (20, 1, Command::Count)];
    let (output, outcome) = run(Setup::new(2, 0), vec![slow], &requests);
    assert_eq!(output, ["6.000 n1 count 1", "11.000 n1 count 2", "20.000 n1 count 3"]);
    assert_eq!(outcome.faults[0].fired, 2);
    // A crash discards the input being processed and all queued inputs.
    let slow = fault(Trigger::Start, FaultEffect::Slow { processing }, FaultDuration::Forever);
    let crash_fault = crash(Trigger::At(ms(3)), FaultDuration::Forever, false);
    let (output, outcome) = run(Setup::new(2, 0), vec![slow, crash_fault], &requests);
    assert_eq!(output, [""; 0]);
    assert_eq!(outcome.counters.requests_to_crashed, 3);
}

/// Of two overlapping faults of the same kind, either one can end while the other stays active.
#[test]
fn ending_a_fault_keeps_others_of_its_kind_active() {
    let fixed_delay =
        |n| Delay::Fixed(ms(n)).sampler().expect("the delay distribution should be valid");
    let run_with_both =
        |effect: &dyn Fn(u64) -> FaultEffect, duration: [FaultDuration; 2], command| {
            let faults = (0..).zip([5, 3]).zip(duration).map(|((number, n), duration)| Fault {
                number: FaultNumber(number),
                ..fault(Trigger::Start, effect(n), duration)
            });
            let mut setup = Setup::new(2, 0);
            setup.fault_count = 2;
            run(setup, faults.collect(), &[(20, 1, command)]).0[0].clone()
        };
    let processing = |n| FaultEffect::Slow { processing: fixed_delay(n) };
    let disk = |n| FaultEffect::Disk(DiskFault::Slow(fixed_delay(n)));
    let first = [FaultDuration::Until(ms(10)), FaultDuration::Forever];
    let second = [FaultDuration::Forever, FaultDuration::Until(ms(10))];
    assert_eq!(run_with_both(&processing, first, Command::Count), "23.000 n1 count 1");
    assert_eq!(run_with_both(&processing, second, Command::Count), "25.000 n1 count 1");
    assert_eq!(run_with_both(&disk, first, Command::Write(7)), "23.000 n1 wrote 7");
    assert_eq!(run_with_both(&disk, second, Command::Write(7)), "25.000 n1 wrote 7");
}

/// Losing a disk frees its capacity.
#[test]
fn disk_loss_frees_capacity() {
    let effect = FaultEffect::Disk(DiskFault::Full(2));
    let small_disk = fault(Trigger::Start, effect, FaultDuration::Forever);
    let requests =
        [(1, 1, Command::Write(1)), (2, 1, Command::Write(2)), (9, 1, Command::Write(3))];
    let crash_with = |disk_lost| crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), disk_lost);
    let last = |disk_lost| {
        let (output, _) =
            run(Setup::new(2, 0), vec![small_disk.clone(), crash_with(disk_lost)], &requests);
        output.into_iter().rfind(|output| output.contains(" n1 "))
    };
    let output = |text: &str| Some(text.to_owned());
    assert_eq!(last(true), output("9.000 n1 wrote 3"));
    assert_eq!(last(false), output("6.000 n1 incarnation 2 with [1, 2]"));
}

#[test]
fn omissions_are_counted_on_both_sides() {
    let omit = |send, receive| {
        let effect = FaultEffect::Omit { send, receive };
        fault(Trigger::Start, effect, FaultDuration::Until(ms(5)))
    };
    let requests = [
        (1, 1, Command::Send(1, Group::Others)),
        (2, 0, Command::Send(2, unicast(1))),
        (6, 1, Command::Send(3, unicast(0))),
    ];
    let never = Probability::NEVER;
    let always = Probability::ALWAYS;
    let (output, outcome) = run(Setup::new(3, 0), vec![omit(always, never)], &requests);
    assert_eq!(output, ["3.000 n1 2 from n0", "7.000 n0 3 from n1"]);
    assert_eq!((outcome.faults[0].fired, outcome.counters.omitted), (2, 2));
    let (output, _) = run(Setup::new(3, 0), vec![omit(never, always)], &requests);
    assert_eq!(output, ["2.000 n0 1 from n1", "2.000 n2 1 from n1", "7.000 n0 3 from n1"]);
}

#[test]
fn clocks_skew_drift_and_step() {
    let effects =
        [FaultEffect::ClockSkew { offset: -500_000_000 }, FaultEffect::ClockDrift { ppm: 100_000 }];
    let mut faults: Vec<Fault> = effects
        .into_iter()
        .map(|effect| fault(Trigger::Start, effect, FaultDuration::Forever))
        .collect();
    let step = FaultEffect::ClockStep { step: -1_000_000_000 };
    faults.push(fault(Trigger::At(ms(1500)), step, FaultDuration::Forever));
    let requests = [
        (1000, 0, Command::ReadClocks),
        (1000, 1, Command::ReadClocks),
        (2000, 1, Command::ReadClocks),
        (2000, 1, Command::Arm(ms(110))),
    ];
    let (output, outcome) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(
        output,
        [
            "1000.000 n0 1000/1000",
            "1000.000 n1 600/1100",
            "2000.000 n1 700/2200",
            "2100.000 n1 timer fired",
        ]
    );
    // The faults have six effects: skew affects two reads, drift affects two reads and a timer, and
    // the clock step counts once.
    assert_eq!(outcome.faults[0].fired, 2 + 3 + 1);
}

#[test]
fn faults_trigger_on_receives_and_marks() {
    let requests = [
        (1, 0, Command::Send(1, unicast(1))),
        (2, 0, Command::Send(2, unicast(1))),
        (3, 0, Command::Send(3, unicast(1))),
        (6, 1, Command::Count),
        (7, 1, Command::Count),
    ];
    let crash_with = |trigger| {
        let (output, _) =
            run(Setup::new(2, 0), vec![crash(trigger, FaultDuration::Forever, false)], &requests);
        output.len()
    };
    let after_receives = |kind: Option<&str>, count| Trigger::AfterReceives {
        node: Some(NodeId(1)),
        kind: kind.map(str::to_owned),
        count,
    };
    assert_eq!(
        crash_with(after_receives(None, 2)),
        2,
        "the crash should follow the effects of the second receive"
    );
    assert_eq!(crash_with(after_receives(Some("Data"), 3)), 3);
    assert_eq!(
        crash_with(after_receives(Some("Echo"), 1)),
        5,
        "a trigger on a message kind that is never sent should not fire"
    );
    let mark = |node, count| Trigger::OnMark { node, name: "counted".to_owned(), count };
    assert_eq!(crash_with(mark(None, 1)), 4);
    assert_eq!(crash_with(mark(Some(NodeId(0)), 1)), 5);
}

#[test]
fn shorter_pause_does_not_end_a_longer_one() {
    let pause = |from, until| {
        let duration = FaultDuration::Until(ms(until));
        fault(Trigger::At(ms(from)), FaultEffect::Pause { timers_first: false }, duration)
    };
    let requests = [(3, 0, Command::Send(9, unicast(1)))];
    let (output, _) = run(Setup::new(2, 0), vec![pause(2, 50), pause(5, 10)], &requests);
    assert_eq!(output, ["50.000 n1 9 from n0"]);
}

#[test]
fn receive_trigger_ignores_messages_to_self() {
    let trigger = Trigger::AfterReceives { node: Some(NodeId(1)), kind: None, count: 1 };
    let requests = [
        (1, 1, Command::Send(7, unicast(1))),
        (5, 0, Command::Send(8, unicast(1))),
        (9, 0, Command::Send(9, unicast(1))),
    ];
    let faults = vec![crash(trigger, FaultDuration::Forever, false)];
    let (output, _) = run(Setup::new(2, 0), faults, &requests);
    assert_eq!(output, ["1.000 n1 7 from n1", "6.000 n1 8 from n0"]);
}
