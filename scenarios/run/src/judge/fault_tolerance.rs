//! Compares the faulty nodes of a run with the number that the protocol tolerates.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{Outage, SimOutcome};
use engine::trace::FaultNumber;
use format::Scenario;
use kernel::id::NodeId;
use kernel::protocol_spec::FaultTolerance;

use super::TooManyFaulty;

/// Returns the faulty nodes, and others without which no permanent cut remains. A greedy choice
/// finds the smaller side of a partition.
pub(super) fn unavailable_nodes(scenario: &Scenario, outcome: &SimOutcome) -> BTreeSet<NodeId> {
    let mut unavailable = outcome.faulty_nodes.clone();
    if outcome.permanent_cuts.is_empty() {
        return unavailable;
    }
    let is_cut = |a: NodeId, b: NodeId| {
        a != b && outcome.permanent_cuts.iter().any(|it| it.blocks(a, b) || it.blocks(b, a))
    };
    let correct =
        || (0..scenario.nodes).map(NodeId).filter(|it| !outcome.faulty_nodes.contains(it));
    let count_cuts = |node| (node, correct().filter(|other| is_cut(node, *other)).count());
    let mut cuts = BTreeMap::from_iter(correct().map(count_cuts));
    while let Some((&node, 1..)) = cuts.iter().min_by_key(|(_, count)| Reverse(**count)) {
        cuts.remove(&node);
        unavailable.insert(node);
        for (other, count) in &mut cuts {
            *count -= usize::from(is_cut(node, *other));
        }
    }
    unavailable
}

/// Checks whether more nodes were faulty than the protocol tolerates. Scenarios that expect a
/// violation are exempt.
pub(super) fn too_many_faulty(
    scenario: &Scenario,
    tolerance: FaultTolerance,
    outcome: &SimOutcome,
) -> Option<TooManyFaulty> {
    let faulty = &outcome.faulty_nodes;
    let concurrent = outcome.outages.iter().map(|it| count_at(it, outcome, faulty, &[]));
    let count = u32::try_from(concurrent.fold(faulty.len(), usize::max)).unwrap_or(u32::MAX);
    let has_essential_node_failed = faulty.iter().any(|node| !tolerance.may_fail(*node));
    let is_exceeded = count > tolerance.max_faulty || has_essential_node_failed;
    (is_exceeded && scenario.expect_violation.is_empty())
        .then_some(TooManyFaulty { faulty: count, tolerance })
}

/// Returns the crashes without which the unavailable and the recovering nodes would have stayed
/// within the tolerance.
pub(super) fn excess_crashes(
    tolerance: FaultTolerance,
    outcome: &SimOutcome,
    unavailable: &BTreeSet<NodeId>,
) -> Vec<FaultNumber> {
    let mut excess = Vec::new();
    for outage in &outcome.outages {
        if count_at(outage, outcome, unavailable, &excess) > tolerance.max_faulty as usize {
            excess.push(outage.fault);
        }
    }
    excess
}

/// Counts the nodes that are lost at the start of an outage: those that have not recovered from a
/// crash that is not `ignored`, and those of `faulty` that have no outage of their own.
fn count_at(
    outage: &Outage,
    outcome: &SimOutcome,
    faulty: &BTreeSet<NodeId>,
    ignored: &[FaultNumber],
) -> usize {
    let begun = outcome.outages.iter().take_while(|it| it.start <= outage.start);
    let open = begun.filter(|it| it.end.is_none_or(|end| end > outage.start));
    let recovering = open.filter(|it| !ignored.contains(&it.fault)).map(|it| &it.node);
    let others = faulty.iter().filter(|it| !outcome.crashed_nodes.contains_key(it));
    BTreeSet::from_iter(recovering.chain(others)).len()
}
