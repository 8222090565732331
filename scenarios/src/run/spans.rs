//! Explains slow and failed calls in a service graph by where their time went.
//!
//! The run is repeated without a trace, so its length does not matter. Only the spans of the requests in progress and
//! of the examples are kept.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use sim_core::kernel::prelude::*;
use sim_core::kernel::summary::pluralize;
use sim_core::kernel::time::{Moment, SimTime};
use sim_core::kernel::wire;
use spec::rpc::{CallEvent, ErrorCause, IdempotencyKey};
use spec::services::property::Scope;
use spec::services::{CallSpan, CallStatus, Indication, ServerSpan};

use super::cluster::{build_cluster, keys_from_seed};
use super::plan::LatencyMode;
use super::{AssertionResult, EncodedObservation, ExplanationStep, SharedHistory, format_instant};
use crate::engine_builder::Experiment;
use crate::format::{AssertionKind, Comparison, Scenario, TimeWindow};
use crate::metrics::split_label;

/// The number of parts in which the run is repeated. The observations of one part are in memory at a time.
const PARTS: u64 = 1000;
/// The maximum number of edges whose errors are listed, and of calls that are listed per request.
const LISTED_MAX: usize = 4;
const LINES_MAX: usize = 24;

/// A span, with the node that reported it and the moment at which it ended.
#[derive(Clone)]
struct Reported<S> {
    node: NodeId,
    end: Moment,
    span: S,
}

/// The intervals in which each node was down.
type Outages = BTreeMap<NodeId, Vec<Range<SimTime>>>;

/// The spans of one request of a client.
#[derive(Default)]
struct RequestSpans {
    calls: Vec<Reported<CallSpan>>,
    served: Vec<Reported<ServerSpan>>,
    is_finished: bool,
}

/// The search for the call that best illustrates one violated assertion.
struct Query<'r> {
    result: &'r mut AssertionResult,
    /// The calls that the assertion covers. `None` selects the calls of the clients.
    scope: Option<Scope>,
    window: TimeWindow,
    /// The duration to maximize, or `None` to find the first failed call.
    duration: Option<fn(&CallSpan) -> Option<SimDuration>>,
    example: Option<Reported<CallSpan>>,
    /// The number of calls on each edge within the window, by error.
    edges: BTreeMap<(String, String), BTreeMap<Option<ErrorCause>, u64>>,
}

/// Explains the violated assertions about the latency or the success of calls. `end` is the end of the run.
pub(super) fn explain(scenario: &Scenario, end: SimTime, results: &mut [AssertionResult]) {
    if scenario.protocol.metric_labels("call_latency").is_empty() {
        return;
    }
    let queries = results.iter_mut().filter_map(|it| Query::new(scenario, it));
    let mut queries: Vec<Query<'_>> = queries.collect();
    if queries.is_empty() {
        return;
    }
    let history = SharedHistory::default();
    let mut engine = scenario.protocol.build_engine(Experiment {
        history: Some(history.clone()),
        ..build_cluster(
            scenario,
            LatencyMode::Configured,
            keys_from_seed(scenario.seed),
        )
    });
    let mut requests: BTreeMap<IdempotencyKey, RequestSpans> = BTreeMap::new();
    let (mut services, mut outages) = (BTreeMap::new(), Outages::new());
    for part in 1..=PARTS {
        if part == PARTS {
            engine.run();
        } else {
            engine.run_until(SimTime::from_nanos(end.as_nanos() / PARTS * part));
        }
        for recorded in history.take() {
            let end = recorded.moment;
            let (node, bytes) = match recorded.observation {
                EncodedObservation::Indicated(node, bytes) => (node, bytes),
                EncodedObservation::Crashed(node) => {
                    outages
                        .entry(node)
                        .or_default()
                        .push(end.at..SimTime::from_nanos(u64::MAX));
                    continue;
                }
                EncodedObservation::Recovered(node) => {
                    if let Some(outage) = outages.get_mut(&node).and_then(|it| it.last_mut()) {
                        outage.end = end.at;
                    }
                    continue;
                }
                _ => continue,
            };
            match wire::decode(&bytes) {
                Some(Indication::Capacity(capacity)) => _ = services.insert(node, capacity.service),
                Some(Indication::Rpc(Either::Left(CallEvent::Finished { key, .. }))) => {
                    requests.entry(key).or_default().is_finished = true;
                }
                Some(Indication::Rpc(Either::Left(CallEvent::Started { key, .. }))) => {
                    requests.insert(key, RequestSpans::default());
                }
                Some(Indication::Served(span)) => {
                    if let Some(request) = requests.get_mut(&root(span.key)) {
                        request.served.push(Reported { node, end, span });
                    }
                }
                Some(Indication::Called(span)) => {
                    let call = Reported { node, end, span };
                    let caller = services.get(&node).map_or("", |it| it.as_str());
                    queries.iter_mut().for_each(|it| it.observe(caller, &call));
                    if let Some(request) = requests.get_mut(&root(call.span.key)) {
                        request.calls.push(call);
                    }
                }
                _ => (),
            }
        }
        let examples = queries.iter().filter_map(|query| query.example.as_ref());
        let examples: Vec<IdempotencyKey> = examples.map(|it| root(it.span.key)).collect();
        requests.retain(|key, request| !request.is_finished || examples.contains(key));
    }
    for query in queries {
        query.finish(scenario, &requests, &outages);
    }
}

const fn root(key: IdempotencyKey) -> IdempotencyKey {
    IdempotencyKey { subcall: 0, ..key }
}

impl<'r> Query<'r> {
    fn new(scenario: &Scenario, result: &'r mut AssertionResult) -> Option<Query<'r>> {
        let assertion = scenario.expect.iter().find(|it| it.text == result.text)?;
        let (window, comparison) = match assertion.kind {
            AssertionKind::Metric {
                window, comparison, ..
            } => (window, comparison),
            AssertionKind::Recovery { comparison, .. } => (TimeWindow::WholeRun, comparison),
            _ => return None,
        };
        let is_upper_bound = matches!(comparison, Comparison::Less | Comparison::AtMost);
        let (metric, label) = split_label(&result.subject);
        let duration: Option<fn(&CallSpan) -> _> = match (metric, is_upper_bound) {
            _ if !result.is_violation() => return None,
            ("call_latency", true) => Some(|call| error(call).is_none().then_some(call.total)),
            ("pool_wait" | "pool_wait_ratio", true) => Some(|call| Some(call.pool)),
            ("first_message_latency", true) => Some(|call| call.first_message),
            ("success_ratio" | "throughput" | "availability", false) => None,
            _ => return None,
        };
        let covers_all_calls = duration.is_some() && metric != "call_latency";
        let scope = label.or(covers_all_calls.then_some("")).map(Scope::new);
        Some(Query {
            result,
            scope,
            window,
            duration,
            example: None,
            edges: BTreeMap::new(),
        })
    }

    fn observe(&mut self, caller: &str, call: &Reported<CallSpan>) {
        let (span, [from, until]) = (&call.span, self.window.bounds());
        let at = call.end.at.since(SimTime::ZERO);
        if from.is_some_and(|from| at < from) || until.is_some_and(|until| at > until) {
            return;
        }
        let is_covered = (self.scope.as_ref()).map_or(span.parent.is_none(), |scope| {
            scope.includes_call(caller, &span.endpoint)
        });
        let best = self.example.as_ref().map(|it| &it.span);
        let is_better = match self.duration {
            Some(duration) => duration(span) > best.and_then(duration),
            None => {
                let edge = (caller.to_owned(), span.endpoint.as_str().to_owned());
                *self
                    .edges
                    .entry(edge)
                    .or_default()
                    .entry(error(span))
                    .or_default() += 1;
                best.is_none() && error(span).is_some()
            }
        };
        if is_covered && is_better {
            self.example = Some(call.clone());
        }
    }

    /// Replaces the explanation of the result, if there is an example.
    fn finish(
        self,
        scenario: &Scenario,
        requests: &BTreeMap<IdempotencyKey, RequestSpans>,
        outages: &Outages,
    ) {
        let Some(example) = &self.example else { return };
        let empty = RequestSpans::default();
        let mut tree = CallTree {
            scenario,
            spans: requests.get(&root(example.span.key)).unwrap_or(&empty),
            outages,
            lines: Vec::new(),
            largest: (SimDuration::ZERO, String::new()),
        };
        tree.add_call(example, 1);
        let mut lines = self.failures_by_edge();
        let kind = self.duration.map_or("first failed", |_| "slowest");
        let start = format_instant(start(example, example.span.total));
        lines.push(format!(
            "the {kind} call, {}, started at {start}:",
            example.span.key
        ));
        lines.extend(tree.lines);
        if let (time, place) = tree.largest
            && time > SimDuration::ZERO
        {
            lines.push(format!("the largest part was {} {place}", time.rounded()));
        }
        let step = |text| ExplanationStep {
            event: example.end.event,
            text,
            cause: None,
            span: None,
        };
        self.result.explanation = lines.into_iter().map(step).collect();
        self.result.slowest = None;
    }

    /// Lists the edges with the most failed calls: `api → db.read: 7 of 10 calls failed (5 timed out, 2 rejected)`.
    fn failures_by_edge(&self) -> Vec<String> {
        let describe = |((caller, endpoint), counts): (
            &(String, String),
            &BTreeMap<Option<ErrorCause>, u64>,
        )| {
            let errors = counts
                .iter()
                .filter_map(|(cause, count)| Some((*count, (*cause)?)));
            let mut errors: Vec<(u64, ErrorCause)> = errors.collect();
            errors.sort_by_key(|(count, _)| Reverse(*count));
            let failed: u64 = errors.iter().map(|(count, _)| count).sum();
            let causes: Vec<String> = errors
                .iter()
                .map(|(count, cause)| format!("{cause}: {count}"))
                .collect();
            let total = pluralize(counts.values().sum(), "call");
            let line = format!(
                "{caller} → {endpoint}: {failed} of {total} failed ({})",
                causes.join(", ")
            );
            (failed > 0).then_some((Reverse(failed), line))
        };
        let mut lines: Vec<_> = self.edges.iter().filter_map(describe).collect();
        lines.sort();
        lines
            .into_iter()
            .take(LISTED_MAX)
            .map(|(_, line)| line)
            .collect()
    }
}

const fn error(call: &CallSpan) -> Option<ErrorCause> {
    match call.status {
        CallStatus::Error(cause) => Some(cause),
        _ => None,
    }
}

/// Returns the start of a span with the given duration.
fn start<S>(reported: &Reported<S>, total: SimDuration) -> SimTime {
    SimTime::from_nanos(reported.end.at.as_nanos().saturating_sub(total.as_nanos()))
}

/// The description of a call, its last attempt that a server finished, and the calls of that server.
struct CallTree<'a> {
    scenario: &'a Scenario,
    spans: &'a RequestSpans,
    outages: &'a Outages,
    lines: Vec<String>,
    /// The longest time that was spent in one place, and a phrase for that place.
    largest: (SimDuration, String),
}

impl CallTree<'_> {
    fn name(&self, node: NodeId) -> String {
        self.scenario
            .names
            .name_of(node.0)
            .unwrap_or_else(|| format!("node {}", node.0))
    }

    /// Adds a line that ends with the nonzero parts of a span. Each part has a name, a duration and a phrase.
    fn add_line(&mut self, depth: usize, text: &str, parts: &[(&str, SimDuration, String)]) {
        let mut shown = Vec::new();
        for (name, time, place) in parts
            .iter()
            .filter(|(_, time, _)| *time > SimDuration::ZERO)
        {
            shown.push(format!("{name} {}", time.rounded()));
            if *time > self.largest.0 {
                self.largest = (*time, place.clone());
            }
        }
        let parts = if shown.is_empty() {
            String::new()
        } else {
            format!(" ({})", shown.join(", "))
        };
        if self.lines.len() < LINES_MAX {
            self.lines
                .push(format!("{}{text}{parts}", "  ".repeat(depth)));
        }
    }

    /// Describes a last attempt that no server finished.
    fn add_unanswered(&mut self, call: &Reported<CallSpan>, host: NodeId, depth: usize) {
        let (span, name) = (&call.span, self.name(host));
        let (started, ended) = (start(call, span.total), call.end.at);
        let mut outages = self.outages.get(&host).into_iter().flatten();
        let state = match outages.any(|it| it.start <= ended && started < it.end) {
            true => "was down",
            false => "did not finish the request",
        };
        let accounted = span
            .pool
            .saturating_add(span.retries)
            .saturating_add(span.connect);
        let waited =
            SimDuration::from_nanos(span.total.as_nanos().saturating_sub(accounted.as_nanos()));
        let parts = [(
            "waiting",
            waited,
            format!("waiting for a response from {name}"),
        )];
        self.add_line(depth, &format!("{name}: {state}"), &parts);
    }

    fn add_call(&mut self, call: &Reported<CallSpan>, depth: usize) {
        let (span, spans) = (&call.span, self.spans);
        let edge = format!("{} → {}", self.name(call.node), span.endpoint.as_str());
        let attempts = match span.attempts {
            0 => ", never sent".to_owned(),
            1 => String::new(),
            attempts => format!(" and {attempts} attempts"),
        };
        let text = format!(
            "{edge}: {} after {}{attempts}",
            span.status,
            span.total.rounded()
        );
        let parts = [
            ("pool", span.pool, format!("waiting for the pool of {edge}")),
            (
                "retries",
                span.retries,
                format!("in the earlier attempts and the backoff of {edge}"),
            ),
            (
                "connect",
                span.connect,
                format!("in the handshakes of {edge}"),
            ),
        ];
        self.add_line(depth, &text, &parts);

        let during = start(call, span.total)..=call.end.at;
        let attempts = spans.served.iter().filter(|it| it.span.key == span.key);
        let attempts = attempts.filter(|it| during.contains(&start(it, it.span.total)));
        // The attempt that ended the call may not be the latest one, if the call was hedged.
        let is_decisive =
            |it: &Reported<ServerSpan>| error(span).is_none() && it.end.at <= call.end.at;
        let Some(served) = attempts.max_by_key(|it| (is_decisive(it), start(it, it.span.total)))
        else {
            if let Some(host) = span.host {
                self.add_unanswered(call, host, depth + 1);
            }
            return;
        };
        let (
            server,
            ServerSpan {
                status,
                total,
                queue,
                service,
                ..
            },
        ) = (self.name(served.node), &served.span);
        let parts = [
            ("queue", *queue, format!("in the queue of {server}")),
            ("service", *service, format!("of service time at {server}")),
        ];
        self.add_line(
            depth + 1,
            &format!("{server}: {status} after {}", total.rounded()),
            &parts,
        );

        let during = start(served, *total)..=served.end.at;
        let is_nested = |it: &&Reported<CallSpan>| {
            it.node == served.node
                && it.span.parent == Some(span.key.subcall)
                && during.contains(&start(it, it.span.total))
                && during.contains(&it.end.at)
        };
        let mut nested: Vec<_> = spans.calls.iter().filter(is_nested).collect();
        nested.sort_by_key(|it| Reverse((error(&it.span).is_some(), it.span.total)));
        let omitted = nested.split_off(nested.len().min(LISTED_MAX));
        nested.sort_by_key(|it| it.span.key);
        for call in nested {
            self.add_call(call, depth + 2);
        }
        if !omitted.is_empty() {
            let text = format!("… and {}", pluralize(omitted.len() as u64, "shorter call"));
            self.add_line(depth + 2, &text, &[]);
        }
    }
}
