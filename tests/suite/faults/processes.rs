//! Process faults (crashes, disk faults, pauses, slowdowns, omissions and clock faults) and fault triggers.

use sim_core::kernel::prelude::*;
use sim_core::kernel::random::Delay;
use sim_core::kernel::time::SimTime;
use sim_core::sim::{Action, DiskFault, Fault, FaultDuration, Setup, Sim, StopReason, Trigger};
use sim_core::trace::Recorder;

use super::{Move, Puppet, crash, fault, ms, run, to};

#[test]
fn restart_keeps_only_persisted_state() {
    let down = |disk_lost| crash(Trigger::At(ms(5)), FaultDuration::Until(ms(8)), disk_lost);
    let told = [
        (1, 1, Move::Write(7)),
        (2, 1, Move::Arm(ms(100))),
        (4, 0, Move::Send(1, to(1))),
        (6, 0, Move::Send(2, to(1))),
        (7, 0, Move::Send(3, to(1))),
        (9, 1, Move::Count),
    ];
    let (said, outcome) = run(Setup::new(2, 0), vec![down(false)], &told);
    assert_eq!(
        said,
        [
            "1.000 n1 wrote 7",
            "2.000 n0 7 from n1",
            "8.000 n1 life 2 with [7]",
            "8.000 n1 3 from n0",
            "9.000 n1 told 1",
        ],
        "messages at 5 and 7 ms find it down, the timer is gone"
    );
    let counters = &outcome.counters;
    assert_eq!((counters.recoveries, counters.to_crashed), (1, 2));
    assert_eq!((outcome.faults[0].fired, outcome.crashed.len()), (1, 0));
    let (said, _) = run(Setup::new(2, 0), vec![down(true)], &told);
    assert_eq!(said[2], "8.000 n1 life 2 with []", "amnesia");
}

/// `Persist` is a barrier: effects after a write are not visible until the write is durable.
#[test]
fn crash_can_occur_between_any_two_effects() {
    let at = |effects| Trigger::AfterEffects(NodeId(1), effects);
    let visible = |trigger| {
        let back = crash(trigger, FaultDuration::For(ms(1)), false);
        run(Setup::new(2, 0), vec![back], &[(1, 1, Move::Write(7))]).0
    };
    assert_eq!(visible(at(1)), ["2.000 n1 life 2 with [7]"]);
    assert_eq!(
        visible(at(2)),
        ["1.000 n1 wrote 7", "2.000 n1 life 2 with [7]"]
    );
    assert_eq!(
        visible(Trigger::AfterWrites(NodeId(1), 1)),
        ["2.000 n1 life 2 with [7]"]
    );
    assert_eq!(
        visible(Trigger::AfterSends(NodeId(1), 0)),
        ["1.000 n1 wrote 7", "2.000 n1 life 2 with [7]"]
    );
}

#[test]
fn slow_disk_delays_effects_after_a_write() {
    let latency = Delay::Fixed(ms(10)).sampler().expect("a law");
    let slow = |trigger| {
        let action = Action::Disk {
            node: NodeId(1),
            kind: DiskFault::Slow(latency.clone()),
        };
        fault(trigger, action, FaultDuration::Forever)
    };
    let told = [(1, 1, Move::Write(7)), (2, 1, Move::Count)];
    let (said, outcome) = run(Setup::new(2, 0), vec![slow(Trigger::Start)], &told);
    assert_eq!(
        said,
        [
            "11.000 n1 wrote 7",
            "11.000 n1 told 2",
            "12.000 n0 7 from n1"
        ]
    );
    assert_eq!(outcome.faults[0].fired, 1);
    // A crash during the write loses the entire write.
    let down = crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), false);
    let (said, _) = run(Setup::new(2, 0), vec![slow(Trigger::Start), down], &told);
    assert_eq!(said, ["6.000 n1 life 2 with []"]);
}

#[test]
fn disk_faults_lose_writes_or_stop_the_process() {
    let flawed = |kind| {
        let action = Action::Disk {
            node: NodeId(1),
            kind,
        };
        fault(Trigger::Start, action, FaultDuration::Forever)
    };
    let told = [
        (1, 1, Move::Write(1)),
        (2, 1, Move::Write(2)),
        (3, 1, Move::Write(3)),
    ];
    let life = |kind| {
        let mut down = crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), false);
        down.number = 1;
        let mut setup = Setup::new(2, 0);
        setup.counted_faults = 2;
        let mut sim = Sim::new(
            Setup {
                faults: vec![flawed(kind), down],
                ..setup
            },
            |_| Puppet { told: 0 },
        );
        sim.record(Recorder::new(true, 1_000));
        for (at, node, what) in told {
            sim.request(ms(at), NodeId(node), what);
        }
        let outcome = sim.run();
        let trace = outcome.trace.expect("recorded");
        let lives = trace.texts.iter().find(|text| text.starts_with("life"));
        (lives.cloned(), outcome.faults[0].fired)
    };
    let lived = |text: &str| Some(text.to_owned());
    assert_eq!(
        life(DiskFault::LosesWrites(2)),
        (lived("life 2 with [1]"), 2)
    );
    assert_eq!(life(DiskFault::TornWrite), (lived("life 2 with [1, 2]"), 1));
    // A process whose write fails stops and is not restarted.
    assert_eq!(life(DiskFault::Full(2)), (None, 1));
    assert_eq!(life(DiskFault::Fails(Probability::ALWAYS)), (None, 1));
}

#[test]
fn paused_process_handles_inputs_in_order_on_resume() {
    let pause = fault(
        Trigger::At(ms(2)),
        Action::Pause(NodeId(1)),
        FaultDuration::Until(ms(10)),
    );
    let told = [
        (1, 1, Move::Arm(ms(4))),
        (1, 0, Move::Send(9, to(1))),
        (3, 1, Move::Count),
    ];
    let (said, outcome) = run(Setup::new(2, 0), vec![pause], &told);
    assert_eq!(
        said,
        ["10.000 n1 9 from n0", "10.000 n1 told 2", "10.000 n1 rang"]
    );
    assert_eq!(outcome.counters.timers, 1);
}

/// If a pause outlasts the run, messages stay queued. The run is not quiescent, and no property is violated yet.
#[test]
fn messages_queued_for_paused_process_prevent_quiescence() {
    let mut setup = Setup::new(2, 0);
    setup.limits.max_time = ms(50);
    let pause = |until| fault(Trigger::At(ms(2)), Action::Pause(NodeId(1)), until);
    let told = [(3, 0, Move::Send(9, to(1)))];
    for until in [FaultDuration::Until(ms(90)), FaultDuration::Forever] {
        let (said, outcome) = run(setup.clone(), vec![pause(until)], &told);
        assert_eq!((said.len(), outcome.stop_reason), (0, StopReason::Time));
        assert_eq!(outcome.at, SimTime::ZERO.after(ms(50)));
    }
}

#[test]
fn slow_process_handles_inputs_sequentially() {
    let processing = Delay::Fixed(ms(5)).sampler().expect("a law");
    let action = Action::Slow {
        node: NodeId(1),
        processing: processing.clone(),
    };
    let slow = fault(Trigger::Start, action, FaultDuration::Until(ms(12)));
    let told = [
        (1, 1, Move::Count),
        (2, 1, Move::Count),
        (20, 1, Move::Count),
    ];
    let (said, outcome) = run(Setup::new(2, 0), vec![slow], &told);
    assert_eq!(
        said,
        ["6.000 n1 told 1", "11.000 n1 told 2", "20.000 n1 told 3"]
    );
    assert_eq!(outcome.faults[0].fired, 2);
    // A crash discards the input being processed and all queued inputs.
    let slow = fault(
        Trigger::Start,
        Action::Slow {
            node: NodeId(1),
            processing,
        },
        FaultDuration::Forever,
    );
    let down = crash(Trigger::At(ms(3)), FaultDuration::Forever, false);
    let (said, outcome) = run(Setup::new(2, 0), vec![slow, down], &told);
    assert_eq!(said, [""; 0]);
    assert_eq!(outcome.counters.requests_to_crashed, 3);
}

/// The order in which the two faults start and end does not matter.
#[test]
fn ending_a_fault_keeps_others_of_its_kind_active() {
    let law = |n| Delay::Fixed(ms(n)).sampler().expect("a law");
    let both = |action: &dyn Fn(u64) -> Action, lasting: [FaultDuration; 2], what| {
        let faults = (0..)
            .zip([5, 3])
            .zip(lasting)
            .map(|((number, n), lasting)| Fault {
                number,
                ..fault(Trigger::Start, action(n), lasting)
            });
        let mut setup = Setup::new(2, 0);
        setup.counted_faults = 2;
        run(setup, faults.collect(), &[(20, 1, what)]).0[0].clone()
    };
    let node = NodeId(1);
    let processing = |n| Action::Slow {
        node,
        processing: law(n),
    };
    let disk = |n| Action::Disk {
        node,
        kind: DiskFault::Slow(law(n)),
    };
    let (first, second) = (
        [FaultDuration::Until(ms(10)), FaultDuration::Forever],
        [FaultDuration::Forever, FaultDuration::Until(ms(10))],
    );
    assert_eq!(both(&processing, first, Move::Count), "23.000 n1 told 1");
    assert_eq!(both(&processing, second, Move::Count), "25.000 n1 told 1");
    assert_eq!(both(&disk, first, Move::Write(7)), "23.000 n1 wrote 7");
    assert_eq!(both(&disk, second, Move::Write(7)), "25.000 n1 wrote 7");
}

/// Losing a disk frees its capacity.
#[test]
fn disk_loss_frees_capacity() {
    let action = Action::Disk {
        node: NodeId(1),
        kind: DiskFault::Full(2),
    };
    let small = fault(Trigger::Start, action, FaultDuration::Forever);
    let told = [
        (1, 1, Move::Write(1)),
        (2, 1, Move::Write(2)),
        (9, 1, Move::Write(3)),
    ];
    let down = |disk_lost| crash(Trigger::At(ms(5)), FaultDuration::For(ms(1)), disk_lost);
    let last = |disk_lost| {
        let (said, _) = run(
            Setup::new(2, 0),
            vec![small.clone(), down(disk_lost)],
            &told,
        );
        said.into_iter().rfind(|said| said.contains(" n1 "))
    };
    let said = |text: &str| Some(text.to_owned());
    assert_eq!(last(true), said("9.000 n1 wrote 3"));
    assert_eq!(last(false), said("6.000 n1 life 2 with [1, 2]"));
}

#[test]
fn omissions_are_counted_on_both_sides() {
    let omit = |send, receive| {
        let action = Action::Omit {
            node: NodeId(1),
            send,
            receive,
        };
        fault(Trigger::Start, action, FaultDuration::Until(ms(5)))
    };
    let told = [
        (1, 1, Move::Send(1, Group::Others)),
        (2, 0, Move::Send(2, to(1))),
        (6, 1, Move::Send(3, to(0))),
    ];
    let (never, always) = (Probability::NEVER, Probability::ALWAYS);
    let (said, outcome) = run(Setup::new(3, 0), vec![omit(always, never)], &told);
    assert_eq!(said, ["3.000 n1 2 from n0", "7.000 n0 3 from n1"]);
    assert_eq!((outcome.faults[0].fired, outcome.counters.omitted), (2, 2));
    let (said, _) = run(Setup::new(3, 0), vec![omit(never, always)], &told);
    assert_eq!(
        said,
        [
            "2.000 n0 1 from n1",
            "2.000 n2 1 from n1",
            "7.000 n0 3 from n1"
        ]
    );
}

#[test]
fn clocks_skew_drift_and_step() {
    let strikes = [
        Action::ClockSkew {
            node: NodeId(1),
            by: -500_000_000,
        },
        Action::ClockDrift {
            node: NodeId(1),
            ppm: 100_000,
        },
    ];
    let mut faults: Vec<Fault> = strikes
        .into_iter()
        .map(|action| fault(Trigger::Start, action, FaultDuration::Forever))
        .collect();
    let step = Action::ClockStep {
        node: NodeId(1),
        by: -1_000_000_000,
    };
    faults.push(fault(Trigger::At(ms(1500)), step, FaultDuration::Forever));
    let told = [
        (1000, 0, Move::Look),
        (1000, 1, Move::Look),
        (2000, 1, Move::Look),
        (2000, 1, Move::Arm(ms(110))),
    ];
    let (said, outcome) = run(Setup::new(2, 0), faults, &told);
    assert_eq!(
        said,
        [
            "1000.000 n0 1000/1000",
            "1000.000 n1 600/1100",
            "2000.000 n1 700/2200",
            "2100.000 n1 rang",
        ]
    );
    // Two reads of the skewed clock, two reads and a timer on the drifting clock, and one clock step.
    assert_eq!(outcome.faults[0].fired, 2 + 3 + 1);
}

#[test]
fn faults_trigger_on_receives_and_marks() {
    let told = [
        (1, 0, Move::Send(1, to(1))),
        (2, 0, Move::Send(2, to(1))),
        (3, 0, Move::Send(3, to(1))),
        (6, 1, Move::Count),
        (7, 1, Move::Count),
    ];
    let down = |trigger| {
        let (said, _) = run(
            Setup::new(2, 0),
            vec![crash(trigger, FaultDuration::Forever, false)],
            &told,
        );
        said.len()
    };
    let receipts = |kind: Option<&str>, count| Trigger::AfterReceives {
        node: Some(NodeId(1)),
        kind: kind.map(str::to_owned),
        count,
    };
    assert_eq!(
        down(receipts(None, 2)),
        2,
        "after what it did with the second"
    );
    assert_eq!(down(receipts(Some("Data"), 3)), 3);
    assert_eq!(
        down(receipts(Some("Echo"), 1)),
        5,
        "there is no such message"
    );
    let mark = |node, count| Trigger::OnMark {
        node,
        name: "counted".to_owned(),
        count,
    };
    assert_eq!(down(mark(None, 1)), 4);
    assert_eq!(down(mark(Some(NodeId(0)), 1)), 5);
}
