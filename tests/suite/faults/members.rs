//! Processes that join and leave their group.

use sim_core::kernel::prelude::*;
use sim_core::sim::{Action, Fault, FaultDuration, Setup, Trigger};

use super::{Move, crash, fault, ms, run, to};

const ONE: NodeId = NodeId(1);

fn at(time: u64, action: Action) -> Fault {
    fault(Trigger::At(ms(time)), action, FaultDuration::Forever)
}

#[test]
fn joining_process_is_absent_before_it_joins() {
    let told = [
        (1, 0, Move::Send(1, to(1))),
        (2, 1, Move::Count),
        (6, 0, Move::Send(2, to(1))),
        (8, 1, Move::Count),
    ];
    let (said, outcome) = run(Setup::new(2, 0), vec![at(5, Action::Join(ONE))], &told);
    assert_eq!(
        said,
        ["7.000 n1 2 from n0", "8.000 n1 told 1"],
        "its first life"
    );
    let counters = &outcome.counters;
    assert_eq!((counters.to_crashed, counters.requests_to_crashed), (1, 1));
    assert_eq!((counters.recoveries, outcome.faults[0].fired), (0, 1));
}

#[test]
fn leaving_process_runs_its_handler_and_rejoins_with_its_disk() {
    let faults = vec![at(9, Action::Join(ONE)), at(4, Action::Leave(ONE))];
    let told = [
        (1, 1, Move::Write(7)),
        (2, 1, Move::Arm(ms(3))),
        (5, 0, Move::Send(1, to(1))),
        (10, 1, Move::Count),
    ];
    let (said, outcome) = run(Setup::new(2, 0), faults, &told);
    assert_eq!(
        said,
        [
            "1.000 n1 wrote 7",
            "2.000 n0 7 from n1",
            "4.000 n1 bye",
            "5.000 n0 99 from n1",
            "9.000 n1 life 2 with [7]",
            "10.000 n1 told 1",
        ]
    );
    assert!(outcome.crashed.is_empty());
    let (_, outcome) = run(Setup::new(2, 0), vec![at(4, Action::Leave(ONE))], &told);
    assert!(
        outcome.crashed.is_empty(),
        "it is down, and has not crashed"
    );
}

/// A scheduled restart does not bring back a process that has left, and a crashed process cannot join.
#[test]
fn restart_does_not_undo_leave_and_join_does_not_undo_crash() {
    let down = |from, until| {
        crash(
            Trigger::At(ms(from)),
            FaultDuration::Until(ms(until)),
            false,
        )
    };
    let faults = vec![at(2, Action::Leave(ONE)), down(3, 5)];
    let (said, _) = run(Setup::new(2, 0), faults, &[]);
    assert_eq!(said, ["2.000 n1 bye", "3.000 n0 99 from n1"]);
    // The process leaves at time zero, so it counts as an initial member.
    let faults = vec![
        at(0, Action::Leave(ONE)),
        at(1, Action::Join(ONE)),
        down(2, 9),
        at(4, Action::Join(ONE)),
    ];
    let (said, _) = run(Setup::new(2, 0), faults, &[]);
    let back = said.iter().filter(|line| line.contains("life"));
    assert_eq!(
        back.collect::<Vec<_>>(),
        ["1.000 n1 life 2 with []", "9.000 n1 life 3 with []"]
    );
}

/// A paused process takes no steps, so its leave handler does not run.
#[test]
fn paused_process_leaves_silently() {
    let pause = fault(
        Trigger::At(ms(1)),
        Action::Pause(ONE),
        FaultDuration::Until(ms(9)),
    );
    let (said, _) = run(
        Setup::new(2, 0),
        vec![pause, at(4, Action::Leave(ONE))],
        &[],
    );
    assert!(said.is_empty(), "{said:?}");
}

/// A process with an event-triggered leave can still be a late joiner.
#[test]
fn event_triggered_leave_does_not_imply_initial_membership() {
    let leaves = fault(
        Trigger::AfterSends(ONE, 1),
        Action::Leave(ONE),
        FaultDuration::Forever,
    );
    let told = [
        (1, 1, Move::Count),
        (6, 1, Move::Send(1, to(0))),
        (9, 1, Move::Count),
    ];
    let faults = vec![at(5, Action::Join(ONE)), leaves];
    let (said, outcome) = run(Setup::new(2, 0), faults, &told);
    assert!(said.contains(&"7.000 n0 1 from n1".to_owned()), "{said:?}");
    let unheard = outcome.counters.requests_to_crashed;
    assert_eq!(unheard, 2, "before it came, and when it had left");
}
