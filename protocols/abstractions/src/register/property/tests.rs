//! Each checker of atomicity objects to its own mistake, and those of the stronger promises with it.

use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{Disruptions, End, Fact, Finding, Moment};
use sim_core::kernel::time::{SimTime, Span};

use super::{Promises, checker};
use crate::broken::is_violated;
use crate::register::{Atomic, Operation, Register, Reply};

type Port = Register<char, Atomic>;

/// What a process is asked for, or says. `'-'` is nothing.
enum Step {
    Writes(u32, char),
    Wrote(u32, char),
    Reads(u32),
    Read(u32, char),
}

use Step::{Read, Reads, Writes, Wrote};

/// The names of the properties that these steps break, if nothing comes after them.
fn broken(steps: &[Step]) -> Vec<&'static str> {
    let mut broken = Vec::new();
    for name in ["termination", "regularity", "read_order", "linearizability"] {
        let mut property = checker::<char, Atomic>(name, 4).expect("it is askable");
        let (mut event, mut holds) = (0, true);
        for step in steps {
            event += 1;
            let at = SimTime::ZERO;
            let moment = Moment { at, event };
            let (asked, said);
            let fact: Fact<'_, Port> = match step {
                Writes(node, value) => {
                    asked = Operation::Write(*value);
                    Fact::Requested(NodeId(*node), &asked)
                }
                Reads(node) => Fact::Requested(NodeId(*node), &Operation::Read),
                Wrote(node, value) => {
                    said = Reply::Wrote(*value);
                    Fact::Indicated(NodeId(*node), &said)
                }
                Read(node, value) => {
                    let content = if *value == '-' { vec![] } else { vec![*value] };
                    said = Reply::Value(content);
                    Fact::Indicated(NodeId(*node), &said)
                }
            };
            holds = holds && property.see(moment, &fact).is_ok();
        }
        let end = End {
            at: SimTime::ZERO,
            complete: true,
            quiet_since: Some(SimTime::ZERO),
            within: Span::from_secs(1),
            disruptions: Disruptions::new(),
        };
        if !holds || matches!(property.finish(&end), Finding::Violated(_)) {
            broken.push(name);
        }
    }
    broken
}

#[test]
fn each_checker_objects_to_its_own_mistake() {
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
    assert_eq!(broken(&good), [""; 0]);
    assert_eq!(broken(&[Reads(1)]), ["termination"]);
    // A regular register may do this while a write goes on, an atomic one may not.
    let inversion = [
        Writes(0, 'a'),
        Reads(1),
        Read(1, 'a'),
        Reads(2),
        Read(2, '-'),
        Wrote(0, 'a'),
    ];
    assert_eq!(broken(&inversion), ["read_order", "linearizability"]);
    // Nobody has read anything newer, but it was there.
    let stale = [
        Writes(0, 'a'),
        Wrote(0, 'a'),
        Writes(0, 'b'),
        Wrote(0, 'b'),
        Reads(1),
        Read(1, 'a'),
    ];
    assert_eq!(broken(&stale), ["regularity", "linearizability"]);
    // Of two writes at once, one process believes that the first was the last, and another the second.
    let divided = [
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
    assert_eq!(broken(&divided), ["linearizability"]);
}

#[test]
fn what_is_promised_has_a_number() {
    for about in Atomic::PROMISED {
        assert!(about.number.starts_with("NNAR"), "{}", about.name);
    }
}

#[test]
fn a_read_of_several_values_is_as_new_as_the_newest() {
    let write = |value| (0, Fact::<Port>::Requested(NodeId(0), value));
    let reply = |reply| (0, Fact::Indicated(NodeId(0), reply));
    let read = || (0, Fact::Requested(NodeId(0), &Operation::Read));
    let [both, old, new] = [vec!['a', 'b'], vec!['a'], vec!['b']].map(Reply::Value);
    let violates = |first, second| {
        let facts = [
            write(&Operation::Write('a')),
            reply(&Reply::Wrote('a')),
            write(&Operation::Write('b')),
            read(),
            reply(first),
            read(),
            reply(second),
        ];
        is_violated(checker("read_order", 1), &facts)
    };
    assert!(violates(&both, &old));
    assert!(!violates(&new, &both));
}

#[test]
fn a_later_write_is_not_an_earlier_own_write() {
    let (shows_a, shows_b) = (Reply::Changed(vec!['a']), Reply::Changed(vec!['b']));
    let facts = [
        Fact::<Port>::Indicated(NodeId(0), &shows_b),
        Fact::Requested(NodeId(0), &Operation::Write('a')),
        Fact::Indicated(NodeId(0), &shows_a),
        Fact::Indicated(NodeId(0), &Reply::Wrote('a')),
        Fact::Requested(NodeId(0), &Operation::Write('b')),
        Fact::Indicated(NodeId(0), &shows_b),
    ];
    assert!(!is_violated(
        checker("own_writes", 1),
        &facts.map(|fact| (0, fact))
    ));
}

#[test]
fn the_write_of_a_byzantine_process_may_be_read() {
    let value = Reply::Value(vec!['a']);
    let facts = [
        (0, Fact::<Port>::Failed(NodeId(0))),
        (1, Fact::Requested(NodeId(0), &Operation::Write('a'))),
        (2, Fact::Requested(NodeId(1), &Operation::Read)),
        (3, Fact::Indicated(NodeId(1), &value)),
    ];
    for name in ["termination", "regularity", "linearizability"] {
        assert!(!is_violated(checker(name, 2), &facts), "{name}");
    }
}
