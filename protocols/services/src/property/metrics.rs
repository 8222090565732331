//! The metrics of a service, an endpoint, an edge or a single node, computed from spans.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};

use kernel::prelude::*;
use kernel::property::{
    CheckResult, Column, Measurement, Metric, MetricUnit, Moment, Observation, Operations,
    Property, RunEnd, Sample, Violation, Windowing,
};
use kernel::text::Text;
use kernel::time::SimTime;
use rpc::executor::ServerStatus;
use rpc::{CallEvent, ErrorCause, Executed, IdempotencyKey};

use super::poll_delay::PollDelay;
use super::workload_rate::GraphRate;
use super::write_order::WriteOrder;
use crate::{
    CacheAccess, CallSpan, CallStatus, Capacity, Indication, Operation, Reply, Request, ServerSpan,
    ServiceGraph, Usage,
};

/// The metrics that accept a label.
pub const METRICS: &[Metric] = &[
    Metric::number("calls", "calls that finished"),
    Metric::number("attempts_per_call", "mean number of attempts per call"),
    Metric::fraction("success_ratio", "fraction of the finished calls that succeeded"),
    Metric::per_second("throughput", "successful calls per second"),
    Metric::durations("call_latency", "duration of the successful calls").with_operation("call"),
    Metric::durations(
        "first_message_latency",
        "time from the start of a call to the first message of a streaming response",
    )
    .with_operation("call"),
    Metric::durations("pool_wait", "time that a call waited for a connection pool"),
    Metric::fraction(
        "pool_wait_ratio",
        "fraction of the calls that waited for a connection pool or were rejected by it",
    ),
    Metric::fraction(
        "hit_ratio",
        "fraction of the cache lookups that found an entry; a failed lookup counts as a miss",
    ),
    Metric::number(
        "served",
        "requests that servers handled, shed or dropped, counting each attempt",
    ),
    Metric::fraction(
        "shed_ratio",
        "fraction of the requests that servers rejected because their queue was full",
    ),
    Metric::durations("queue_time", "time that a request waited for a thread or a core"),
    Metric::fraction(
        "stale_ratio",
        "fraction of the reads from a database or cache that missed a write of the primary",
    ),
    Metric::number(
        "peak_depth",
        "maximum number of messages in a queue, including unacknowledged ones",
    )
    .with_windowing(Windowing::WholeRun),
    Metric::durations(
        "message_latency",
        "time from storing a message in a queue until its consumer acknowledges it",
    ),
    Metric::durations("poll_delay", "time from a write until a poller fetches the row"),
    Metric::fraction("utilization", "fraction of the time in which the cores were busy"),
    Metric::fraction(
        "thread_utilization",
        "fraction of the time in which the threads or processes were occupied",
    ),
    Metric::number(
        "parallelism",
        "thread-level parallelism: the mean number of busy cores while a server is not idle",
    ),
    Metric::number(
        "replicas",
        "nodes that serve requests at the end of the run or the time window",
    )
    .with_windowing(Windowing::LastValue),
    Metric::number("peak_queue", "maximum number of requests that waited at one server")
        .with_windowing(Windowing::WholeRun),
    Metric::number(
        "peak_memory_bytes",
        "maximum memory of the processes and threads of one server",
    )
    .with_unit(MetricUnit::Size)
    .with_windowing(Windowing::WholeRun),
];

/// The metrics that callers measure. Servers measure the others.
pub const CALL_METRICS: &[Metric] = METRICS.split_at(9).0;

/// Returns the kind of a metric that has a sample for each call, request or message.
fn column(metric: &str) -> Option<Column> {
    Some(match metric {
        "call_latency" | "message_latency" => Column::Latency,
        "success_ratio" => Column::SuccessRatio,
        "first_message_latency" | "pool_wait" | "queue_time" => Column::Durations,
        "attempts_per_call" | "pool_wait_ratio" | "hit_ratio" | "shed_ratio" | "stale_ratio" => {
            Column::Ratio
        }
        _ => return None,
    })
}

/// The key of an operation. The attempts of a request share the keys of their calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Key {
    /// A call of this node. While it is open, it can also add a sample at its server.
    Call(NodeId, IdempotencyKey),
    /// A request that this server has queued. It can outlast its call.
    Request(NodeId, IdempotencyKey),
    Message(IdempotencyKey),
}

/// The part of a service graph that a label selects. `None` matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Scope {
    caller: Option<String>,
    service: Option<String>,
    endpoint: Option<String>,
    index: Option<u32>,
}

impl Scope {
    /// Parses `api`, `api.get`, `api.0` or `api->db`. An empty label selects the whole graph.
    #[must_use]
    pub fn new(label: &str) -> Scope {
        let (caller, callee) = match label.split_once("->") {
            Some((caller, callee)) => (Some(caller.to_string()), callee),
            None => (None, label),
        };
        let (service, member) = callee.split_once('.').unwrap_or((callee, ""));
        let index = member.parse().ok();
        Scope {
            caller,
            service: (!service.is_empty()).then(|| service.to_string()),
            endpoint: (index.is_none() && !member.is_empty()).then(|| callee.to_string()),
            index,
        }
    }

    /// Returns whether the scope includes calls from the service `caller` to `endpoint`.
    #[must_use]
    pub fn includes_call(&self, caller: &str, endpoint: &Text) -> bool {
        let callee = endpoint.as_str().split('.').next().unwrap_or_default();
        matches(&self.caller, caller)
            && matches(&self.service, callee)
            && matches(&self.endpoint, endpoint.as_str())
    }

    /// Returns whether the scope includes a node.
    #[must_use]
    pub fn includes_node(&self, node: &Capacity) -> bool {
        matches(&self.service, node.service.as_str())
            && self.index.is_none_or(|index| index == node.index)
    }

    /// Returns whether the scope includes the requests that `node` serves for `endpoint`.
    #[must_use]
    pub fn includes_request(&self, node: &Capacity, endpoint: &Text) -> bool {
        self.includes_node(node) && matches(&self.endpoint, endpoint.as_str())
    }
}

fn matches(pattern: &Option<String>, name: &str) -> bool {
    pattern.as_ref().is_none_or(|pattern| pattern == name)
}

/// A collector for one of [`METRICS`] within one [`Scope`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Telemetry {
    /// The name of the measurement, such as `utilization(db)`.
    name: &'static str,
    metric: &'static str,
    scope: Scope,
    nodes: BTreeMap<NodeId, Capacity>,
    numerator: u64,
    denominator: u64,
    /// The kind of the metric, if `operations` measures it.
    column: Option<Column>,
    operations: Operations<Key>,
    /// The number of cores, threads or nodes in service, depending on the metric, and the time of
    /// the last change.
    capacity: (u64, SimTime),
    order: WriteOrder,
    poll_delay: PollDelay,
    /// Only a throughput or a utilization uses it.
    workload: GraphRate,
}

impl Telemetry {
    /// Creates a collector that reports `metric` as `name`. Returns `None` if the metric is not one
    /// of [`METRICS`].
    #[must_use]
    pub fn new(name: &'static str, metric: &str, scope: Scope) -> Option<Telemetry> {
        Some(Telemetry {
            name,
            metric: METRICS.iter().find(|known| known.name == metric)?.name,
            scope,
            nodes: BTreeMap::new(),
            numerator: 0,
            denominator: 0,
            column: column(metric),
            operations: Operations::default(),
            capacity: (0, SimTime::ZERO),
            order: WriteOrder::default(),
            poll_delay: PollDelay::default(),
            workload: GraphRate::default(),
        })
    }

    fn add(&mut self, numerator: impl Into<u64>, denominator: u64) {
        self.numerator = self.numerator.saturating_add(numerator.into());
        self.denominator = self.denominator.saturating_add(denominator);
    }

    fn on_call(&mut self, caller: NodeId, span: &CallSpan, now: Moment) {
        let is_success = !matches!(span.status, CallStatus::Error(_));
        let sample = match self.metric {
            "calls" => return self.add(true, 0),
            "throughput" if is_success => {
                self.workload.rate.count(now.at);
                return self.add(true, 0);
            }
            "throughput" => return,
            "attempts_per_call" => Sample::of(span.attempts),
            "success_ratio" => Sample::of(is_success),
            "call_latency" if is_success => Sample::Duration(span.total),
            "call_latency" => Sample::Failed,
            "first_message_latency" => match span.first_message {
                Some(duration) => Sample::Duration(duration),
                None if is_success => Sample::None,
                None => Sample::Failed,
            },
            "pool_wait" => Sample::Duration(span.pool),
            "pool_wait_ratio" => {
                let is_rejected = span.status == CallStatus::Error(ErrorCause::PoolExhausted);
                Sample::of(span.pool > SimDuration::ZERO || is_rejected)
            }
            "hit_ratio" if span.is_lookup => Sample::of(span.status == CallStatus::Hit),
            _ => Sample::None,
        };
        self.end(Key::Call(caller, span.key), span.total, now, sample);
    }

    fn on_served(&mut self, server: NodeId, span: &ServerSpan, now: Moment) {
        let sample = match self.metric {
            "served" => return self.add(true, 0),
            "shed_ratio" => Sample::of(span.status == ServerStatus::Shed),
            "queue_time" if span.status != ServerStatus::Shed => Sample::Duration(span.queue),
            _ => return,
        };
        self.end(Key::Request(server, span.key), span.total, now, sample);
    }

    /// Ends an operation that has lasted for `duration`, even if no indication has announced its
    /// start.
    fn end(&mut self, key: Key, duration: SimDuration, now: Moment, sample: Sample) {
        let start = SimTime::from_nanos(now.at.as_nanos().saturating_sub(duration.as_nanos()));
        let start = self.operations.cancel(&key).unwrap_or(start);
        self.operations.record(start, now, [sample]);
    }

    fn on_usage(&mut self, usage: &Usage, now: SimTime) {
        let busy = match self.metric {
            "utilization" => usage.cores,
            "thread_utilization" => usage.threads,
            "parallelism" => return self.add(usage.cores.as_nanos(), usage.active.as_nanos()),
            _ => return,
        };
        self.add(micros(busy), 0);
        self.workload.add_usage(now, busy);
    }

    fn is_utilization(&self) -> bool {
        matches!(self.metric, "utilization" | "thread_utilization")
    }

    /// Tracks the writes of all nodes, because the primary may be outside the scope.
    fn count_stale_reads(&mut self, now: Moment, id: NodeId, indication: &Indication) {
        self.order.observe(now, id, indication);
        let (endpoint, is_stale) = match indication {
            Indication::Rpc(Either::Right(Executed {
                request, reply: Reply::Row(number), ..
            })) if request.operation != Operation::Write => (
                &request.endpoint,
                self.order.is_stale(request.key, self.order.version(id, *number)),
            ),
            Indication::Cache(event) if event.access == CacheAccess::Hit => (
                &event.endpoint,
                event.versions.iter().any(|it| self.order.is_stale(event.key, *it)),
            ),
            _ => return,
        };
        if self.nodes.get(&id).is_some_and(|node| self.scope.includes_request(node, endpoint)) {
            self.operations.record(now.at, now, [Sample::of(is_stale)]);
        }
    }

    /// Returns the contribution of a node to `capacity`.
    fn units(&self, node: &Capacity) -> u64 {
        match self.metric {
            _ if node.cores == 0 || !self.scope.includes_node(node) => 0,
            "utilization" => node.cores.into(),
            "thread_utilization" => node.threads.into(),
            "replicas" => 1,
            _ => 0,
        }
    }

    /// Returns the capacity that has been available since its last change, in units times
    /// microseconds. Only whole reporting intervals count, because the usage in the current one has
    /// not been reported yet.
    fn available(&self, now: SimTime) -> u64 {
        let (units, since) = self.capacity;
        let interval = Usage::INTERVAL.as_nanos();
        let intervals = (now.as_nanos() / interval).saturating_sub(since.as_nanos() / interval);
        units.saturating_mul(intervals.saturating_mul(micros(Usage::INTERVAL)))
    }

    fn set_capacity(&mut self, id: NodeId, node: Option<Capacity>, moment: Moment) {
        let now = moment.at;
        if node.as_ref().is_some_and(|it| it.is_down) {
            self.operations.abandon(id, moment);
        }
        self.add(0_u64, self.available(now));
        let removed = self.nodes.remove(&id).map_or(0, |old| self.units(&old));
        let added = node.as_ref().map_or(0, |node| self.units(node));
        self.capacity = (self.capacity.0 + added - removed, now);
        self.workload.rate.set_units(now, self.capacity.0);
        self.nodes.extend(node.map(|node| (id, node)));
    }
}

/// Rounds to microseconds, so that the capacity of a large service over a long run fits in 64 bits.
const fn micros(duration: SimDuration) -> u64 {
    duration.as_nanos().saturating_add(500) / 1000
}

impl Property<ServiceGraph> for Telemetry {
    fn observe(
        &mut self,
        now: Moment,
        observation: &Observation<'_, ServiceGraph>,
    ) -> Result<(), Violation> {
        self.operations.observe(now, observation);
        self.poll_delay.delays.observe(now, observation);
        if self.metric == "throughput" || self.is_utilization() {
            self.workload.observe(now, observation);
        }
        if let (Observation::Indicated(id, indication), "stale_ratio") = (observation, self.metric)
        {
            self.count_stale_reads(now, *id, indication);
        }
        match *observation {
            Observation::Crashed(id, _) => self.set_capacity(id, None, now),
            Observation::Indicated(id, Indication::Capacity(node)) => {
                self.set_capacity(id, Some(node.clone()), now);
            }
            Observation::Indicated(id, indication) => {
                let (Some(node), scope) = (self.nodes.get(&id), &self.scope) else {
                    return Ok(());
                };
                match indication {
                    Indication::Calling(key, endpoint)
                    | Indication::Rpc(Either::Left(CallEvent::Started {
                        key,
                        request: Request { endpoint, .. },
                        ..
                    })) if self.column.is_some()
                        && !matches!(self.metric, "message_latency" | "stale_ratio")
                        && scope.includes_call(node.service.as_str(), endpoint) =>
                    {
                        self.operations.start_another(Key::Call(id, *key), id, now.at);
                    }
                    Indication::Queued(key, endpoint)
                        if matches!(self.metric, "queue_time" | "shed_ratio")
                            && scope.includes_request(node, endpoint) =>
                    {
                        self.operations.start_another(Key::Request(id, *key), id, now.at);
                    }
                    Indication::Called(span)
                        if scope.includes_call(node.service.as_str(), &span.endpoint) =>
                    {
                        self.on_call(id, span, now);
                    }
                    Indication::Served(span) if scope.includes_request(node, &span.endpoint) => {
                        self.on_served(id, span, now);
                    }
                    Indication::Usage(usage) if node.cores > 0 && scope.includes_node(node) => {
                        self.on_usage(usage, now.at);
                    }
                    Indication::Peak(peak) if scope.includes_node(node) => match self.metric {
                        "peak_queue" => self.numerator = self.numerator.max(peak.queue.into()),
                        "peak_memory_bytes" => self.numerator = self.numerator.max(peak.memory),
                        _ => (),
                    },
                    Indication::Rpc(Either::Right(executed)) if self.metric == "poll_delay" => {
                        self.poll_delay.on_executed(now.at, node.primary, executed);
                    }
                    Indication::Enqueued(key)
                        if matches!(self.metric, "message_latency" | "peak_depth")
                            && scope.includes_node(node) =>
                    {
                        self.operations.start(Key::Message(*key), None, now.at);
                        self.numerator = self.numerator.max(self.operations.open_count() as u64);
                    }
                    Indication::Acknowledged(key) => {
                        self.operations.end(&Key::Message(*key), now, [Sample::Elapsed]);
                    }
                    Indication::Polled(number)
                        if self.metric == "poll_delay" && scope.includes_node(node) =>
                    {
                        self.poll_delay.on_polled(now, id, *number);
                    }
                    _ => (),
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let name = self.name;
        if let Some(column) = self.column {
            return CheckResult::Measured(self.operations.measure([(name, column)], [], end));
        }
        let measurement = match self.metric {
            "calls" | "served" | "peak_depth" | "peak_queue" | "peak_memory_bytes" => {
                Some(Measurement::count(name, self.numerator))
            }
            "poll_delay" => return CheckResult::Measured(self.poll_delay.measurements(name, end)),
            "replicas" => Some(Measurement::count(name, self.capacity.0)),
            "throughput" => {
                let measurements = self.workload.throughput(name, self.numerator, end);
                return CheckResult::Measured(measurements.collect());
            }
            _ => {
                let denominator = self.denominator.saturating_add(self.available(end.at));
                let is_periodic = self.is_utilization() || self.metric == "parallelism";
                Measurement::ratio(name, self.numerator, denominator)
                    .map(|it| Measurement { period: is_periodic.then_some(Usage::INTERVAL), ..it })
            }
        };
        let in_workload = self.is_utilization().then(|| self.workload.utilization(name, end));
        CheckResult::Measured(measurement.into_iter().chain(in_workload.flatten()).collect())
    }
}
