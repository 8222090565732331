//! Explains slow and failed calls in a service graph by where their time went.
//!
//! The run is repeated without a trace, so its length does not matter. Only the spans of the
//! requests in progress and of the examples are kept.

use alloc::borrow::ToOwned;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::{Range, RangeInclusive};

use kernel::port_spec::{Explainer, RequestSpan, ViolatedBound};
use kernel::prelude::*;
use kernel::property::Observation;
use kernel::summary::pluralize;
use kernel::text::Text;
use kernel::time::{Moment, SimTime, format_instant};
use rpc::executor::ServerStatus;
use rpc::{CallEvent, CallOutcome, ErrorCause, IdempotencyKey};

use super::property::Scope;
use super::{CallSpan, CallStatus, Indication, ServerSpan, ServiceGraph};

/// The number of finished requests whose spans are kept. A nested call can end after its request.
const FINISHED_MAX: usize = 1_000;
/// The maximum number of edges whose errors are listed, and of calls that are listed per request.
const LISTED_MAX: usize = 4;
const LINES_MAX: usize = 40;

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
}

/// The search for the call that best illustrates one violated assertion.
#[derive(Default)]
pub(super) struct CriticalPath {
    /// The calls that the assertion covers. `None` selects the calls of the clients.
    scope: Option<Scope>,
    window: [Option<SimDuration>; 2],
    /// The duration to maximize, or `None` to find the first failed call.
    duration: Option<fn(&CallSpan) -> Option<SimDuration>>,
    /// Whether only a successful call can be the example.
    needs_success: bool,
    example: Option<Reported<CallSpan>>,
    /// The number of calls on each edge within the window, by error.
    edges: BTreeMap<(String, String), BTreeMap<Option<ErrorCause>, u64>>,
    requests: BTreeMap<IdempotencyKey, RequestSpans>,
    /// The finished requests, oldest first.
    finished: VecDeque<IdempotencyKey>,
    services: BTreeMap<NodeId, Text>,
    outages: Outages,
}

impl Explainer<ServiceGraph> for CriticalPath {
    fn observe(&mut self, end: Moment, observation: &Observation<'_, ServiceGraph>) {
        match *observation {
            Observation::Indicated(node, indication) => {
                self.on_indication(node, end, indication.clone())
            }
            Observation::Crashed(node, _) => {
                self.outages.entry(node).or_default().push(end.at..SimTime::from_nanos(u64::MAX))
            }
            Observation::Recovered(node) => {
                if let Some(outage) = self.outages.get_mut(&node).and_then(|it| it.last_mut()) {
                    outage.end = end.at;
                }
            }
            _ => (),
        }
    }

    fn finish(&self, name: &dyn Fn(NodeId) -> String) -> Option<(Moment, Vec<String>)> {
        let example = self.example.as_ref()?;
        let empty = RequestSpans::default();
        let mut tree = CallTree {
            name,
            spans: self.requests.get(&root(example.span.key)).unwrap_or(&empty),
            outages: &self.outages,
            lines: Vec::new(),
            assigned: Vec::new(),
            largest: (SimDuration::ZERO, String::new()),
        };
        tree.add_call(example, 1);
        let mut lines = self.failures_by_edge();
        let kind = self.duration.map_or("first failed", |_| "slowest");
        let start = format_instant(start(example, example.span.total));
        lines.push(format!("the {kind} call, {}, started at {start}:", example.span.key));
        let text = |it: &Line| format!("{}{}{}", "  ".repeat(it.depth), it.outcome, it.times);
        lines.extend(tree.lines.iter().take(LINES_MAX).map(text));
        lines.extend((tree.lines.len() > LINES_MAX).then(|| "  … and more calls".to_owned()));
        let (time, place) = tree.largest;
        if time > SimDuration::ZERO {
            lines.push(format!("the largest part was {} {place}", time.rounded()));
        }
        Some((example.end, lines))
    }
}

/// Returns the span of a call, which has an even ID, or of a server's attempt to handle it, which
/// has the next ID.
pub(super) fn request_span(indication: &Indication) -> Option<RequestSpan> {
    let call_id = |subcall: u32| 2 * u64::from(subcall);
    let waited = |time: SimDuration, place| match time {
        SimDuration::ZERO => String::new(),
        _ => format!(", {} {place}", time.rounded()),
    };
    Some(match indication {
        Indication::Called(span) => RequestSpan {
            request: root(span.key).to_string(),
            id: call_id(span.key.subcall),
            parent: span.parent.map(|it| call_id(it) + 1),
            description: format!(
                "calls {}: {}{}{}",
                span.endpoint.as_str(),
                span.status,
                waited(span.pool, "for the pool"),
                waited(span.retries, "before the last attempt")
            ),
            duration_ns: span.total.as_nanos(),
            is_error: error(span).is_some(),
        },
        Indication::Served(span) => RequestSpan {
            request: root(span.key).to_string(),
            id: call_id(span.key.subcall) + 1,
            parent: Some(call_id(span.key.subcall)),
            description: format!(
                "handles {}: {}{}",
                span.endpoint.as_str(),
                span.status,
                waited(span.queue, "queued")
            ),
            duration_ns: span.total.as_nanos(),
            is_error: span.status != ServerStatus::Ok,
        },
        _ => return None,
    })
}

const fn root(key: IdempotencyKey) -> IdempotencyKey {
    IdempotencyKey { subcall: 0, ..key }
}

impl CriticalPath {
    /// Returns `None` unless the bound is about the latency or the success of calls.
    pub(super) fn new(bound: &ViolatedBound<'_>) -> Option<CriticalPath> {
        let ViolatedBound { metric, label, is_upper_bound, counts_failures, window } = *bound;
        let duration: Option<fn(&CallSpan) -> _> = match (metric, is_upper_bound) {
            ("call_latency", true) => Some(|call| Some(call.total)),
            ("pool_wait" | "pool_wait_ratio", true) => Some(|call| Some(call.pool)),
            ("first_message_latency", true) if counts_failures => {
                Some(|call| call.first_message.or_else(|| error(call).map(|_| call.total)))
            }
            ("first_message_latency", true) => Some(|call| call.first_message),
            ("success_ratio" | "throughput", false) => None,
            _ => return None,
        };
        let covers_all_calls = duration.is_some() && metric != "call_latency";
        let scope = label.or(covers_all_calls.then_some("")).map(Scope::new);
        let needs_success = metric == "call_latency" && !counts_failures;
        Some(CriticalPath { scope, window, duration, needs_success, ..CriticalPath::default() })
    }

    fn on_indication(&mut self, node: NodeId, end: Moment, indication: Indication) {
        match indication {
            Indication::Capacity(capacity) => _ = self.services.insert(node, capacity.service),
            Indication::Rpc(Either::Left(CallEvent::Started { key, .. })) => {
                self.requests.insert(key, RequestSpans::default());
            }
            Indication::Rpc(Either::Left(CallEvent::Finished { key, outcome, .. })) => {
                // A `Fallback` makes a call of the workload succeed, although its span has failed.
                let last = self.requests.get(&key).and_then(|it| it.calls.last());
                if self.scope.is_none()
                    && let Some(call) = last.cloned()
                {
                    self.consider(&call, matches!(outcome, CallOutcome::Success(_)));
                }
                self.finished.push_back(key);
                let example = self.example.as_ref().map(|it| root(it.span.key));
                if self.finished.len() > FINISHED_MAX {
                    let oldest = usize::from(Some(self.finished[0]) == example);
                    self.requests.remove(&self.finished[oldest]);
                    self.finished.remove(oldest);
                }
            }
            Indication::Served(span) => {
                if let Some(request) = self.requests.get_mut(&root(span.key)) {
                    request.served.push(Reported { node, end, span });
                }
            }
            Indication::Called(span) => {
                let call = Reported { node, end, span };
                self.on_call(&call);
                if let Some(request) = self.requests.get_mut(&root(call.span.key)) {
                    request.calls.push(call);
                }
            }
            _ => (),
        }
    }

    fn is_in_window(&self, call: &Reported<CallSpan>) -> bool {
        let [from, until] = self.window;
        let at = start(call, call.span.total).since(SimTime::ZERO);
        from.is_none_or(|from| from <= at) && until.is_none_or(|until| at < until)
    }

    fn on_call(&mut self, call: &Reported<CallSpan>) {
        let caller = self.services.get(&call.node).map_or("", Text::as_str);
        let span = &call.span;
        if self.duration.is_none() && self.is_in_window(call) {
            let edge = (caller.to_owned(), span.endpoint.as_str().to_owned());
            *self.edges.entry(edge).or_default().entry(error(span)).or_default() += 1;
        }
        if self.scope.as_ref().is_some_and(|it| it.includes_call(caller, &span.endpoint)) {
            self.consider(call, error(span).is_none());
        }
    }

    /// Makes a call the example if it illustrates the violation better than the current one.
    fn consider(&mut self, call: &Reported<CallSpan>, is_success: bool) {
        let best = self.example.as_ref().map(|it| &it.span);
        let is_better = match self.duration {
            Some(_) if self.needs_success && !is_success => false,
            Some(duration) => duration(&call.span) > best.and_then(duration),
            None => best.is_none() && !is_success,
        };
        if is_better && self.is_in_window(call) {
            self.example = Some(call.clone());
        }
    }

    /// Lists the edges with the most failed calls: `api → db.read: 7 of 10 calls failed (5 timed
    /// out, 2 rejected)`.
    fn failures_by_edge(&self) -> Vec<String> {
        let describe = |((caller, endpoint), counts): (
            &(String, String),
            &BTreeMap<Option<ErrorCause>, u64>,
        )| {
            let errors = counts.iter().filter_map(|(cause, count)| Some((*count, (*cause)?)));
            let mut errors: Vec<(u64, ErrorCause)> = errors.collect();
            errors.sort_by_key(|(count, _)| Reverse(*count));
            let failed: u64 = errors.iter().map(|(count, _)| count).sum();
            let causes: Vec<String> =
                errors.iter().map(|(count, cause)| format!("{cause}: {count}")).collect();
            let total = pluralize(counts.values().sum(), "call");
            let line = format!(
                "{caller} → {endpoint}: {failed} of {total} failed ({})",
                causes.join(", ")
            );
            (failed > 0).then_some((Reverse(failed), line))
        };
        let mut lines: Vec<_> = self.edges.iter().filter_map(describe).collect();
        lines.sort();
        lines.into_iter().take(LISTED_MAX).map(|(_, line)| line).collect()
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

/// One attempt of a call.
struct Attempt<'a> {
    host: NodeId,
    sent_at: SimTime,
    /// The start of the next attempt, or the end of the call.
    until: SimTime,
    /// The span of the server, if it finished the attempt.
    served: Option<&'a Reported<ServerSpan>>,
}

/// One line of a [`CallTree`].
#[derive(Clone)]
struct Line {
    depth: usize,
    /// The participants and the result, by which attempts are compared.
    outcome: String,
    /// The durations.
    times: String,
}

/// Numbers the attempts of a call, each of which has some lines. Of three or more consecutive
/// attempts with equal outcomes, only the first is described. The last attempt is never folded.
fn fold_attempts(attempts: &[Attempt<'_>], described: &[Vec<Line>]) -> Vec<Line> {
    let [earlier @ .., last] = described else { return Vec::new() };
    if earlier.is_empty() {
        return last.clone();
    }
    let are_equal = |a: &Vec<Line>, b: &Vec<Line>| {
        a.iter().map(|it| &it.outcome).eq(b.iter().map(|it| &it.outcome))
    };
    let mut lines = Vec::new();
    let mut number = 1;
    for group in earlier.chunk_by(are_equal).chain([core::slice::from_ref(last)]) {
        let shown = if group.len() < 3 { group.len() } else { 1 };
        for (offset, attempt) in group[..shown].iter().enumerate() {
            let first = lines.len();
            lines.extend_from_slice(attempt);
            let at = format_instant(attempts[number + offset - 1].sent_at);
            lines[first].outcome.insert_str(0, &format!("attempt {} at {at}, ", number + offset));
        }
        let last = number + group.len() - 1;
        if shown < group.len() {
            let outcome = format!("attempts {} to {last} had the same outcome", number + 1);
            let times = format!(", the last at {}", format_instant(attempts[last - 1].sent_at));
            lines.push(Line { depth: group[0][0].depth, outcome, times });
        }
        number = last + 1;
    }
    lines
}

/// The description of a call, its attempts, and the calls that their servers made.
struct CallTree<'a> {
    name: &'a dyn Fn(NodeId) -> String,
    spans: &'a RequestSpans,
    outages: &'a Outages,
    lines: Vec<Line>,
    /// The last events of the calls that belong to an attempt.
    assigned: Vec<u64>,
    /// The longest time that was spent in one place, and a phrase for that place.
    largest: (SimDuration, String),
}

impl<'a> CallTree<'a> {
    /// Adds a line that ends with the nonzero parts of a span. Each part has a name, a duration and
    /// a phrase. A part without a phrase is broken down by later lines.
    fn add_line(
        &mut self,
        depth: usize,
        [outcome, times]: [&str; 2],
        parts: &[(&str, SimDuration, String)],
    ) {
        let mut shown = Vec::new();
        for (name, time, place) in parts.iter().filter(|(_, time, _)| *time > SimDuration::ZERO) {
            shown.push(format!("{name} {}", time.rounded()));
            if *time > self.largest.0 && !place.is_empty() {
                self.largest = (*time, place.clone());
            }
        }
        let parts =
            if shown.is_empty() { String::new() } else { format!(" ({})", shown.join(", ")) };
        self.lines.push(Line {
            depth,
            outcome: outcome.to_owned(),
            times: format!("{times}{parts}"),
        });
    }

    fn add_call(&mut self, call: &Reported<CallSpan>, depth: usize) {
        let span = &call.span;
        let edge = format!("{} → {}", (self.name)(call.node), span.endpoint.as_str());
        let count = match span.attempts {
            0 => ", never sent".to_owned(),
            1 => String::new(),
            attempts => format!(" and {attempts} attempts"),
        };
        let status = span.claim.0.map_or_else(|| span.status.to_string(), |it| it.to_string());
        let times = format!(" after {}{count}", span.total.rounded());
        let attempts = self.attempts(call);
        // The time of the earlier attempts is attributed to their parts if those are most of it.
        let served = attempts.iter().rev().skip(1).filter_map(|it| it.served);
        let served_ns: u64 = served.map(|it| it.span.total.as_nanos()).sum();
        let retries = if 2 * served_ns >= span.retries.as_nanos() {
            String::new()
        } else {
            format!("in the earlier attempts and the backoff of {edge}")
        };
        // The rest of a lone successful attempt is the time of its request and its response.
        let transit = match attempts[..] {
            [Attempt { served: Some(served), .. }] if error(span).is_none() => {
                let known = [span.pool, span.retries, span.connect, served.span.total];
                known.into_iter().fold(span.total, SimDuration::saturating_sub)
            }
            _ => SimDuration::ZERO,
        };
        let parts = [
            ("pool", span.pool, format!("waiting for the pool of {edge}")),
            ("retries", span.retries, retries),
            ("connect", span.connect, format!("in the handshakes of {edge}")),
            ("transit", transit, format!("in transit for {edge}")),
        ];
        self.add_line(depth, [&format!("{edge}: {status}"), &times], &parts);
        let mut outer = core::mem::take(&mut self.lines);
        let mut described = Vec::new();
        for (index, attempt) in attempts.iter().enumerate() {
            match attempt.served {
                Some(served) => self.add_served(served, depth),
                None => self.add_unanswered(call, attempt, index + 1 == attempts.len(), depth),
            }
            described.push(core::mem::take(&mut self.lines));
        }
        outer.extend(fold_attempts(&attempts, &described));
        self.lines = outer;
    }

    /// Returns the attempts of a call as its caller made them.
    fn attempts(&self, call: &Reported<CallSpan>) -> Vec<Attempt<'a>> {
        let span = &call.span;
        let started = start(call, span.total);
        let sends = match (&span.sends.0[..], span.host) {
            ([], Some(host)) => vec![(host, SimDuration::ZERO)],
            (sends, _) => sends.to_vec(),
        };
        let served = |number: usize, host: NodeId| {
            self.spans.served.iter().find(|it| {
                (it.span.key, it.node, it.span.attempt.0 as usize) == (span.key, host, number)
                    && (started..=call.end.at).contains(&start(it, it.span.total))
            })
        };
        let attempt = |(index, (host, offset)): (usize, &(NodeId, SimDuration))| Attempt {
            host: *host,
            sent_at: started.after(*offset),
            until: sends.get(index + 1).map_or(call.end.at, |next| started.after(next.1)),
            served: served(index + 1, *host),
        };
        sends.iter().enumerate().map(attempt).collect()
    }

    /// Describes an attempt that no server finished, and the calls that its server made.
    fn add_unanswered(
        &mut self,
        call: &Reported<CallSpan>,
        attempt: &Attempt<'_>,
        is_last: bool,
        depth: usize,
    ) {
        let span = &call.span;
        let name = (self.name)(attempt.host);
        let mut outages = self.outages.get(&attempt.host).into_iter().flatten();
        let outage = outages.find(|it| it.start <= attempt.until && attempt.sent_at < it.end);
        let state = match outage {
            Some(outage) if outage.start > attempt.sent_at => {
                format!("crashed at {} without a response", format_instant(outage.start))
            }
            Some(_) => "was down".to_owned(),
            None => "no response".to_owned(),
        };
        let accounted = span.pool.saturating_add(span.retries).saturating_add(span.connect);
        let waited = span.total.as_nanos().saturating_sub(accounted.as_nanos());
        let waited = SimDuration::from_nanos(if is_last { waited } else { 0 });
        let parts = [("waiting", waited, format!("waiting for a response from {name}"))];
        self.add_line(depth + 1, [&format!("{name}: {state}"), ""], &parts);
        // Without a crash, another attempt's handler may have made the calls of this period.
        if let Some(outage) = outage.filter(|it| it.start > attempt.sent_at) {
            let during = attempt.sent_at..=outage.start;
            self.add_nested(attempt.host, span.key, &during, depth);
        }
    }

    /// Describes an attempt that a server finished, and the calls of that server.
    fn add_served(&mut self, served: &Reported<ServerSpan>, depth: usize) {
        let server = (self.name)(served.node);
        let ServerSpan { status, total, queue, service, failed_by_step, .. } = &served.span;
        let parts = [
            ("queue", *queue, format!("in the queue of {server}")),
            ("service", *service, format!("of service time at {server}")),
        ];
        let times = format!(" after {}", total.rounded());
        let cause = if failed_by_step.0 { " in a `Fail` step" } else { "" };
        self.add_line(depth + 1, [&format!("{server}: {status}{cause}"), &times], &parts);
        let during = start(served, *total)..=served.end.at;
        self.add_nested(served.node, served.span.key, &during, depth);
    }

    /// Describes the calls that `node` made while it handled the call `key`.
    fn add_nested(
        &mut self,
        node: NodeId,
        key: IdempotencyKey,
        during: &RangeInclusive<SimTime>,
        depth: usize,
    ) {
        let spans = self.spans;
        let server = (self.name)(node);
        let is_nested = |it: &&Reported<CallSpan>| {
            it.node == node
                && it.span.parent == Some(key.subcall)
                && during.contains(&start(it, it.span.total))
                && during.contains(&it.end.at)
        };
        // Overlapping attempts make the same calls, so each one takes the earliest that is still
        // unassigned.
        let mut nested: Vec<_> = spans
            .calls
            .iter()
            .filter(|it| !self.assigned.contains(&it.end.event))
            .filter(is_nested)
            .collect();
        nested.sort_by_key(|it| (it.span.key, start(it, it.span.total)));
        nested.dedup_by_key(|it| it.span.key);
        self.assigned.extend(nested.iter().map(|it| it.end.event));
        nested.sort_by_key(|it| Reverse((error(&it.span).is_some(), it.span.total)));
        let omitted = nested.split_off(nested.len().min(LISTED_MAX));
        nested.sort_by_key(|it| it.span.key);
        for call in nested {
            let earlier = core::mem::take(&mut self.largest);
            self.add_call(call, depth + 2);
            // A callee can outlast a timeout, but only the caller's wait delays the request.
            let (time, place) = &self.largest;
            if error(&call.span).is_some() && *time > call.span.total {
                let edge = format!("{server} → {}", call.span.endpoint.as_str());
                let time = time.rounded();
                let place = format!("in the failed call {edge}, which needed {time} {place}");
                self.largest = (call.span.total, place);
            }
            if earlier.0 >= self.largest.0 {
                self.largest = earlier;
            }
        }
        if !omitted.is_empty() {
            let text = format!("… and {}", pluralize(omitted.len() as u64, "more call"));
            self.add_line(depth + 2, [&text, ""], &[]);
        }
    }
}
