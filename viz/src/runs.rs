//! Charts of dissemination and delivery latency, computed from the traces of individual runs.

use std::collections::{BTreeMap, BTreeSet};

use sim_core::trace::{Trace, TraceEvent, TraceEventKind};

use crate::chart::{Axis, Chart, Point, Series, Shape, Unit, to_f64};

/// A legend label and a trace.
pub type LabeledTrace<'t> = (String, &'t Trace);

/// Plots the number of nodes that have delivered over time (the infection curve). If a run has several requests, plots
/// the number of deliveries instead. The x axis is virtual time, or rounds of `round` nanoseconds. Returns `None` if
/// nothing was delivered.
#[must_use]
pub fn spread(runs: &[LabeledTrace<'_>], round: Option<u64>) -> Option<Chart> {
    let single = runs.iter().all(|(_, trace)| requests(trace).count() <= 1);
    let unit = |at: u64| {
        let at = to_f64(usize::try_from(at).unwrap_or(usize::MAX));
        round.map_or(at, |round| {
            (at / to_f64(usize::try_from(round.max(1)).unwrap_or(1))).floor()
        })
    };
    let curve = |(name, trace): &LabeledTrace<'_>| {
        let mut points: Vec<Point> = Vec::new();
        let mut nodes = BTreeSet::new();
        let mut so_far = 0;
        for record in deliveries(trace) {
            so_far += usize::from(nodes.insert(record.node) || !single);
            let point = Point::exact(unit(record.at.as_nanos()), to_f64(so_far));
            match points.last_mut() {
                Some(last) if last.x == point.x => *last = point,
                _ => points.push(point),
            }
        }
        Series::new(name, Shape::Steps, points)
    };
    let all: Vec<Series> = runs.iter().map(curve).collect();
    let what = if single {
        "nodes that have delivered"
    } else {
        "deliveries"
    };
    let time = match round {
        Some(_) => Axis::linear("round"),
        None => Axis::linear("virtual time").with_unit(Unit::Nanoseconds),
    };
    let title = format!("{what} over time");
    let chart = non_empty(Chart::from_series(&title, time, Axis::linear(what), all))?;
    Some(Chart {
        notes: truncation_notes(runs),
        ..chart
    })
}

/// Plots the CDF of the latency from a request to its delivery at other nodes. If a run has several requests,
/// deliveries are matched to requests by causality. Unmatched deliveries, such as those triggered by a gossip round,
/// are omitted with a note. Returns `None` if there are no samples.
#[must_use]
pub fn latencies(runs: &[LabeledTrace<'_>]) -> Option<Chart> {
    let mut notes = truncation_notes(runs);
    let mut all = Vec::new();
    for (name, trace) in runs {
        let (samples, unmatched) = latency(trace);
        if unmatched > 0 {
            notes.push(format!(
                "{name}: {unmatched} deliveries have no request among their recorded causes."
            ));
        }
        all.push(Series::cdf(name, &samples));
    }
    let share = Axis::linear("cumulative fraction of deliveries")
        .with_unit(Unit::Fraction)
        .with_range(0.0, 1.0);
    let time = Axis::linear("delivery latency at other nodes").with_unit(Unit::Nanoseconds);
    let chart = non_empty(Chart::from_series("Delivery latency", time, share, all))?;
    Some(Chart { notes, ..chart })
}

/// Returns a note for each truncated trace.
fn truncation_notes(runs: &[LabeledTrace<'_>]) -> Vec<String> {
    let cut = runs.iter().filter(|(_, trace)| trace.left_out > 0);
    cut.map(|(name, trace)| format!("{name}: {} more events were not recorded.", trace.left_out))
        .collect()
}

fn non_empty(chart: Chart) -> Option<Chart> {
    let crate::chart::Body::Series(all) = &chart.body else {
        return None;
    };
    let is_there = all.iter().any(|series| !series.points.is_empty());
    is_there.then_some(chart)
}

fn requests(trace: &Trace) -> impl Iterator<Item = &TraceEvent> {
    let all = trace.records.iter();
    all.filter(|record| matches!(record.what, TraceEventKind::Request(..)))
}

fn deliveries(trace: &Trace) -> impl Iterator<Item = &TraceEvent> {
    let all = trace.records.iter();
    all.filter(|record| matches!(record.what, TraceEventKind::Deliver(..)))
}

/// Returns the request-to-delivery latencies at other nodes in nanoseconds, and the number of unmatched deliveries.
fn latency(trace: &Trace) -> (Vec<f64>, usize) {
    let mut all_requests = requests(trace);
    // A truncated trace may have contained more requests.
    let only = all_requests
        .next()
        .filter(|_| all_requests.next().is_none() && trace.left_out == 0);
    // Maps each event to its originating request. Causes precede their effects, so one pass suffices.
    let mut roots: BTreeMap<u64, &TraceEvent> = BTreeMap::new();
    let (mut samples, mut unmatched) = (Vec::new(), 0);
    for record in &trace.records {
        let root = match record.what {
            TraceEventKind::Request(..) => Some(record),
            _ => only.or_else(|| roots.get(&record.cause).copied()),
        };
        if let Some(root) = root {
            roots.insert(record.id, root);
        }
        match (&record.what, root) {
            (TraceEventKind::Deliver(..), Some(root)) if root.node != record.node => {
                let took = record.at.as_nanos().saturating_sub(root.at.as_nanos());
                samples.push(to_f64(usize::try_from(took).unwrap_or(usize::MAX)));
            }
            (TraceEventKind::Deliver(..), None) => unmatched += 1,
            _ => {}
        }
    }
    (samples, unmatched)
}
