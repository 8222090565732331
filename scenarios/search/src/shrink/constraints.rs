//! Keeps the shrinker from replacing a failure with an unrelated violation of the same property.
//!
//! Almost any property can be violated outside the protocol's fault model. A candidate may
//! therefore leave the fault model only in the ways in which the original run did.

use std::collections::BTreeSet;

use format::{Environment, NodeSet, Scenario};
use kernel::protocol_spec::FaultModel;
use kernel::time::SimDuration;
use registry::marks::LONG_TIMEOUT;
use run::Run;

use crate::failure::Failure;
use crate::policy::Policy;

/// The conditions that a candidate must meet in addition to reproducing the failure.
#[derive(Clone, Default)]
pub(super) struct Constraints {
    /// Whether messages and timers may be late: either the protocol guarantees the property
    /// regardless of timing, or the original scenario already has an interleaving.
    pub(super) allows_interleaving: bool,
    /// Whether the original run skipped steps of its interleaving.
    pub(super) allows_skipped_steps: bool,
    /// Minimum number of requests.
    pub(super) requests_min: u64,
    pub(super) policy: Policy,
    /// Whether the original run exceeded the protocol's fault tolerance.
    allows_too_many_faulty: bool,
    /// The number of nodes that each faulty node requires, if the original run had that many and the
    /// scenario states a tolerance, which does not shrink with the cluster.
    nodes_per_faulty: usize,
    /// Whether the protocol's own bound on Byzantine nodes was below a third. A setting can fix it,
    /// and its quorums then need as many nodes.
    requires_byzantine_bound: bool,
    /// Whether the property is guaranteed only in fault-free runs, and the original run was one.
    requires_fault_free_run: bool,
    /// The marks of the original run. A new warning mark, such as an expired timeout, indicates a
    /// different cause.
    marks: BTreeSet<&'static str>,
    /// Whether the failure is a missed deadline, which a link's long timeout could cause instead.
    is_liveness: bool,
    /// The property, if the failure is an obligation that was never met. A correct protocol can
    /// miss the same deadline, so a candidate must stall as well.
    stalled_property: Option<String>,
    /// The scenario's `chaos.after`, and the number of its own faults that can start earlier. A
    /// further early fault could reach a defect of the startup instead.
    after: SimDuration,
    early_faults: usize,
    /// Whether enough nodes were available for progress, and the failure is a lack of it.
    requires_available_nodes: bool,
    /// See [`own_attackers`].
    own_attackers: Option<(u32, Vec<NodeSet>)>,
    /// The original scenario, if it has upgrades.
    upgrade_plan: Option<Scenario>,
}

impl Constraints {
    /// Derives the constraints from the original scenario, its run and its failure.
    pub(super) fn new(scenario: &Scenario, run: &Run, failure: &Failure) -> Constraints {
        let protocol = &scenario.protocol;
        let is_fault_free_only =
            protocol.entry.info.fault_free_only.contains(&failure.property.as_str());
        let is_timed = protocol.entry.property(&failure.property).is_some_and(|it| it.is_timed);
        let relies_on_timing =
            is_fault_free_only || is_timed || scenario.timing_assumption().is_some();
        let after = scenario.chaos.after;
        Constraints {
            allows_interleaving: !relies_on_timing && after == SimDuration::ZERO
                || scenario.interleaving.is_some(),
            after,
            early_faults: count_faults_before(scenario, after),
            requires_available_nodes: failure.is_liveness() && has_available_nodes(scenario, run),
            allows_skipped_steps: !run.interleaving.skipped.is_empty(),
            requests_min: 0,
            policy: Policy::of(scenario),
            allows_too_many_faulty: run.too_many_faulty.is_some(),
            nodes_per_faulty: (scenario.stated_fault_model.filter(|it| it.max_faulty.is_some()))
                .map(|it| if it.model == FaultModel::Byzantine { 3 } else { 2 })
                .filter(|it| it * run.faulty_nodes.len() < scenario.nodes as usize)
                .unwrap_or_default(),
            requires_byzantine_bound: scenario.fault_model() == FaultModel::Byzantine
                && scenario.stated_fault_model.is_none_or(|it| it.max_faulty.is_none())
                && tolerates_under_a_third(scenario),
            requires_fault_free_run: is_fault_free_only && is_fault_free(run),
            marks: run.marks.keys().copied().collect(),
            is_liveness: failure.is_liveness(),
            stalled_property: (failure.is_liveness() && !is_late(run, &failure.property))
                .then(|| failure.property.clone()),
            own_attackers: own_attackers(scenario),
            upgrade_plan: (scenario.faults.iter().any(|it| it.kind.is_upgrade()))
                .then(|| scenario.clone()),
        }
    }

    /// Returns whether a candidate may be run. One that skips an upgrade could even start a command
    /// that the user has not declared.
    pub(super) fn allow_upgrades(&self, candidate: &Environment) -> bool {
        self.upgrade_plan.as_ref().is_none_or(|plan| candidate.follows_upgrades_of(plan))
    }

    /// Returns whether the run of a candidate meets the constraints.
    pub(super) fn allow(&self, candidate: &Scenario, run: &Run) -> bool {
        let is_new_warning = |name: &&str| {
            let is_warning = candidate.protocol.entry.warning_mark(name).is_some();
            !self.marks.contains(*name) && (is_warning || self.is_liveness && *name == LONG_TIMEOUT)
        };
        (self.allows_too_many_faulty || run.too_many_faulty.is_none())
            && self.own_attackers == own_attackers(candidate)
            && self.nodes_per_faulty * run.faulty_nodes.len() < candidate.nodes as usize
            && (!self.requires_byzantine_bound || tolerates_under_a_third(candidate))
            && (!self.requires_fault_free_run || is_fault_free(run))
            && count_faults_before(candidate, self.after) <= self.early_faults
            && (!self.requires_available_nodes || has_available_nodes(candidate, run))
            && run.metrics.counters.requests >= self.requests_min
            && !run.marks.keys().any(is_new_warning)
            && self.stalled_property.as_ref().is_none_or(|it| !is_late(run, it))
    }
}

/// Returns the size of the cluster and the nodes with `behavior: Own`, if there are any. Their code
/// can select them by number or by position, so no node can be removed without moving a mark.
fn own_attackers(scenario: &Scenario) -> Option<(u32, Vec<NodeSet>)> {
    let marked = scenario.faults.iter().filter_map(|fault| fault.kind.own_attackers());
    let marked = Vec::from_iter(marked.cloned());
    (!marked.is_empty()).then_some((scenario.nodes, marked))
}

/// Returns whether `property` was violated by an obligation that was met after its deadline.
fn is_late(run: &Run, property: &str) -> bool {
    let results = run.assertions.iter().filter(|result| result.subject == property);
    let mut violations = results.filter_map(|result| result.violation.as_ref());
    violations.any(|violation| violation.is_late())
}

fn count_faults_before(scenario: &Scenario, time: SimDuration) -> usize {
    scenario.faults.iter().filter(|it| it.earliest_start() < time).count()
}

/// Returns whether the protocol tolerates the nodes that are faulty or cut off permanently.
fn has_available_nodes(scenario: &Scenario, run: &Run) -> bool {
    scenario.fault_assumptions().tolerates(&run.unavailable_nodes)
}

fn tolerates_under_a_third(scenario: &Scenario) -> bool {
    let tolerance = scenario.fault_assumptions().tolerance;
    tolerance.is_none_or(|it| it.max_faulty < scenario.nodes.div_ceil(3))
}

fn is_fault_free(run: &Run) -> bool {
    run.faults.iter().all(|fault| fault.fired == 0)
}
