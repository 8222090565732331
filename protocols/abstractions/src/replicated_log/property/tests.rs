//! Tests that each checker detects violations of exactly one property.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{CheckResult, Disruptions, Moment, Observation, Property, RunEnd};
use sim_core::kernel::time::{SimDuration, SimTime};

use super::{ASKABLE, checker};
use crate::replicated_log::{LogIndication, LogRequest, ReplicatedLog};

type Port = ReplicatedLog<char>;

/// A request, an indication or a crash. The first field is the node.
enum Step {
    Asked(u32, char),
    Said(u32, u64, char),
    Leads(u32, u64, u32),
    Crashed(u32),
}

use Step::{Asked, Crashed, Leads, Said};

/// Returns the names of the properties that are violated by a run that consists of these steps.
fn broken(steps: &[Step]) -> Vec<&'static str> {
    let mut broken = Vec::new();
    for about in ASKABLE {
        let mut property: Box<dyn Property<Port>> =
            checker(about.name).expect("every assertable property has a checker");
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
                    asked = LogRequest::Append(*command);
                    Observation::Requested(NodeId(*node), &asked)
                }
                Said(node, index, command) => {
                    said = LogIndication::Committed {
                        index: *index,
                        command: *command,
                    };
                    Observation::Indicated(NodeId(*node), &said)
                }
                Leads(node, term, leader) => {
                    said = LogIndication::Leader {
                        term: *term,
                        leader: Some(NodeId(*leader)),
                    };
                    Observation::Indicated(NodeId(*node), &said)
                }
                Crashed(node) => Observation::Crashed(NodeId(*node)),
            };
            holds = holds && property.observe(moment, &fact).is_ok();
        }
        let end = RunEnd {
            at: SimTime::ZERO,
            complete: true,
            idle_since: Some(SimTime::ZERO),
            within: SimDuration::from_secs(1),
            disruptions: Disruptions::new(),
        };
        if !holds || matches!(property.finish(&end), CheckResult::Violated(_)) {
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
