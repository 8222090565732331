//! Tests that each register checker detects its own anomaly, and that the checkers of stronger
//! properties detect it too.

use alloc::vec;
use alloc::vec::Vec;

use crate::ReadId;
use base::test_support::is_violated;
use kernel::id::NodeId;
use kernel::property::{CheckResult, Moment, Observation, RunEnd};
use kernel::time::SimTime;

use super::{Guarantees, checker};
use crate::{Atomic, Register, RegisterOperation, Reply};

type Port = Register<char, Atomic>;

/// An invocation (`Writes`, `Reads`) or a response (`Wrote`, `Read`) at a process. `'-'` stands for
/// empty content.
enum Step {
    Writes(u32, char),
    Wrote(u32, char),
    Reads(u32),
    Read(u32, char),
}

use Step::{Read, Reads, Writes, Wrote};

/// Returns the names of the properties that the history violates if the system is idle after the
/// last step.
fn violated(steps: &[Step]) -> Vec<&'static str> {
    let mut broken = Vec::new();
    for name in ["termination", "regularity", "read_order", "linearizability"] {
        let mut property =
            checker::<char, Atomic>(name, 4).expect("the property should have a checker");
        let mut holds = true;
        for (event, step) in (1..).zip(steps) {
            let moment = Moment { at: SimTime::ZERO, event };
            let (request, indication);
            let observation: Observation<'_, Port> = match step {
                Writes(node, value) => {
                    request = RegisterOperation::Write(*value);
                    Observation::Requested(NodeId(*node), &request)
                }
                Reads(node) => {
                    request = RegisterOperation::Read(ReadId::default());
                    Observation::Requested(NodeId(*node), &request)
                }
                Wrote(node, value) => {
                    indication = Reply::Wrote(*value);
                    Observation::Indicated(NodeId(*node), &indication)
                }
                Read(node, value) => {
                    let content = if *value == '-' { vec![] } else { vec![*value] };
                    indication = Reply::Value(ReadId::default(), content);
                    Observation::Indicated(NodeId(*node), &indication)
                }
            };
            holds = holds && property.observe(moment, &observation).is_ok();
        }
        let end = RunEnd {
            at: SimTime::ZERO,
            complete: true,
            idle_since: Some(SimTime::ZERO),
            inactive_since: None,
        };
        if !holds || matches!(property.finish(&end), CheckResult::Violated(_)) {
            broken.push(name);
        }
    }
    broken
}

#[test]
fn each_checker_detects_its_anomaly() {
    let good = [
        Reads(1),
        Writes(0, 'a'),
        Read(1, '-'),
        Reads(1),
        Read(1, 'a'),
        Wrote(0, 'a'),
        Reads(2),
        Read(2, 'a'),
    ];
    assert_eq!(violated(&good), [""; 0]);
    assert_eq!(violated(&[Reads(1)]), ["termination"]);
    // A new-old inversion during a write. A regular register allows it, but an atomic register does
    // not.
    let inversion = [Writes(0, 'a'), Reads(1), Read(1, 'a'), Reads(2), Read(2, '-'), Wrote(0, 'a')];
    assert_eq!(violated(&inversion), ["read_order", "linearizability"]);
    // A stale read. No earlier read returned the newer value, so `read_order` holds.
    let stale =
        [Writes(0, 'a'), Wrote(0, 'a'), Writes(0, 'b'), Wrote(0, 'b'), Reads(1), Read(1, 'a')];
    assert_eq!(violated(&stale), ["regularity", "linearizability"]);
    // Two processes observe two concurrent writes in opposite orders.
    let conflicting_orders = [
        Writes(0, 'a'),
        Writes(1, 'b'),
        Wrote(0, 'a'),
        Wrote(1, 'b'),
        Reads(2),
        Read(2, 'a'),
        Reads(3),
        Read(3, 'b'),
        Reads(2),
        Read(2, 'a'),
    ];
    assert_eq!(violated(&conflicting_orders), ["linearizability"]);
}

#[test]
fn atomic_properties_have_cgr_numbers() {
    for info in Atomic::GUARANTEED {
        assert!(info.number.starts_with("NNAR"), "{}", info.name);
    }
}

#[test]
fn a_read_of_several_values_is_as_new_as_the_newest() {
    let write = |value| (0, Observation::<Port>::Requested(NodeId(0), value));
    let reply = |reply| (0, Observation::Indicated(NodeId(0), reply));
    let request = RegisterOperation::Read(ReadId::default());
    let read = || (0, Observation::Requested(NodeId(0), &request));
    let [both, old, new] =
        [vec!['a', 'b'], vec!['a'], vec!['b']].map(|it| Reply::Value(ReadId::default(), it));
    let violates = |first, second| {
        let observations = [
            write(&RegisterOperation::Write('a')),
            reply(&Reply::Wrote('a')),
            write(&RegisterOperation::Write('b')),
            read(),
            reply(first),
            read(),
            reply(second),
        ];
        is_violated(checker("read_order", 1), &observations)
    };
    assert!(violates(&both, &old));
    assert!(!violates(&new, &both));
}

#[test]
fn own_writes_allows_rewriting_a_seen_value() {
    let shows_a = Reply::Changed(vec!['a']);
    let shows_b = Reply::Changed(vec!['b']);
    let observations = [
        Observation::<Port>::Indicated(NodeId(0), &shows_b),
        Observation::Requested(NodeId(0), &RegisterOperation::Write('a')),
        Observation::Indicated(NodeId(0), &shows_a),
        Observation::Indicated(NodeId(0), &Reply::Wrote('a')),
        Observation::Requested(NodeId(0), &RegisterOperation::Write('b')),
        Observation::Indicated(NodeId(0), &shows_b),
    ];
    assert!(!is_violated(
        checker("own_writes", 1),
        &observations.map(|observation| (0, observation))
    ));
}

#[test]
fn overlapping_reads_are_matched_by_their_ids() {
    let ids = ["Read", "Read 2"].map(|it| ReadId(it.into()));
    let [first, second] = ids.clone().map(RegisterOperation::Read);
    for (of_first, of_second, is_wrong) in [(vec![], vec!['a'], false), (vec!['a'], vec![], true)] {
        let replies =
            [Reply::Value(ids[0].clone(), of_first), Reply::Value(ids[1].clone(), of_second)];
        let observations = [
            Observation::<Port>::Requested(NodeId(0), &first),
            Observation::Requested(NodeId(1), &RegisterOperation::Write('a')),
            Observation::Indicated(NodeId(1), &Reply::Wrote('a')),
            Observation::Requested(NodeId(0), &second),
            Observation::Indicated(NodeId(0), &replies[1]),
            Observation::Indicated(NodeId(0), &replies[0]),
        ];
        let observations = observations.map(|it| (0, it));
        for name in ["regularity", "linearizability"] {
            assert_eq!(is_violated(checker(name, 2), &observations), is_wrong, "{name}");
        }
    }
}

#[test]
fn the_write_of_a_byzantine_process_may_be_read() {
    let read = RegisterOperation::Read(ReadId::default());
    let value = Reply::Value(ReadId::default(), vec!['a']);
    let observations = [
        (0, Observation::<Port>::Byzantine(NodeId(0))),
        (1, Observation::Requested(NodeId(0), &RegisterOperation::Write('a'))),
        (2, Observation::Requested(NodeId(1), &read)),
        (3, Observation::Indicated(NodeId(1), &value)),
    ];
    for name in ["termination", "regularity", "linearizability"] {
        assert!(!is_violated(checker(name, 2), &observations), "{name}");
    }
}
