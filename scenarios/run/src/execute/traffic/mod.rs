//! Divides the messages of a run between its workload and its background traffic.
//!
//! A second execution without the workload finds heartbeats in any protocol, even if they have the
//! same kind as other messages, as in Raft. The difference of the two executions is the cost of the
//! workload, unless it still changes after the last result, as in anti-entropy. It would then
//! measure `stop.at`, so only the periods in which some request lacks a result count.

mod coverage;
mod timeline;

use engine::sim::{SimOutcome, StopReason};
use format::{Scenario, TriggerSpec};
use kernel::time::SimTime;
use registry::metrics::{Coverage, SPLIT_METRICS, TrafficSplit, WorkloadShare};

use super::Variation;
use coverage::{Comparison, coverage_of_endless, sample_times, without_workload};
use timeline::{Timeline, traffic};

/// Returns the split, or `None` if no selected check needs it or it is unknown.
///
/// # Errors
/// Returns the limit or the panic that cut a further execution short.
pub(super) fn split(
    scenario: &Scenario,
    variation: &Variation,
    outcome: &SimOutcome,
) -> Result<Option<TrafficSplit>, StopReason> {
    if !is_needed(scenario, variation) {
        return Ok(None);
    }
    let idle = without_workload(variation);
    let stop = SimTime::ZERO.after(scenario.stop.at).max(outcome.end_time);
    // The run without the workload must be as long as the one that has awaited it.
    let extended = scenario.awaits_inputs().then(|| scenario.ending_at(stop.since(SimTime::ZERO)));
    let scenario = extended.as_ref().unwrap_or(scenario);
    let without = Timeline::record(scenario, &idle, &sample_times(stop))?;
    let background = without.traffic[without.traffic.len() - 1];
    // A fault that an event triggers starts at another time without the workload.
    if background[0] > 0
        && scenario.faults.iter().any(|it| matches!(it.trigger, Some(TriggerSpec::When(_))))
    {
        return Ok(None);
    }
    let counters = &outcome.counters;
    let total = traffic(counters.sends, counters.messages, counters.bytes);
    let mut shares = [0, 1, 2].map(|kind| WorkloadShare {
        amount: total[kind] - background[kind],
        coverage: Coverage::Complete,
    });
    let are_idle = outcome.stop_reason == StopReason::Quiescent && without.is_idle;
    let is_open = !are_idle && !outcome.stop_reason.is_cut_short();
    if is_open && !outcome.has_workload_ended {
        let coverage = coverage_of_endless(scenario, variation, stop, counters.indications);
        shares.iter_mut().for_each(|share| share.coverage = coverage);
    } else if is_open {
        let comparison = Comparison::record(scenario, variation, stop, without)?;
        for (share, coverage) in shares.iter_mut().zip(comparison.coverages(scenario, variation)) {
            share.coverage = coverage;
        }
        if shares.iter().any(|it| it.coverage == Coverage::UntilResults) {
            let bounds = comparison.with.open_periods().concat();
            let with = Timeline::record(scenario, &variation.unchecked(), &bounds)?;
            let without = Timeline::record(scenario, &idle, &bounds)?;
            for (kind, share) in shares.iter_mut().enumerate() {
                if share.coverage == Coverage::UntilResults {
                    let difference = with.difference(&without, kind);
                    share.amount = difference.chunks(2).map(|ends| ends[1] - ends[0]).sum();
                }
            }
        }
    }
    // Zero is a cost only if nothing was left out.
    let is_cost = |it: &WorkloadShare| {
        it.amount > 0 || background[0] == 0 && it.coverage != Coverage::UntilResults
    };
    let sends = Some(shares[0]).filter(is_cost);
    Ok(Some(TrafficSplit {
        background: u64::try_from(background[0]).unwrap_or(u64::MAX),
        sends,
        overhead: sends.and(Some(shares[1])),
        bytes: sends.and(Some(shares[2])).filter(is_cost),
    }))
}

/// Returns the split of a real run. A simulation shows whether some traffic is not part of the cost,
/// but not how much of it a real run has. The real run then has no such cost.
pub(super) fn split_real_run(scenario: &Scenario, outcome: &SimOutcome) -> Option<TrafficSplit> {
    let variation = Variation::default();
    if !is_needed(scenario, &variation) {
        return None;
    }
    let stop = SimTime::ZERO.after(scenario.stop.at);
    let without =
        Timeline::record(scenario, &without_workload(&variation), &sample_times(stop)).ok()?;
    if without.traffic.last()?[0] > 0 {
        return None;
    }
    let comparison = Comparison::record(scenario, &variation, stop, without).ok()?;
    let [sends, overhead, bytes] = comparison.coverages(scenario, &variation);
    let whole = TrafficSplit::without_background(&outcome.counters);
    let share = |whole: Option<WorkloadShare>, coverage: Coverage| {
        // Endless messages that a request starts are background traffic too.
        let is_cost = ![sends, coverage].contains(&Coverage::UntilResults);
        whole.filter(|_| is_cost).map(|it| WorkloadShare { coverage, ..it })
    };
    Some(TrafficSplit {
        background: 0,
        sends: share(whole.sends, sends),
        overhead: share(whole.overhead, overhead),
        bytes: share(whole.bytes, bytes),
    })
}

fn is_needed(scenario: &Scenario, variation: &Variation) -> bool {
    SPLIT_METRICS.iter().any(|name| scenario.uses_metric(name) && variation.checks.includes(name))
}
