//! Tests for the deadlines of validity and agreement, for the processes to which consistency
//! applies, and for the matching of deliveries to identical multicasts.

use alloc::vec::Vec;

use base::test_support::{is_violated, run_end};
use kernel::id::NodeId;
use kernel::property::{CheckResult, CrashKind, Moment, Observation};
use kernel::time::SimTime;

use super::checker;
use crate::{BestEffort, Deliver, Multicast, MulticastPort};

type Port = MulticastPort<u8, BestEffort>;

const MULTICAST: Observation<'_, Port> = Observation::Requested(NodeId(0), &Multicast(7));

const fn deliver(node: u32) -> Observation<'static, Port> {
    Observation::Indicated(NodeId(node), &Deliver { origin: NodeId(0), payload: 7 })
}

fn violates_both(nodes: u32, history: &[(u64, Observation<'_, Port>)]) -> bool {
    let [validity, agreement] =
        ["validity", "agreement"].map(|name| is_violated(checker(name, nodes), history));
    assert_eq!(validity, agreement);
    validity
}

#[test]
fn each_identical_multicast_has_its_own_deadline() {
    let history = |first| {
        [
            (0, MULTICAST),
            (0, deliver(0)),
            (first, deliver(1)),
            (200, MULTICAST),
            (200, deliver(0)),
            (210, deliver(1)),
        ]
    };
    assert!(violates_both(2, &history(150)));
    assert!(!violates_both(2, &history(50)));
}

#[test]
fn crash_of_last_deliverer_does_not_hide_late_delivery() {
    let crash = Observation::Crashed(NodeId(2), CrashKind::Permanent);
    assert!(violates_both(
        3,
        &[(0, MULTICAST), (0, deliver(0)), (150, deliver(1)), (160, deliver(2)), (170, crash)]
    ));
}

#[test]
fn new_member_skips_identical_multicasts_before_its_join() {
    let history = [
        (0, Observation::Absent(NodeId(1))),
        (0, Observation::Crashed(NodeId(1), CrashKind::Permanent)),
        (0, MULTICAST),
        (0, deliver(0)),
        (10, Observation::Recovered(NodeId(1))),
        (20, MULTICAST),
        (20, deliver(0)),
        (30, deliver(1)),
    ];
    assert!(violates_both(2, &history[..7]));
    assert!(!violates_both(2, &history));
}

#[test]
fn consistency_ignores_a_process_that_omits_messages() {
    let other = Observation::Indicated(NodeId(1), &Deliver { origin: NodeId(0), payload: 8 });
    let history =
        [(0, Observation::Omitted(NodeId(1))), (0, MULTICAST), (1, deliver(0)), (2, other)];
    assert!(!is_violated(checker("consistency", 2), &history));
    assert!(is_violated(checker("consistency", 2), &history[1..]));
}

/// Returns the result of a safety property on a history with four nodes.
fn result_of(name: &str, history: &[Observation<'_, Port>]) -> CheckResult {
    let mut checker = checker(name, 4).expect("the property should exist");
    for (observation, event) in history.iter().zip(1..) {
        let moment = Moment { at: SimTime::from_nanos(event), event };
        if let Err(violation) = checker.observe(moment, observation) {
            return CheckResult::Violated(violation);
        }
    }
    checker.finish(&run_end())
}

/// Tries every pair of sets that two nodes can deliver from a sender with three multicasts.
#[test]
fn different_deliveries_from_a_byzantine_sender_never_pass() {
    let deliveries = [0, 1, 2].map(|payload| Deliver { origin: NodeId(0), payload });
    for (first, second) in (1..8).flat_map(|first| (0..8).map(move |second| (first, second))) {
        let mut history =
            alloc::vec![MULTICAST, MULTICAST, MULTICAST, Observation::Byzantine(NodeId(0))];
        for (node, set) in [(1, first), (2, second)] {
            let delivered = deliveries.iter().filter(|it| set >> it.payload & 1 == 1_u8);
            history.extend(delivered.map(|it| Observation::Indicated(NodeId(node), it)));
        }
        match result_of("consistency", &history) {
            CheckResult::Held(_) => assert!(second == 0 || second == first, "{first} {second}"),
            CheckResult::Pending(_) => assert!(second != 0 && second != first, "{first} {second}"),
            result => panic!("{first} {second}: {result:?}"),
        }
    }
}

/// Nodes 0 and 1 take turns in one causal chain. Node 3 joins in its middle, and then delivers every
/// pair of the messages.
#[test]
fn a_node_that_joins_delivers_earlier_multicasts_in_order() {
    let requests = [0, 1, 2, 3, 4, 5].map(Multicast);
    let chain = [0, 1, 2, 3, 4, 5]
        .map(|payload: u8| Deliver { origin: NodeId((payload % 2).into()), payload });
    for (first, second) in (0..5).flat_map(|first| (0..4).map(move |second| (first, second))) {
        let mut history = alloc::vec![
            Observation::Absent(NodeId(3)),
            Observation::Crashed(NodeId(3), CrashKind::Permanent)
        ];
        for (request, delivery) in requests.iter().zip(&chain) {
            history.extend((request.0 == 4).then_some(Observation::Recovered(NodeId(3))));
            history.push(Observation::Requested(delivery.origin, request));
            history.extend((0..3).map(|node| Observation::Indicated(NodeId(node), delivery)));
        }
        history
            .extend([first, second].map(|it: usize| Observation::Indicated(NodeId(3), &chain[it])));
        let is_violated = |name| matches!(result_of(name, &history), CheckResult::Violated(_));
        assert_eq!(is_violated("causal_order"), second < first, "{first} {second}");
        let has_one_sender = first % 2 == second % 2;
        assert_eq!(is_violated("fifo_order"), second < first && has_one_sender, "{first} {second}");
    }
}

/// An event in the history of a group of three nodes, in which node 0 multicasts.
#[derive(Clone, Copy, Debug)]
enum Step {
    Multicast(u8),
    Deliver(u32, u8),
    /// Node 2 joins.
    Join,
    /// Node 0 crashes and restarts.
    Restart,
}

fn violates(name: &str, steps: &[Step]) -> bool {
    let requests = [0, 1].map(Multicast);
    let deliveries = [0, 1].map(|payload| Deliver { origin: NodeId(0), payload });
    let mut history = alloc::vec![
        Observation::Absent(NodeId(2)),
        Observation::Crashed(NodeId(2), CrashKind::Permanent)
    ];
    for step in steps {
        match *step {
            Step::Multicast(payload) => {
                history.push(Observation::Requested(NodeId(0), &requests[usize::from(payload)]));
            }
            Step::Deliver(node, payload) => {
                history
                    .push(Observation::Indicated(NodeId(node), &deliveries[usize::from(payload)]));
            }
            Step::Join => history.push(Observation::Recovered(NodeId(2))),
            Step::Restart => history.extend([
                Observation::Crashed(NodeId(0), CrashKind::Temporary),
                Observation::Recovered(NodeId(0)),
            ]),
        }
    }
    let timed = Vec::from_iter((0..).zip(history));
    is_violated(checker::<u8, BestEffort>(name, 3), &timed)
}

fn delivered_by(nodes: core::ops::Range<u32>, payload: u8) -> impl Iterator<Item = Step> {
    let deliveries = nodes.map(move |node| Step::Deliver(node, payload));
    [Step::Multicast(payload)].into_iter().chain(deliveries)
}

/// Tries every sequence of five multicasts with two payloads, every moment of the join, and every
/// number of earlier multicasts with which the new member catches up, early or late.
#[test]
fn identical_payloads_do_not_confuse_the_deliveries_of_a_new_member() {
    const COUNT: usize = 5;
    for (bits, before) in
        (0..1 << COUNT).flat_map(|bits| (1..COUNT).map(move |before| (bits, before)))
    {
        let payloads: [u8; COUNT] = core::array::from_fn(|index| bits >> index & 1);
        let (earlier, later) = payloads.split_at(before);
        let to_joiner = |payload: &u8| Step::Deliver(2, *payload);
        for (skipped, is_late) in
            (0..=before).flat_map(|skipped| [(skipped, false), (skipped, true)])
        {
            let mut steps =
                Vec::from_iter(earlier.iter().flat_map(|sent| delivered_by(0..2, *sent)));
            steps.push(Step::Join);
            let catching_up = earlier[skipped..].iter().map(to_joiner);
            steps.extend(catching_up.clone().filter(|_| !is_late));
            steps.extend(later.iter().flat_map(|sent| delivered_by(0..2, *sent)));
            steps.extend(catching_up.filter(|_| is_late));
            steps.extend(later.iter().map(to_joiner));
            for name in [
                "no_duplication",
                "validity",
                "agreement",
                "fifo_order",
                "causal_order",
                "total_order",
            ] {
                assert!(!violates(name, &steps), "{name}: {steps:?}");
            }

            // No earlier delivery or skip stands for the delivery of a later multicast.
            let missed = [&steps[..], &Vec::from_iter(delivered_by(0..2, payloads[0]))].concat();
            assert!(violates("validity", &missed), "{missed:?}");
            assert!(violates("agreement", &missed), "{missed:?}");

            steps.extend(earlier[..skipped].iter().map(to_joiner));
            assert!(!violates("no_duplication", &steps), "{steps:?}");
            steps.push(to_joiner(&payloads[0]));
            assert!(violates("no_duplication", &steps), "{steps:?}");
        }
    }
}

/// Tries every fate of four identical multicasts.
#[test]
fn a_restart_of_the_sender_waives_only_the_multicasts_that_no_node_has_delivered() {
    use Step::{Deliver, Multicast, Restart};
    // Each fate has its steps, and whether they violate validity.
    let fates: [(&[Step], bool); 5] = [
        (&[Multicast(0), Deliver(0, 0), Deliver(1, 0)], false),
        (&[Multicast(0), Restart], false),
        (&[Multicast(0), Restart, Deliver(0, 0), Deliver(1, 0)], false),
        (&[Multicast(0), Deliver(1, 0), Restart, Deliver(0, 0)], false),
        (&[Multicast(0), Deliver(1, 0), Restart], true),
    ];
    for number in 0..4 * 4 * 4 * 5 {
        // Only the last multicast can be missed, because a later delivery could belong to it.
        let chosen =
            [number % 4, number / 4 % 4, number / 16 % 4, number / 64].map(|fate| fates[fate]);
        let mut steps = chosen.map(|(steps, _)| steps).concat();
        assert_eq!(violates("validity", &steps), chosen[3].1, "{steps:?}");
        steps.push(Multicast(0));
        assert!(violates("validity", &steps), "{steps:?}");
    }
}
