//! Merges the metrics that the engines of a distributed run have measured.

use engine::sim::{
    Counters, GaugeStats, MarkCount, MetricsSnapshot, Samples, SimOutcome, StopReason,
    merge_gauges, merge_samples,
};
use kernel::property::Moment;
use kernel::time::SimTime;

/// Returns the metrics of all parts at each of `times`, followed by those at the `end` of the run
/// and at the `later` times. The snapshots have no measurements of the port, which need the merged history.
///
/// `times` must start like each part's schedule. `renumber` finds an event in the merged trace.
pub(super) fn merge_snapshots(
    parts: &[SimOutcome],
    times: &[SimTime],
    end: SimTime,
    later: &[SimTime],
    renumber: &dyn Fn(Moment) -> Moment,
) -> Vec<MetricsSnapshot> {
    let mut merged =
        Vec::from_iter([times, &[end], later].concat().into_iter().map(empty_snapshot));
    let last = times.len();
    for outcome in parts {
        let own = &outcome.real_time.snapshots;
        let at_end = final_snapshot(outcome);
        // A gauge or a sample belongs to one interval.
        for (index, snapshot) in own.iter().chain([&at_end]).enumerate() {
            let sum = &mut merged[index.min(last)];
            merge_samples(&mut sum.samples, &snapshot.samples);
            add_gauges(sum, snapshot.gauges.iter().copied(), renumber);
        }
        let mut start = outcome.end_time;
        for (index, sum) in merged.iter_mut().enumerate() {
            let snapshot = if index < last { own.get(index) } else { None };
            add_counts(sum, snapshot.unwrap_or(&at_end), renumber);
            sum.in_flight += snapshot.map_or(0, |it| it.in_flight);
            if outcome.stop_reason == StopReason::Quiescent && sum.at > start {
                let idle = sum.at.since(start);
                let levels = outcome.real_time.final_gauges.iter();
                add_gauges(sum, levels.map(|(name, it)| (*name, it.held_for(idle))), renumber);
                start = sum.at;
            }
        }
    }
    merged
}

fn empty_snapshot(at: SimTime) -> MetricsSnapshot {
    MetricsSnapshot {
        at,
        events: 0,
        counters: Counters::default(),
        in_flight: 0,
        gauges: Vec::new(),
        samples: Samples::new(),
        measurements: Vec::new(),
        marks: std::collections::BTreeMap::new(),
    }
}

fn final_snapshot(outcome: &SimOutcome) -> MetricsSnapshot {
    MetricsSnapshot {
        events: outcome.events,
        counters: outcome.counters.clone(),
        gauges: outcome.gauges.clone(),
        samples: outcome.samples.clone(),
        marks: outcome.marks.clone(),
        ..empty_snapshot(outcome.end_time)
    }
}

fn add_gauges(
    sum: &mut MetricsSnapshot,
    gauges: impl Iterator<Item = (&'static str, GaugeStats)>,
    renumber: &dyn Fn(Moment) -> Moment,
) {
    for (name, gauge) in gauges {
        let peak = gauge.peak.map(|(since, moment)| (since, renumber(moment)));
        merge_gauges(&mut sum.gauges, &[(name, GaugeStats { peak, ..gauge })]);
    }
}

/// Adds the counts that accumulate from the start of the run.
fn add_counts(
    sum: &mut MetricsSnapshot,
    part: &MetricsSnapshot,
    renumber: &dyn Fn(Moment) -> Moment,
) {
    sum.events += part.events;
    sum.counters.add(&part.counters);
    for (&name, &mark) in &part.marks {
        let first = renumber(mark.first);
        let last = (renumber(mark.last.0), mark.last.1);
        let mark = MarkCount { first, last, ..mark };
        let total = sum.marks.entry(name).or_insert(MarkCount { count: 0, ..mark });
        if mark.first < total.first {
            total.first = mark.first;
            total.node = mark.node;
        }
        total.count += mark.count;
        total.last = total.last.max(mark.last);
    }
}
