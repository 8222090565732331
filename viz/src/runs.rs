//! Charts of dissemination and delivery latency, computed from the traces of individual runs.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{Trace, TraceEvent, TraceEventKind};

use crate::chart::{Axis, Chart, Point, Series, Shape, Unit, to_f64};

/// A legend label and a trace.
pub type LabeledTrace<'t> = (String, &'t Trace);

/// Plots the number of nodes that have delivered over time (the infection curve). If a run has
/// several requests, plots the number of deliveries instead. If `round` is set, the x axis counts
/// rounds of that many nanoseconds. If not, it shows virtual time. Returns `None` if nothing was
/// delivered.
#[must_use]
pub fn dissemination_chart(runs: &[LabeledTrace<'_>], round: Option<u64>) -> Option<Chart> {
    let has_single_request = runs.iter().all(|(_, trace)| requests(trace).count() <= 1);
    let to_x = |at: u64| {
        let at = to_f64(usize::try_from(at).unwrap_or(usize::MAX));
        round.map_or(at, |round| (at / to_f64(usize::try_from(round.max(1)).unwrap_or(1))).floor())
    };
    let curve = |(name, trace): &LabeledTrace<'_>| {
        let mut points: Vec<Point> = Vec::new();
        let mut nodes = BTreeSet::new();
        let mut delivered = 0;
        for event in deliveries(trace) {
            delivered += usize::from(nodes.insert(event.node) || !has_single_request);
            let point = Point::exact(to_x(event.at.as_nanos()), to_f64(delivered));
            match points.last_mut() {
                Some(last) if last.x == point.x => *last = point,
                _ => points.push(point),
            }
        }
        Series::new(name, Shape::Steps, points)
    };
    let all: Vec<Series> = runs.iter().map(curve).collect();
    let y_label = if has_single_request { "nodes that have delivered" } else { "deliveries" };
    let time = match round {
        Some(_) => Axis::linear("round"),
        None => Axis::linear("virtual time").with_unit(Unit::Nanoseconds),
    };
    let title = format!("{y_label} over time");
    let chart = non_empty(Chart::from_series(&title, time, Axis::linear(y_label), all))?;
    Some(Chart { notes: truncation_notes(runs), ..chart })
}

/// Plots the CDF of the latency from a request to its delivery at other nodes. If a run has several
/// requests, deliveries are matched to requests by causality. Unmatched deliveries, such as those
/// triggered by a gossip round, are omitted with a note. Returns `None` if there are no samples.
///
/// `missing` has the number of expected deliveries that each run lacks, if it is known. Its curve
/// then ends below 1.
#[must_use]
pub fn latency_chart(runs: &[LabeledTrace<'_>], missing: &[Option<usize>]) -> Option<Chart> {
    let mut notes = truncation_notes(runs);
    let mut warnings = Vec::new();
    let mut all = Vec::new();
    for ((name, trace), missing) in runs.iter().zip(missing) {
        let (samples, unmatched) = latency_samples(trace);
        if unmatched > 0 {
            notes.push(format!(
                "{name}: {unmatched} deliveries have no request among their recorded causes."
            ));
        }
        let mut series = Series::cdf(name, &samples);
        match *missing {
            Some(0) => (),
            Some(missing) => {
                let expected = samples.len() + unmatched + missing;
                warnings.push(format!("{name}: {missing} of {expected} deliveries are missing."));
                let share = 1.0 - to_f64(missing) / to_f64(expected);
                series.points.iter_mut().for_each(|it| *it = Point::exact(it.x, it.y * share));
            }
            None => warnings.push(format!("{name}: the curve omits any missing deliveries.")),
        }
        all.push(series);
    }
    let y_axis = Axis::linear("cumulative fraction of deliveries")
        .with_unit(Unit::Fraction)
        .with_range(0.0, 1.0);
    let time = Axis::linear("delivery latency at other nodes").with_unit(Unit::Nanoseconds);
    let chart = non_empty(Chart::from_series("Delivery latency", time, y_axis, all))?;
    Some(Chart { warnings, notes, ..chart })
}

/// Returns a note for each truncated trace.
fn truncation_notes(runs: &[LabeledTrace<'_>]) -> Vec<String> {
    let truncated = runs.iter().filter(|(_, trace)| trace.unrecorded_events > 0);
    truncated
        .map(|(name, trace)| {
            format!("{name}: {} more events were not recorded.", trace.unrecorded_events)
        })
        .collect()
}

fn non_empty(chart: Chart) -> Option<Chart> {
    let crate::chart::Body::Series(all) = &chart.body else {
        return None;
    };
    let has_points = all.iter().any(|series| !series.points.is_empty());
    has_points.then_some(chart)
}

fn requests(trace: &Trace) -> impl Iterator<Item = &TraceEvent> {
    let all = trace.events.iter();
    all.filter(|event| matches!(event.kind, TraceEventKind::Request(..)))
}

fn deliveries(trace: &Trace) -> impl Iterator<Item = &TraceEvent> {
    let all = trace.events.iter();
    all.filter(|event| matches!(event.kind, TraceEventKind::Deliver(..)))
}

/// Returns the request-to-delivery latencies at other nodes in nanoseconds, and the number of
/// unmatched deliveries.
fn latency_samples(trace: &Trace) -> (Vec<f64>, usize) {
    let mut all_requests = requests(trace);
    // If the run has a single request, attribute every delivery to it. Do not assume this for a
    // truncated trace, which may be missing requests.
    let first_request = all_requests.next();
    let is_only = all_requests.next().is_none() && trace.unrecorded_events == 0;
    let only_request = if is_only { first_request } else { None };
    // Maps each event to its originating request. Causes precede their effects, so one pass
    // suffices.
    let mut roots: BTreeMap<u64, &TraceEvent> = BTreeMap::new();
    let mut samples = Vec::new();
    let mut unmatched = 0;
    for event in &trace.events {
        let root = match event.kind {
            TraceEventKind::Request(..) => Some(event),
            _ => only_request.or_else(|| roots.get(&event.cause).copied()),
        };
        if let Some(root) = root {
            roots.insert(event.id, root);
        }
        match (&event.kind, root) {
            (TraceEventKind::Deliver(..), Some(root)) if root.node != event.node => {
                let elapsed = event.at.as_nanos().saturating_sub(root.at.as_nanos());
                samples.push(to_f64(usize::try_from(elapsed).unwrap_or(usize::MAX)));
            }
            (TraceEventKind::Deliver(..), None) => unmatched += 1,
            _ => {}
        }
    }
    (samples, unmatched)
}
