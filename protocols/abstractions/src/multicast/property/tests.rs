//! Tests for the deadlines of validity and agreement, and for the processes to which consistency applies.

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::Observation;

use super::checker;
use crate::multicast::{BestEffort, Broadcast, Deliver, Multicast};
use crate::test_support::is_violated;

type Port = Multicast<u8, BestEffort>;

const CAST: Observation<'_, Port> = Observation::Requested(NodeId(0), &Broadcast(7));

const fn deliver(node: u32) -> Observation<'static, Port> {
    Observation::Indicated(
        NodeId(node),
        &Deliver {
            origin: NodeId(0),
            payload: 7,
        },
    )
}

fn violates_both(nodes: u32, facts: &[(u64, Observation<'_, Port>)]) -> bool {
    let [validity, agreement] =
        ["validity", "agreement"].map(|name| is_violated(checker(name, nodes), facts));
    assert_eq!(validity, agreement);
    validity
}

#[test]
fn each_identical_cast_has_its_own_deadline() {
    let facts = |first| {
        [
            (0, CAST),
            (0, deliver(0)),
            (first, deliver(1)),
            (200, CAST),
            (200, deliver(0)),
            (210, deliver(1)),
        ]
    };
    assert!(violates_both(2, &facts(150)));
    assert!(!violates_both(2, &facts(50)));
}

#[test]
fn a_crash_of_the_last_deliverer_hides_no_late_delivery() {
    let crash = Observation::Crashed(NodeId(2));
    assert!(violates_both(
        3,
        &[
            (0, CAST),
            (0, deliver(0)),
            (150, deliver(1)),
            (160, deliver(2)),
            (170, crash)
        ]
    ));
}

#[test]
fn a_new_member_delivers_only_the_later_of_identical_casts() {
    let facts = [
        (0, Observation::Away(NodeId(1))),
        (0, Observation::Crashed(NodeId(1))),
        (0, CAST),
        (0, deliver(0)),
        (10, Observation::Recovered(NodeId(1))),
        (20, CAST),
        (20, deliver(0)),
        (30, deliver(1)),
    ];
    assert!(violates_both(2, &facts[..7]));
    assert!(!violates_both(2, &facts));
}

#[test]
fn consistency_ignores_a_process_that_omits_messages() {
    let other = Observation::Indicated(
        NodeId(1),
        &Deliver {
            origin: NodeId(0),
            payload: 8,
        },
    );
    let facts = [
        (0, Observation::Omitted(NodeId(1))),
        (0, CAST),
        (1, deliver(0)),
        (2, other),
    ];
    assert!(!is_violated(checker("consistency", 2), &facts));
    assert!(is_violated(checker("consistency", 2), &facts[1..]));
}
