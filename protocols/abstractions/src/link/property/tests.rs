//! Deadlines of identical messages.

use sim_core::kernel::id::NodeId;
use sim_core::kernel::overlay::Overlay;
use sim_core::kernel::port::{Arrival, Group, Net, Transmit};
use sim_core::kernel::property::{End, Fact, Finding, Moment};
use sim_core::kernel::time::SimTime;

use super::checker;
use crate::broken::{end, is_violated};

const SEND: Fact<'_, Net<u8>> = Fact::Requested(
    NodeId(0),
    &Transmit {
        to: Group::One(NodeId(1)),
        msg: 7,
    },
);
const DELIVER: Fact<'_, Net<u8>> = Fact::Indicated(
    NodeId(1),
    &Arrival {
        from: NodeId(0),
        msg: 7,
    },
);

fn is_unreliable(facts: &[(u64, Fact<'_, Net<u8>>)]) -> bool {
    is_violated(checker("reliable_delivery", &Overlay::complete(2)), facts)
}

#[test]
fn each_identical_send_has_its_own_deadline() {
    assert!(is_unreliable(&[
        (0, SEND),
        (150, SEND),
        (160, DELIVER),
        (170, DELIVER)
    ]));
    assert!(is_unreliable(&[
        (0, SEND),
        (150, DELIVER),
        (160, SEND),
        (170, DELIVER)
    ]));
    assert!(!is_unreliable(&[
        (0, SEND),
        (90, SEND),
        (100, DELIVER),
        (190, DELIVER)
    ]));
}

#[test]
fn a_replayed_delivery_discharges_no_send() {
    let (crash, recover) = (Fact::Crashed(NodeId(1)), Fact::Recovered(NodeId(1)));
    let facts = [
        (0, SEND),
        (1, DELIVER),
        (2, SEND),
        (3, crash),
        (4, recover),
        (4, DELIVER),
        (4, DELIVER),
    ];
    assert!(is_unreliable(&facts[..6]));
    assert!(!is_unreliable(&facts));
}

#[test]
fn stubborn_delivery_checks_every_gap() {
    let finding = |times: &[u64]| {
        let mut checker = checker("stubborn_delivery", &Overlay::complete(2)).expect("it exists");
        let moment = |ms| Moment {
            at: SimTime::from_nanos(ms * 1_000_000),
            event: ms,
        };
        assert_eq!(checker.see(moment(0), &SEND), Ok(()));
        for ms in times {
            assert_eq!(checker.see(moment(*ms), &DELIVER), Ok(()));
        }
        checker.finish(&End {
            at: moment(180).at,
            quiet_since: None,
            ..end()
        })
    };
    assert!(matches!(finding(&[10, 100, 170]), Finding::Held(_)));
    assert!(matches!(finding(&[10, 160, 170]), Finding::Violated(_)));
    assert!(matches!(finding(&[90]), Finding::Pending(_)));
}
