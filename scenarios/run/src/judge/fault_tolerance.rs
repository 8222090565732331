//! Compares the faulty nodes of a run with those that the protocol tolerates.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use engine::sim::{Outage, SimOutcome};
use engine::trace::FaultNumber;
use format::Scenario;
use kernel::id::NodeId;
use kernel::protocol_spec::FaultAssumptions;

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
    assumptions: &FaultAssumptions,
    outcome: &SimOutcome,
) -> Option<TooManyFaulty> {
    if !scenario.expect_violation.is_empty() {
        return None;
    }
    let tolerance = assumptions.tolerance?;
    let faulty = &outcome.faulty_nodes;
    let concurrent = outcome.outages.iter().map(|outage| lost_at(outage, outcome, faulty, &[]));
    let mut excessive = Vec::from_iter(concurrent.chain([faulty.clone()]));
    excessive.retain(|lost| !assumptions.tolerates(lost));
    let lost = excessive.iter().max_by_key(|lost| lost.len())?;
    Some(match assumptions.budgets.iter().find(|budget| budget.is_exceeded_by(lost)) {
        Some(budget) => TooManyFaulty {
            faulty: budget.count(lost),
            nodes: budget.size(),
            tolerated: budget.max_faulty,
            rule: format!("in the role `{}`", budget.role),
        },
        None => TooManyFaulty {
            faulty: u32::try_from(lost.len()).unwrap_or(u32::MAX),
            nodes: scenario.nodes,
            tolerated: tolerance.max_faulty,
            rule: tolerance.rule.to_owned(),
        },
    })
}

/// Returns the crashes without which the unavailable and the recovering nodes would have stayed
/// within the tolerance.
pub(super) fn excess_crashes(
    assumptions: &FaultAssumptions,
    outcome: &SimOutcome,
    unavailable: &BTreeSet<NodeId>,
) -> Vec<FaultNumber> {
    let mut excess = Vec::new();
    for outage in &outcome.outages {
        if !assumptions.tolerates(&lost_at(outage, outcome, unavailable, &excess)) {
            excess.push(outage.fault);
        }
    }
    excess
}

/// Returns the nodes that are lost at the start of an outage: those that have not recovered from a
/// crash that is not `ignored`, and those of `faulty` that have no outage of their own.
fn lost_at(
    outage: &Outage,
    outcome: &SimOutcome,
    faulty: &BTreeSet<NodeId>,
    ignored: &[FaultNumber],
) -> BTreeSet<NodeId> {
    let begun = outcome.outages.iter().take_while(|it| it.start <= outage.start);
    let open = begun.filter(|it| it.end.is_none_or(|end| end > outage.start));
    let recovering = open.filter(|it| !ignored.contains(&it.fault)).map(|it| &it.node);
    let others = faulty.iter().filter(|it| !outcome.crashed_nodes.contains_key(it));
    recovering.chain(others).copied().collect()
}
