//! The built-in metrics, which the engine collects in every run.

use engine::sim::{Counters, MessageCount};
use kernel::property::{MetricUnit, Windowing};

use super::MetricValue;

/// The name of the metric by which sweeps compare protocols.
pub const MESSAGES_PER_REQUEST: &str = "messages_per_request";
/// The name of the counterpart of [`MESSAGES_PER_REQUEST`] in bytes.
pub const BYTES_PER_REQUEST: &str = "bytes_per_request";
/// The name of the metric that counts the messages per request which the links add.
pub const LINK_OVERHEAD: &str = "link_overhead";
/// The name of the metric that counts the messages which a protocol sends without any request.
pub const BACKGROUND_SENDS: &str = "background_sends";
/// The name of the metric that counts the messages which all requests cause.
pub const WORKLOAD_SENDS: &str = "workload_sends";
/// The name of the metric by which sweeps compare protocols whose requests have no cost of their own.
pub const MESSAGES_PER_SECOND: &str = "messages_per_second";
/// The names of the metrics that need a [`TrafficSplit`].
pub const SPLIT_METRICS: [&str; 5] =
    [MESSAGES_PER_REQUEST, BYTES_PER_REQUEST, WORKLOAD_SENDS, LINK_OVERHEAD, BACKGROUND_SENDS];

/// The division of a run's messages between its workload and its background traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrafficSplit {
    /// The messages that the protocol sends without its workload.
    pub background: u64,
    /// The messages of the protocol that the workload causes. It is never negative, and `None` if
    /// the background traffic hides it.
    pub sends: Option<WorkloadShare>,
    /// The messages that the links add to those.
    pub overhead: Option<WorkloadShare>,
    /// The bytes of both kinds of messages.
    pub bytes: Option<WorkloadShare>,
}

/// The difference between the traffic of a run and that of the same run without its workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkloadShare {
    /// The number of messages or bytes.
    pub amount: i128,
    /// The part of the run that it covers.
    pub coverage: Coverage,
}

/// The part of a run in which messages are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// The whole run, which a later end would not change.
    Complete,
    /// The periods in which some request lacked a result.
    UntilResults,
    /// The whole run, which ended before its results or its messages did.
    Unfinished,
}

impl TrafficSplit {
    /// Returns the split of a run whose workload causes all its messages.
    #[must_use]
    pub fn without_background(counters: &Counters) -> TrafficSplit {
        let share = |amount| Some(WorkloadShare { amount, coverage: Coverage::Complete });
        let sends = i128::from(counters.sends);
        TrafficSplit {
            background: 0,
            sends: share(sends),
            overhead: share(i128::from(counters.messages) - sends),
            bytes: share(counters.bytes.into()),
        }
    }

    /// Returns the split of a run without requests.
    #[must_use]
    pub const fn without_workload(counters: &Counters) -> TrafficSplit {
        TrafficSplit { background: counters.sends, sends: None, overhead: None, bytes: None }
    }

    /// Returns the share from which a metric is computed, if there is one.
    #[must_use]
    pub fn share(&self, metric: &str) -> Option<WorkloadShare> {
        match metric {
            MESSAGES_PER_REQUEST | WORKLOAD_SENDS => self.sends,
            LINK_OVERHEAD => self.overhead,
            BYTES_PER_REQUEST => self.bytes,
            _ => None,
        }
    }
}

/// The values of a run or of a time window from which the built-in metrics are computed.
#[derive(Clone, Copy, Debug)]
pub struct EngineTotals<'a> {
    /// The engine's counters.
    pub counters: &'a Counters,
    /// Number of requests that started an operation.
    pub operations: u64,
    /// Latency of the last delivery in message delays, if it was computed.
    pub steps: Option<u32>,
    /// The division of the messages, if it is known.
    pub traffic: Option<TrafficSplit>,
    /// Number of events, as numbered in the trace.
    pub events: u64,
    /// Elapsed virtual time, in nanoseconds.
    pub virtual_time_ns: u64,
    /// Number of messages still in flight.
    pub in_flight: u64,
    /// Number of nodes.
    pub nodes: u32,
}

/// A function that extracts a metric from a run. Returns `None` if the value is unknown.
type MetricExtractor = fn(&EngineTotals<'_>) -> Option<MetricValue>;

/// A metric available in every run.
pub struct BuiltinMetric {
    /// The name used in assertions.
    pub name: &'static str,
    /// Computes the value.
    pub extract: MetricExtractor,
    /// The unit of the value.
    pub unit: MetricUnit,
    /// How the metric is evaluated in a time window.
    pub windowing: Windowing,
    /// Whether the value can be negative.
    pub is_signed: bool,
    /// Whether the value includes the retransmissions of the links.
    pub counts_retransmissions: bool,
    /// A function that returns the metric's value for one message kind. `None` if the metric is not
    /// a sum over messages.
    pub extract_for_kind: Option<fn(MessageCount) -> u64>,
    /// A short description for `list metrics`.
    pub description: &'static str,
}

const fn builtin_metric(
    name: &'static str,
    extract: MetricExtractor,
    description: &'static str,
) -> BuiltinMetric {
    BuiltinMetric {
        name,
        extract,
        unit: MetricUnit::Number,
        windowing: Windowing::Delta,
        is_signed: false,
        counts_retransmissions: false,
        extract_for_kind: None,
        description,
    }
}

/// Defines a metric that includes the traffic of the links.
const fn traffic_metric(
    name: &'static str,
    extract: MetricExtractor,
    description: &'static str,
) -> BuiltinMetric {
    BuiltinMetric { counts_retransmissions: true, ..builtin_metric(name, extract, description) }
}

/// The metrics available in every run, in display order.
pub const BUILTIN_METRICS: &[BuiltinMetric] = &[
    BuiltinMetric {
        extract_for_kind: Some(|copies| copies.to_others),
        ..traffic_metric(
            "messages",
            |run| Some(run.counters.messages.into()),
            "messages sent to other nodes, one per receiver, excluding network duplicates",
        )
    },
    BuiltinMetric {
        extract_for_kind: Some(|copies| copies.with_self),
        ..traffic_metric(
            "messages_with_self",
            |run| Some(run.counters.messages_with_self.into()),
            "messages sent, including those that nodes sent to themselves",
        )
    },
    builtin_metric(
        "sends",
        |run| Some(run.counters.sends.into()),
        "messages to other nodes that the protocol passed to its links, excluding link-level \
         retransmissions, acknowledgments and forwarding",
    ),
    BuiltinMetric {
        windowing: Windowing::WholeRun,
        ..builtin_metric(
            MESSAGES_PER_REQUEST,
            |run| MetricValue::ratio(run.traffic?.sends?.amount, run.operations),
            "message complexity: `workload_sends` per request that starts an operation",
        )
    },
    BuiltinMetric {
        windowing: Windowing::WholeRun,
        ..builtin_metric(
            WORKLOAD_SENDS,
            |run| Some(u64::try_from(run.traffic?.sends?.amount).ok()?.into()),
            "the protocol's messages that the requests cause: `sends` without background traffic",
        )
    },
    BuiltinMetric {
        windowing: Windowing::WholeRun,
        ..builtin_metric(
            MESSAGES_PER_SECOND,
            |run| {
                let scaled = i128::from(run.counters.sends) * 1_000_000_000;
                MetricValue::ratio(scaled, run.virtual_time_ns)
            },
            "`sends` per second of virtual time, including background traffic",
        )
    },
    BuiltinMetric {
        windowing: Windowing::WholeRun,
        is_signed: true,
        ..traffic_metric(
            LINK_OVERHEAD,
            |run| MetricValue::ratio(run.traffic?.overhead?.amount, run.operations),
            "messages per request that the links add: acknowledgments, retransmissions and \
             forwarding; negative if the links combine messages",
        )
    },
    BuiltinMetric {
        windowing: Windowing::WholeRun,
        ..builtin_metric(
            BACKGROUND_SENDS,
            |run| Some(run.traffic?.background.into()),
            "background traffic, such as heartbeats: `sends` in the same run without its workload",
        )
    },
    BuiltinMetric {
        windowing: Windowing::WholeRun,
        ..builtin_metric(
            "steps",
            |run| run.steps.map(|steps| u64::from(steps).into()),
            "latency of the last delivery, in message delays",
        )
    },
    BuiltinMetric {
        unit: MetricUnit::Size,
        ..traffic_metric(
            "bytes",
            |run| Some(run.counters.bytes.into()),
            "bytes sent to other nodes, with the encoding and framing of UDP runs",
        )
    },
    BuiltinMetric {
        unit: MetricUnit::Size,
        windowing: Windowing::WholeRun,
        ..traffic_metric(
            BYTES_PER_REQUEST,
            |run| MetricValue::ratio(run.traffic?.bytes?.amount, run.operations),
            "`bytes` without background traffic, per request that starts an operation; includes \
             the headers and messages of the links",
        )
    },
    traffic_metric(
        "frames",
        |run| Some(run.counters.frames.into()),
        "frames transmitted: one per multicast on a bus, otherwise one per message",
    ),
    traffic_metric(
        "received",
        |run| Some(run.counters.received.into()),
        "messages received from other nodes, including network duplicates",
    ),
    traffic_metric("lost", |run| Some(run.counters.lost.into()), "messages dropped by random loss"),
    traffic_metric(
        "duplicated",
        |run| Some(run.counters.duplicated.into()),
        "duplicates created by the network",
    ),
    traffic_metric(
        "corrupted",
        |run| Some(run.counters.corrupted.into()),
        "messages dropped because they were corrupted in transit",
    ),
    traffic_metric(
        "overflowed",
        |run| Some(run.counters.overflowed.into()),
        "messages dropped because the channel's queue was full",
    ),
    traffic_metric(
        "partitioned",
        |run| Some(run.counters.partitioned.into()),
        "messages dropped by a partition",
    ),
    builtin_metric(
        "held",
        |run| Some(run.counters.held.into()),
        "messages held until a partition healed",
    ),
    traffic_metric(
        "omitted",
        |run| Some(run.counters.omitted.into()),
        "messages dropped by send or receive omission faults",
    ),
    builtin_metric(
        "forgeries_rejected",
        |run| Some(run.counters.forgeries_rejected.into()),
        "forged messages rejected by an encrypted or assumed authenticated link",
    ),
    traffic_metric(
        "no_channel",
        |run| Some(run.counters.no_channel.into()),
        "messages that were not sent, because the receiver is not a neighbor",
    ),
    builtin_metric(
        "too_large",
        |run| Some(run.counters.too_large.into()),
        "messages dropped because they were larger than 64KiB",
    ),
    builtin_metric(
        "fragmented",
        |run| Some(run.counters.fragmented.into()),
        "messages that the network split because they exceeded `network.mtu`",
    ),
    builtin_metric(
        "from_crashed",
        |run| Some(run.counters.from_crashed.into()),
        "messages that were lost because their sender crashed",
    ),
    traffic_metric(
        "to_crashed",
        |run| Some(run.counters.to_crashed.into()),
        "messages that arrived at a crashed node",
    ),
    BuiltinMetric {
        windowing: Windowing::LastValue,
        ..traffic_metric(
            "in_flight",
            |run| Some(run.in_flight.into()),
            "messages in flight, including those held by a partition",
        )
    },
    builtin_metric(
        "writes",
        |run| Some(run.counters.writes.into()),
        "writes to stable storage that became durable",
    ),
    builtin_metric(
        "recoveries",
        |run| Some(run.counters.recoveries.into()),
        "node recoveries after a crash",
    ),
    builtin_metric(
        "requests",
        |run| Some(run.counters.requests.into()),
        "workload requests submitted to running nodes",
    ),
    builtin_metric(
        "indications",
        |run| Some(run.counters.indications.into()),
        "indications at the top-level port: deliveries, decisions, suspicions and call progress",
    ),
    traffic_metric(
        "traffic_per_node",
        |run| {
            let copies = run.counters.kinds.get("Data").to_others;
            if copies > 0 { MetricValue::ratio(copies, u64::from(run.nodes)) } else { None }
        },
        "mean number of payload (Data) messages that a node sent to other nodes",
    ),
    traffic_metric("events", |run| Some(run.events.into()), "events, as numbered in the trace"),
    BuiltinMetric {
        unit: MetricUnit::Time,
        windowing: Windowing::WholeRun,
        ..builtin_metric(
            "virtual_time",
            |run| Some(run.virtual_time_ns.into()),
            "virtual time at the end of the run",
        )
    },
];
