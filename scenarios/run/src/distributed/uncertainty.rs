//! Finds the results of a distributed run that are uncertain because of clock offsets, a possible
//! fault or an interruption.

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::PropertyVerdict;
use format::{Assertion, AssertionKind, MetricExpr, Scenario, Threshold};
use kernel::id::NodeId;
use kernel::property::{CheckResult, Quiescence, RunEnd, Violation};
use kernel::time::{SimDuration, SimTime};
use registry::engine_builder::{EncodedObservation, MonitorConfig, NodeScope, RecordedObservation};
use registry::metrics::{MetricKind, is_builtin, split_label};

use super::clock_offsets::{ClockOffsets, ClockShifts, UNBOUNDED};
use super::merged_run::{DistributedRun, RealFault, insert_faults};
use crate::execute::cluster::checks_and_metrics;
use crate::judge::{self, AssertionResult, AssertionStatus, Doubt, Run, Verdict};
use crate::plan::property_assertions;

impl DistributedRun {
    /// Returns the largest offset between the clocks of two nodes that did anything, or `None` if it
    /// has no known bound.
    #[must_use]
    pub fn clock_uncertainty(&self, offsets: &ClockOffsets) -> Option<SimDuration> {
        let nodes = self.active_nodes(offsets);
        offsets.lead(&nodes, &nodes)
    }

    /// Returns the nodes that had a message, a request or an output.
    fn active_nodes(&self, offsets: &ClockOffsets) -> BTreeSet<NodeId> {
        let observed = self.history.iter().filter_map(port_node);
        observed.chain(offsets.communicating.iter().copied()).collect()
    }

    /// Returns the nodes whose clocks measure a violated obligation: its owners, and the node of its
    /// trigger. If that is unknown, it can be any active node.
    fn own_nodes(&self, violation: Option<&Violation>, offsets: &ClockOffsets) -> BTreeSet<NodeId> {
        let known =
            violation.filter(|violation| !violation.nodes.is_empty()).and_then(|violation| {
                let mut triggers =
                    self.history.iter().filter(|observed| observed.moment == violation.since);
                let trigger = triggers.find_map(port_node)?;
                Some(violation.nodes.iter().copied().chain([trigger]).collect())
            });
        let active = self.active_nodes(offsets);
        known.map(|nodes: BTreeSet<NodeId>| &nodes & &active).unwrap_or(active)
    }

    /// Makes each assertion of `run` inconclusive if the offsets between the clocks could change its
    /// result.
    ///
    /// This affects deadlines, time windows and bounds on durations. It also affects a safety
    /// violation that disappears if a clock is shifted, because a property such as linearizability
    /// orders events by time. `shifted` must return the run with the given shifts.
    pub fn apply_clock_uncertainty(
        &self,
        scenario: &Scenario,
        offsets: &ClockOffsets,
        shifted: impl Fn(&ClockShifts) -> Option<DistributedRun>,
        run: &mut Run,
    ) {
        let uncertainty = self.clock_uncertainty(offsets);
        if uncertainty == Some(SimDuration::ZERO) || run.panicked.is_some() {
            return;
        }
        let offset = uncertainty.unwrap_or(UNBOUNDED);
        let with_deadlines = |change: &dyn Fn(SimDuration) -> SimDuration| {
            let mut monitors = properties_only(scenario);
            for property in &mut monitors.properties {
                if property.within == SimDuration::ZERO && property.outputs.is_none() {
                    property.scope = NodeScope::None;
                }
                property.within = change(property.within);
            }
            self.check(scenario, &monitors, &self.history, &self.end())
        };
        let strict = with_deadlines(&|limit| {
            SimDuration::from_nanos(limit.as_nanos().saturating_sub(offset.as_nanos()))
        });
        let lenient = with_deadlines(&|limit| limit.saturating_add(offset));
        // The clocks of other nodes do not affect a missed deadline.
        let is_missed_by_own_clocks = |verdict: usize, violation: Option<&Violation>| {
            let nodes = self.own_nodes(violation, offsets);
            offsets.lead(&nodes, &nodes).is_some_and(|offset| {
                let verdicts = with_deadlines(&|limit| limit.saturating_add(offset));
                matches!(&verdicts[verdict].result, CheckResult::Violated(violation)
                    if self.own_nodes(Some(violation), offsets).is_subset(&nodes))
            })
        };
        let is_deadline_uncertain =
            |verdict| is_violated(&strict, verdict) != is_violated(&lenient, verdict);
        let doubtful = results(scenario, run).filter_map(|(assertion, verdict, result)| {
            let is_doubtful = match assertion.kind {
                AssertionKind::Always { .. } => result.is_violation(),
                _ => result.status == AssertionStatus::Held && is_deadline_uncertain(verdict),
            };
            is_doubtful.then_some((verdict?, result.is_violation()))
        });
        let active = self.active_nodes(offsets);
        let others = offsets.extremes(&active).map(|shifts| shifted(&shifts));
        let certain = unchanged_verdicts(scenario, doubtful.collect(), others);
        // Only the metrics of the original are needed.
        let trace = run.trace.take();
        let original = run.clone();
        run.trace = trace;
        for (assertion, verdict, result) in results(scenario, run) {
            let is_uncertain = match (&assertion.kind, result.status) {
                (_, AssertionStatus::Pending | AssertionStatus::NotExercised) => false,
                (AssertionKind::Eventually { .. } | AssertionKind::Outputs(_), _) => {
                    let is_certain = |verdict: usize| {
                        certain.contains_key(&verdict)
                            || result.is_violation()
                                && is_missed_by_own_clocks(verdict, result.violation.as_ref())
                    };
                    is_deadline_uncertain(verdict) && !verdict.is_some_and(is_certain)
                }
                (AssertionKind::Recovery { within, .. }, _) => {
                    // The recovery time is measured in tenths of its bound.
                    offset.saturating_mul(10) > *within
                }
                (AssertionKind::Metric { expr, .. }, _) if self.is_near_boundary(expr, offset) => {
                    true
                }
                (AssertionKind::Always { .. }, AssertionStatus::Violated) => {
                    verdict.is_some_and(|it| !certain.contains_key(&it))
                }
                (
                    AssertionKind::Metric {
                        expr, comparison, bound: Threshold::Time(bound), ..
                    },
                    _,
                ) => {
                    let limit = judge::nanos(*bound);
                    let estimate = original.estimate(scenario, expr, Some((*comparison, limit)));
                    estimate.value.is_some_and(|value| {
                        let ends = [-1.0, 1.0].map(|sign| value + sign * judge::nanos(offset));
                        judge::decide(*comparison, ends, limit).is_none()
                    })
                }
                _ => false,
            };
            if is_uncertain {
                make_undecided(result, Doubt::Clocks(uncertainty));
            }
        }
        update_verdict(scenario, run);
    }

    /// Makes each violation inconclusive that these faults would excuse, for the reason `doubt`.
    pub fn apply_possible_faults(
        &self,
        scenario: &Scenario,
        faults: &[RealFault],
        doubt: Doubt,
        run: &mut Run,
    ) {
        let Some(latest) = faults.iter().map(|it| it.until).max() else { return };
        if !run.assertions.iter().any(AssertionResult::is_violation) {
            return;
        }
        let mut history = self.history.clone();
        insert_faults(&mut history, faults);
        let excused = self.check(scenario, &properties_only(scenario), &history, &self.end());
        let later_repair = latest.since(self.last_repair(scenario).unwrap_or(SimTime::ZERO));
        for (assertion, verdict, result) in results(scenario, run) {
            let is_uncertain = match assertion.kind {
                AssertionKind::Recovery { within, .. } => later_repair.saturating_mul(10) > within,
                // A fault of the network would count in a simulation's metrics too.
                AssertionKind::Metric { .. } => doubt == Doubt::BlockedOutput,
                _ => verdict.is_some() && !is_violated(&excused, verdict),
            };
            if result.is_violation() && is_uncertain {
                make_undecided(result, doubt);
            }
        }
        update_verdict(scenario, run);
    }

    /// Makes each violation inconclusive if stopping a process may have caused it. A stopped process
    /// cannot meet a deadline or contribute to a metric. Safety violations remain.
    ///
    /// Each stop has its node, and its time on that node's clock.
    pub fn apply_interruptions(
        &self,
        scenario: &Scenario,
        stops: &[(NodeId, SimTime)],
        offsets: &ClockOffsets,
        run: &mut Run,
    ) {
        for (assertion, verdict, result) in results(scenario, run) {
            if result.status != AssertionStatus::Violated
                || matches!(assertion.kind, AssertionKind::Always { .. })
            {
                continue;
            }
            let own = self.own_nodes(result.violation.as_ref(), offsets);
            // Use the earliest time that the clocks of the violation may have shown.
            let earliest = stops.iter().map(|&(node, at)| {
                let stopped = &BTreeSet::from([node]) & &offsets.communicating;
                let lead = offsets.lead(&stopped, &own).unwrap_or(UNBOUNDED);
                SimTime::from_nanos(at.as_nanos().saturating_sub(lead.as_nanos()))
            });
            let Some(at) = earliest.min() else { return };
            if self.idle_since.is_some_and(|idle_since| idle_since < at) {
                continue;
            }
            let history = &self.history[..self.history.partition_point(|it| it.moment.at < at)];
            let end = RunEnd { at, complete: true, idle_since: None, inactive_since: None };
            if !is_violated(
                &self.check(scenario, &properties_only(scenario), history, &end),
                verdict,
            ) {
                make_undecided(result, Doubt::Interrupted);
            }
        }
        update_verdict(scenario, run);
    }

    /// Returns whether shifting a clock by `offset` could move something that the metric counts
    /// across a boundary of its window.
    fn is_near_boundary(&self, expr: &MetricExpr, offset: SimDuration) -> bool {
        let is_at_port = |observed: &&RecordedObservation| port_node(observed).is_some();
        let counts_only_port = expr.metric.kind != MetricKind::Gauge
            && !expr.metric.is_signed
            && !is_builtin(split_label(expr.metric.name).0);
        expr.window.bounds().into_iter().flatten().any(|boundary| {
            let is_near =
                |at: SimTime| at.as_nanos().abs_diff(boundary.as_nanos()) < offset.as_nanos();
            let distance = self.boundary_distances.get(&SimTime::ZERO.after(boundary));
            if counts_only_port {
                self.history.iter().filter(is_at_port).any(|it| is_near(it.moment.at))
            } else {
                distance.is_some_and(|it| *it < offset)
            }
        })
    }
}

/// Makes each violated `recovery` assertion of a real run inconclusive, if a process that resumed at
/// the time `resumed_at` was suspended after the last fault.
pub fn apply_suspension(scenario: &Scenario, resumed_at: SimTime, run: &mut Run) {
    for (assertion, _, result) in results(scenario, run) {
        if let AssertionKind::Recovery { within, .. } = assertion.kind
            && result.is_violation()
            && result.recovery_deadline.is_some_and(|it| it < resumed_at.after(within))
        {
            make_undecided(result, Doubt::Suspension);
        }
    }
    update_verdict(scenario, run);
}

/// Makes a violated `quiescent` of a real run that never went idle inconclusive, if it holds in a
/// simulation whose links are stalled or whose faults never end. A real node cannot see whether
/// its retransmissions are futile then.
pub fn apply_stalled_links(scenario: &Scenario, simulated: &Run, run: &mut Run) {
    let mut checked = simulated.assertions.iter().filter(|it| it.subject == Quiescence::INFO.name);
    let may_be_futile = simulated.has_stalled_links || !simulated.is_idle;
    if run.is_idle || !may_be_futile || checked.any(AssertionResult::is_violation) {
        return;
    }
    for (_, _, result) in results(scenario, run) {
        if result.subject == Quiescence::INFO.name && result.is_violation() {
            make_undecided(result, Doubt::FutileRetransmissions);
        }
    }
    update_verdict(scenario, run);
}

/// Keeps the verdicts that are the same in all `shifted` runs. Each has its position, and whether it
/// is a violation.
fn unchanged_verdicts(
    scenario: &Scenario,
    mut verdicts: BTreeMap<usize, bool>,
    mut shifted: impl Iterator<Item = Option<DistributedRun>>,
) -> BTreeMap<usize, bool> {
    while !verdicts.is_empty()
        && let Some(other) = shifted.next()
    {
        let Some(other) = other else { return BTreeMap::new() };
        let others =
            other.check(scenario, &properties_only(scenario), &other.history, &other.end());
        verdicts
            .retain(|verdict, was_violated| is_violated(&others, Some(*verdict)) == *was_violated);
    }
    verdicts
}

/// Returns the node of a request or an output.
const fn port_node(observed: &RecordedObservation) -> Option<NodeId> {
    match observed.observation {
        EncodedObservation::Requested(node, ..) | EncodedObservation::Indicated(node, ..) => {
            Some(node)
        }
        _ => None,
    }
}

fn properties_only(scenario: &Scenario) -> MonitorConfig {
    MonitorConfig { metrics: Vec::new(), ..checks_and_metrics(scenario) }
}

/// Returns each enabled assertion, the index of its verdict if it checks a property, and its
/// result.
fn results<'a>(
    scenario: &'a Scenario,
    run: &'a mut Run,
) -> impl Iterator<Item = (&'a Assertion, Option<usize>, &'a mut AssertionResult)> {
    let properties: Vec<usize> = property_assertions(scenario).map(|(index, ..)| index).collect();
    let enabled = scenario.expect.iter().enumerate().filter(|(_, it)| it.is_enabled());
    enabled.zip(&mut run.assertions).map(move |((index, assertion), result)| {
        (assertion, properties.iter().position(|it| *it == index), result)
    })
}

fn is_violated(verdicts: &[PropertyVerdict], verdict: Option<usize>) -> bool {
    verdict.is_some_and(|it| matches!(verdicts[it].result, CheckResult::Violated(_)))
}

fn make_undecided(result: &mut AssertionResult, doubt: Doubt) {
    result.status = AssertionStatus::Pending;
    result.detail = format!("undecided, because {doubt}");
    result.doubt = Some(doubt);
    result.violation = None;
    result.detected_at = None;
    result.slowest = None;
    result.breakdown.clear();
}

fn update_verdict(scenario: &Scenario, run: &mut Run) {
    if matches!(run.verdict, Verdict::Pass | Verdict::Fail) {
        run.verdict = judge::verdict(scenario, &run.assertions);
    }
}
