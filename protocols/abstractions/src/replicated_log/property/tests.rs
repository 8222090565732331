//! Each checker objects to its own mistake and to no other.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{Disruptions, End, Fact, Finding, Moment, Property};
use sim_core::kernel::time::{SimTime, Span};

use super::{ASKABLE, checker};
use crate::replicated_log::{Demand, Notice, ReplicatedLog};

type Port = ReplicatedLog<char>;

/// What process says or is asked for, or that it crashes.
enum Step {
    Asked(u32, char),
    Said(u32, u64, char),
    Leads(u32, u64, u32),
    Crashed(u32),
}

use Step::{Asked, Crashed, Leads, Said};

/// The names of the properties that these steps break, if nothing comes after them.
fn broken(steps: &[Step]) -> Vec<&'static str> {
    let mut broken = Vec::new();
    for about in ASKABLE {
        let mut property: Box<dyn Property<Port>> = checker(about.name).expect("it is askable");
        let (mut moment, mut holds) = (
            Moment {
                at: SimTime::ZERO,
                event: 0,
            },
            true,
        );
        for step in steps {
            moment.event += 1;
            let (asked, said);
            let fact = match step {
                Asked(node, command) => {
                    asked = Demand::Append(*command);
                    Fact::Requested(NodeId(*node), &asked)
                }
                Said(node, index, command) => {
                    said = Notice::Committed {
                        index: *index,
                        command: *command,
                    };
                    Fact::Indicated(NodeId(*node), &said)
                }
                Leads(node, term, leader) => {
                    said = Notice::Leader {
                        term: *term,
                        leader: Some(NodeId(*leader)),
                    };
                    Fact::Indicated(NodeId(*node), &said)
                }
                Crashed(node) => Fact::Crashed(NodeId(*node)),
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
            broken.push(about.name);
        }
    }
    broken
}

#[test]
fn each_checker_objects_to_its_own_mistake() {
    let good = vec![
        Asked(0, 'a'),
        Leads(0, 1, 0),
        Leads(1, 1, 0),
        Said(0, 2, 'a'),
        Said(1, 2, 'a'),
        Crashed(1),
        Said(1, 2, 'a'),
        Leads(1, 2, 1),
    ];
    assert_eq!(broken(&good), [""; 0]);
    let other = [Said(0, 2, 'a'), Crashed(0), Said(1, 2, 'b')];
    assert_eq!(broken(&other), ["log_agreement"]);
    let again = [Said(0, 2, 'a'), Said(0, 2, 'a')];
    assert_eq!(broken(&again), ["log_order"]);
    let two = [Leads(0, 3, 0), Crashed(0), Leads(1, 3, 1)];
    assert_eq!(broken(&two), ["single_leader"]);
    let lost = [Asked(0, 'a'), Asked(1, 'b'), Crashed(1), Said(0, 1, 'c')];
    assert_eq!(broken(&lost), ["no_lost_command"]);
}

#[test]
fn a_replica_cannot_skip_a_committed_command() {
    let skips_known = [Said(0, 1, 'a'), Said(0, 2, 'b'), Said(1, 2, 'b')];
    assert_eq!(broken(&skips_known), ["log_agreement"]);
    let skips_first = [
        Said(1, 1, 'a'),
        Said(1, 3, 'c'),
        Said(0, 1, 'a'),
        Said(0, 2, 'b'),
    ];
    assert_eq!(broken(&skips_first), ["log_agreement"]);
    let skips_after_restart = [
        Said(0, 1, 'a'),
        Said(0, 2, 'b'),
        Crashed(0),
        Said(0, 2, 'b'),
    ];
    assert_eq!(broken(&skips_after_restart), ["log_agreement"]);
    let no_command_at_2 = [
        Said(0, 1, 'a'),
        Said(0, 3, 'b'),
        Said(1, 1, 'a'),
        Said(1, 3, 'b'),
    ];
    assert_eq!(broken(&no_command_at_2), [""; 0]);
}

#[test]
fn equal_commands_each_need_an_index() {
    let one_index = [
        Asked(0, 'a'),
        Asked(1, 'a'),
        Said(0, 1, 'a'),
        Said(1, 1, 'a'),
    ];
    assert_eq!(broken(&one_index), ["no_lost_command"]);
    let two_indexes = [
        Asked(0, 'a'),
        Asked(1, 'a'),
        Said(0, 1, 'a'),
        Said(0, 2, 'a'),
    ];
    assert_eq!(broken(&two_indexes), [""; 0]);
}

#[test]
fn a_repeated_entry_does_not_make_later_ones_look_skipped() {
    let steps = [
        Said(0, 1, 'a'),
        Said(0, 2, 'b'),
        Said(0, 1, 'a'),
        Said(0, 3, 'c'),
    ];
    assert_eq!(broken(&steps), ["log_order"]);
}
